// What a client of a fake runs on: the fake's lane and time, a connection that is none, and
// callbacks on a thread of its own, as in a real process.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "base/posix_file_system.h"
#include "client/core/callbacks.h"
#include "client/core/environment.h"
#include "client/transport/transport.h"
#include "jepsen-style-tests/tools/testkit/fake_store.h"

namespace conclave::testing {

// One client's share of the lane. On its end all that was posted here has run.
class ClientLane : public Executor {
 public:
  explicit ClientLane(JumpingLane* lane) : lane_(lane) {}
  ~ClientLane() override;
  ClientLane(const ClientLane&) = delete;
  ClientLane& operator=(const ClientLane&) = delete;

  void Post(Task task) override;
  TimerId RunAt(Instant when, Task task) override { return lane_->RunAt(when, std::move(task)); }
  void CancelTimer(TimerId timer) override { lane_->CancelTimer(timer); }
  Instant Now() const override { return lane_->Now(); }

 private:
  JumpingLane* const lane_;
  std::mutex mutex_;
  std::condition_variable idle_;
  int posted_ = 0;
};

class FakeEnvironment : public core::Environment, private core::Transport {
 public:
  FakeEnvironment(std::shared_ptr<FakeStore> store, std::function<void(Task)> executor);

  const std::shared_ptr<FakeStore>& store() const { return store_; }
  uint64_t number() const { return number_; }

  Executor& lane() override { return lane_; }
  const Clock& clock() override { return store_->lane(); }
  core::Transport& transport() override { return *this; }
  FileSystem& files() override { return files_; }
  uint64_t seed() override;
  void RunCallback(Task task) override { callbacks_.Run(CountCode(std::move(task))); }
  bool MayWait() const override { return !store_->lane().IsThisThread(); }
  void EndCallbacks() override { callbacks_.Drain(); }
  void Keep(std::shared_ptr<void> rest) override;
  std::shared_ptr<void> BeginWait() override { return store_->lane().BeginWait(); }
  Task CountCode(Task code) override { return store_->lane().CountCode(std::move(code)); }

 private:
  std::unique_ptr<core::Connection> Connect(const std::string& endpoint, Told told) override;

  const std::shared_ptr<FakeStore> store_;
  const uint64_t number_;
  core::Callbacks callbacks_;  // the lane may need it to its end
  PosixFileSystem files_;
  ClientLane lane_;
};

}  // namespace conclave::testing
