// What lies between a fake's clients and its member: nothing, unless the test has asked for a
// fault. On the lane.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/executor.h"
#include "client/transport/transport.h"
#include "jepsen-style-tests/tools/testkit/local_call.h"
#include "server/rpc/dispatch.h"

namespace conclave::testing {

class LocalNetwork {
 public:
  LocalNetwork(Executor* lane, const server::DispatchTable* methods)
      : lane_(lane), methods_(methods) {}
  // Ends all calls at the member.
  ~LocalNetwork();
  LocalNetwork(const LocalNetwork&) = delete;
  LocalNetwork& operator=(const LocalNetwork&) = delete;

  Executor* lane() const { return lane_; }

  // ---- For clients, each a process of its own with a number. ----

  std::unique_ptr<core::Connection> Connect(uint64_t client, core::Transport::Told told);
  // Runs what one end sends to the other there: after all before it, and once nothing is cut.
  void Carry(uint64_t client, Task arrival);

  // ---- For calls. ----

  // The request has arrived.
  void Serve(const std::shared_ptr<LocalCall>& call, const std::string& method);
  void Forget(LocalCall* call);

  // ---- For the test. ----

  // From now on nothing arrives, in either direction, until Heal.
  void CutAll() { all_cut_ = true; }
  void Cut(uint64_t client) { cut_.insert(client); }
  // What was held back arrives, in its order.
  void Heal();

  // False if the store has no such method. A part of a path is its end: "Put", "KV/Put".
  bool HasMethod(std::string_view method) const;
  // The next call of the method ends so, and does not reach the store.
  void FailNext(std::string method, const absl::Status& status);
  // The next call of the method is carried out, and its client never learns of it. Empty: the next
  // call that writes keys.
  void LoseNextAnswer(std::string method) { losses_.push_back(std::move(method)); }

 private:
  struct Failure {
    std::string method;
    absl::Status status;
  };
  struct Held {
    uint64_t client;
    Task arrival;
  };

  std::optional<absl::Status> TakeFailure(std::string_view path);
  bool TakeLoss(std::string_view path);

  Executor* const lane_;
  const server::DispatchTable* const methods_;
  std::set<std::shared_ptr<LocalCall>> calls_;  // open at the member
  bool all_cut_ = false;
  std::set<uint64_t> cut_;
  std::deque<Held> held_;
  std::deque<Failure> failures_;
  std::deque<std::string> losses_;
};

}  // namespace conclave::testing
