#include "server/bootstrap/data_dir.h"
#include "base/text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/memory_file_system.h"
#include "server/bootstrap/history_file.h"
#include "server/bootstrap/kept_copies.h"
#include "server/config/command_line.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr char kThree[] =
    "m1=http://127.0.0.1:2380,m2=http://127.0.0.1:22380,m3=http://127.0.0.1:32380";

class DataDirTest : public ::testing::Test {
 protected:
  static ServerConfig Config(std::vector<std::string> arguments) {
    arguments.push_back("--data-dir=/d");
    absl::StatusOr<ParseOutcome> outcome = ParseCommandLine(arguments, {}, nullptr);
    EXPECT_TRUE(outcome.ok()) << outcome.status();
    return outcome->config;
  }
  // One of the three members of the usual cluster.
  static ServerConfig Member(const std::string& name, std::vector<std::string> more = {}) {
    const std::string port = name == "m1" ? "2380" : name == "m2" ? "22380" : "32380";
    std::vector<std::string> arguments = {"--name",
                                          name,
                                          "--initial-cluster",
                                          kThree,
                                          "--initial-advertise-peer-urls",
                                          "http://127.0.0.1:" + port};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return Config(arguments);
  }

  absl::StatusOr<std::unique_ptr<DataDir>> Open(const ServerConfig& config) {
    return DataDir::Open(fs_, config, [&config] { return InitialIdentity(config); });
  }
  std::unique_ptr<DataDir> MustOpen(const ServerConfig& config) {
    absl::StatusOr<std::unique_ptr<DataDir>> opened = Open(config);
    EXPECT_TRUE(opened.ok()) << opened.status();
    return opened.ok() ? *std::move(opened) : nullptr;
  }
  // Makes a complete directory with a log and a store in it.
  void Make(const ServerConfig& config) {
    const std::unique_ptr<DataDir> dir = MustOpen(config);
    ASSERT_TRUE(dir->is_new());
    Fill(*dir);
    ASSERT_TRUE(dir->Commit().ok());
  }
  void Restore(const ServerConfig& config) {
    const auto dir = DataDir::StartRestore(fs_, config, "backup");
    ASSERT_TRUE(dir.ok()) << dir.status();
    Fill(**dir);
    ASSERT_TRUE((*dir)->Commit().ok());
  }
  static ServerConfig In(const std::string& directory, ServerConfig config = Member("m1")) {
    config.data_dir = directory;
    return config;
  }
  void Fill(const DataDir& dir) {
    ASSERT_TRUE(fs_.CreateDirectory(dir.wal()).ok());
    ASSERT_TRUE(ReplaceFile(fs_, dir.wal() + "/1", "log").ok());
    ASSERT_TRUE(ReplaceFile(fs_, dir.db() + "/1", "store").ok());
  }
  std::string Error(const ServerConfig& config) {
    const absl::Status status = Open(config).status();
    EXPECT_FALSE(status.ok());
    const std::string text(status.message());
    EXPECT_THAT(text, Not(HasSubstr("\n")));
    return text;
  }

  MemoryFileSystem fs_;
};

TEST_F(DataDirTest, ANewOneIsNewUntilItIsCommitted) {
  const std::unique_ptr<DataDir> dir = MustOpen(Member("m2"));
  EXPECT_TRUE(dir->is_new());
  EXPECT_EQ(dir->wal(), "/d/member/wal");
  EXPECT_EQ(dir->db(), "/d/member/db");
  EXPECT_EQ(dir->identity().name, "m2");
  EXPECT_TRUE(dir->Commit().ok());
  EXPECT_FALSE(dir->is_new());
}

TEST_F(DataDirTest, ARestartWithTheSameFlagsFindsItsData) {
  Make(Member("m1"));
  fs_.CrashAndLose();
  const std::unique_ptr<DataDir> dir = MustOpen(Member("m1"));
  EXPECT_FALSE(dir->is_new());
  EXPECT_EQ(dir->identity(), *InitialIdentity(Member("m1")));
  EXPECT_EQ(fs_.Contents("/d/member/wal/1"), "log");
}

TEST_F(DataDirTest, InitialSettingsAreIgnoredWhenThereIsData) {
  Make(Member("m1"));
  const std::unique_ptr<DataDir> dir = MustOpen(
      Config({"--name=m1", "--initial-cluster-state=existing", "--initial-cluster-token=another"}));
  EXPECT_EQ(dir->identity(), *InitialIdentity(Member("m1")));
}

TEST_F(DataDirTest, TheDirectoryOfAnotherMemberIsRefusedWithBothIdentities) {
  Make(Member("m1"));
  const std::string m1 = HexId(InitialIdentity(Member("m1"))->member_id.value());
  const std::string m2 = HexId(InitialIdentity(Member("m2"))->member_id.value());
  EXPECT_THAT(Error(Member("m2")), AllOf(HasSubstr("--data-dir: /d "), HasSubstr(m1 + " (m1)"),
                                         HasSubstr(m2 + " (m2)")));
}

// Members are added, removed and moved, and the flags of a restart may say so.
TEST_F(DataDirTest, ARestartMayNameAnotherCluster) {
  Make(Member("m1"));
  for (const char* flag :
       {"--initial-cluster-token=another", "--initial-cluster=m1=http://127.0.0.1:2380"}) {
    const std::unique_ptr<DataDir> dir = MustOpen(Member("m1", {flag}));
    EXPECT_EQ(dir->identity(), *InitialIdentity(Member("m1")));
    ASSERT_EQ(dir->warnings().size(), 1u);
    EXPECT_THAT(dir->warnings()[0], HasSubstr("--initial-cluster: ignored"));
  }
}

TEST_F(DataDirTest, AMemberThatJoinedIsFoundAgain) {
  const ServerConfig config = Member("m2", {"--initial-cluster-state=existing"});
  Identity joining = *InitialIdentity(config);
  joining.members_at_join = joining.members;
  joining.member_id = raft::NodeId(0x42);
  {
    auto dir = DataDir::Open(fs_, config, [&] { return absl::StatusOr<Identity>(joining); });
    ASSERT_TRUE(dir.ok() && (*dir)->Commit().ok());
  }
  EXPECT_EQ(MustOpen(config)->identity(), joining);
  EXPECT_EQ(MustOpen(Member("m2"))->identity(), joining) << "whatever the flags say now";
}

TEST_F(DataDirTest, AMemberMayBeRenamed) {
  Make(Config({"--name=old"}));
  const std::unique_ptr<DataDir> dir = MustOpen(Config({"--name=new"}));
  EXPECT_EQ(dir->identity().name, "new");
  ASSERT_EQ(dir->warnings().size(), 1u);
  EXPECT_THAT(dir->warnings()[0], HasSubstr("old"));
}

// The flags of its unit may still name it as it was called before, or both.
TEST_F(DataDirTest, ARenamedMemberNeedNotBeInTheInitialCluster) {
  Make(Member("m1"));
  const std::unique_ptr<DataDir> dir =
      MustOpen(Config({"--name=new", "--initial-cluster", kThree,
                       "--initial-advertise-peer-urls=http://127.0.0.1:2380"}));
  EXPECT_EQ(dir->identity().member_id, InitialIdentity(Member("m1"))->member_id);
  EXPECT_EQ(dir->identity().name, "new");
  EXPECT_EQ(dir->warnings().size(), 2u);
}

// One that was started for the wrong cluster, and has neither voted nor stored anything.
TEST_F(DataDirTest, ACrashAtAnyPointOfStartingOverLeavesOneOfBoth) {
  const Identity other = *InitialIdentity(Member("m1", {"--initial-cluster-token=another"}));
  for (int survived = 0;; ++survived) {
    ASSERT_TRUE(fs_.RemoveTree("/d").ok());
    Make(Member("m1"));
    std::unique_ptr<DataDir> dir = MustOpen(Member("m1"));
    int left = survived;
    fs_.SetFault([&](MemoryFileSystem::Operation, const std::string&) {
      return left-- > 0 ? absl::OkStatus() : absl::UnavailableError("no power");
    });
    const bool whole = dir->StartOver(other).ok() && dir->Commit().ok();
    dir.reset();
    fs_.SetFault(nullptr);
    survived % 2 == 0 ? fs_.CrashAndLose() : fs_.KillProcess();
    dir = MustOpen(Member("m1"));
    ASSERT_NE(dir, nullptr) << "after " << survived << " operations";
    if (whole) {
      EXPECT_FALSE(dir->is_new());
      EXPECT_EQ(dir->identity(), other);
      EXPECT_FALSE(fs_.Exists("/d/member/wal/1"));
      EXPECT_GT(survived, 5);
      return;
    }
    if (dir->is_new() || dir->identity() == other) continue;
    EXPECT_EQ(dir->identity(), *InitialIdentity(Member("m1")));
    EXPECT_EQ(fs_.Contents("/d/member/wal/1"), "log") << "after " << survived << " operations";
  }
}

TEST_F(DataDirTest, TwoProcessesCannotShareIt) {
  const std::unique_ptr<DataDir> first = MustOpen(Member("m1"));
  EXPECT_THAT(Error(Member("m1")), HasSubstr("--data-dir: /d is in use by another process"));
}

TEST_F(DataDirTest, AnInterruptedCreationIsStartedOver) {
  Fill(*MustOpen(Member("m1")));
  fs_.KillProcess();
  const std::unique_ptr<DataDir> dir = MustOpen(Member("m2"));
  EXPECT_TRUE(dir->is_new());
  EXPECT_EQ(dir->identity().name, "m2");
  EXPECT_FALSE(fs_.Exists("/d/member/wal/1"));
  EXPECT_FALSE(fs_.Exists("/d/member/db/1"));
}

// Fails every operation of one creation in turn, crashes there, and starts over: it must always
// come to a whole directory, never to a refusal.
TEST_F(DataDirTest, ACrashAtAnyPointOfTheCreationIsStartedOver) {
  for (int survived = 0;; ++survived) {
    ASSERT_TRUE(fs_.RemoveTree("/d").ok());
    int left = survived;
    fs_.SetFault([&](MemoryFileSystem::Operation, const std::string&) {
      return left-- > 0 ? absl::OkStatus() : absl::UnavailableError("no power");
    });
    bool whole = false;
    if (absl::StatusOr<std::unique_ptr<DataDir>> dir = Open(Member("m1")); dir.ok()) {
      whole = (*dir)->Commit().ok();
    }
    fs_.SetFault(nullptr);
    if (survived % 2 == 0) {
      fs_.CrashAndLose();
    } else {
      fs_.KillProcess();
      // What a start has taken for whole is still there when the power goes.
      const bool found = !MustOpen(Member("m1"))->is_new();
      fs_.CrashAndLose();
      EXPECT_TRUE(!found || !MustOpen(Member("m1"))->is_new()) << survived;
    }
    const std::unique_ptr<DataDir> again = MustOpen(Member("m1"));
    ASSERT_NE(again, nullptr) << "after " << survived << " operations";
    EXPECT_EQ(again->identity(), *InitialIdentity(Member("m1")));
    if (whole) {
      EXPECT_FALSE(again->is_new());
      EXPECT_GT(survived, 5);
      return;
    }
  }
}

TEST_F(DataDirTest, FilesThatNobodyKnowsAreNotTouched) {
  ASSERT_TRUE(fs_.CreateDirectory("/d/member/wal").ok());
  ASSERT_TRUE(ReplaceFile(fs_, "/d/member/wal/1", "precious").ok());
  EXPECT_THAT(Error(Member("m1")), HasSubstr("--data-dir: /d/member has files but no identity"));
  EXPECT_EQ(fs_.Contents("/d/member/wal/1"), "precious");
}

TEST_F(DataDirTest, DataOfEtcdIsRefusedAndNotTouched) {
  ASSERT_TRUE(fs_.CreateDirectory("/d/member/snap").ok());
  ASSERT_TRUE(ReplaceFile(fs_, "/d/member/snap/db", "bbolt").ok());
  EXPECT_THAT(Error(Member("m1")), HasSubstr("--data-dir: /d holds etcd data"));
  EXPECT_EQ(fs_.Contents("/d/member/snap/db"), "bbolt");
}

TEST_F(DataDirTest, ADamagedIdentityIsReportedWithItsPath) {
  Make(Member("m1"));
  fs_.FlipBits("/d/member/identity.json", 0, 0xff);
  EXPECT_THAT(Error(Member("m1")), HasSubstr("--data-dir: /d/member/identity.json"));
}

TEST_F(DataDirTest, ANewMemberMustBeInItsCluster) {
  EXPECT_THAT(Error(Member("m4")), HasSubstr("--initial-cluster: "));
  EXPECT_THAT(Error(Member("m1", {"--initial-advertise-peer-urls=http://127.0.0.1:1"})),
              HasSubstr("--initial-advertise-peer-urls"));
  EXPECT_FALSE(fs_.Exists("m4.etcd")) << "a mistyped setting leaves nothing behind";
  EXPECT_FALSE(fs_.Exists("m1.etcd"));
}

TEST_F(DataDirTest, AMemberThatMustNotStartLeavesNothingBehind) {
  const absl::Status status = DataDir::Open(fs_, Member("m1"), []() -> absl::StatusOr<Identity> {
                                return absl::FailedPreconditionError("it has run before");
                              }).status();
  EXPECT_EQ(status.message(), "it has run before");
  EXPECT_FALSE(fs_.Exists("/d"));
}

// mkfs puts lost+found there, file servers put hidden files.
TEST_F(DataDirTest, AFreshlyFormattedDiskIsEmpty) {
  for (const char* disk : {"/d", "/d/member", "/w"}) {
    ASSERT_TRUE(fs_.CreateDirectory(std::string(disk) + "/lost+found").ok());
    ASSERT_TRUE(fs_.CreateDirectory(std::string(disk) + "/.snapshot").ok());
  }
  const ServerConfig config = Member("m1", {"--wal-dir=/w"});
  Fill(*MustOpen(config));
  fs_.KillProcess();
  Make(config);
  EXPECT_TRUE(fs_.Exists("/w/lost+found") && fs_.Exists("/w/.snapshot"));
  EXPECT_EQ(MustOpen(config)->identity(), *InitialIdentity(config));
}

// Half a backup must not become an empty member.
TEST_F(DataDirTest, NoMemberStartsOnAnInterruptedRestore) {
  const ServerConfig config = Member("m1");
  Fill(**DataDir::StartRestore(fs_, config, "backup"));
  fs_.KillProcess();
  EXPECT_THAT(Error(config), HasSubstr("a restore into /d was interrupted"));
  const auto again = DataDir::StartRestore(fs_, config, "backup");
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_FALSE(fs_.Exists("/d/member/db/1"));
  Fill(**again);
  ASSERT_TRUE((*again)->Commit().ok());
  fs_.KillProcess();
  EXPECT_FALSE(MustOpen(config)->is_new());
  EXPECT_THAT(DataDir::StartRestore(fs_, config, "backup").status().ToString(),
              HasSubstr("is not empty"));
}

TEST_F(DataDirTest, ARestoreThatIsGivenUpLeavesNothing) {
  const ServerConfig config = Member("m1");
  {
    const auto dir = DataDir::StartRestore(fs_, config, "backup");
    Fill(**dir);
    ASSERT_TRUE((*dir)->Abandon().ok());
  }
  Make(config);
}

TEST_F(DataDirTest, ARestoredMemberHasANewClusterIdAndStartsWithoutWarnings) {
  Restore(Member("m1"));
  const Identity before = *InitialIdentity(Member("m1"));
  const std::unique_ptr<DataDir> dir = MustOpen(Member("m1"));
  EXPECT_EQ(dir->identity().member_id, before.member_id);
  EXPECT_NE(dir->identity().cluster_id, before.cluster_id);
  EXPECT_THAT(dir->warnings(), IsEmpty());
}

TEST_F(DataDirTest, ARestoreWithOnlyADataDirectoryStartsUnderAnyName) {
  Restore(Config({}));
  const std::unique_ptr<DataDir> dir =
      MustOpen(Member("m2", {"--initial-cluster=m2=http://127.0.0.1:22380"}));
  ASSERT_NE(dir, nullptr);
  EXPECT_FALSE(dir->is_new());
  EXPECT_EQ(dir->identity().name, "m2");
}

TEST_F(DataDirTest, TheRestoredDirectoryOfAnotherMemberIsRejected) {
  Restore(Member("m1"));
  EXPECT_THAT(Error(Member("m2")), HasSubstr("/d belongs to member"));
}

TEST_F(DataDirTest, NoEmptyClusterStartsOneLevelFromRestoredData) {
  Restore(In("/lib/conclave"));
  for (const char* directory : {"/lib/conclave/data", "/lib/conclave/data/", "/lib"}) {
    EXPECT_THAT(Error(In(directory)), HasSubstr(": /lib/conclave holds the data of a member"));
  }
  EXPECT_FALSE(fs_.Exists("/lib/conclave/data") || fs_.Exists("/lib/member"));
  EXPECT_THAT(MustOpen(In("/lib/other"))->warnings(), IsEmpty()) << "members may share a parent";
}

TEST_F(DataDirTest, AMemberThatJoinsOrHasDataWarnsOfRestoredDataNearby) {
  Make(Member("m1"));
  Restore(In("/d/restored"));
  EXPECT_THAT(MustOpen(Member("m1"))->warnings(),
              ElementsAre(HasSubstr("ignores the data in /d/restored")));
  EXPECT_THAT(
      MustOpen(In("/d/new", Member("m2", {"--initial-cluster-state=existing"})))->warnings(),
      ElementsAre(HasSubstr("ignores the data in /d;")));
}

TEST_F(DataDirTest, ARestoreAboveADataDirectoryIsRejected) {
  Make(In("/d/data"));
  EXPECT_THAT(DataDir::StartRestore(fs_, Member("m1"), "backup").status().ToString(),
              HasSubstr("restore with --data-dir=/d/data"));
  EXPECT_FALSE(fs_.Exists("/d/member"));
}

TEST_F(DataDirTest, AWalDirectoryApartMustBeEmptyAtFirst) {
  const ServerConfig config = Member("m1", {"--wal-dir=/w"});
  ASSERT_TRUE(fs_.CreateDirectory("/w").ok());
  ASSERT_TRUE(ReplaceFile(fs_, "/w/x", "precious").ok());
  EXPECT_THAT(Error(config),
              AllOf(HasSubstr("--wal-dir: /w is not empty"), HasSubstr("it has x; ")));
  ASSERT_TRUE(fs_.Remove("/w/x").ok());
  {
    const std::unique_ptr<DataDir> dir = MustOpen(config);
    EXPECT_EQ(dir->wal(), "/w");
    Fill(*dir);  // and is interrupted
  }
  const std::unique_ptr<DataDir> dir = MustOpen(config);
  EXPECT_TRUE(dir->is_new());
  EXPECT_FALSE(fs_.Exists("/w/1"));
}

TEST_F(DataDirTest, ReserveLocksTheDirectoryAndCreatesNoMember) {
  {
    const auto reserved = DataDir::Reserve(fs_, Member("m1"));
    ASSERT_TRUE(reserved.ok()) << reserved.status();
    EXPECT_THAT(Error(Member("m1")), HasSubstr("in use by another process"));
  }
  EXPECT_FALSE(DataDir::HasMember(fs_, Member("m1")));
  EXPECT_TRUE(MustOpen(Member("m1"))->is_new());
}

TEST_F(DataDirTest, ReserveRejectsFilesWithoutAnIdentity) {
  Make(Member("m1"));
  ASSERT_TRUE(fs_.Remove("/d/member/identity.json").ok());
  EXPECT_THAT(DataDir::Reserve(fs_, Member("m1")).status().ToString(),
              HasSubstr("has files but no identity.json"));
  EXPECT_EQ(fs_.Contents("/d/member/wal/1"), "log");
}

TEST_F(DataDirTest, ANewClusterIdKeepsTheFirstOneForTheWal) {
  Make(Member("m1"));
  const uint64_t first = InitialIdentity(Member("m1"))->cluster_id;
  for (const uint64_t id : {5u, 6u}) {
    ASSERT_TRUE(MustOpen(Member("m1"))->ChangeClusterId(id).ok());
    fs_.CrashAndLose();
    const Identity identity = MustOpen(Member("m1"))->identity();
    EXPECT_EQ(identity.cluster_id, id);
    EXPECT_EQ(identity.original_cluster_id, first);
  }
}

class MoveAsideTest : public DataDirTest, public ::testing::WithParamInterface<bool> {
 protected:
  // Loses power after `operations` changes of the disk. Returns true if `work` was complete.
  bool CrashAfter(int operations, absl::FunctionRef<void()> work) {
    fs_.SetFault([&](MemoryFileSystem::Operation operation, const std::string&) {
      if (MemoryFileSystem::Mutates(operation) && operations-- == 0) fs_.Freeze();
      return absl::OkStatus();
    });
    work();
    fs_.SetFault(nullptr);
    fs_.CrashAndKeepSome(random_);
    return operations >= 0;
  }

  const ServerConfig config_ = GetParam() ? Member("m1", {"--wal-dir=/w"}) : Member("m1");
  const std::string wal_ = GetParam() ? "/w" : "/d/member/wal";
  const std::string wal_copy_ = GetParam() ? "/w/.removed" : "/d/removed/wal";
  Random random_{1};
};

INSTANTIATE_TEST_SUITE_P(WalDir, MoveAsideTest, ::testing::Bool());

// Each round also replaces the copy of the round before.
TEST_P(MoveAsideTest, ACrashLeavesTheWholeMemberOrTheWholeCopy) {
  bool complete = false;
  for (int operations = 0; !complete; ++operations) {
    SCOPED_TRACE(operations);
    const std::string log = "log " + std::to_string(operations);
    Make(config_);
    ASSERT_TRUE(ReplaceFile(fs_, wal_ + "/2", log).ok());
    complete = CrashAfter(operations, [&] {
      EXPECT_TRUE(DataDir::MoveAside(fs_, config_).ok());
      EXPECT_TRUE(DataDir::Reserve(fs_, config_).ok());
    });
    if (DataDir::HasMember(fs_, config_)) {
      EXPECT_EQ(fs_.Contents(wal_ + "/2"), log);
      ASSERT_TRUE(DataDir::MoveAside(fs_, config_).ok());
    }
    ASSERT_EQ(DataDir::Reserve(fs_, config_).status(), absl::OkStatus());
    EXPECT_TRUE(DataDir::HasRemovedCopy(fs_, config_));
    EXPECT_EQ(fs_.Contents("/d/removed/db/1"), "store");
    EXPECT_EQ(fs_.Contents(wal_copy_ + "/1"), "log");
    EXPECT_EQ(fs_.Contents(wal_copy_ + "/2"), log);
  }
}

// MemoryFileSystem makes a move between directories durable at once, so no crash can show this.
TEST_F(DataDirTest, MovingASeparateWalAsideSyncsTheDestinationBeforeTheSource) {
  const ServerConfig config = Member("m1", {"--wal-dir=/w"});
  Make(config);
  std::vector<std::string> synced;  // since the last rename
  fs_.SetFault([&](MemoryFileSystem::Operation operation, const std::string& path) {
    if (operation == MemoryFileSystem::Operation::kRename) synced.clear();
    if (operation == MemoryFileSystem::Operation::kSyncDirectory) synced.push_back(path);
    return absl::OkStatus();
  });
  EXPECT_TRUE(DataDir::MoveAside(fs_, config).ok());
  fs_.SetFault(nullptr);
  EXPECT_THAT(synced, ElementsAre("/w/.removed", "/w"));
}

TEST_P(MoveAsideTest, CopiesOfOtherHistoriesSurviveEveryCrash) {
  int copies = 0;
  for (bool complete = false; !complete; ++copies) {
    Make(config_);
    peerpb::HistoryFile file;
    file.mutable_history()->set_id(copies + 1);
    ASSERT_TRUE(WriteHistoryFile(fs_, "/d/member", file).ok());
    ASSERT_TRUE(ReplaceFile(fs_, wal_ + "/2", std::to_string(copies + 1)).ok());
    ASSERT_TRUE(DeleteRedundantCopy(fs_, config_).ok());
    complete = CrashAfter(copies, [&] { EXPECT_TRUE(DataDir::MoveAside(fs_, config_).ok()); });
    if (DataDir::HasMember(fs_, config_)) {
      ASSERT_TRUE(DataDir::MoveAside(fs_, config_).ok());
    }
    ASSERT_EQ(DataDir::Reserve(fs_, config_).status(), absl::OkStatus());
  }
  const bool wal_apart = !config_.wal_dir.empty();
  EXPECT_EQ(std::ssize(ListKeptCopies(fs_, config_)), wal_apart ? 2 * copies : copies);
  for (int n = 1; n < copies; ++n) {
    const std::string suffix = "-" + std::to_string(n);
    const std::string copy = "/d/removed" + suffix;
    EXPECT_EQ(ReadHistoryFile(fs_, copy).value().history().id(), static_cast<uint64_t>(n));
    EXPECT_EQ(fs_.Contents(wal_apart ? wal_copy_ + suffix + "/2" : copy + "/wal/2"),
              std::to_string(n));
  }
}

TEST_P(MoveAsideTest, DeletingTheCopyKeepsTheNewMember) {
  Make(config_);
  ASSERT_TRUE(DataDir::MoveAside(fs_, config_).ok());
  Make(config_);
  ASSERT_TRUE(DeleteRedundantCopy(fs_, config_).ok());
  EXPECT_FALSE(DataDir::HasRemovedCopy(fs_, config_));
  EXPECT_FALSE(fs_.Exists(wal_copy_));
  EXPECT_FALSE(MustOpen(config_)->is_new());
  EXPECT_EQ(fs_.Contents(wal_ + "/1"), "log");
}

}  // namespace
}  // namespace conclave::server
