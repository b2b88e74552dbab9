#include "jepsen-style-tests/tools/testkit/fake_environment.h"

#include <utility>

#include "base/check.h"
#include "base/random.h"

namespace conclave::testing {

ClientLane::~ClientLane() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return posted_ == 0; });
}

void ClientLane::Post(Task task) {
  {
    const std::lock_guard lock(mutex_);
    ++posted_;
  }
  lane_->Post([this, task = std::move(task)]() mutable {
    task();
    task = nullptr;  // what it holds may post, too
    const std::lock_guard lock(mutex_);
    if (--posted_ == 0) idle_.notify_all();
  });
}

FakeEnvironment::FakeEnvironment(std::shared_ptr<FakeStore> store,
                                 std::function<void(Task)> executor)
    : store_(std::move(store)),
      number_(store_->NextClient()),
      callbacks_(std::move(executor)),
      lane_(&store_->lane()) {}

// The same test draws the same numbers.
uint64_t FakeEnvironment::seed() { return Random(number_).Next(); }

void FakeEnvironment::Keep(std::shared_ptr<void>) {
  CHECK_MSG(false, "a handle has ended on the lane");
}

std::unique_ptr<core::Connection> FakeEnvironment::Connect(const std::string&, Told told) {
  return store_->network().Connect(number_, std::move(told));
}

}  // namespace conclave::testing
