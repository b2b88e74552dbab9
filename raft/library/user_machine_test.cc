// The adapter on executors that the test runs: slow commands, and a snapshot that overtakes a
// batch.
#include "raft/library/user_machine.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"

namespace conclave::raft::library {
namespace {

struct SlowEcho : StateMachine, Clock {
  Instant Now() const override { return now; }
  int64_t WallMilliseconds() const override { return 0; }
  std::string Apply(uint64_t, std::string_view command) override {
    now += Milliseconds(3);
    return std::string(command);
  }
  absl::Status Save(std::ostream&) const override { return absl::OkStatus(); }
  absl::Status Restore(std::istream&) override { return absl::OkStatus(); }

  Instant now;
};

class UserMachineTest : public ::testing::Test, UserMachine::Observer {
 protected:
  UserMachineTest() {
    storage_.snapshot = SnapshotAt("own", 0);
    storage_.snapshots = std::make_unique<SnapshotStore>(&fs_, "own");
    machine_.emplace(host_, &user_, &storage_, static_cast<Observer*>(this));
  }

  void Install(uint64_t index) {
    const LogStart start{LogIndex(index), Term(1), {}};
    const auto incoming = machine_->ReceiveSnapshot();
    incoming->Start();
    const auto chunk = SnapshotStore::Send(SnapshotAt("other", index))->Read("", 1000);
    ASSERT_TRUE(incoming->Write(*chunk, start)->finished);
    ASSERT_TRUE(incoming->Commit().ok());
    incoming->Activate(start);
  }

  SnapshotFile::Shared SnapshotAt(const std::string& directory, uint64_t index) {
    EXPECT_TRUE(fs_.CreateDirectory(directory).ok());
    SnapshotStore store(&fs_, directory);
    const MemberTable table = MemberTable::Of({{NodeId(1), "a:1"}});
    return store.Save({{LogIndex(index), Term(1), ""}, table}, nullptr).value();
  }

  static Entry CommandAt(uint64_t index, std::string_view text) {
    return {Term(1), LogIndex(index), EntryKind::kCommand,
            EncodeEnvelope({.proposer = NodeId(1), .request_id = index, .body = text})};
  }

  void OnResult(uint64_t, std::string result) override { events_.push_back(std::move(result)); }
  void OnTableChanged() override {}
  void OnApplied(const Entry& last, size_t) override {
    events_.push_back(std::to_string(last.index.value()));
  }
  void OnRestored(LogIndex index) override {
    events_.push_back("restored " + std::to_string(index.value()));
  }
  void OnSnapshotCorrupt() override { ADD_FAILURE(); }

  MemoryFileSystem fs_;
  ManualExecutor main_;
  ManualExecutor apply_;
  SlowEcho user_;
  Options options_{.id = 1};
  Host host_{.options = &options_,
             .main = &main_,
             .apply = &apply_,
             .background = &main_,
             .clock = &user_};
  Storage storage_;
  std::optional<UserMachine> machine_;
  std::vector<std::string> events_;
};

TEST_F(UserMachineTest, ResultsAndQueriesDoNotWaitForQueuedSlowCommands) {
  machine_->Apply({CommandAt(1, "a"), CommandAt(2, "b")});
  apply_.Post([this] { main_.Post([this] { events_.emplace_back("query"); }); });
  apply_.RunPosted();
  main_.RunPosted();
  EXPECT_EQ(events_, (std::vector<std::string>{"a", "1", "query", "b", "2"}));
}

TEST_F(UserMachineTest, OvertakenBatchReportsItsResultsButNoProgress) {
  machine_->Apply({CommandAt(1, "a")});
  apply_.RunPosted();
  Install(9);
  EXPECT_EQ(machine_->applied_index(), 1u) << "Restore has not run yet";
  machine_->Apply({CommandAt(10, "b")});
  apply_.RunPosted();
  main_.RunPosted();
  EXPECT_EQ(events_, (std::vector<std::string>{"a", "restored 9", "b", "10"}));
  EXPECT_EQ(machine_->applied_index(), 10u);
}

TEST_F(UserMachineTest, SnapshotReplacesQueuedCommandsAndRestores) {
  machine_->Apply({CommandAt(1, "a")});
  Install(5);
  machine_->WhenCurrent([this] { events_.emplace_back("query"); });
  Install(9);
  apply_.RunPosted();
  main_.RunPosted();
  EXPECT_EQ(events_, (std::vector<std::string>{"restored 9", "query"}));
}

}  // namespace
}  // namespace conclave::raft::library
