// A member that may hold a returned key gives the leader no hash that could outvote another member.
#include <gtest/gtest.h>

#include <string>

#include "kvstore/testing/test_store.h"
#include "server/stages/integrity_stage.h"

namespace conclave::server {
namespace {

TEST(AbstentionTest, AHashCountsOnlyWhileTheKeysAreCheckedAndConsistent) {
  kv::TestStore store;
  ASSERT_TRUE(store.Put("key", "value").ok());
  IntegrityStage stage({.member = raft::NodeId(1)}, nullptr, nullptr, &*store, nullptr, nullptr,
                       {.changed = [] {}, .hand_over = nullptr, .news = nullptr});
  const auto counts = [&stage] {
    bool has_hash = false;
    stage.Answer(EncodeChainQuestion({.index = raft::LogIndex(1), .right = {}}),
                 [&](const absl::StatusOr<std::string>& answer) {
                   has_hash = DecodeChainAnswer(*answer)->there.has_value();
                 });
    return has_hash;
  };
  stage.SetUnchecked(true);
  EXPECT_FALSE(counts());
  stage.SetUnchecked(false);
  EXPECT_TRUE(counts());
  stage.SetInconsistent();
  EXPECT_FALSE(counts());
  stage.OnInstalled();
  EXPECT_TRUE(counts());
}

}  // namespace
}  // namespace conclave::server
