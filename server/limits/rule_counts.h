// What has been asked for by the sources of one rule: who of them has to wait, and for how long.
// Used by rate_limits.cc only, on its lane. Idle sources are forgotten when new ones come.
#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/strings/string_view.h"
#include "base/time.h"
#include "kvstore/ip_network.h"
#include "server/limits/call_source.h"
#include "server/limits/limit_rules.h"
#include "server/limits/quota_text.h"
#include "server/limits/sliding_window.h"

namespace conclave::server {

class RuleCounts {
 public:
  // The counts of one source.
  struct Counts {
    std::string key;
    Instant last_used{};
    absl::InlinedVector<SlidingWindow, 2> windows;  // of the requests, then of the bytes
  };
  // How long a request has to wait, and for which quota.
  struct Verdict {
    Duration wait{};
    QuotaOf of = QuotaOf::kRequests;
    const Quota* quota = nullptr;
  };

  explicit RuleCounts(LimitRule rule);

  const LimitRule& rule() const { return rule_; }
  size_t sources() const { return sources_.size(); }
  // Those beyond it that are there already stay.
  void SetSourcesMax(size_t sources_max) { sources_max_ = sources_max; }

  // Whether the rule is for calls of this source; `ip` is its address, if that is one.
  bool Covers(const CallSource& source, const std::optional<kv::IpAddress>& ip) const;

  // The source's counts; nullptr if it has none yet, and may have.
  Counts* Find(const CallSource& source, const std::optional<kv::IpAddress>& ip, Instant now);
  // nullptr as Find returns it.
  Verdict Judge(Counts* counts, size_t requests, size_t bytes, Instant now) const;
  void Add(Counts* counts, const CallSource& source, const std::optional<kv::IpAddress>& ip,
           size_t requests, size_t bytes, Instant now);

  // "user batch", for the message of a refusal.
  std::string Subject(const CallSource& source, const Counts* counts) const;

 private:
  // What the source is told apart by; empty if the rule does not tell them apart.
  std::string_view KeyOf(const CallSource& source, const std::optional<kv::IpAddress>& ip) const;
  void ForgetIdle(Instant now);

  const LimitRule rule_;
  Duration longest_{};  // quota
  size_t sources_max_ = 0;
  Counts shared_;             // of all sources together, or of those there is no room for
  std::list<Counts> by_use_;  // the one that was used last is the last
  absl::flat_hash_map<absl::string_view, std::list<Counts>::iterator> sources_;  // by their keys
};

}  // namespace conclave::server
