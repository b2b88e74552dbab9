// Finds out whether a live process on another host reports under a reader's instance name. The
// processes of one host, such as a web server's workers, may share a name. The Reporter starts a
// check for each key that it stores. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/time.h"
#include "client/core/core.h"

namespace conclave::config {

// The names by which the report of a reader is recognized.
struct ReportOrigin {
  std::string instance;
  std::string host;
};

// Adds the field "host" to a report. A report without it comes from the host that has the
// instance's name, which is the default.
std::string WithHost(std::string report, const ReportOrigin& origin);

// Runs from its construction until it finds no report from another host, so of two hosts the
// later one notices. A dead process leaves its report behind for a TTL, which starts again with
// each new leader. Another report therefore counts only if it outlasts two TTLs in one Raft term.
class NameCheck {
 public:
  // `own_key` is the stored report, under `prefix` and on a lease with this `ttl`. `on_result` gets
  // true while the name is shared, and must not destroy the check.
  NameCheck(core::Core* core, std::string prefix, ReportOrigin origin, std::string own_key,
            Duration ttl, std::function<void(bool shared)> on_result);
  ~NameCheck();
  NameCheck(const NameCheck&) = delete;
  NameCheck& operator=(const NameCheck&) = delete;

  const std::string& own_key() const { return own_key_; }

 private:
  const std::weak_ptr<core::Core> core_;  // the client may end before this
  const std::string own_key_;
  std::uint64_t run_ = 0;
};

}  // namespace conclave::config
