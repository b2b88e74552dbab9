// The adapter on executors that the test runs: slow commands, and a snapshot that overtakes a
// batch.
#include "raft/library/user_machine.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"

namespace conclave::raft::library {
namespace {

struct SlowEcho : StateMachine {
  std::string Apply(uint64_t, std::string_view command) override {
    std::this_thread::sleep_for(std::chrono::milliseconds(3));
    return std::string(command);
  }
  absl::Status Save(std::ostream&) const override { return absl::OkStatus(); }
  absl::Status Restore(std::istream&) override { return absl::OkStatus(); }
};

class UserMachineTest : public ::testing::Test, UserMachine::Observer {
 protected:
  UserMachineTest() { machine_.SetObserver(this); }

  SnapshotFile::Shared SnapshotAt(const std::string& directory, uint64_t index) {
    EXPECT_TRUE(fs_.CreateDirectory(directory).ok());
    SnapshotStore store(&fs_, directory);
    const MemberTable table = MemberTable::Of({{NodeId(1), "a:1"}});
    EXPECT_TRUE(store.Save({{LogIndex(index), Term(1), ""}, table}, nullptr).ok());
    return *store.Commit();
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
  void OnSnapshotFailed(const absl::Status& why) override { ADD_FAILURE() << why; }

  MemoryFileSystem fs_;
  ManualExecutor main_;
  ManualExecutor apply_;
  SlowEcho user_;
  SnapshotStore store_{&fs_, "own"};
  UserMachine machine_{NodeId(1), {&main_, &apply_, &main_}, &user_, &store_, SnapshotAt("own", 0)};
  std::vector<std::string> events_;
};

TEST_F(UserMachineTest, ResultOfASlowCommandDoesNotWaitForItsBatch) {
  machine_.Apply({CommandAt(1, "a"), CommandAt(2, "b")});
  apply_.RunPosted();
  main_.RunPosted();
  EXPECT_EQ(events_, (std::vector<std::string>{"a", "1", "b", "2"}));
}

TEST_F(UserMachineTest, OvertakenBatchReportsItsResultsButNoProgress) {
  machine_.Apply({CommandAt(1, "a")});
  const LogStart start{LogIndex(9), Term(1), {}};
  const auto incoming = machine_.ReceiveSnapshot();
  incoming->Start();
  const auto chunk = SnapshotStore::Send(SnapshotAt("other", 9))->Read("", 1000);
  ASSERT_TRUE(incoming->Write(*chunk, start)->finished);
  ASSERT_TRUE(incoming->Commit().ok());
  incoming->Activate(start);
  EXPECT_EQ(machine_.applied_index(), 0u) << "Restore has not run yet";
  machine_.Apply({CommandAt(10, "b")});
  apply_.RunPosted();
  main_.RunPosted();
  EXPECT_EQ(events_, (std::vector<std::string>{"a", "b", "10"}));
  EXPECT_EQ(machine_.applied_index(), 10u);
}

}  // namespace
}  // namespace conclave::raft::library
