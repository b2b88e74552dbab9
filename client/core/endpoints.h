// Chooses the member that calls go to: one that is drawn at random, for as long as it is good. If
// connecting takes long, the next endpoints are tried beside it, and the first that is up is
// chosen. Nothing is tried while nobody waits. Lane only.
//
// A slow dial may have lost its packets, or be on a slow link. Its endpoint therefore gets a new
// dial every few seconds, while the oldest one continues until the transport's time limit.
//
// The given endpoints and those from the member list are dialled independently. Members that this
// client cannot reach therefore do not delay its return to a proxy, and replaced members do not
// delay the current ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/random.h"
#include "client/core/dial_pace.h"
#include "client/core/lane_tools.h"
#include "client/core/link.h"
#include "client/core/member_check.h"
#include "client/core/patience.h"
#include "client/transport/transport.h"

namespace conclave::core {

class Endpoints {
 public:
  // `connected` is told of each new current link.
  Endpoints(std::vector<std::string> endpoints, Transport* transport, Executor* lane, Random random,
            std::function<void(const std::shared_ptr<Link>&)> connected);

  // Null if no member is connected; then somebody should wait.
  const std::shared_ptr<Link>& current() const { return current_; }
  // Tries to connect until `changed` is forgotten, and calls it whenever there may be news.
  uint64_t Wait(std::function<void()> changed);
  void Forget(uint64_t waiter);
  // One that waits for as long as it is there.
  class Waiter;
  // Something that they may wait for has changed.
  void TellWaiters();

  // The next calls go elsewhere. Those that are open on the link go on; its streams end.
  void Leave(const std::shared_ptr<Link>& link);
  // Likewise if there is another endpoint: the connection is sound, but the member cannot help now.
  void PreferAnother(const std::shared_ptr<Link>& link) {
    if (count() > 1) Leave(link);
  }

  DialPace& pace() { return pace_; }
  const std::vector<std::string>& given() const { return given_.endpoints; }
  // Replaces the endpoints from the member list. The given ones stay.
  void SetDiscovered(const std::vector<std::string>& endpoints, std::optional<MemberCheck> check);
  bool has_checked_list() const { return check_.has_value(); }

  // Returns an error if the client has never connected, and each endpoint is malformed or has had
  // unusable TLS files at `since` or later. An error of the files is temporary.
  absl::Status SetupError(Instant since) const;
  // Why connecting failed last; OK if it has not.
  const absl::Status& last_failure() const { return last_failure_; }
  // Returns the number of members to choose from. One DNS name may stand for several.
  size_t count() const;

 private:
  // Endpoints that are dialled in turn.
  struct Rotation {
    explicit Rotation(Executor* lane) : again(lane) {}

    std::vector<std::string> endpoints;
    size_t next = 0;
    bool held = false;  // the other rotation has a head start
    Timer again;
    Backoff pause;
  };

  struct SetupFailure {
    absl::Status status;
    Instant valid_until;
  };

  // A connection that is not up yet, or the current one's.
  struct Dial {
    std::string endpoint;
    Rotation* rotation = nullptr;
    Instant begun;
    std::unique_ptr<Connection> connection;
  };

  Rotation& OtherThan(const Rotation& rotation) {
    return &rotation == &given_ ? discovered_ : given_;
  }
  void Drop(const std::shared_ptr<Link>& link, bool lost);
  void StartDialling();
  void DialAfter(Duration pause, Rotation& rotation);
  void DialNext(Rotation& rotation);
  // Returns true if the endpoint should get a new dial. Cancels the dials that it replaces.
  bool PrepareDial(const std::string& endpoint);
  void OnState(uint64_t dial, const absl::Status& state);
  void OnUp(uint64_t dial);
  void OnFailure(uint64_t dial, const absl::Status& state);

  Transport* const transport_;
  Executor* const lane_;
  const std::function<void(const std::shared_ptr<Link>&)> connected_;
  DialPace pace_;
  Rotation given_;
  Rotation discovered_;
  Rotation* first_ = &given_;  // gets the head start
  Rotation* used_ = &given_;   // has made the last connection
  std::optional<MemberCheck> check_;

  std::shared_ptr<Link> current_;
  uint64_t current_dial_ = 0;  // 0 until the first connection
  std::map<uint64_t, Dial> dials_;
  uint64_t last_dial_ = 0;
  absl::Status last_failure_;
  std::map<std::string, SetupFailure> setup_failures_;

  std::map<uint64_t, std::function<void()>> waiters_;
  uint64_t last_waiter_ = 0;
};

class Endpoints::Waiter {
 public:
  Waiter(Endpoints* endpoints, std::function<void()> changed)
      : endpoints_(endpoints), id_(endpoints->Wait(std::move(changed))) {}
  ~Waiter() { endpoints_->Forget(id_); }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

 private:
  Endpoints* const endpoints_;
  const uint64_t id_;
};

}  // namespace conclave::core
