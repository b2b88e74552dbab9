// What a Fake (conclave/testing/fake.h) and its clients share: the lane, the member on it, and the
// network between. The last of them ends it. Any thread but the lane's.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "jepsen-style-tests/tools/testkit/jumping_lane.h"
#include "jepsen-style-tests/tools/testkit/local_network.h"
#include "jepsen-style-tests/tools/testkit/lone_member.h"

namespace conclave::testing {

class FakeStore {
 public:
  // Serves on return.
  FakeStore();
  ~FakeStore();
  FakeStore(const FakeStore&) = delete;
  FakeStore& operator=(const FakeStore&) = delete;

  JumpingLane& lane() { return lane_; }
  LocalNetwork& network() { return *network_; }  // on the lane
  LoneMember& member() { return *member_; }      // likewise

  uint64_t NextClient() { return ++clients_; }
  Instant served_since() const { return served_since_; }

 private:
  std::atomic<uint64_t> clients_ = 0;
  JumpingLane lane_;
  std::unique_ptr<LoneMember> member_;
  std::unique_ptr<LocalNetwork> network_;
  Instant served_since_;
};

}  // namespace conclave::testing
