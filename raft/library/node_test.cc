// The public interface, with several members in one process on loopback.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "conclave/raft.h"
#include "raft/library/node_fixture.h"

namespace conclave::raft {
namespace {

using ::testing::HasSubstr;
using namespace std::chrono_literals;

TEST_F(RaftNodeTest, AppliesConcurrentCommandsOnceAndReadsThemEverywhere) {
  StartCluster(3);
  std::vector<std::thread> threads;
  for (uint64_t id : {1, 2, 3, 1, 2, 3})
    threads.emplace_back([this, id] { Append(id, 20, std::to_string(id)); });
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(Read(1).size(), 120u);
  EXPECT_EQ(Read(2), Read(1));
  EXPECT_EQ(Read(3), Read(1));
  EXPECT_EQ(*node(2).Submit(""), "120");
}

// With a sanitizer, such a command occupies the main event loop for longer than a usual election
// timeout. So the timeout is long, and the cluster begins with one member, which leads at once.
TEST_F(RaftNodeTest, ForwardsAndReplicatesTheLargestCommand) {
  for (const uint64_t id : {1, 2}) {
    addresses_[id] = FreeAddress();
    Options options = OptionsOf(id);
    options.election_timeout = 20s;
    options.join = id == 2;
    if (options.join) {
      ASSERT_EQ(node(1).AddMember(id, addresses_[id]), absl::OkStatus());
    }
    ASSERT_EQ(Start(options), absl::OkStatus());
  }
  std::string command(Node::kCommandBytesMax, 'z');
  EXPECT_EQ(node(2).Submit(command).value_or("failed"), std::to_string(command.size()));
  EXPECT_TRUE(absl::IsInvalidArgument(node(2).Submit(command.append("z")).status()));
  EXPECT_EQ(node(1).RemoveMember(2), absl::OkStatus());  // so that Stop awaits no successor
}

TEST_F(RaftNodeTest, CatchesUpFromASnapshotAndRestartsFromIt) {
  StartCluster(3);
  Append(3, 1);
  running_.erase(3);
  OutrunStoppedMembers(1, 2);
  const std::string expected = Read(1);
  ASSERT_EQ(Start(OptionsOf(3)), absl::OkStatus());
  EXPECT_TRUE(Read(3) == expected);
  EXPECT_EQ(node(3).status().snapshots_installed, 1u);

  running_.clear();
  for (uint64_t id : {3, 2}) ASSERT_EQ(Start(OptionsOf(id)), absl::OkStatus());
  EXPECT_TRUE(Read(3) == expected);
  EXPECT_TRUE(Read(2) == expected);
}

TEST_F(RaftNodeTest, ReplacesAMemberThatLostItsData) {
  StartCluster(3);
  Append(3, 30);
  running_.erase(3);
  std::filesystem::remove_all(OptionsOf(3).directory);
  EXPECT_THAT(Start(OptionsOf(3)).ToString(), HasSubstr("has run before"));
  ASSERT_TRUE(Eventually([&] { return node(1).RemoveMember(3).ok(); })) << "needs member 2";
  EXPECT_TRUE(absl::IsNotFound(node(2).RemoveMember(3)));
  EXPECT_TRUE(absl::IsAlreadyExists(node(2).AddMember(3, addresses_[3])));
  EXPECT_TRUE(absl::IsAlreadyExists(node(2).AddMember(4, addresses_[1])));
  OutrunStoppedMembers(1, 2);

  Options fourth = OptionsOf(4);
  fourth.members = {{1, addresses_[1]}, {4, addresses_[3]}};
  EXPECT_THAT(Start(fourth).ToString(), HasSubstr("call AddMember first"));
  ASSERT_EQ(node(2).AddMember(4, addresses_[3]), absl::OkStatus());
  fourth.join = true;
  ASSERT_EQ(Start(fourth), absl::OkStatus());
  ASSERT_TRUE(Eventually([&] { return IsVoter(4); }));
  EXPECT_EQ(node(4).status().members.size(), 3u);
  running_.erase(1);
  Append(4, 1);
  EXPECT_TRUE(Read(2) == Read(4));
}

// No snapshot is taken, so after a restart only the log has the members and their starts.
TEST_F(RaftNodeTest, RestartedMembersKnowTheMembersInTheirLog) {
  const auto options_of = [this](uint64_t id) {
    Options options = OptionsOf(id);
    options.members = {{1, addresses_[1]}, {id, addresses_[id]}};
    options.join = id != 1;
    options.snapshot_every = 10'000;
    return options;
  };
  addresses_ = {{1, FreeAddress()}, {2, FreeAddress()}, {3, FreeAddress()}};
  ASSERT_EQ(Start(options_of(1)), absl::OkStatus());
  for (const uint64_t id : {2, 3}) {
    ASSERT_EQ(node(1).AddMember(id, addresses_[id]), absl::OkStatus());
    ASSERT_EQ(Start(options_of(id)), absl::OkStatus());
    ASSERT_TRUE(Eventually([&] { return IsVoter(id); }));
  }
  Append(3, 1);
  ASSERT_EQ(Read(2), "x");
  running_.clear();
  ASSERT_EQ(Start(options_of(2)), absl::OkStatus());
  std::filesystem::remove_all(OptionsOf(1).directory);
  EXPECT_THAT(Start(OptionsOf(1)).ToString(), HasSubstr("has run before"));
  ASSERT_EQ(Start(options_of(3)), absl::OkStatus());
  EXPECT_EQ(Read(3), "x");
  EXPECT_THAT(node(2).RemoveMember(3).ToString(), HasSubstr("no majority"));
}

TEST_F(RaftNodeTest, EmptiedMemberThatStartsFirstCannotElectAStaleOne) {
  StartCluster(3);
  Append(2, 1, "old");
  ASSERT_EQ(Read(3), "old");
  running_.erase(3);
  Append(1, 1, "new");
  running_.clear();
  std::filesystem::remove_all(OptionsOf(2).directory);
  ASSERT_EQ(Start(OptionsOf(2)), absl::OkStatus());
  const auto rejected = std::make_shared<std::atomic<bool>>(false);
  Options third = OptionsOf(3);
  third.log = [rejected](std::string_view line) {
    if (line.find("member 2 has lost its data") != std::string_view::npos) *rejected = true;
  };
  ASSERT_EQ(Start(third), absl::OkStatus());
  ASSERT_TRUE(Eventually([&] { return rejected->load(); }));
  EXPECT_EQ(node(3).status().leader, 0u);
  ASSERT_TRUE(Eventually([&] { return !IsVoter(2); }));
  EXPECT_THAT(node(2).Submit("x").status().ToString(), HasSubstr("second cluster"));
  running_.erase(2);
  EXPECT_THAT(Start(OptionsOf(2)).ToString(), HasSubstr("second cluster"));
  ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  EXPECT_EQ(Read(3), "oldnew");
}

TEST_F(RaftNodeTest, AMemberThatARolledBackMajorityContradictsKeepsItsCommands) {
  StartCluster(3);
  Append(1, 1, "old");
  for (const uint64_t id : {2, 3}) ASSERT_EQ(Read(id), "old");
  running_.clear();
  const std::string images = directory_ + ".images/";
  std::filesystem::copy(directory_, images, std::filesystem::copy_options::recursive);
  for (const uint64_t id : {1, 2, 3}) ASSERT_EQ(Start(OptionsOf(id)), absl::OkStatus());
  Append(3, 1, "new");
  running_.clear();
  for (const uint64_t id : {1, 2}) {
    std::filesystem::remove_all(OptionsOf(id).directory);
    std::filesystem::rename(images + std::to_string(id), OptionsOf(id).directory);
    ASSERT_EQ(Start(OptionsOf(id)), absl::OkStatus());
  }
  std::filesystem::remove_all(images);
  OutrunStoppedMembers(1, 2);
  const uint64_t term = node(1).status().term;
  ASSERT_EQ(Start(OptionsOf(3)), absl::OkStatus());
  ASSERT_TRUE(Eventually([&] { return absl::IsFailedPrecondition(node(3).ReadStale([] {})); }));
  EXPECT_EQ(node(1).status().term, term);
  running_.clear();
  EXPECT_THAT(Start(OptionsOf(3)).ToString(), HasSubstr("call Node::Recover"));
  ASSERT_EQ(Node::Recover(OptionsOf(3)).status(), absl::OkStatus());
  ASSERT_EQ(Start(OptionsOf(3)), absl::OkStatus());
  EXPECT_EQ(Read(3), "oldnew");
}

// Member 1 has run alone, and all three are then started with one list, without AddMember.
class LongerListTest : public RaftNodeTest {
 protected:
  void SetUp() override {
    StartCluster(1);
    Append(1, 1, "old");
    running_.clear();
  }
  void StartAll(bool create_if_missing) {
    for (const uint64_t id : {2, 3}) addresses_[id] = FreeAddress();
    auto third = std::async(Node::Create, OptionsOf(3));
    ASSERT_TRUE(Node::Create(OptionsOf(2)).ok() && third.get().ok());
    for (const uint64_t id : {2, 3}) {
      Options options = OptionsOf(id);
      options.create_if_missing = create_if_missing;
      ASSERT_EQ(Start(options), absl::OkStatus());
    }
    for (const uint64_t id : {2, 3}) Append(id, 1);
    ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  }
  bool Stops(uint64_t id) {
    return Eventually([&] { return absl::IsFailedPrecondition(node(id).Read([] {})); });
  }
};

TEST_F(LongerListTest, TheClusterThatFormedByItselfStops) {
  StartAll(/*create_if_missing=*/true);
  for (const uint64_t id : {2, 3}) EXPECT_TRUE(Stops(id));
  EXPECT_EQ(Read(1), "old");
}

TEST_F(LongerListTest, TheOldMemberStopsForAClusterThatWasCreatedOnPurpose) {
  StartAll(/*create_if_missing=*/false);
  EXPECT_TRUE(Stops(1));
  EXPECT_EQ(Read(2), "xx");
}

TEST_F(LongerListTest, AListThatIsAheadOfAddMemberStopsNoMember) {
  addresses_[2] = FreeAddress();
  ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  ASSERT_EQ(node(1).AddMember(2, addresses_[2]), absl::OkStatus());
  Join(2);
  Append(2, 1, "new");
  EXPECT_EQ(Read(1), "oldnew");
}

TEST_F(RaftNodeTest, CreatesAClusterOnlyOnRequestAndOnce) {
  addresses_ = {{1, FreeAddress()}};
  Options options = OptionsOf(1);
  options.create_if_missing = false;
  EXPECT_THAT(Start(options).ToString(), HasSubstr("call Node::Create"));
  ASSERT_EQ(Node::Create(options), absl::OkStatus());
  EXPECT_TRUE(absl::IsAlreadyExists(Node::Create(options)));
  ASSERT_EQ(Start(options), absl::OkStatus());

  addresses_[2] = FreeAddress();
  ASSERT_EQ(node(1).AddLearner(2, addresses_[2]), absl::OkStatus());
  Join(2);
  Append(2, 1);
  running_.erase(1);
  std::filesystem::remove_all(options.directory);
  EXPECT_THAT(Node::Create(options).ToString(), HasSubstr("has run before")) << "member 2 dials it";
}

TEST_F(RaftNodeTest, LearnerServesWithoutAVoteUntilItIsPromoted) {
  StartCluster(1);
  addresses_[2] = FreeAddress();
  ASSERT_EQ(node(1).AddLearner(2, addresses_[2]), absl::OkStatus());
  EXPECT_FALSE(node(1).progress().at(1).connected);
  Join(2);
  Append(2, 30);
  EXPECT_TRUE(Eventually([&] { return node(1).progress().at(1).match_index > 30; }));
  EXPECT_TRUE(node(1).progress().at(1).learner && node(1).progress().at(1).connected);
  EXPECT_EQ(node(2).progress().at(1).match_term, node(1).status().term);
  EXPECT_FALSE(IsVoter(2));
  EXPECT_TRUE(absl::IsNotFound(node(2).PromoteLearner(1)));
  ASSERT_EQ(node(2).PromoteLearner(2), absl::OkStatus());
  EXPECT_TRUE(Eventually([&] { return IsVoter(2); }));
}

TEST_F(RaftNodeTest, RecoversFromASurvivorAndFromABackup) {
  StartCluster(3);
  Append(1, 2);
  const uint64_t saved = node(1).Snapshot().value();
  for (const std::string& backup : {OptionsOf(9).directory, directory_ + "/again"}) {
    std::filesystem::create_directory(backup);
    std::filesystem::copy(OptionsOf(1).directory + "/snapshot", backup);
  }
  Append(1, 1, "y");
  running_.erase(1);
  EXPECT_THAT(Node::Recover(OptionsOf(1)).status().ToString(), HasSubstr("is running"));
  running_.clear();
  ASSERT_GT(Node::Recover(OptionsOf(1)).value(), saved);

  std::promise<std::string> when_ready;
  Journal journal;
  Options options = OptionsOf(1);
  options.on_leader_ready = [&](uint64_t) { when_ready.set_value(journal.text); };
  std::unique_ptr<Node> survivor = Node::Start(options, &journal).value();
  EXPECT_EQ(when_ready.get_future().get(), "xxy");
  ASSERT_EQ(Start(OptionsOf(2)), absl::OkStatus());
  EXPECT_TRUE(Eventually([&] { return node(2).status().removed; }));
  survivor = nullptr;
  running_.clear();

  addresses_ = {{9, FreeAddress()}};
  EXPECT_TRUE(absl::IsDataLoss(Start(OptionsOf(9))));
  ASSERT_EQ(Node::Recover(OptionsOf(9)).value(), saved);
  ASSERT_EQ(Start(OptionsOf(9)), absl::OkStatus());
  addresses_[10] = FreeAddress();
  ASSERT_EQ(node(9).AddMember(10, addresses_[10]), absl::OkStatus());
  Join(10);
  EXPECT_EQ(Read(10), "xx");
  Append(10, 1, "first");
  running_.clear();

  options = OptionsOf(9);
  options.directory = directory_ + "/again";
  ASSERT_EQ(Node::Recover(options).value(), saved);
  ASSERT_EQ(Start(options), absl::OkStatus());
  ASSERT_EQ(node(9).AddMember(10, addresses_[10]), absl::OkStatus());
  ASSERT_EQ(Start(OptionsOf(10)), absl::OkStatus());
  EXPECT_TRUE(Eventually([&] { return node(10).status().removed; })) << "it has the first recovery";
  EXPECT_EQ(Read(9), "xx");
}

TEST_F(RaftNodeTest, ServesWhileAViewIsSavedAndCancelsItOnStop) {
  StartCluster(1);
  std::promise<void> saving;
  const auto endless = [&](std::ostream& out) {
    saving.set_value();
    while (out << std::string(1000, ' ')) std::this_thread::sleep_for(1ms);
    return absl::OkStatus();
  };
  ASSERT_EQ(node(1).Read([&] { running_.at(1)->journal.view = endless; }), absl::OkStatus());
  auto snapshot = std::async([&] { return node(1).Snapshot(); });
  saving.get_future().wait();
  Append(1, 30);
  EXPECT_EQ(node(1).status().snapshot_index, 0u);
  node(1).Stop();
  EXPECT_TRUE(absl::IsCancelled(snapshot.get().status()));
}

TEST_F(RaftNodeTest, MembersWithHigherIdsSaveEarlier) {
  snapshot_every_ = 90;
  StartCluster(3);
  Append(1, 70);
  EXPECT_TRUE(Eventually([&] { return node(3).status().snapshot_index >= 70; }));
  EXPECT_EQ(node(1).status().snapshot_index, 0u);
}

TEST_F(RaftNodeTest, SavesWhenTheLogHasGrownInProportionToTheState) {
  addresses_ = {{1, FreeAddress()}};
  Options options = OptionsOf(1);
  options.snapshot_log_percent = 50;
  ASSERT_EQ(Start(options), absl::OkStatus());
  Append(1, 1, std::string(100'000, 'x'));
  const uint64_t saved = node(1).Snapshot().value();
  Append(1, 100);
  EXPECT_EQ(node(1).status().snapshot_index, saved);
  Append(1, 1, std::string(50'000, 'x'));
  EXPECT_TRUE(Eventually([&] { return node(1).status().snapshot_index > saved; }));
}

TEST_F(RaftNodeTest, CommandWaitsForTheReplayOfALongLog) {
  addresses_ = {{1, FreeAddress()}};
  Options options = OptionsOf(1);
  options.snapshot_every = options.snapshot_every_bytes = 1 << 30;
  struct Sink : Journal {
    std::string Apply(uint64_t, std::string_view) override {
      if (resume.valid()) resume.get();
      return "";
    }
    std::future<void> resume;
  } sink;
  std::unique_ptr<Node> alone = Node::Start(options, &sink).value();
  const std::string largest(Node::kCommandBytesMax, 'x');
  for (int i = 0; i < 17; ++i) ASSERT_EQ(alone->Submit(largest).status(), absl::OkStatus());
  alone = nullptr;

  std::promise<void> resume;
  sink.resume = resume.get_future();
  std::promise<absl::Status> done;
  alone = Node::Start(options, &sink).value();
  EXPECT_EQ(alone->Submit("x", [&](const auto& result) { done.set_value(result.status()); }),
            absl::OkStatus());
  EXPECT_TRUE(Eventually([&] { return alone->status().leader == 1; }));
  resume.set_value();
  EXPECT_EQ(done.get_future().get(), absl::OkStatus());
  alone = nullptr;
}

TEST_F(RaftNodeTest, LeavesExceptionsAndSignalsToTheProgram) {
  StartCluster(1);
  EXPECT_THROW(node(1).Read([] { (void)std::string().at(1); }).IgnoreError(), std::out_of_range);
  Append(1, 1);
  int threads = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream file(task.path() / "status");
    const std::string status(std::istreambuf_iterator<char>(file), {});
    if (!status.starts_with("Name:\traft-") && !status.starts_with("Name:\tdisk-")) continue;
    const uint64_t blocked = std::stoull(status.substr(status.find("SigBlk:") + 7), nullptr, 16);
    EXPECT_TRUE(blocked >> (SIGTERM - 1) & 1) << status;
    ++threads;
  }
  EXPECT_EQ(threads, 7);
}

TEST_F(RaftNodeTest, FailedFirstStartLeavesNoCluster) {
  StartCluster(1);
  Options options = OptionsOf(2);
  options.members = {{2, addresses_[1]}, {3, FreeAddress()}};
  EXPECT_TRUE(absl::IsUnavailable(Start(options))) << "the address is in use";
  options.members = {{2, FreeAddress()}};
  ASSERT_EQ(Start(options), absl::OkStatus());
  Append(2, 1);
}

TEST_F(RaftNodeTest, RejectsCommandsWhileTooManyCallbacksArePending) {
  StartCluster(1);
  int accepted = 0;
  const auto flood = [&] {
    while (accepted < 100'000 && node(1).Submit("", nullptr).ok()) ++accepted;
  };
  ASSERT_EQ(node(1).ReadStale(flood), absl::OkStatus());
  EXPECT_EQ(accepted, 65'536);
  EXPECT_TRUE(Eventually([&] { return node(1).Submit("", nullptr).ok(); }));
}

TEST_F(RaftNodeTest, RemovedLeaderStepsDownAndRejectsRequests) {
  StartCluster(3);
  Append(1, 1);
  ASSERT_TRUE(Eventually([&] {
    const uint64_t leader = node(1).status().leader;
    return leader == 3 || (leader != 0 && node(leader).TransferLeadership(3).ok());
  }));
  EXPECT_TRUE(absl::IsInvalidArgument(node(3).RemoveMember(3)));
  ASSERT_TRUE(Eventually([&] { return node(1).RemoveMember(3).ok(); })) << "needs member 2";
  Append(2, 1);
  ASSERT_TRUE(Eventually([&] { return node(3).status().removed; }));
  EXPECT_TRUE(absl::IsFailedPrecondition(node(3).Submit("x").status()));
}

TEST_F(RaftNodeTest, WithoutAQuorumOnlyStaleReadsSucceed) {
  addresses_ = {{1, FreeAddress()}, {2, FreeAddress()}};
  Options options = OptionsOf(1);
  options.request_timeout = 200ms;
  options.join = true;
  EXPECT_TRUE(absl::IsUnavailable(Start(options)));
  options.join = false;
  ASSERT_EQ(Start(options), absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(node(1).Submit("x").status()));
  EXPECT_TRUE(absl::IsDeadlineExceeded(node(1).Read([] { FAIL(); })));
  absl::Status nested;
  EXPECT_EQ(node(1).ReadStale([&] { nested = node(1).Submit("x").status(); }), absl::OkStatus());
  EXPECT_THAT(nested.ToString(), HasSubstr("would block the apply thread"));
}

TEST_F(RaftNodeTest, StopCompletesEveryRequestOnce) {
  addresses_ = {{1, FreeAddress()}};
  for (int round = 0; round < 3; ++round) {
    ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
    std::atomic<int> submitted = 0;
    std::atomic<int> completed = 0;
    const auto submit = [&] {
      for (bool ok = true; ok; ok = node(1).Submit("x").ok() && node(1).Read([] {}).ok()) {
        const auto done = [&](const absl::StatusOr<std::string>&) {
          node(1).status();  // must not block Stop
          ++completed;
        };
        if (node(1).Submit("x", done).ok()) ++submitted;
      }
    };
    std::vector<std::jthread> threads(4);
    for (std::jthread& thread : threads) thread = std::jthread(submit);
    EXPECT_TRUE(Eventually([&] { return completed > 50; }));
    node(1).Stop();
    threads.clear();
    EXPECT_EQ(completed, submitted);
    EXPECT_TRUE(absl::IsCancelled(node(1).Submit("x").status()));
    EXPECT_EQ(node(1).status().term, 0u);
  }
}

TEST_F(RaftNodeTest, RejectsDirectoriesThatItCannotUse) {
  StartCluster(1);
  Append(1, 5);
  const Options options = OptionsOf(1);
  EXPECT_TRUE(absl::IsFailedPrecondition(Start(options))) << "in use";
  running_.clear();
  Options other = options;
  other.id = 2;
  other.members = {{2, addresses_[1]}};
  EXPECT_TRUE(absl::IsFailedPrecondition(Start(other)));
  for (const char* name : {"/wal", "/snapshot", "/data-id"}) {
    std::filesystem::rename(options.directory + name, directory_ + name);
    EXPECT_TRUE(absl::IsDataLoss(Start(options))) << name;
    std::filesystem::rename(directory_ + name, options.directory + name);
  }
  ASSERT_EQ(Start(options), absl::OkStatus());
  EXPECT_EQ(Read(1).size(), 5u);
}

TEST_F(RaftNodeTest, RejectsInvalidOptions) {
  for (const std::map<uint64_t, std::string>& members :
       std::vector<std::map<uint64_t, std::string>>{{},
                                                    {{2, "a:1"}},
                                                    {{1, "a"}},
                                                    {{1, "a:0"}},
                                                    {{1, "a:1"}, {0, "b:1"}},
                                                    {{1, "a:1"}, {2, "a:1"}}}) {
    addresses_ = members;
    EXPECT_TRUE(absl::IsInvalidArgument(Start(OptionsOf(1))));
  }
  EXPECT_TRUE(std::filesystem::is_empty(directory_));
}

}  // namespace
}  // namespace conclave::raft
