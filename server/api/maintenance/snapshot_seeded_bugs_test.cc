// The seeded bug of snapshots that clients save, with it and without it.
#include <gtest/gtest.h>

#include <string>

#include "base/with_seeded_bug.h"
#include "kvstore/backup/walk_image.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

// A key hangs on a lease, which ends together with it while a snapshot is being read. How many of
// each the snapshot has.
std::pair<size_t, size_t> SaveAcrossTheEndOfALease() {
  ApiOptions options;
  options.snapshots.piece_bytes = 100;
  TestApi api(1, options);
  api.Grant(7, 60);
  api.Put("a", std::string(1000, 'a'), 7);  // a piece
  const auto call = api.Start(0, "/etcdserverpb.Maintenance/Snapshot");
  call->BlockOutput(10);  // once the first piece is under way
  api.Run(Seconds(1));
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  EXPECT_TRUE(api.StatusOf("/etcdserverpb.Lease/LeaseRevoke", revoke).ok());
  call->UnblockOutput();
  api.Run(Seconds(10));
  EXPECT_EQ(call->status(), absl::OkStatus());
  std::string file;
  for (const auto& response : call->TakeSent<etcdserverpb::SnapshotResponse>()) {
    file += response.blob();
  }
  const auto image = kv::ImageWalker::Walk(
      std::string_view(file).substr(0, file.size() - kv::kSnapshotDigestBytes));
  if (!image.ok()) return {};
  return {image->buckets.at("key").size(), image->buckets.at("lease").size()};
}

TEST(SnapshotSeededBugsTest, SnapshotOfManyRevisions) {
  EXPECT_EQ(SaveAcrossTheEndOfALease(), (std::pair<size_t, size_t>(1, 1)));
  const WithSeededBug bug(SeededBug::kSnapshotOfManyRevisions);
  EXPECT_NE(SaveAcrossTheEndOfALease(), (std::pair<size_t, size_t>(1, 1)));
}

}  // namespace
}  // namespace conclave::server
