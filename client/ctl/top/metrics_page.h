// A member's page of metrics, which Conclave and etcd have on their client port: fetched and read
// for `top`. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/client.h"

namespace conclave::ctl {

// Since the member started, up to `sync_seconds`. The rest are current values.
struct MemberCounts {
  double reads = 0;   // ranges, those of transactions too
  double writes = 0;  // puts and deletions
  double syncs = 0;   // of the log, and the seconds they took
  double sync_seconds = 0;
  double watchers = 0;
  double store_bytes = 0;  // that count against the quota
  double quota_bytes = 0;
  double is_replica = 0;
  std::string conclave_version = "";  // empty for etcd
  std::string commit = "";            // empty for etcd, and before Conclave 0.4.0
};

// None if it is no such page.
std::optional<MemberCounts> ParseMetrics(std::string_view page);

// Of "http://host:port" or "https://host:port"; blocks for a second or two at most, once the name
// is resolved. None if the member has no such page for this client.
std::optional<MemberCounts> FetchMetrics(const std::string& endpoint, const TlsOptions& tls);

}  // namespace conclave::ctl
