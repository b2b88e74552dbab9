// Directed cases on simulated time. The simulator checks order, watches and sessions under faults.
#include "server/zookeeper/service.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "fmt/format.h"
#include "kvstore/tree/test_requests.h"
#include "server/api/test_api.h"

namespace conclave::server::zookeeper {
namespace {

namespace requests = tree::requests;
using tree::Op;

Options Listening() {
  return {.listening = true, .random_bytes = [](size_t count) { return std::string(count, 'r'); }};
}

class Client {
 public:
  Client(TestApi& api, size_t member, int32_t timeout_ms = 30'000)
      : call(FakeCall::Start(api.member(member).zookeeper().methods(), kConnectMethod)) {
    call->Receive(requests::Connect(timeout_ms));
    api.Run(Milliseconds(100));
  }
  ~Client() { call->Close(); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  void Send(const std::string& request) {
    std::string xid;
    tree::PutInt(xid, ++last_xid_);
    call->Receive(xid + request);
  }
  // Returns the frames since the last call: the xid and error of a reply, or a notification's path.
  std::string Heard() {
    std::string heard;
    for (; next_ < call->sent().size(); ++next_) {
      tree::JuteReader in(call->sent()[next_]);
      const int32_t xid = in.Int();
      in.Long();
      const int32_t error = in.Int();
      in.Long();
      heard += xid == -1 ? fmt::format("{} ", in.String()) : fmt::format("{}:{} ", xid, error);
    }
    return heard;
  }

  const std::shared_ptr<FakeCall> call;

 private:
  int32_t last_xid_ = 0;
  size_t next_ = 1;  // after the handshake
};

class ZooKeeperService : public ::testing::Test {
 protected:
  void Start(size_t members, const Options& options = Listening(), const NodeOptions& nodes = {}) {
    api_.emplace(members, ApiOptions(), MemberKeeperOptions(), nodes, options);
  }
  TestApi& api() { return *api_; }
  kv::Store& store() { return api_->cluster().store(api_->leader()); }

 private:
  std::optional<TestApi> api_;
};

TEST_F(ZooKeeperService, WritesNothingWithoutTheListener) {
  Start(1, Options());
  Client client(api(), 0);
  EXPECT_FALSE(client.call->open());
  EXPECT_EQ(store().revision(), 1);
}

TEST_F(ZooKeeperService, NotificationsOfABatchComeBetweenItsReplies) {
  Start(3);
  Client client(api(), api().follower());
  client.Send(requests::WithNumber(Op::kAddWatch, "/", 1));
  const uint64_t index = store().applied_index();
  for (const char* path : {"/a", "/a", "/b"}) client.Send(requests::Create(path));
  client.Send(requests::Read(Op::kExists, "/c"));
  client.Send(requests::Create("/c"));
  api().Run(Milliseconds(100));
  EXPECT_EQ(client.Heard(), "1:0 /a 2:0 3:-110 /b 4:0 5:-101 /c 6:0 ");
  EXPECT_EQ(store().applied_index(), index + 2);
}

TEST_F(ZooKeeperService, LongListOfChildrenIsCompleteAndSetsItsWatch) {
  constexpr int kChildren = 2500;
  Start(1);
  Client client(api(), 0);
  client.Send(requests::Create("/p"));
  client.Send(requests::Multi(
      std::vector<std::string>(kChildren, requests::Create("/p/", "", requests::kSequential))));
  client.Send(requests::Read(Op::kGetChildren, "/p", /*watch=*/true));
  client.Send(requests::Create("/p/last"));
  api().Run(Milliseconds(100));
  ASSERT_EQ(client.Heard(), "1:0 2:0 3:0 /p 4:0 ");
  EXPECT_EQ(client.call->sent()[3].size(), 16 + 4 + kChildren * 14);
}

TEST_F(ZooKeeperService, LongReadWaitsForMemoryUntilAStalledReaderIsClosed) {
  Start(1);
  const std::string read = requests::Multi(
      std::vector<std::string>(1500, requests::Read(Op::kGetData, "/")), Op::kMultiRead);
  Client stalled(api(), 0);
  Client other(api(), 0);
  stalled.call->BlockOutputAfterSend(size_t{1} << 30);
  for (Client* client : {&stalled, &other}) {
    client->Send(read);
    api().Run(Milliseconds(100));
  }
  EXPECT_EQ(other.Heard(), "");
  EXPECT_TRUE(stalled.call->open());
  api().Run(Seconds(5));
  EXPECT_TRUE(stalled.call->abandoned());
  EXPECT_EQ(other.Heard(), "1:0 ");
}

TEST_F(ZooKeeperService, StalledReaderStaysWhileNoOtherClientNeedsMemory) {
  Start(1);
  Client stalled(api(), 0);
  stalled.call->BlockOutputAfterSend(size_t{1} << 30);
  stalled.Send(requests::Multi({1500, requests::Read(Op::kGetData, "/")}, Op::kMultiRead));
  api().Run(Seconds(25));
  EXPECT_EQ(stalled.Heard(), "1:0 ");
  EXPECT_TRUE(stalled.call->open());
}

TEST_F(ZooKeeperService, SessionsStayAliveWhileReadsWaitForMemory) {
  Start(1);
  const std::string read =
      requests::Multi({1500, requests::Read(Op::kGetData, "/")}, Op::kMultiRead);
  ReplyBudget& budget = api().member(0).reply_budget();
  ReplyBudget::Reservation all;
  all.Reserve(&budget, budget.bytes(), [](const absl::Status&) {});
  Client pinging(api(), 0, 4000);
  Client paused(api(), 0, 4000);
  for (Client* client : {&pinging, &paused}) client->Send(read);
  while (!paused.call->reading_paused()) paused.Send(requests::Read(Op::kExists, "/"));
  pinging.Send(requests::Read(Op::kExists, "/"));
  for (int i = 0; i < 10; ++i) {
    pinging.Send(requests::Bare(Op::kPing));
    api().Run(Seconds(1));
    EXPECT_EQ(pinging.Heard(), "-2:0 ");
  }
  all.Release();
  api().Run(Milliseconds(300));
  EXPECT_EQ(pinging.Heard(), "1:0 2:0 ");
  EXPECT_TRUE(paused.Heard().ends_with(" 1024:0 "));
  EXPECT_EQ(budget.stats().output_bytes, 0);
}

TEST_F(ZooKeeperService, WatchLimitClosesTheConnectionWithTheMostWatches) {
  Options options = Listening();
  options.watch_bytes_max = 400;
  Start(1, options);
  Client most(api(), 0);
  Client other(api(), 0);
  for (const char* path : {"/a", "/b", "/c"}) most.Send(requests::Read(Op::kExists, path, true));
  EXPECT_TRUE(most.call->open());
  other.Send(requests::Read(Op::kExists, "/d", true));
  EXPECT_FALSE(most.call->open());
  EXPECT_TRUE(other.call->open());
  EXPECT_EQ(api().member(0).zookeeper().watches().bytes(), 130);
}

TEST_F(ZooKeeperService, SessionEndsIfTheClientLeavesRightAfterItsClose) {
  Start(3);
  Client client(api(), api().follower());
  client.Send(requests::Create("/a", "", requests::kEphemeral));
  client.Send(requests::Bare(Op::kCloseSession));
  ASSERT_EQ(store().lessor().size(), 1);
  client.call->Close();
  api().Run(Milliseconds(100));
  EXPECT_EQ(store().lessor().size(), 0);
}

TEST_F(ZooKeeperService, CloseIsAnsweredWhenTheLeaderHasDeletedAllNodes) {
  NodeOptions nodes;
  nodes.leases.scan_interval_min = Seconds(1);  // so that the client's renewal times out meanwhile
  Start(3, Listening(), nodes);
  Client client(api(), api().follower(), 2000);
  client.Send(requests::Multi(
      {401, requests::Create("/n", std::nullopt, requests::kEphemeral | requests::kSequential)}));
  api().Run(Milliseconds(100));
  ASSERT_EQ(client.Heard(), "1:0 ");
  const int64_t revision = store().revision();
  client.Send(requests::Bare(Op::kCloseSession));
  api().Run(Milliseconds(600));
  client.Send(requests::Bare(Op::kPing));
  api().Run(Seconds(3));
  ASSERT_EQ(client.Heard(), "2:0 ");
  tree::JuteReader reply(client.call->sent().back());
  reply.Int();
  EXPECT_EQ(reply.Long(), revision + 3);
  EXPECT_EQ(store().lessor().size(), 0);
}

TEST_F(ZooKeeperService, HandshakeThatWaitsForTheLogKeepsItsSessionAlive) {
  Start(3);
  const size_t follower = api().follower();
  Client client(api(), follower, 10'000);
  tree::JuteReader granted(client.call->sent().front());
  granted.Skip(8);
  const int64_t session = granted.Long();
  const auto remaining_after_resume = [&](std::string_view password) {
    const auto call = FakeCall::Start(api().member(follower).zookeeper().methods(), kConnectMethod);
    call->Receive(requests::Connect(10'000, session, password));
    api().Run(Milliseconds(100));
    EXPECT_TRUE(call->sent().empty());
    call->Close();
    return store().lessor().Remaining(session, api().member(follower).node().lane()->Now());
  };
  api().Run(Seconds(5));
  api().cluster().Isolate(follower);  // stops only Raft's messages
  EXPECT_EQ(remaining_after_resume("wrong"), 5);
  EXPECT_EQ(remaining_after_resume(granted.String()), 10);
}

TEST_F(ZooKeeperService, FailedSaslReplyHasANullToken) {
  Options options = Listening();
  options.sasl_users = {{"ann", "secret"}};
  Start(1, options);
  Client client(api(), 0);
  client.Send(requests::OnPath(Op::kSasl, ""));
  client.Send(requests::OnPath(Op::kSasl, "username=ann"));
  ASSERT_EQ(client.Heard(), "1:0 2:-115 ");
  EXPECT_EQ(client.call->sent().back().substr(16), "\xff\xff\xff\xff");
  EXPECT_FALSE(client.call->open());
}

TEST_F(ZooKeeperService, ClientThatDoesNotReadIsPausedAndLosesNothing) {
  constexpr size_t kRequests = 1024;
  Start(1);
  Client client(api(), 0);
  client.call->BlockOutput(1 << 20);
  for (size_t i = 0; i < kRequests; ++i) client.Send(requests::Read(Op::kGetData, "/"));
  EXPECT_TRUE(client.call->reading_paused());
  EXPECT_EQ(client.Heard(), "");
  client.call->UnblockOutput();
  api().Run(Milliseconds(10));
  EXPECT_FALSE(client.call->reading_paused());
  EXPECT_EQ(client.call->sent().size(), 1 + kRequests);
}

// A client with a timeout of 30 s watches /a on a follower, and then sends nothing.
class ZooKeeperSilentClient : public ZooKeeperService {
 protected:
  void SetUp() override {
    Start(3);
    follower_ = api().follower();
    silent_.emplace(api(), follower_);
    tree::JuteReader granted(silent_->call->sent().front());
    granted.Skip(8);
    session_ = granted.Long();
    api().Run(Seconds(1));
    silent_->Send(requests::WithNumber(Op::kAddWatch, "/a", 0));
    api().Run(Milliseconds(100));
    ASSERT_EQ(silent_->Heard(), "1:0 ");
  }

  // Creates or deletes /a. Takes 200 ms.
  void Change() {
    Client writer(api(), api().leader());
    exists_ = !exists_;
    writer.Send(exists_ ? requests::Create("/a") : requests::WithNumber(Op::kDelete, "/a", -1));
    api().Run(Milliseconds(100));
    ASSERT_EQ(writer.Heard(), "1:0 ");
  }
  bool SessionExists() { return store().lessor().Exists(session_); }
  void CutOffFollower() {
    api().member(follower_).peers().set_failure(absl::UnavailableError("cut off"));
  }

  size_t follower_ = 0;
  std::optional<Client> silent_;
  int64_t session_ = 0;
  bool exists_ = false;
};

TEST_F(ZooKeeperSilentClient, IsNotifiedAtOnceAndKeepsItsSessionThroughAPartition) {
  api().Run(Seconds(28));
  Change();
  EXPECT_EQ(silent_->Heard(), "/a ");
  CutOffFollower();
  api().Run(Milliseconds(20'500));
  EXPECT_TRUE(SessionExists());
  api().Run(Seconds(3));  // a whole renewal would last for another 7 s
  EXPECT_FALSE(SessionExists());
}

TEST_F(ZooKeeperSilentClient, IsNotNotifiedByAMemberThatCannotExtendItsLease) {
  api().Run(Seconds(12));
  CutOffFollower();
  Change();
  api().Run(Seconds(6));
  EXPECT_EQ(silent_->Heard(), "");
  EXPECT_FALSE(silent_->call->open());
  EXPECT_TRUE(SessionExists());
}

TEST_F(ZooKeeperSilentClient, ExpiresAlthoughItsWatchIsBusy) {
  for (int second = 1; second <= 53; ++second) {
    api().Run(Milliseconds(800));
    Change();
    const std::string heard = silent_->Heard();
    if (second != 30) {
      EXPECT_EQ(heard, second < 30 ? "/a " : "") << second;
    }
  }
  EXPECT_FALSE(SessionExists());
}

TEST_F(ZooKeeperSilentClient, GetsANotificationAfterItsTimeoutOnlyWithItsNextRequest) {
  api().Run(Seconds(30));
  Change();
  EXPECT_EQ(silent_->Heard(), "");
  silent_->Send(requests::Bare(Op::kPing));
  api().Run(Milliseconds(100));
  EXPECT_EQ(silent_->Heard(), "/a -2:0 ");
}

TEST_F(ZooKeeperService, FullStoreFailsWritesWithACodeThatAllClientsKnow) {
  for (const bool specific : {false, true}) {
    Options options = Listening();
    options.specific_error_codes = specific;
    const auto log = std::make_shared<std::string>();
    options.warn = [log](std::string_view line) { *log += fmt::format("{}\n", line); };
    NodeOptions nodes;
    nodes.space.quota_bytes = 100'000;
    Start(1, options, nodes);
    Client client(api(), 0);
    const std::string large = requests::Create("/a", std::string(200'000, 'v'));
    client.Send(large);
    client.Send(requests::Multi({requests::WithNumber(Op::kCheck, "/", -1), large, large}));
    api().Run(Milliseconds(100));
    const int32_t code = specific ? -125 : -1;
    ASSERT_EQ(client.Heard(), fmt::format("1:{} 2:0 ", code));
    std::string parts;
    for (const int32_t part : {0, code, -2})
      tree::PutFailedPart(parts, static_cast<tree::Error>(part));
    tree::PutEndOfParts(parts);
    EXPECT_EQ(client.call->sent().back().substr(16), parts);
    EXPECT_EQ(api().member(0).zookeeper().Read().stats.rejected,
              (std::array<uint64_t, 4>{2, 0, 0, 0}));
    EXPECT_EQ(std::ranges::count(*log, '\n'), 1);
    EXPECT_NE(log->find("the store is out of space"), std::string::npos) << *log;
  }
}

TEST_F(ZooKeeperService, QuotaOfAPathRejectsOnlyTheWritesThatGrowIt) {
  for (const bool specific : {false, true}) {
    Options options = Listening();
    options.specific_error_codes = specific;
    const auto log = std::make_shared<std::string>();
    options.warn = [log](std::string_view line) { *log += line; };
    Start(1, options);
    PrefixQuotas& quotas = *api().member(0).context().quotas;
    quotas.SetRules({{.name = "/a", .is_zookeeper = true, .keys = 3, .bytes = 2000}});
    Client client(api(), 0);
    for (const char* path : {"/a", "/a/b", "/a/b/c", "/a/d", "/ab", "/a/b"}) {
      client.Send(requests::Create(path));
    }
    client.Send(requests::SetData("/a", std::string(1000, 'v')));
    client.Send(requests::SetData("/a/b", std::string(1000, 'v')));
    client.Send(requests::Multi({requests::Delete("/a/b/c"), requests::Create("/a/d")}));
    client.Send(requests::Create("/a/", "", requests::kSequential));
    api().Run(Milliseconds(200));
    EXPECT_EQ(client.Heard(), fmt::format("1:0 2:0 3:0 4:{0} 5:0 6:-110 7:0 8:{0} 9:0 10:{0} ",
                                          specific ? -125 : -1));
    EXPECT_TRUE(store().tree().NewSource(true).Node("/a/d"));
    EXPECT_EQ(quotas.Usage().front().keys(), 3);
    EXPECT_EQ(api().member(0).zookeeper().Read().stats.rejected,
              (std::array<uint64_t, 4>{0, 0, 0, 3}));
    EXPECT_NE(log->find("the ZooKeeper path \"/a\" uses 3 of 3 nodes"), std::string::npos) << *log;
  }
}

TEST_F(ZooKeeperService, FullPathKeepsItsElectionsAndOverwritesButBoundsASession) {
  Start(1);
  Client client(api(), 0);
  const std::string data(2000, 'v');
  client.Send(requests::Create("/a", data));
  api().Run(Milliseconds(100));
  PrefixQuotas& quotas = *api().member(0).context().quotas;
  quotas.SetRules({{.name = "/a", .is_zookeeper = true, .bytes = 1024}});
  for (int i = 0; i < 200; ++i) client.Send(requests::SetData("/a", data));
  const uint64_t index = store().applied_index();
  api().Run(Milliseconds(100));
  EXPECT_LE(store().applied_index(), index + 2) << "the overwrites share their log entries";
  client.Send(requests::CreateContainer("/a/latch"));
  api().Run(Milliseconds(100));
  EXPECT_EQ(client.Heard().find(":-"), std::string::npos);

  const std::string candidate =
      requests::Create("/a/latch/", "host", requests::kEphemeral | requests::kSequential);
  for (int i = 0; i < 100; ++i) client.Send(candidate);
  api().Run(Seconds(5));
  EXPECT_EQ(quotas.Usage().front().keys(), 1 + 64);
  Client other(api(), 0);
  other.Send(candidate);
  other.Send(requests::Multi({requests::Create("/a/controller", "1", requests::kEphemeral),
                              requests::SetData("/a/latch", "epoch")}));
  api().Run(Milliseconds(100));
  EXPECT_EQ(other.Heard(), "1:0 2:0 ");
  EXPECT_TRUE(store().tree().NewSource(true).Node("/a/controller"));
}

TEST_F(ZooKeeperService, MemberThatCannotRenewClosesTheConnectionWhileTheSessionLives) {
  Start(3);
  const size_t follower = api().follower();
  Client client(api(), follower, 6000);
  api().member(follower).peers().set_failure(absl::UnavailableError("cut off"));
  api().Run(Seconds(2));
  client.Send(requests::Bare(Op::kPing));
  api().Run(Milliseconds(2100));
  EXPECT_FALSE(client.call->open());
  EXPECT_EQ(store().lessor().size(), 1);
}

TEST_F(ZooKeeperService, DistantMemberKeepsTheConnection) {
  Start(3);
  Client client(api(), api().follower(), 6000);
  api().cluster().set_latency(Milliseconds(400));
  for (int i = 0; i < 15; ++i) {
    client.Send(requests::Bare(Op::kPing));
    api().Run(Seconds(2));
    ASSERT_EQ(client.Heard(), "-2:0 ") << i;
  }
  EXPECT_TRUE(client.call->open());
}

TEST_F(ZooKeeperService, ElectionClosesNoConnectionOfAFollower) {
  Start(3);
  const size_t leader = api().leader();
  Client client(api(), api().follower());
  api().Run(Seconds(10));
  api().cluster().Isolate(leader);
  client.Send(requests::Bare(Op::kPing));
  api().Run(Seconds(10));
  ASSERT_NE(api().leader(), leader);
  EXPECT_EQ(client.Heard(), "-2:0 ");
  EXPECT_TRUE(client.call->open());
}

TEST_F(ZooKeeperService, SessionLastsWhileEachRequestComesJustWithinItsTimeout) {
  Start(3);
  Client client(api(), api().follower(), 6000);
  for (int i = 0; i < 5; ++i) {
    client.Send(requests::Bare(Op::kPing));
    api().Run(Milliseconds(5900));
    ASSERT_EQ(client.Heard(), "-2:0 ") << i;
  }
  EXPECT_EQ(store().lessor().size(), 1);
  api().Run(Seconds(2));
  EXPECT_EQ(store().lessor().size(), 0);
  EXPECT_FALSE(client.call->open());
}

TEST_F(ZooKeeperService, HistoryIsCompactedAfterItsRetention) {
  Options options = Listening();
  options.history_kept = Seconds(20);
  Start(1, options);
  const int64_t revision = api().Put("a", "1");
  api().Run(Seconds(19));
  EXPECT_LT(store().compact_revision(), revision);
  api().Run(Seconds(8));
  EXPECT_EQ(store().compact_revision(), revision);
}

TEST_F(ZooKeeperService, HistoryIsCompactedEarlyNearTheQuota) {
  NodeOptions nodes;
  nodes.space.quota_bytes = 1 << 20;
  nodes.auto_compaction.under_pressure = UnderPressure::kWithTree;
  Start(1, Listening(), nodes);
  for (int i = 0; i < 8; ++i) api().Put("a", std::string(100'000, 'v'));
  api().Run(Seconds(10));
  EXPECT_GT(store().KeptBytes(), 800'000);
  api().Put("a", std::string(100'000, 'v'));
  api().Run(Seconds(10));
  EXPECT_NEAR(store().KeptBytes(), 700'000, 10'000);
}

}  // namespace
}  // namespace conclave::server::zookeeper
