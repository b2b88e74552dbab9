// Reads on other lanes, spread by what each has to do, and none that outlives its engine's turn.
#include "server/stages/read_lanes.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "base/manual_executor.h"
#include "kvstore/engine/memory_engine.h"

namespace conclave::server {
namespace {

class ReadLanesTest : public ::testing::Test {
 protected:
  void Run() {
    lanes_->Run([this] { ++read_; }, [this] { ++done_; });
  }
  std::vector<Executor*> executors() { return {&others_[0], &others_[1]}; }

  ManualExecutor lane_;
  ManualExecutor others_[2];
  std::shared_ptr<kv::Engine> engine_ = std::make_shared<kv::MemoryEngine>();
  std::unique_ptr<ReadLanes> lanes_ = std::make_unique<ReadLanes>(&lane_, executors(), &engine_);
  int read_ = 0;
  int done_ = 0;
};

TEST_F(ReadLanesTest, AReadGoesWhereTheLeastIsUnderWay) {
  for (int i = 0; i < 4; ++i) Run();
  others_[1].RunPosted();
  EXPECT_EQ(read_, 2);
  EXPECT_EQ(done_, 0) << "on the lane of who asked";
  lane_.RunPosted();
  EXPECT_EQ(done_, 2);
  Run();  // the first lane has two
  Run();
  others_[1].RunPosted();
  EXPECT_EQ(read_, 4);
  others_[0].RunPosted();
  lane_.RunPosted();
  EXPECT_EQ(done_, 6);
}

TEST_F(ReadLanesTest, AfterAllNoReadHoldsTheEngine) {
  for (int i = 0; i < 3; ++i) Run();
  bool after = false;
  RunAfterAll(executors(), [&] {
    after = true;
    EXPECT_EQ(engine_.use_count(), 1);
  });
  Run();  // later: it may be of another engine
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(after);
    others_[i % 2].RunPosted();
  }
  EXPECT_TRUE(after);
}

TEST_F(ReadLanesTest, WhoHasGoneIsToldNothing) {
  Run();
  lanes_.reset();
  others_[0].RunPosted();
  lane_.RunPosted();
  EXPECT_EQ(read_, 1);
  EXPECT_EQ(done_, 0);
}

}  // namespace
}  // namespace conclave::server
