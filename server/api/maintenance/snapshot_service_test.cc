// Maintenance/Snapshot: one revision as a file, for clients that are slow, stop or leave
// (etcd-v3-behaviour.md section 10.2).
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/walk_image.h"
#include "kvstore/errors.h"
#include "server/api/maintenance/snapshot_stream.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::SnapshotResponse;

constexpr char kSnapshot[] = "/etcdserverpb.Maintenance/Snapshot";

ApiOptions SmallPieces() {
  ApiOptions options;
  options.snapshots.piece_bytes = 20'000;
  options.snapshots.age_max = Seconds(300);
  return options;
}

class SnapshotServiceTest : public ::testing::Test {
 protected:
  std::shared_ptr<FakeCall> Begin(size_t member = 0) { return api_.Start(member, kSnapshot); }

  // Runs until the call is over, and checks what it has sent.
  kv::WalkedImage Finish(FakeCall& call) {
    for (int step = 0; step < 10'000 && !call.status(); ++step) api_.Run(Milliseconds(1));
    EXPECT_EQ(call.status(), absl::OkStatus());
    std::string file;
    uint64_t remaining = 0;
    for (const SnapshotResponse& response : call.TakeSent<SnapshotResponse>()) {
      EXPECT_FALSE(response.has_header());
      EXPECT_EQ(response.version(), "3.6.0");
      EXPECT_LE(response.blob().size(), 32'768u);
      if (!file.empty() && remaining > 0) {
        EXPECT_EQ(response.remaining_bytes() + response.blob().size(), remaining);
      }
      remaining = response.remaining_bytes();
      file += response.blob();
    }
    call.Close();
    EXPECT_EQ(remaining, 0u);
    EXPECT_EQ(file.size() % 512, 32u);  // by which etcdctl knows that the digest is there
    const std::string image = file.substr(0, file.size() - kv::kSnapshotDigestBytes);
    Sha256 digest;
    digest.Add(image);
    EXPECT_EQ(digest.Finish(), file.substr(image.size()));
    absl::StatusOr<kv::WalkedImage> walked = kv::ImageWalker::Walk(image);
    EXPECT_TRUE(walked.ok()) << walked.status();
    return walked.ok() ? *std::move(walked) : kv::WalkedImage();
  }

  TestApi api_{3, SmallPieces()};
};

TEST_F(SnapshotServiceTest, IsOfOneRevisionWhateverHappensMeanwhile) {
  api_.PutMany(3000, 50);
  const auto call = Begin();
  call->BlockOutputAfterSend(100);
  api_.Run(Seconds(1));
  EXPECT_EQ(call->sent().size(), 1u) << "the client takes no more";
  api_.Compact(api_.Put("100001", "changed"));
  api_.Run(Seconds(5));
  call->UnblockOutput();
  const kv::WalkedImage image = Finish(*call);
  EXPECT_EQ(image.buckets.at("key").size(), 3000u);
  for (const auto& [key, value] : image.buckets.at("meta")) {
    EXPECT_TRUE(key == "conclaveCluster" || key == "conclaveHistory") << key;
  }
}

// The last member of a lost cluster can be saved.
TEST_F(SnapshotServiceTest, NeedsNoLeader) {
  api_.Put("a", "1");
  api_.Run(Seconds(1));  // everybody has applied it
  const size_t last = api_.follower();
  for (size_t member = 0; member < 3; ++member) {
    if (member != last) api_.cluster().Isolate(member);
  }
  api_.Run(Seconds(20));
  EXPECT_EQ(api_.cluster().node(last).role().leader, raft::kNoNode);
  EXPECT_EQ(Finish(*Begin(last)).buckets.at("key").size(), 1u);
}

TEST_F(SnapshotServiceTest, FewAreServedAtATime) {
  std::vector<std::shared_ptr<FakeCall>> calls = {Begin(), Begin()};
  for (const auto& call : calls) call->BlockOutput(100);
  api_.Run(Seconds(1));
  const auto refused = Begin();
  EXPECT_EQ(refused->status(), kv::ErrTooManyRequests());
  calls[0]->Close();  // its client has left
  Finish(*Begin());
  Finish(*Begin());
}

TEST_F(SnapshotServiceTest, AClientThatTakesNothingForAMinuteIsGivenUp) {
  api_.PutMany(3000, 50);
  const auto call = Begin();
  call->BlockOutputAfterSend(100);
  api_.Run(Seconds(55));
  EXPECT_FALSE(call->abandoned());
  api_.Run(Seconds(15));
  EXPECT_TRUE(call->abandoned());
}

TEST_F(SnapshotServiceTest, AClientThatTakesForEverIsGivenUp) {
  api_.PutMany(3000, 50);
  const auto call = Begin();
  for (int piece = 0; piece < 15 && !call->status(); ++piece) {
    call->BlockOutputAfterSend(100);
    api_.Run(Seconds(30));
    call->UnblockOutput();
  }
  ASSERT_TRUE(call->status().has_value());
  EXPECT_EQ(call->status()->code(), absl::StatusCode::kResourceExhausted);
  EXPECT_FALSE(call->abandoned());
}

TEST(LargeSnapshotTest, ValuesThatExceedAPieceKeepToTheRate) {
  ApiOptions options;
  options.snapshots.bytes_per_second = 1 << 20;
  TestApi api(1, options);
  for (int i = 0; i < 8; ++i) api.Put(std::to_string(i), std::string(1 << 20, 'v'));
  const auto call = api.Start(0, kSnapshot);
  api.Run(Seconds(5));
  EXPECT_FALSE(call->status().has_value());
  api.Run(Seconds(10));
  EXPECT_EQ(call->status(), absl::OkStatus());
}

// 8 MiB add a 64th to the time limit.
TEST(LargeSnapshotTest, AClientHasMoreTimeForALargerStore) {
  ApiOptions options;
  options.snapshots.age_max = Seconds(50);
  TestApi api(1, options);
  for (int i = 0; i < 8; ++i) api.Put(std::to_string(i), std::string(1 << 20, 'v'));
  const auto call = api.Start(0, kSnapshot);
  call->BlockOutputAfterSend(100);
  api.Run(Milliseconds(50'200));
  ASSERT_FALSE(call->status().has_value());
  call->UnblockOutput();
  api.Run(Seconds(1));
  EXPECT_EQ(call->status(), absl::OkStatus());
}

}  // namespace
}  // namespace conclave::server
