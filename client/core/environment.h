// What the client runs on: threads, clocks and a network (threads.h), the simulator's, or a store
// within a test. All that is stateful in the client lives on one lane; only Executor::Post and the
// functions that say so may be called from elsewhere.
#pragma once

#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "client/transport/transport.h"

namespace conclave::core {

class Environment {
 public:
  virtual ~Environment() = default;

  virtual Executor& lane() = 0;
  // Counts the time that the machine sleeps, which the lane's own may leave out.
  virtual const Clock& clock() = 0;
  virtual Transport& transport() = 0;
  // Its calls block: not for the lane.
  virtual FileSystem& files() = 0;
  // Seeds what the client draws: request ids, lease ids, the order of endpoints.
  virtual uint64_t seed() = 0;

  // Runs a piece of the user's code, after those before it and never beside them. Any thread.
  virtual void RunCallback(Task task) = 0;
  // Whether the thread that asks may wait for the lane: not if it is the lane, as all is in the
  // simulator.
  virtual bool MayWait() const = 0;
  // Returns once no callback runs or will, but for one that calls this.
  virtual void EndCallbacks() = 0;
  // Where nobody may wait: the client has ended, and what is left of it takes its leave of the
  // store. Keeps that until the process ends.
  virtual void Keep(std::shared_ptr<void> rest) = 0;

  // If the lane is idle, runs `task` on the calling thread in its place and returns true. The task
  // must not block, start threads or run user code. Any thread.
  virtual bool TryRunOnLane(absl::FunctionRef<void()> /*task*/) { return false; }

  // Returns true in a child of fork, where the threads of the client and of gRPC do not exist.
  // No other function may be called then, and the environment must not be destroyed. Any thread.
  virtual bool InForkedChild() const { return false; }

  // For an environment whose time goes on only when all that could happen has happened. Any thread.

  // A thread waits for the lane for as long as it, or the lane, keeps what this returns.
  virtual std::shared_ptr<void> BeginWait() { return nullptr; }
  // `code` is the user's and an operation needs it to go on; it runs soon, on some thread.
  virtual Task CountCode(Task code) { return code; }
};

}  // namespace conclave::core
