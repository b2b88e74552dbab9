// The client's state: its connection, its leases and all that is under way. Lane only, but for the
// functions that say otherwise. It is destroyed on the lane.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/co.h"
#include "client/core/calls.h"
#include "client/core/environment.h"
#include "client/core/follow_members.h"
#include "client/core/key_namespace.h"
#include "client/core/key_queues.h"
#include "client/core/operation.h"
#include "client/core/restore_detector.h"
#include "client/core/session_registry.h"
#include "client/core/shared_keepalive_stream.h"
#include "client/core/shared_watch_stream.h"
#include "conclave/client.h"

namespace conclave::core {

class Core : public std::enable_shared_from_this<Core> {
 public:
  Core(Environment* environment, const ClientOptions& options, const Namespace& keys);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  Environment& environment() { return *environment_; }
  Executor& lane() { return environment_->lane(); }
  const Clock& clock() { return environment_->clock(); }
  Random& random() { return random_; }
  Calls& calls() { return calls_; }
  const KeyNamespace& key_namespace() const { return key_namespace_; }
  RestoreDetector& restores() { return restores_; }
  // Returns the stream for a new watch.
  SharedWatchStream& watches();
  SharedKeepAliveStream& keepalives() { return keepalives_; }
  KeyQueues& update_queues() { return update_queues_; }
  KeyQueues& state_read_queues() { return state_read_queues_; }
  // Returns the keys under which this client's configuration readers report.
  std::set<std::string>& report_keys() { return report_keys_; }

  // Any thread. The registry is set before the first operation, or stays null.
  void SetSessions(std::unique_ptr<SessionRegistry> sessions) { sessions_ = std::move(sessions); }
  SessionRegistry* sessions() const { return sessions_.get(); }

  using Logger = std::shared_ptr<std::function<void(const LogMessage&)>>;
  // Replaces the user's logger, unless the client is closed. Null turns the log off.
  void SetLogger(Logger logger);
  bool has_logger() const { return logger_ != nullptr; }
  // Passes the message to the logger, if there is one.
  void Log(LogMessage message);

  // Any thread: runs the task on the lane, unless the core has gone or the process has forked.
  void Post(Task task);
  // Any thread: as Post, for a task that only sends a small request. Runs it on the calling thread
  // if the lane is idle and connected, which saves a thread switch.
  void SendSoon(Task task);
  Co<void> Sleep(Duration duration);

  // Parses the answer of a unary call.
  template <typename Response>
  Co<absl::StatusOr<Response>> Call(CallSpec spec);

  // From now on (follow_members.h).
  void FollowMembers(const FollowOptions& options = {});

  // Runs a coroutine until it ends, or Stop or the end of the core destroys it.
  uint64_t Start(Co<void> coroutine);
  // Not from within that coroutine.
  void Stop(uint64_t id) { running_.erase(id); }
  // What the store should still be told when the client ends: Close gives it time.
  void StartFarewell(Co<void> coroutine);

  // Any thread: returns the ID for a new operation, which is what a Future stands for.
  uint64_t NextOperation() { return ++last_operation_; }
  // `cancelled` completes the Future with an error if the operation is cancelled.
  void StartOperation(uint64_t id, Co<void> coroutine,
                      std::function<void(const absl::Status&)> cancelled);
  // These do nothing for an operation that has ended.
  void EndOperation(uint64_t id) { operations_.erase(id); }
  void CancelOperation(uint64_t id, absl::Status why);
  void LimitOperation(uint64_t id, Duration timeout);
  // Runs `task` after `delay` unless the operation ends first. Replaces the previous task.
  void RunDuringOperation(uint64_t id, Duration delay, Task task);

  // Asked of when the client ends, before farewells are waited for: what holds leases lets go.
  uint64_t WhenClosing(std::function<void()> closing);
  void ForgetClosing(uint64_t id) { closing_functions_.erase(id); }
  // Cancels all operations and waits for the farewells, for `longest` at most. Then it stops all
  // coroutines and runs `closed`. It may be called more than once.
  void Close(Duration longest, Task closed);
  bool closing() const { return closing_; }
  bool closed() const { return closed_; }

 private:
  struct Operation {
    explicit Operation(Executor* lane) : limit(lane), timer(lane) {}

    uint64_t coroutine = 0;
    std::function<void(const absl::Status&)> cancelled;
    Instant deadline = kNever;
    Timer limit;
    Timer timer;  // of RunDuringOperation
  };

  Co<void> RunToEnd(uint64_t id, Co<void> coroutine);
  Co<void> SayFarewell(Co<void> coroutine);
  void StopAll();
  void EndCloseSoon();
  void EndClose();

  Environment* const environment_;
  const bool has_observer_;
  Random random_;
  Calls calls_;
  const KeyNamespace key_namespace_;
  RestoreDetector restores_;
  std::vector<std::shared_ptr<SharedWatchStream>> watches_;
  SharedKeepAliveStream keepalives_;
  KeyQueues update_queues_;
  KeyQueues state_read_queues_;
  std::set<std::string> report_keys_;
  std::unique_ptr<SessionRegistry> sessions_;
  Logger logger_;
  bool closing_ = false;
  bool closed_ = false;
  bool follows_members_ = false;
  size_t farewells_ = 0;
  std::vector<Task> when_closed_;
  Timer close_timer_;
  std::map<uint64_t, std::function<void()>> closing_functions_;
  uint64_t last_id_ = 0;
  std::atomic<uint64_t> last_operation_ = 0;
  std::map<uint64_t, Operation> operations_;
  // Last, for what they hold may refer to all of the above.
  std::map<uint64_t, std::unique_ptr<Co<void>>> running_;
};

template <typename Response>
Co<absl::StatusOr<Response>> Core::Call(CallSpec spec) {
  Co<absl::StatusOr<Reply>> call = calls_.Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  Response response;
  if (!response.ParseFromString(reply->message)) {
    co_return absl::InternalError("cannot parse the server's " +
                                  std::string(response.GetTypeName()));
  }
  co_return response;
}

}  // namespace conclave::core
