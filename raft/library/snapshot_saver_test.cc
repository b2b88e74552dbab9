// When a member saves, on an executor that the test runs. The entries are only counted.
#include "raft/library/snapshot_saver.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"

namespace conclave::raft::library {
namespace {

constexpr size_t kMebibyte = 1 << 20;
constexpr size_t kLargeState = 5'120'000;  // 20,000 times 256 bytes
constexpr size_t kTinyEntry = 50;

struct Blob : StateMachine {
  std::string Apply(uint64_t, std::string_view) override { return ""; }
  absl::Status Save(std::ostream& out) const override {
    out << std::string(size, 'x');
    return status;
  }
  absl::Status Restore(std::istream&) override { return absl::OkStatus(); }

  size_t size = 0;
  absl::Status status;
};

class SnapshotSaverTest : public ::testing::Test {
 protected:
  // Starts as after a restart, with a snapshot that has about `state_bytes`.
  void Start(size_t state_bytes) {
    EXPECT_TRUE(fs_.CreateDirectory("data").ok());
    user_.size = state_bytes;
    storage_.snapshots = std::make_unique<SnapshotStore>(&fs_, "data");
    const SnapshotHeader header{{applied_, Term(1), ""}, MemberTable::Of({{NodeId(1), "a:1"}})};
    storage_.snapshot = storage_.snapshots->Save(header, WriterOf(user_)).value();
    machine_.emplace(host_, &user_, &storage_, nullptr);
    saver_.emplace(host_, &*machine_, storage_.snapshots.get(), [this](const auto&) { ++saves_; });
  }

  // Applies entries of this size until a save has ended, and returns their number.
  int EntriesUntilSave(size_t bytes) {
    int entries = 0;
    for (const int before = saves_; saves_ == before && entries < 1'000'000; ++entries) {
      applied_ = applied_.Next();
      saver_->OnApplied(applied_, bytes);
      executor_.RunPosted();
    }
    return entries;
  }

  Options options_{.id = 1};
  ManualExecutor executor_;
  MemoryFileSystem fs_;
  const Host host_{.options = &options_,
                   .main = &executor_,
                   .apply = &executor_,
                   .background = &executor_,
                   .save = &executor_};
  Blob user_;
  Storage storage_;
  std::optional<UserMachine> machine_;
  std::optional<SnapshotSaver> saver_;
  LogIndex applied_{1};
  int saves_ = 0;
};

TEST_F(SnapshotSaverTest, DefaultIntervalFollowsTheSizeOfTheLastSnapshot) {
  Start(kLargeState);
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 20'000);
  EXPECT_EQ(EntriesUntilSave(400), 12'801);  // the snapshot also has a header
  user_.size = 2 * kLargeState;
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 20'000);
  user_.size = 0;
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 40'000);
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 10'000);
}

TEST_F(SnapshotSaverTest, DefaultIntervalOfASmallStateIs10000EntriesOr64MiB) {
  Start(1000);
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 10'000);
  EXPECT_EQ(EntriesUntilSave(kMebibyte), 64);
}

TEST_F(SnapshotSaverTest, AnyExplicitOptionKeepsTheIntervalFixed) {
  for (const Options& options : {Options{.id = 1, .snapshot_every = 10'000},
                                 Options{.id = 1, .snapshot_every_bytes = 64 << 20},
                                 Options{.id = 1, .snapshot_log_percent = 0}}) {
    options_ = options;
    Start(kLargeState);
    EXPECT_EQ(EntriesUntilSave(kTinyEntry), 10'000);
  }
}

TEST_F(SnapshotSaverTest, FailedSaveIsRetriedWithoutWaitingForTheStatesSize) {
  Start(kLargeState);
  user_.status = absl::InternalError("failed");
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 20'000);
  user_.status = absl::OkStatus();
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 10'000);
  EXPECT_EQ(EntriesUntilSave(kTinyEntry), 20'000);
}

TEST_F(SnapshotSaverTest, OverrunExcludesTheDefaultAllowanceOnce) {
  Start(kLargeState);
  user_.status = absl::InternalError("failed");
  EXPECT_EQ(EntriesUntilSave(kMebibyte) + EntriesUntilSave(kMebibyte), 128);
  EXPECT_EQ(saver_->overrun(), SnapshotSaver::Overrun::kNone);
  saver_->OnApplied(applied_.Next(), machine_->snapshot().size());
  EXPECT_EQ(saver_->overrun(), SnapshotSaver::Overrun::kHandOver);
}

}  // namespace
}  // namespace conclave::raft::library
