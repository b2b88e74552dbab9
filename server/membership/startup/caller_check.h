// Verifies that a member which connects is the process at that member's peer URLs, by dialling it
// back. A clone announces the same URLs as its original if its DNS or its network differs from this
// member's. On the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/functional/any_invocable.h"
#include "base/types.h"
#include "server/membership/join_transport.h"

namespace conclave::server {

class CallerCheck {
 public:
  using Done = absl::AnyInvocable<void(std::string reason)>;

  // `transport` must outlive the object.
  explicit CallerCheck(JoinTransport* transport) : transport_(transport) {}

  // Calls `done` with an empty string if the process `instance` responds at one of `urls`, or has
  // done so before, and otherwise with the reason to reject it. `urls` must not be empty.
  void Check(raft::NodeId member, uint64_t instance, const std::set<std::string>& urls, Done done);

 private:
  // Shared with the calls in progress, which may outlive the object.
  struct State {
    std::map<raft::NodeId, uint64_t> verified;
    size_t calls = 0;
  };

  JoinTransport* const transport_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace conclave::server
