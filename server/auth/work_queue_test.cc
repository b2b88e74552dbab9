#include "server/auth/work_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/manual_executor.h"
#include "base/posix_executor.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class WorkQueueTest : public ::testing::Test {
 protected:
  // Work called `name`, whose end is told as well.
  void Run(const std::string& address, const std::string& name) {
    queue_->Run(
        address, [this, name] { log_.push_back(name); },
        [this, name](const absl::Status& status) {
          const bool refused = status == kv::ErrTooManyRequests();
          log_.push_back(name + (status.ok() ? " done" : refused ? " refused" : " failed"));
        });
  }
  std::vector<std::string> Log() { return std::exchange(log_, {}); }
  std::vector<std::string> RunAll() {
    for (int i = 0; i < 20; ++i) {
      background_.RunPosted();
      lane_.RunPosted();
    }
    return Log();
  }

  ManualExecutor lane_;
  ManualExecutor background_;
  std::vector<std::string> log_;
  std::optional<WorkQueue> queue_{std::in_place,
                                  WorkQueueOptions{.waiting_of_address_max = 3, .waiting_max = 5},
                                  &lane_, &background_};
};

TEST_F(WorkQueueTest, AddressesTakeTurns) {
  Run("a", "a1");
  Run("a", "a2");
  Run("a", "a3");
  Run("b", "b1");
  Run("b", "b2");
  Run("c", "c1");
  EXPECT_THAT(RunAll(), ElementsAre("a1", "a1 done", "a2", "a2 done", "b1", "b1 done", "c1",
                                    "c1 done", "a3", "a3 done", "b2", "b2 done"));
}

TEST_F(WorkQueueTest, WorkThatIsNoLongerWantedIsSkipped) {
  Run("a", "a1");
  bool wanted = true;
  absl::Status outcome;
  queue_->Run(
      "a", [this] { log_.emplace_back("a2"); },
      [&](const absl::Status& status) { outcome = status; }, [&] { return wanted; });
  Run("a", "a3");
  wanted = false;
  EXPECT_THAT(RunAll(), ElementsAre("a1", "a1 done", "a3", "a3 done"));
  EXPECT_TRUE(absl::IsCancelled(outcome));
}

TEST_F(WorkQueueTest, WhoFloodsDelaysOthersByOneTurn) {
  for (int i = 0; i < 50; ++i) Run("flood", "f");
  RunAll();
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 10; ++i) Run("flood", "f");
    lane_.RunPosted();
    Log();
    Run("b", "b1");
    // What is under way, and the next of those that came before.
    for (int i = 0; i < 3; ++i) {
      background_.RunPosted();
      lane_.RunPosted();
    }
    EXPECT_THAT(Log(), ElementsAre("f", "f done", "f", "f done", "b1", "b1 done"));
  }
}

TEST_F(WorkQueueTest, OneWorkIsUnderWayAtATimeAndTheLaneHearsOfIt) {
  Run("a", "a1");
  Run("b", "b1");
  EXPECT_THAT(Log(), IsEmpty());
  background_.RunPosted();
  EXPECT_THAT(Log(), ElementsAre("a1"));
  lane_.RunPosted();
  EXPECT_THAT(Log(), ElementsAre("a1 done"));
  background_.RunPosted();
  EXPECT_THAT(Log(), ElementsAre("b1"));
}

TEST_F(WorkQueueTest, RefusesWhatIsTooMuchOfAnAddressOrOfAll) {
  for (const char* name : {"a0", "a1", "a2", "a3", "a4"}) Run("a", name);  // a0 does not wait
  EXPECT_THAT(Log(), IsEmpty());                                           // never within Run
  lane_.RunPosted();
  EXPECT_THAT(Log(), ElementsAre("a4 refused"));
  for (const char* name : {"b1", "b2", "b3"}) Run("b", name);
  Run("c", "c1");
  lane_.RunPosted();
  EXPECT_THAT(Log(), ElementsAre("b3 refused", "c1 refused"));
  EXPECT_EQ(RunAll().size(), 12u);
  Run("c", "c2");
  EXPECT_THAT(RunAll(), ElementsAre("c2", "c2 done"));
}

TEST_F(WorkQueueTest, NothingBeginsAfterItsEnd) {
  Run("a", "a1");
  Run("b", "b1");
  background_.RunPosted();
  for (const char* name : {"a2", "a3", "a4", "a5"}) Run("a", name);
  EXPECT_THAT(Log(), ElementsAre("a1"));
  queue_.reset();
  EXPECT_THAT(RunAll(), IsEmpty());

  queue_.emplace(WorkQueueOptions(), &lane_, &background_);
  Run("a", "a6");
  queue_.reset();
  EXPECT_THAT(RunAll(), IsEmpty());
}

TEST_F(WorkQueueTest, MayEndWhenWorkIsDone) {
  queue_->Run(
      "a", [] {}, [this](const absl::Status&) { queue_.reset(); });
  Run("a", "a1");
  EXPECT_THAT(RunAll(), IsEmpty());
}

TEST(WorkQueueThreadsTest, WorkAndItsEndRunWhereTheyBelong) {
  constexpr int kCount = 200;
  std::optional<WorkQueue> queue;
  std::promise<int> all_done;
  int done = 0;  // the lane's
  std::atomic<int> worked = 0;
  PosixExecutor lane("lane");  // ends last
  PosixExecutor background("background");
  lane.Post([&] {
    queue.emplace(WorkQueueOptions{.waiting_of_address_max = kCount}, &lane, &background);
    for (int i = 0; i < kCount; ++i) {
      queue->Run(
          i % 2 == 0 ? "a" : "b", [&] { ++worked; },
          [&](const absl::Status& status) {
            EXPECT_TRUE(status.ok());
            if (++done < kCount) return;
            queue.reset();
            all_done.set_value(worked);
          });
    }
  });
  EXPECT_EQ(all_done.get_future().get(), kCount);
}

}  // namespace
}  // namespace conclave::server
