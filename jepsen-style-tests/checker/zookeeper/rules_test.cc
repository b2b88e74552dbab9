// Small histories, written out frame by frame. Each is valid until the test corrupts it.
#include "jepsen-style-tests/checker/zookeeper/rules.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace conclave::checker::zk {
namespace {

constexpr int64_t kMillisecond = 1'000'000;
constexpr int64_t kSessionA = 0xa;
constexpr int64_t kSessionB = 0xb;

Operation Create(std::string path, std::string data, CreateMode mode = kPersistent) {
  return {.op = Op::kCreate, .path = std::move(path), .data = std::move(data), .mode = mode};
}
Operation Delete(std::string path) { return {.op = Op::kDelete, .path = std::move(path)}; }
Operation Children(bool watch) { return {.op = Op::kGetChildren, .path = "/t", .watch = watch}; }

// The keys that the create and the delete of a child of /t change.
std::vector<KvEvent> Created(const std::string& name, const std::string& data, int64_t lease = 0) {
  return {{.key = "zk/t/" + name, .value = data, .lease = lease},
          {.key = "zk.node/t//" + name, .lease = lease},
          {.key = "zk.node//t"}};
}
std::vector<KvEvent> Deleted(const std::string& name) {
  return {{.key = "zk/t/" + name, .is_delete = true},
          {.key = "zk.node/t//" + name, .is_delete = true},
          {.key = "zk.node//t"}};
}
std::vector<KvEvent> Ended(int64_t session, std::vector<KvEvent> events = {}) {
  events.push_back({.key = fmt::format("zk.session/{:016x}", session), .is_delete = true});
  return events;
}

// Starts with two sessions, of which A has created /t at revision 2. Each step takes a millisecond.
class ZooKeeperRulesTest : public testing::Test {
 protected:
  ZooKeeperRulesTest() {
    history_.connections.reserve(4);
    a_ = &Connect(kSessionA, 0);
    b_ = &Connect(kSessionB, 0);
    Send(*a_, Create("/t", "root"));
    Store({{.key = "zk/t", .value = "root"}, {.key = "zk.node//t"}, {.key = "zk.node"}});
    Reply(*a_, {.text = "/t"});
  }

  int64_t Tick() { return now_ns_ += kMillisecond; }
  int64_t zxid() const { return static_cast<int64_t>(revisions_.size()) + 1; }

  Connection& Connect(int64_t session, int64_t seen_zxid) {
    return history_.connections.emplace_back(Connection{
        .opened_ns = Tick(), .seen_zxid = seen_zxid, .session = session, .timeout_ms = 3000});
  }
  void Send(Connection& connection, Op op, std::vector<Operation> parts) {
    const auto xid = static_cast<int32_t>(connection.requests.size() + 1);
    connection.requests.push_back({op, std::move(parts), xid, Tick()});
  }
  void Send(Connection& connection, const Operation& one) { Send(connection, one.op, {one}); }
  // Answers the oldest unanswered request at the newest revision.
  Frame& Reply(Connection& connection, Result result = {}) {
    int32_t xid = 1;
    for (const Frame& frame : connection.frames) xid += frame.xid > 0 ? 1 : 0;
    return connection.frames.emplace_back(
        Frame{.xid = xid, .zxid = zxid(), .received_ns = Tick(), .results = {std::move(result)}});
  }
  Frame& Call(Connection& connection, const Operation& operation, Result result = {}) {
    Send(connection, operation);
    return Reply(connection, std::move(result));
  }
  void Notify(Connection& connection, EventType event, const std::string& path, int64_t zxid) {
    connection.frames.push_back({.xid = kNotificationXid,
                                 .zxid = zxid,
                                 .received_ns = Tick(),
                                 .event = event,
                                 .path = path});
  }
  void Store(std::vector<KvEvent> events) { revisions_.emplace_back(std::move(events), Tick()); }
  // Has A create a child whose data is its name.
  Frame& CreateChild(const std::string& name, CreateMode mode = kPersistent) {
    Send(*a_, Create("/t/" + name, name, mode));
    Store(Created(name, name, mode == kEphemeral ? kSessionA : 0));
    return Reply(*a_, {.text = "/t/" + name});
  }

  Report Check() const {
    EventLog log;
    for (const auto& [events, at_ns] : revisions_) log.Add(log.last_revision() + 1, events, at_ns);
    return CheckZooKeeper(history_, log, options_);
  }
  std::string Anomaly() const {
    const Report report = Check();
    EXPECT_EQ(report.passed(), report.explanation.empty());
    return report.passed() ? "none" : report.anomaly;
  }

  History history_{.root = "/t", .connections = {}};
  std::vector<std::pair<std::vector<KvEvent>, int64_t>> revisions_;
  RulesOptions options_{.writes_min = 1, .notifications_min = 0};
  int64_t now_ns_ = 0;
  Connection* a_ = nullptr;
  Connection* b_ = nullptr;
};

TEST_F(ZooKeeperRulesTest, AHistoryWithTooFewWritesOrNotificationsIsInvalid) {
  EXPECT_EQ(Check().verdict, Verdict::kPass);
  options_ = {.writes_min = 2, .notifications_min = 0};
  EXPECT_EQ(Check().verdict, Verdict::kInvalid);
  options_ = {.writes_min = 1, .notifications_min = 1};
  EXPECT_EQ(Check().verdict, Verdict::kInvalid);
}

TEST_F(ZooKeeperRulesTest, RepliesMustBeWellFormedAndInTurn) {
  Send(*b_, Children(false));
  Send(*b_, Children(false));
  Reply(*b_);
  Reply(*b_);
  EXPECT_EQ(Anomaly(), "none");
  Reply(*b_).malformed = true;
  EXPECT_EQ(Anomaly(), "malformed-reply");
  b_->frames.back().malformed = false;
  EXPECT_EQ(Anomaly(), "reply-out-of-turn");
  b_->frames.pop_back();
  std::swap(b_->frames[0].xid, b_->frames[1].xid);
  EXPECT_EQ(Anomaly(), "reply-out-of-turn");
}

TEST_F(ZooKeeperRulesTest, TheReplyToAPingMayOvertakeButNotBeOvertaken) {
  Send(*b_, Children(false));
  Send(*b_, {.op = Op::kPing});
  Reply(*b_);
  Reply(*b_).xid = b_->requests.back().xid = kPingXid;
  std::swap(b_->frames[0].xid, b_->frames[1].xid);
  EXPECT_EQ(Anomaly(), "none");
  std::swap(b_->frames[0], b_->frames[1]);
  std::swap(b_->requests[0], b_->requests[1]);
  EXPECT_EQ(Anomaly(), "reply-out-of-turn");
}

TEST_F(ZooKeeperRulesTest, AReadMayBeStaleUnlessItsClientHasSeenMore) {
  CreateChild("x");
  Call(*b_, Children(false)).zxid = 2;
  EXPECT_EQ(Anomaly(), "none");
  b_->seen_zxid = 3;
  EXPECT_EQ(Anomaly(), "went-back");
  b_->seen_zxid = 0;
  Call(*a_, Children(false)).zxid = 2;
  EXPECT_EQ(Anomaly(), "went-back");
}

TEST_F(ZooKeeperRulesTest, AReadMustNotSeeALaterWriteOfItsConnection) {
  Send(*b_, Children(false));
  Send(*b_, Create("/t/x", "x"));
  Store(Created("x", "x"));
  Reply(*b_, {.names = {"x"}});
  EXPECT_EQ(Anomaly(), "write-out-of-order");
  Reply(*b_, {.text = "/t/x"});
  EXPECT_EQ(Anomaly(), "went-back");
}

TEST_F(ZooKeeperRulesTest, SyncsAndFailedWritesMustNotBeStale) {
  Send(*b_, {.op = Op::kSync, .path = "/t"});
  CreateChild("x");
  Reply(*b_).zxid = 2;
  EXPECT_EQ(Anomaly(), "none");
  Call(*b_, {.op = Op::kSync, .path = "/t"}).zxid = 2;
  EXPECT_EQ(Anomaly(), "stale-sync");
  b_->requests.back().op = Op::kDelete;
  b_->requests.back().parts = {Delete("/t/x")};
  b_->frames.back().results = {{.error = Error::kNoNode}};
  EXPECT_EQ(Anomaly(), "stale-write");
}

TEST_F(ZooKeeperRulesTest, TheStatCountsCreatesAndDeletesOfChildren) {
  CreateChild("x");
  CreateChild("y");
  Send(*a_, Delete("/t/x"));
  Store(Deleted("x"));
  Reply(*a_);
  Send(*a_, Create("/t/n", "n", kSequential));
  Store(Created("n0000000002", "n"));
  Reply(*a_, {.text = "/t/n0000000002"});
  const Stat stat{
      .czxid = 2, .mzxid = 2, .pzxid = 6, .cversion = 4, .data_length = 4, .children = 2};
  Frame& read = Call(*b_, {.op = Op::kGetData, .path = "/t"}, {.text = "root", .stat = stat});
  EXPECT_EQ(Anomaly(), "none");
  ++read.results[0].stat->children;
  EXPECT_EQ(Anomaly(), "wrong-reply");
}

TEST_F(ZooKeeperRulesTest, ANodeNeedsAParentThatIsNotEphemeral) {
  CreateChild("x", kEphemeral);
  Call(*b_, Create("/t/x/y", "1"), {.error = Error::kNoChildrenForEphemerals});
  Call(*b_, Delete("/t"), {.error = Error::kNotEmpty});
  Frame& orphan = Call(*b_, Create("/t/y/z", "2"), {.error = Error::kNoNode});
  EXPECT_EQ(Anomaly(), "none");
  Store({{.key = "zk/t/y/z", .value = "2"}, {.key = "zk.node/t/y//z"}});
  orphan.zxid = zxid();
  orphan.results = {{.text = "/t/y/z"}};
  EXPECT_EQ(Anomaly(), "wrong-reply");
}

TEST_F(ZooKeeperRulesTest, AnAcknowledgedWriteMustBeStoredWithItsParent) {
  CreateChild("x");
  EXPECT_EQ(Anomaly(), "none");
  revisions_.back().first.pop_back();
  EXPECT_EQ(Anomaly(), "wrong-change");
  revisions_.back().first = {{.key = "other"}};
  EXPECT_EQ(Anomaly(), "lost-write");
  revisions_.pop_back();
  EXPECT_EQ(Anomaly(), "lost-write");
}

TEST_F(ZooKeeperRulesTest, AFailedMultiMustChangeNothing) {
  Send(*b_, Op::kMulti, {Create("/t/x", "x"), Delete("/t/y"), Create("/t/z", "z")});
  Reply(*b_).results = {{}, {.error = Error::kNoNode}, {.error = Error::kRuntimeInconsistency}};
  EXPECT_EQ(Anomaly(), "none");
  Store(Created("x", "x"));
  EXPECT_EQ(Anomaly(), "failed-write-applied");
}

TEST_F(ZooKeeperRulesTest, AnUnansweredWriteTakesEffectAtMostOnce) {
  const std::vector<KvEvent> set = {{.key = "zk/t", .value = "new"}, {.key = "zk.node//t"}};
  Send(*b_, {.op = Op::kSetData, .path = "/t", .data = "new"});
  EXPECT_EQ(Anomaly(), "none");
  Store(set);
  EXPECT_EQ(Anomaly(), "none");
  Store(set);
  EXPECT_EQ(Anomaly(), "applied-twice");
  Reply(*b_);
  EXPECT_EQ(Anomaly(), "applied-twice");
}

TEST_F(ZooKeeperRulesTest, OnlyAPrefixOfTheUnansweredWritesTakesEffect) {
  Send(*b_, Create("/t/x", "x"));
  Send(*b_, Create("/t/y", "y"));
  Store(Created("y", "y"));
  EXPECT_EQ(Anomaly(), "skipped-write");
  options_.lacked_space = true;
  EXPECT_EQ(Anomaly(), "none");
  Store(Created("x", "x"));
  EXPECT_EQ(Anomaly(), "write-out-of-order");
}

TEST_F(ZooKeeperRulesTest, AnUnansweredWriteMayHaveFailedInAnEarlierState) {
  Send(*b_, Delete("/t/x"));
  Send(*b_, Create("/t/y", "y"));
  CreateChild("x");
  Store(Created("y", "y"));
  EXPECT_EQ(Anomaly(), "none");
}

TEST_F(ZooKeeperRulesTest, EitherOfTwoEqualDeletesMayBeTheOneThatTookEffect) {
  CreateChild("x");
  Send(*a_, Delete("/t/y"));
  Send(*a_, Delete("/t/x"));
  Send(*b_, Delete("/t/x"));
  Send(*b_, Create("/t/y", "y"));
  Store(Deleted("x"));
  Store(Created("y", "y"));
  Store(Deleted("y"));
  EXPECT_EQ(Anomaly(), "none");
}

TEST_F(ZooKeeperRulesTest, AWriteMustNotTakeEffectAfterItsSessionHasMoved) {
  Send(*b_, Create("/t/x", "x"));
  Connection& next = Connect(kSessionB, 0);
  Store(Created("x", "x"));
  Frame& ping = Call(next, {.op = Op::kPing});
  EXPECT_EQ(Anomaly(), "none");
  ping.zxid = 2;
  EXPECT_EQ(Anomaly(), "late-write");
  Reply(*b_, {.text = "/t/x"});
  EXPECT_EQ(Anomaly(), "late-write");
}

TEST_F(ZooKeeperRulesTest, TheServerDeletesOnlyContainersThatHaveHadAChild) {
  CreateChild("c", kContainer);
  Store(Deleted("c"));
  EXPECT_EQ(Anomaly(), "unexplained-change");
  revisions_.pop_back();
  Send(*a_, Create("/t/c/x", "x"));
  Send(*a_, Delete("/t/c/x"));
  const KvEvent parent{.key = "zk.node/t//c"};
  Store({{.key = "zk/t/c/x", .value = "x"}, {.key = "zk.node/t/c//x"}, parent});
  Store({{.key = "zk/t/c/x", .is_delete = true},
         {.key = "zk.node/t/c//x", .is_delete = true},
         parent});
  Store(Deleted("c"));
  EXPECT_EQ(Anomaly(), "none");
}

TEST_F(ZooKeeperRulesTest, TheEndOfASessionDeletesItsNodesAndUpdatesTheirParents) {
  CreateChild("x", kEphemeral);
  Send(*a_, {.op = Op::kCloseSession});
  Store(Ended(kSessionA, Deleted("x")));
  Reply(*a_);
  EXPECT_EQ(Anomaly(), "none");
  std::vector<KvEvent>& events = revisions_.back().first;
  events.erase(events.begin() + 2);
  EXPECT_EQ(Anomaly(), "wrong-session-end");
  events = Ended(kSessionA);
  EXPECT_EQ(Anomaly(), "wrong-session-end");
  events = {{.key = "other"}};
  EXPECT_EQ(Anomaly(), "survived-close");
}

TEST_F(ZooKeeperRulesTest, ACloseIsAnsweredAfterTheLastStepOfTheSessionsEnd) {
  CreateChild("x", kEphemeral);
  CreateChild("y", kEphemeral);
  CreateChild("z");
  Send(*a_, {.op = Op::kCloseSession});
  const auto first_step = [](const std::string& name) {
    std::vector<KvEvent> events = Ended(kSessionA, Deleted(name));
    events.back().is_delete = false;
    return events;
  };
  Store(first_step("x"));
  Store(Ended(kSessionA, Deleted("y")));
  Frame& reply = Reply(*a_);
  EXPECT_EQ(Anomaly(), "none");
  --reply.zxid;
  EXPECT_EQ(Anomaly(), "survived-close");
  std::prev(revisions_.end(), 2)->first = first_step("z");
  EXPECT_EQ(Anomaly(), "wrong-session-end");
}

TEST_F(ZooKeeperRulesTest, ASessionOutlastsAnAnsweredRequestByTwoThirdsOfItsTimeout) {
  Call(*b_, {.op = Op::kPing});
  Send(*b_, {.op = Op::kPing});
  const int64_t disconnected_ns = b_->requests[0].sent_ns + 2000 * kMillisecond;
  Store(Ended(kSessionB));
  revisions_.back().second = disconnected_ns;
  EXPECT_EQ(Anomaly(), "none");
  revisions_.back().second = disconnected_ns - 1;
  EXPECT_EQ(Anomaly(), "early-expiry");
  options_.clock_drift_ppm = 1;
  EXPECT_EQ(Anomaly(), "none");
  revisions_.pop_back();
  history_.connections.push_back({.resumes = true, .session = kSessionB, .expired_ns = Tick()});
  EXPECT_EQ(Anomaly(), "early-expiry");
}

TEST_F(ZooKeeperRulesTest, ASessionOutlastsANotifiedChangeByTwoThirdsOfItsTimeout) {
  options_.has_exact_times = true;
  Call(*b_, Children(true));
  now_ns_ += 2500 * kMillisecond;
  CreateChild("x");
  const int64_t disconnected_ns = revisions_.back().second + 2000 * kMillisecond;
  Notify(*b_, EventType::kChildrenChanged, "/t", zxid());
  Store(Ended(kSessionB));
  revisions_.back().second = disconnected_ns;
  EXPECT_EQ(Anomaly(), "none");
  revisions_.back().second = disconnected_ns - 1;
  EXPECT_EQ(Anomaly(), "early-expiry");
  options_.has_exact_times = false;
  EXPECT_EQ(Anomaly(), "none");
}

TEST_F(ZooKeeperRulesTest, NotificationsEndSoonAfterTheTimeoutOfASilentClient) {
  options_.has_exact_times = true;
  Call(*b_, {.op = Op::kAddWatch, .path = "/t", .mode = 1});
  now_ns_ += 4900 * kMillisecond;
  CreateChild("x");
  Notify(*b_, EventType::kCreated, "/t/x", zxid());
  EXPECT_EQ(Anomaly(), "none");
  now_ns_ += 200 * kMillisecond;
  CreateChild("y");
  Notify(*b_, EventType::kCreated, "/t/y", zxid());
  EXPECT_EQ(Anomaly(), "late-expiry");
  Send(*b_, {.op = Op::kPing});
  EXPECT_EQ(Anomaly(), "late-expiry");
  b_->requests.back().sent_ns -= 100 * kMillisecond;
  EXPECT_EQ(Anomaly(), "none");
}

TEST_F(ZooKeeperRulesTest, AWriteMayFailWithEitherCodeOfAFullStore) {
  Call(*b_, Create("/t/x", "x"), {.error = Error::kQuotaExceeded});
  Frame& reply = Call(*b_, Create("/t/y", "y"), {.error = static_cast<Error>(-1)});
  EXPECT_EQ(Anomaly(), "none");
  reply.results = {{.error = Error::kBadArguments}};
  EXPECT_EQ(Anomaly(), "wrong-reply");
}

TEST_F(ZooKeeperRulesTest, AnEndedSessionIsNotServed) {
  Send(*b_, Children(false));
  Send(*b_, Create("/t/x", "x"));
  now_ns_ += 3000 * kMillisecond;
  Store(Ended(kSessionB));
  EXPECT_EQ(Anomaly(), "none");
  Reply(*b_);
  EXPECT_EQ(Anomaly(), "served-after-end");
  Store(Created("x", "x"));
  EXPECT_EQ(Anomaly(), "late-write");
}

TEST_F(ZooKeeperRulesTest, ANotificationLiesBetweenItsWatchAndTheReplyThatShowsIt) {
  Call(*b_, Children(true));
  CreateChild("x");
  EXPECT_EQ(Anomaly(), "none");
  Notify(*b_, EventType::kChildrenChanged, "/t", 3);
  Call(*b_, {.op = Op::kPing});
  EXPECT_EQ(Anomaly(), "none");
  const std::vector<Frame> frames = b_->frames;
  b_->frames = {frames[0], frames[2], frames[1]};
  EXPECT_EQ(Anomaly(), "late-event");
  b_->frames = {frames[1], frames[0], frames[2]};
  EXPECT_EQ(Anomaly(), "early-event");
  b_->frames = {frames[0], frames[2]};
  EXPECT_EQ(Anomaly(), "lost-event");
}

TEST_F(ZooKeeperRulesTest, AOneShotWatchFiresOnce) {
  Call(*b_, Children(true));
  CreateChild("x");
  CreateChild("y");
  Notify(*b_, EventType::kChildrenChanged, "/t", 3);
  Call(*b_, {.op = Op::kCheckWatches, .path = "/t", .mode = 1}, {.error = Error::kNoWatcher});
  EXPECT_EQ(Anomaly(), "none");
  Notify(*b_, EventType::kChildrenChanged, "/t", 4);
  EXPECT_EQ(Anomaly(), "wrong-event");
  b_->frames[2].results = {{}};
  EXPECT_EQ(Anomaly(), "wrong-watch-reply");
}

TEST_F(ZooKeeperRulesTest, PersistentWatchesFireInOrderUntilTheyAreRemoved) {
  Call(*b_, {.op = Op::kAddWatch, .path = "/t", .mode = 0});
  Call(*b_, {.op = Op::kAddWatch, .path = "/t", .mode = 1});
  for (const std::string name : {"x", "y"}) {
    CreateChild(name);
    Notify(*b_, EventType::kCreated, "/t/" + name, zxid());
    Notify(*b_, EventType::kChildrenChanged, "/t", zxid());
  }
  Call(*b_, {.op = Op::kRemoveWatches, .path = "/t", .mode = 3});
  CreateChild("z");
  Call(*b_, {.op = Op::kPing});
  EXPECT_EQ(Anomaly(), "none");
  std::swap(b_->frames[2], b_->frames[3]);
  EXPECT_EQ(Anomaly(), "event-disorder");
  b_->frames.erase(b_->frames.begin() + 3);
  EXPECT_EQ(Anomaly(), "lost-event");
}

TEST_F(ZooKeeperRulesTest, SetWatchesReportsTheChangesAfterTheClientsZxid) {
  CreateChild("x");
  Connection& next = Connect(kSessionB, 2);
  Send(next, Op::kSetWatches,
       {{.path = "/t", .mode = kDataWatch},
        {.path = "/t/gone", .mode = kDataWatch},
        {.path = "/t/x", .mode = kExistWatch},
        {.path = "/t/y", .mode = kExistWatch},
        {.path = "/t", .mode = kChildWatch}});
  Notify(next, EventType::kDeleted, "/t/gone", kMissedZxid);
  EXPECT_EQ(Anomaly(), "none");
  Notify(next, EventType::kCreated, "/t/x", kMissedZxid);
  Notify(next, EventType::kChildrenChanged, "/t", kMissedZxid);
  Reply(next);
  CreateChild("y");
  Notify(next, EventType::kCreated, "/t/y", 4);
  EXPECT_EQ(Anomaly(), "none");
  next.frames.erase(next.frames.begin() + 2);
  EXPECT_EQ(Anomaly(), "lost-event");
}

}  // namespace
}  // namespace conclave::checker::zk
