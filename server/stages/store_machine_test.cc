// A snapshot replaces a healthy store only if it may be a later state of the same history.
#include "server/stages/store_machine.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kvstore/engine/memory_home.h"
#include "kvstore/testing/test_store.h"

namespace conclave::server {
namespace {

class StoreMachineTest : public testing::Test {
 protected:
  StoreMachineTest() {
    for (kv::TestStore* const store : {&own_, &leaders_}) Write(*store, "common");
  }

  static void Write(kv::TestStore& store, const char* value) {
    ASSERT_TRUE(store.Put("k", value).ok());
  }

  // Returns true if the leader's snapshot can be installed, and false if it is contradicted.
  bool AcceptsSnapshot(bool quarantined = false) {
    const auto share = [](kv::TestStore& store) {
      return std::shared_ptr<kv::Engine>(&store.engine(), [](kv::Engine*) {});
    };
    const std::shared_ptr<kv::Engine> own_engine = share(own_);
    const std::shared_ptr<kv::Engine> leaders_engine = share(leaders_);
    kv::MemoryHomeDisk disk;
    const std::unique_ptr<kv::EngineHome> home = kv::NewMemoryHome(&disk);
    bool contradicted = false;
    StoreMachine receiver({.engine = &own_engine,
                           .store = &*own_,
                           .home = home.get(),
                           .is_quarantined = [quarantined] { return quarantined; },
                           .contradicted = [&contradicted] { contradicted = true; }});
    const auto incoming = receiver.ReceiveSnapshot();
    incoming->Start();
    const StatePosition position = PositionOf(*leaders_);
    raft::LogStart start{.index = position.index, .term = position.term, .configuration = {}};
    start.configuration.voters = {raft::NodeId(1)};
    const auto written = incoming->Write(
        StoreMachine({.engine = &leaders_engine}).ReadSnapshot()->Read("", 1 << 20).value(), start);
    EXPECT_EQ(written.ok() && written->finished, !contradicted) << written.status();
    return !contradicted;
  }

  kv::TestStore own_;
  kv::TestStore leaders_;
};

TEST_F(StoreMachineTest, ALaterStateIsAcceptedEvenIfTheLastWriteIsCompacted) {
  Write(leaders_, "later");
  EXPECT_TRUE(AcceptsSnapshot());
  ASSERT_TRUE(leaders_.Compact(leaders_->revision()).ok());
  leaders_.CompactFully();
  EXPECT_TRUE(AcceptsSnapshot());
}

TEST_F(StoreMachineTest, AStateWithoutTheLastWriteReplacesOnlyAQuarantinedStore) {
  Write(own_, "only here");
  EXPECT_FALSE(AcceptsSnapshot());
  for (const char* const value : {"forked", "later"}) Write(leaders_, value);
  EXPECT_FALSE(AcceptsSnapshot());
  EXPECT_TRUE(AcceptsSnapshot(/*quarantined=*/true));
}

}  // namespace
}  // namespace conclave::server
