// The tree within a store. The end-to-end tests compare its replies with ZooKeeper's.
#include "kvstore/tree/tree.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "base/test_scale.h"
#include "kvstore/backup/tree_check.h"
#include "kvstore/proto/auth_change.pb.h"
#include "kvstore/testing/test_store.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/test_requests.h"

namespace conclave::kv::tree {
namespace {

using requests::Create;
using requests::Delete;
using requests::Multi;
using requests::SetData;

constexpr int64_t kSession = 77;

class TreeStore : public TestStore {
 public:
  using TestStore::TestStore;

  Bytes Encode(const Command& command) {
    return EncodeCommand({.kind = CommandKind::kTree}, EncodeTreeCommand(command));
  }
  ApplyResult RunTree(const Command& command) {
    Store& store = **this;
    ApplyResult result =
        store.Apply(store.applied_index() + 1, kTerm, Encode(command).view(), true);
    store.Commit();
    return result;
  }
  void Start() {
    ASSERT_TRUE(RunTree({.action = Action::kEnable}).status.ok());
    Open();
  }
  void Open() {
    connection = RunTree({.action = Action::kOpen, .session = kSession, .timeout_ms = 4500})
                     .tree_replies.at(0)
                     .revision;
  }
  Command Writes(const std::vector<std::string>& items) const {
    return {.session = kSession, .connection = connection, .items = {items.begin(), items.end()}};
  }
  Error Write(const std::string& request) {
    const Reply reply = RunTree(Writes({request})).tree_replies.at(0);
    return reply.error != Error::kOk ? reply.error : reply.part_error;
  }
  std::optional<NodeRecord> Node(std::string_view path) {
    return (*this)->tree().NewSource(true).Node(path);
  }
  std::string AllKeys() { return Read(kTreeKeys.begin, kTreeKeys.end); }

  int64_t connection = 0;
};

TEST(Tree, IsEnabledOnlyWhileItsRangeIsFree) {
  TreeStore store;
  ASSERT_TRUE(store.Put("zk/mine", "1").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(store.RunTree({.action = Action::kEnable}).status));
  EXPECT_EQ(store.engine().Get(kFormatKey), kFormat);
  EXPECT_EQ(store.Delete("zk/mine"), 1);
  store.Start();
  const int64_t revision = store->revision();
  EXPECT_TRUE(store.RunTree({.action = Action::kEnable}).status.ok());
  EXPECT_EQ(store->revision(), revision);
}

TEST(Tree, KeepsItsFormatWhenUsersAreAdded) {
  TreeStore store;
  store.Start();
  conclavepb::AuthChange change;
  change.mutable_role_add()->set_name("role");
  ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  ASSERT_TRUE(store.Run(CommandKind::kAuthUpgrade, etcdserverpb::StatusRequest()).status.ok());
  store.Restart();
  EXPECT_EQ(store.engine().Get(kFormatKey), kFormatWithTree);
  EXPECT_TRUE(store->tree().enabled());
  EXPECT_TRUE(store->auth().upgraded());
}

TEST(Tree, RejectsEtcdWritesToItsKeys) {
  TreeStore store;
  store.Start();
  EXPECT_EQ(store.Put("zk/a", "1"), ErrTreeKeysReadOnly());
  etcdserverpb::TxnRequest txn;
  etcdserverpb::DeleteRangeRequest& range = *txn.add_failure()->mutable_request_delete_range();
  range.set_key("z");
  range.set_range_end("zz");
  EXPECT_EQ(store.Run(CommandKind::kTxn, txn).status, ErrTreeKeysReadOnly());
  EXPECT_EQ(store.Run(CommandKind::kDeleteRange, range).status, ErrTreeKeysReadOnly());
  EXPECT_TRUE(store.Put("zk", "1").ok());
}

TEST(Tree, ResumeFencesTheOldConnection) {
  TreeStore store;
  store.Start();
  const Command resume{
      .action = Action::kResume, .session = kSession, .connection = store.connection};
  ASSERT_TRUE(store.RunTree(resume).status.ok());
  EXPECT_EQ(store.RunTree(store.Writes({Create("/a")})).status, ErrSessionLost());
  EXPECT_EQ(store.RunTree(resume).status, ErrSessionLost());
  EXPECT_FALSE(store.Node("/a"));
}

TEST(Tree, RevokingTheLeaseEndsTheSessionInOneRevision) {
  TreeStore store;
  store.Start();
  EXPECT_EQ(store->lessor().GrantedTtl(kSession), 6);
  ASSERT_EQ(store.Write(Multi({Create("/p"), Create("/p/a", "1", requests::kEphemeral),
                               Create("/p/b", std::nullopt, requests::kEphemeral)})),
            Error::kOk);
  ASSERT_TRUE(store.Put("plain", "1", kSession).ok());
  const int64_t revision = store->revision() + 1;
  ASSERT_TRUE(store.Revoke(kSession).ok());
  EXPECT_EQ(store->revision(), revision);
  EXPECT_EQ(store.Node("/p")->children, 0);
  EXPECT_EQ(store.Node("/p")->pzxid, revision);
  EXPECT_EQ(store.Read("zk/p/", "zk/p0") + store.Read("plain") + store.Read(SessionKey(kSession)),
            "");
}

std::string CreateEphemerals(size_t count, const std::string& prefix = "/n") {
  return Multi({count, Create(prefix, "1", requests::kEphemeral | requests::kSequential)});
}

TEST(Tree, LargeSessionEndsAtOnceAndItsNodesAreDeletedInSteps) {
  TreeStore store;
  store.Start();
  const std::string keys_before = store.Read("zk/", "zk0");
  ASSERT_EQ(store.Write(CreateEphemerals(600)), Error::kOk);
  ASSERT_TRUE(store.Put("plain", "1", kSession).ok());
  for (const int left : {400, 200}) {
    ASSERT_TRUE(store.Revoke(kSession).ok());
    store.Restart();
    EXPECT_EQ(store.Node("/")->children, 1 + left);
    EXPECT_EQ(CheckTree(store->tree().NewSource(true).latest(), store->lessor(), store->revision()),
              absl::OkStatus());
    const Command resume{
        .action = Action::kResume, .session = kSession, .connection = store->revision()};
    EXPECT_EQ(store.RunTree(resume).status, ErrSessionLost());
    store->lessor().Promote(Instant(), Seconds(5));
    EXPECT_EQ(store->lessor().NextExpiry(), Instant()) << "a new leader continues";
  }
  ASSERT_TRUE(store.Revoke(kSession).ok());
  EXPECT_FALSE(store->lessor().Exists(kSession));
  EXPECT_EQ(store.Read("zk/", "zk0") + store.Read("plain") + store.Read(SessionKey(kSession)),
            keys_before);
}

TEST(Tree, StepDeletesFewerNodesWithLongPaths) {
  TreeStore store;
  store.Start();
  ASSERT_EQ(store.Write(CreateEphemerals(5, "/" + std::string(60'000, 'n'))), Error::kOk);
  ASSERT_TRUE(store.Revoke(kSession).ok());
  EXPECT_EQ(store.Node("/")->children, 1 + 3);
}

TEST(Tree, BatchEndsAfterOneStepOfDeletedNodes) {
  TreeStore store;
  store.Start();
  ASSERT_EQ(store.Write(CreateEphemerals(201)), Error::kOk);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(kSession);
  const Bytes entry =
      EncodeCommand({.kind = CommandKind::kLeaseRevoke}, revoke.SerializeAsString());
  const auto apply = [&] {
    return store->ApplyIfCached(store->applied_index() + 1, TestStore::kTerm, entry.view(), true);
  };
  EXPECT_TRUE(apply());
  EXPECT_FALSE(apply());
  store->Commit();
  EXPECT_TRUE(apply());
  store->Commit();
  EXPECT_FALSE(store->lessor().Exists(kSession));
}

TEST(Tree, MultiChecksTheAclOfANodeThatItHasReplaced) {
  TreeStore store;
  store.Start();
  const auto create = [](int32_t permissions) {
    return Create("/a", "", 0, Op::kCreate, {permissions, "world", "anyone"});
  };
  const std::string set = SetData("/a", "");
  EXPECT_EQ(store.Write(Multi({create(kPermitWrite), set, Delete("/a"), create(kPermitRead), set})),
            Error::kNoAuth);
}

TEST(Tree, ReapsOnlyNodesThatAreStillExpired) {
  TreeStore store;
  store.Start();
  ASSERT_EQ(store.Write(Multi({requests::CreateContainer("/emptied"), Create("/emptied/x"),
                               Delete("/emptied/x"), requests::CreateContainer("/new"),
                               requests::CreateContainer("/reused"), Create("/reused/x"),
                               Delete("/reused/x"), requests::CreateTtl("/old", 99),
                               requests::CreateTtl("/young", 100)})),
            Error::kOk);
  Source source = store->tree().NewSource(true);
  std::string cursor(kReapKeys.begin);
  const std::vector<std::string> paths = FindExpired(source, 100, cursor);
  EXPECT_EQ(paths, (std::vector<std::string>{"/emptied", "/old", "/reused"}));
  ASSERT_EQ(store.Write(Create("/reused/y")), Error::kOk);
  store.RunTree({.action = Action::kReap, .time_ms = 100, .items = {paths.begin(), paths.end()}});
  EXPECT_EQ(store.Read(kReapKeys.begin, kReapKeys.end),
            "zk.reap/new= zk.reap/reused= zk.reap/young=");
}

TEST(Tree, EntryThatNeedsTheDiskChangesNothingUntilItsKeysAreRead) {
  TreeStore store(EngineKind::kLevelDb);
  store.Start();
  const std::string large(8000, 'v');
  ASSERT_EQ(store.Write(Multi({Create("/a", large), Create("/b")})), Error::kOk);
  // Opening the store reads some blocks, and these nodes keep the records out of them.
  for (const char* name : {"/0", "/z"}) {
    const std::vector<std::string> creates(300, Create(name, "", requests::kSequential));
    ASSERT_EQ(store.Write(Multi(creates)), Error::kOk);
  }
  store.Restart();
  store.disk().SetCold(true);
  const int64_t revision = store->revision();
  const Bytes entry = store.Encode(store.Writes({SetData("/a", "1"), Create("/b/c")}));
  const auto apply = [&] {
    return store->ApplyIfCached(store->applied_index() + 1, TestStore::kTerm, entry.view(), true);
  };
  std::optional<ApplyResult> result = apply();
  ASSERT_FALSE(result);
  for (int round = 0; round < 2 && !result; ++round) {
    EXPECT_EQ(store->revision(), revision);
    for (ColdRead& read : store->ColdReads(entry.view())) read();
    result = apply();
  }
  ASSERT_TRUE(result);
  EXPECT_EQ(result->tree_replies.at(1).revision, revision + 2);
}

std::string RandomPath(Random& random) {
  std::string path;
  for (uint64_t depth = random.Between(1, 3); depth > 0; --depth) {
    path += std::array{"/a", "/a.b", "/b"}[random.Below(3)];
  }
  return path;
}

std::string RandomWrite(Random& random, bool may_nest = true) {
  const std::string path = RandomPath(random);
  const std::string text(random.Below(40), 'd');
  const auto data = random.OneIn(3) ? std::nullopt : std::optional<std::string_view>(text);
  switch (random.Below(may_nest ? 8 : 6)) {
    case 0:
      return Create(path, data, static_cast<int32_t>(random.OneIn(8) ? 3 : random.Below(2)));
    case 1:
      return random.OneIn(2) ? requests::CreateContainer(path) : Create(path, data);
    case 2:
      return SetData(path, data);
    case 3:
    case 4:
    case 5:
      return Delete(path);
    case 6:
      return Multi({Delete(path), Create(path, data), RandomWrite(random, false)});
    default:
      return Multi({Create(path, data), RandomWrite(random, false), Delete(path)});
  }
}

std::string ListChildren(TreeStore& store, const std::string& path, bool from_view) {
  const std::string bytes = requests::Read(Op::kGetChildren2, path);
  const std::unique_ptr<View> view = store->tree().NewView();
  Source source = from_view ? view->NewSource() : store->tree().NewSource(true);
  std::string body;
  const Identities nobody;
  from_view ? RunRead(*ParseRequest(bytes), {.source = source, .caller = nobody}, body)
            : store->tree().Read(*ParseRequest(bytes), nobody, source, body);
  return body;
}

TEST(Tree, BatchesAndCachesDoNotChangeAnyResult) {
  Random random(1);
  TreeStore batched(EngineKind::kLevelDb);
  TreeStore single;
  batched.Start();
  single.Start();
  for (int round = 0; round < Scaled(300); ++round) {
    std::vector<std::string> writes(random.Between(1, 12));
    for (std::string& write : writes) write = RandomWrite(random);
    const std::vector<Reply> replies = batched.RunTree(batched.Writes(writes)).tree_replies;
    for (size_t i = 0; i < writes.size(); ++i) {
      const Reply alone = single.RunTree(single.Writes({writes[i]})).tree_replies.at(0);
      ASSERT_EQ(std::tie(alone.revision, alone.error, alone.body),
                std::tie(replies.at(i).revision, replies[i].error, replies[i].body));
    }
    const std::string parent(ParentOf(RandomPath(random)));
    ASSERT_EQ(ListChildren(batched, parent, false), ListChildren(single, parent, true)) << parent;
    ASSERT_EQ(batched.AllKeys(), single.AllKeys());
    ASSERT_EQ(
        CheckTree(single->tree().NewSource(true).latest(), single->lessor(), single->revision()),
        absl::OkStatus());
    if (random.OneIn(50)) batched.Restart();
    if (!random.OneIn(20)) continue;
    for (TreeStore* store : {&batched, &single}) {
      ASSERT_TRUE(store->Revoke(kSession).ok());
      store->Open();
    }
  }
}

TEST(ChildCache, StaysWithinItsBounds) {
  ChildCache cache(2000);
  cache.Put("a//", {"x"});
  cache.OnCreated({"a//", "y"});
  cache.OnCreated({"b//", "y"});
  cache.OnDeleted({"a//", "x"});
  EXPECT_EQ(*cache.Find("a//"), ChildCache::Names{"y"});
  EXPECT_EQ(cache.Find("b//"), nullptr);
  cache.OnCreated({"a//", std::string(2000, 'n')});
  EXPECT_EQ(cache.Find("a//"), nullptr);
}

}  // namespace
}  // namespace conclave::kv::tree
