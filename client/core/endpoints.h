// Chooses the member that calls go to: one that is drawn at random, for as long as it is good. If
// connecting takes long, the next endpoints are tried beside it, and the first that is up is
// chosen. Nothing is tried while nobody waits. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/core/lane_tools.h"
#include "client/core/link.h"
#include "client/core/patience.h"
#include "client/transport/transport.h"
#include "raft/base/random.h"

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

  const std::vector<std::string>& all() const { return endpoints_; }
  // Further members, instead of those of the last time; the endpoints that it was made with stay.
  void SetOthers(const std::vector<std::string>& others);

  // OK unless no endpoint can ever be reached, such as for want of a certificate.
  absl::Status hopeless() const;
  // Why connecting failed last; OK if it has not.
  const absl::Status& last_failure() const { return last_failure_; }
  // Returns the number of members to choose from. One DNS name may stand for several.
  size_t count() const;

 private:
  // A connection that is not up yet, or the current one's.
  struct Dial {
    std::string endpoint;
    std::unique_ptr<Connection> connection;
  };

  void DialNext();
  void OnState(uint64_t dial, const absl::Status& state);
  void OnUp(uint64_t dial);
  void OnFailure(uint64_t dial, const absl::Status& state);

  std::vector<std::string> endpoints_;  // in the order in which they are tried
  const size_t given_;                  // how many it was made with, the first ones
  Transport* const transport_;
  Executor* const lane_;
  const std::function<void(const std::shared_ptr<Link>&)> connected_;
  size_t next_ = 0;

  std::shared_ptr<Link> current_;
  uint64_t current_dial_ = 0;
  std::map<uint64_t, Dial> dials_;
  uint64_t last_dial_ = 0;
  Timer again_;
  Backoff pause_;
  absl::Status last_failure_;
  std::map<std::string, absl::Status> faults_;  // that last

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
