// The backlog and the unapplied revokes follow appends, truncations, resets and applies.
#include "raft/replica/backlog.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "kvstore/command.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/stages/unapplied_revokes.h"

namespace conclave::server {
namespace {

raft::Entry RevokeAt(uint64_t index, int64_t lease) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease);
  return {.term = raft::Term(1),
          .index = raft::LogIndex(index),
          .kind = raft::EntryKind::kCommand,
          .payload = kv::EncodeCommand({.kind = kv::CommandKind::kLeaseRevoke},
                                       request.SerializeAsString())};
}

raft::AppendTask AppendOf(std::vector<raft::Entry> entries) {
  raft::AppendTask task;
  task.entries = std::move(entries);
  return task;
}

TEST(BacklogTest, CountsRecoveredEntriesUntilTheyAreApplied) {
  raft::RecoveredState recovered;
  recovered.entries = {RevokeAt(1, 11), RevokeAt(2, 12), RevokeAt(3, 12)};
  recovered.applied = raft::LogIndex(1);
  Backlog backlog(recovered);
  UnappliedRevokes revokes(recovered);
  EXPECT_EQ(backlog.bytes(), 2 * raft::EntryBytes(recovered.entries[0]));
  EXPECT_FALSE(revokes.Revokes(11));
  backlog.OnApplied(raft::LogIndex(2));
  revokes.OnApplied(raft::LogIndex(2));
  EXPECT_TRUE(revokes.Revokes(12));
  backlog.OnApplied(raft::LogIndex(3));
  revokes.OnApplied(raft::LogIndex(3));
  EXPECT_FALSE(revokes.Revokes(12));
  EXPECT_EQ(backlog.bytes(), 0u);
}

TEST(BacklogTest, ForgetsEntriesThatAreReplacedOrReset) {
  Backlog backlog{raft::RecoveredState()};
  UnappliedRevokes revokes{raft::RecoveredState()};
  for (const raft::AppendTask& task :
       {AppendOf({RevokeAt(1, 11), RevokeAt(2, 12), RevokeAt(3, 13)}), AppendOf({RevokeAt(2, 14)}),
        AppendOf({})}) {
    backlog.OnAppend(task);
    revokes.OnAppend(task);
  }
  EXPECT_EQ(backlog.bytes(), 2 * raft::EntryBytes(RevokeAt(1, 11)));
  EXPECT_TRUE(revokes.Revokes(11));
  EXPECT_FALSE(revokes.Revokes(12));
  EXPECT_TRUE(revokes.Revokes(14));
  raft::AppendTask reset;
  reset.reset.emplace();
  backlog.OnAppend(reset);
  revokes.OnAppend(reset);
  EXPECT_FALSE(revokes.Revokes(11));
  EXPECT_EQ(backlog.bytes(), 0u);
}

}  // namespace
}  // namespace conclave::server
