#include "server/backup/restore/zookeeper/import.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <snappy.h>
#include <zlib.h>

#include <limits>
#include <map>
#include <memory>

#include "base/memory_file_system.h"
#include "base/random.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"
#include "server/backup/restore/zookeeper/test_directory.h"
#include "server/backup/restore/zookeeper/test_files.h"

namespace conclave::server::zkimport {
namespace {

using namespace files;  // NOLINT(google-build-using-namespace)
using kv::tree::NodeKind;
using kv::tree::NodeRecord;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kEpoch = int64_t{1} << 32;

Acl PrivateAcl() {
  return {{31, "digest", "ann:AAAAAAAAAAAAAAAAAAAAAAAAAAA="}, {1, "ip", "10.0.0.0/8"}};
}

std::string Gzip(std::string bytes) {
  z_stream stream = {};
  EXPECT_EQ(deflateInit2(&stream, 1, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string out(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(bytes.data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::string Snappy(const std::string& bytes) {
  std::string out("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
  for (size_t at = 0; at < bytes.size(); at += 32 << 10) {
    const std::string_view plain = std::string_view(bytes).substr(at, 32 << 10);
    std::string block;
    snappy::Compress(plain.data(), plain.size(), &block);
    PutString(out, block);
  }
  return out;
}

// Returns creates of /nFIRST to /nLAST, for a log in which each has its number as its zxid.
std::vector<Txn> Creates(int first, int last) {
  std::vector<Txn> creates;
  for (int n = first; n <= last; ++n) creates.push_back(Create(fmt::format("/n{}", n), n));
  return creates;
}

// Returns the snapshot after Creates(1, last).
std::string SnapshotAfter(int last) {
  std::vector<files::Node> nodes = {{.path = "", .creates = last, .pzxid = last}};
  for (int n = 1; n <= last; ++n) nodes.push_back({.path = fmt::format("/n{}", n), .czxid = n});
  return Snapshot(nodes);
}

TEST(ZooKeeperImportTest, KeepsEveryFieldOfASnapshot) {
  Directory zk;
  zk.Add("snapshot.9",
         Snapshot({{.path = "", .data = "root", .creates = 4},
                   {"/a", "data", 3, 1, 2, 1000, 2000, 5, 70, 6, 0, 9},
                   {.path = "/a/null", .data = std::nullopt},
                   {.path = "/a/lock", .owner = kSession},
                   {.path = "/a/server-255", .owner = static_cast<int64_t>(0xff01'9000'0000'0001)},
                   {.path = "/container", .owner = std::numeric_limits<int64_t>::min()},
                   {.path = "/ttl", .owner = static_cast<int64_t>(0xff00'0000'0000'0000) + 777},
                   {.path = "/zookeeper"},
                   {.path = "/zookeeper/config", .data = "server.1=old", .mzxid = 7 * kEpoch + 1}},
                  {{3, PrivateAcl()}}));
  zk.Add("log.9", Log(9, {Failed()}));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, IsEmpty());
  // The ephemerals are deleted at the import's zxid.
  EXPECT_EQ(zk.Node("/a"), (NodeRecord{NodeKind::kPersistent, 1, 2, kEpoch, 1000, 2000, 5, 6, 70, 1,
                                       4, 0, 0, kv::tree::StoreAcl(PrivateAcl())}));
  EXPECT_EQ(zk.Data("/a"), "data");
  EXPECT_EQ(zk.Data("/"), "root");
  EXPECT_EQ(zk.Node("/").children, 4);
  EXPECT_EQ(zk.Node("/a/null").data_length, -1);
  EXPECT_EQ(zk.Node("/container").kind, NodeKind::kContainer);
  EXPECT_EQ(zk.Node("/ttl"), (NodeRecord{.kind = NodeKind::kTtl, .data_length = 0, .ttl_ms = 777}));
  EXPECT_EQ(zk.Node("/zookeeper/config"), kv::tree::NewSystemNode("/zookeeper/config"));
  EXPECT_EQ(zk.result.ephemerals, 2);
  EXPECT_EQ(zk.result.nodes, 8);
  EXPECT_EQ(zk.result.transactions, 0);
}

TEST(ZooKeeperImportTest, ReplaysEveryTypeOfTransaction) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  zk.Add("log.1", Log(1, {{.type = -10},
                          Create("/a", 1, "one"),
                          SetData("/a", "three", 1),
                          SetAcl("/a", PrivateAcl(), 1),
                          Create("/a/c", 1, "", OpenAcl(), 19),
                          Create("/a/t", 2, std::nullopt, PrivateAcl(), 21),
                          Create("/a/gone", 3),
                          Delete("/a/gone", 20),
                          Failed(),
                          Multi({Create("/m", 2), {.type = 13}, SetData("/m", "set", 1)}),
                          Multi({Create("/never", 3), Delete("/m"), Failed(), Failed()})}) +
                      std::string(100'000, '\0'));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, IsEmpty());
  EXPECT_EQ(zk.Node("/a"), (NodeRecord{NodeKind::kPersistent, 2, 3, 8, TimeOf(2), TimeOf(3), 1, 1,
                                       3, 2, 5, 0, 0, kv::tree::StoreAcl(PrivateAcl())}));
  EXPECT_EQ(zk.Node("/a/c").kind, NodeKind::kContainer);
  EXPECT_EQ(zk.Node("/a/t"), (NodeRecord{NodeKind::kTtl, 6, 6, 6, TimeOf(6), TimeOf(6), 0, 0, 0, 0,
                                         -1, 0, 5000, kv::tree::StoreAcl(PrivateAcl())}));
  EXPECT_EQ(zk.Data("/m"), "set");
  EXPECT_FALSE(zk.Has("/never"));
  EXPECT_EQ(zk.Node("/").creates, 2);
  EXPECT_EQ(zk.result.last_zxid, 11);
}

TEST(ZooKeeperImportTest, ClosedSessionDeletesOnlyItsEphemerals) {
  for (const Txn& close :
       {CloseSession(std::nullopt), CloseSession(std::vector<std::string>{"/a/mine"})}) {
    Directory zk;
    Txn other = CreateEphemeral("/b/other", 1);
    other.session = kSession + 1;
    zk.Add("log.1",
           Log(1, {Create("/a", 1), Create("/b", 2), CreateEphemeral("/a/mine", 1), other,
                   CreateEphemeral("/a/kept", 2), Delete("/a/kept"), Create("/a/kept", 3), close}));
    ASSERT_EQ(zk.Run(), "");
    EXPECT_EQ(zk.Node("/a").pzxid, 8);
    EXPECT_TRUE(zk.Has("/a/kept"));
    EXPECT_EQ(zk.result.ephemerals, 1);
  }
}

// Makes random transactions on a few paths, and keeps the state after each.
class History {
 public:
  using State = std::map<std::string, files::Node>;

  explicit History(uint64_t seed) : random_(seed) {
    State state = {{"", {}}};
    states_.push_back(state);
    while (transactions.size() < 120) {
      const auto zxid = static_cast<int64_t>(states_.size());
      std::vector<Txn> parts = {Change(state, zxid)};
      if (random_.Below(3) == 0) parts.push_back(Change(state, zxid));
      transactions.push_back(parts.size() == 1 ? parts[0] : Multi(parts));
      states_.push_back(state);
    }
  }

  // Walks the tree as ZooKeeper does, while up to `pace` transactions pass before each node.
  std::string SnapshotFrom(size_t zxid, uint64_t pace) {
    std::vector<files::Node> nodes;
    Walk("", zxid, pace, nodes);
    return Snapshot(nodes, {{1, PrivateAcl()}});
  }

  std::vector<Txn> transactions;

 private:
  static std::string Parent(const std::string& path) { return path.substr(0, path.rfind('/')); }

  Txn Change(State& state, int64_t zxid) {
    std::string path;
    for (uint64_t depth = 1 + random_.Below(3); depth > 0 && state.contains(path); --depth) {
      path += random_.Below(2) == 0 ? "/a" : "/b";
    }
    files::Node& parent = state.at(Parent(path));
    const std::string data = std::to_string(random_.Below(1000));
    if (!state.contains(path)) {
      state[path] = {path, data, -1, zxid, zxid, TimeOf(zxid), TimeOf(zxid), 0, 0, 0, 0, zxid};
      parent.pzxid = zxid;
      return Create(path, ++parent.creates, data);
    }
    files::Node& node = state.at(path);
    if (!state.contains(path + "/a") && !state.contains(path + "/b") && random_.Below(8) != 0) {
      state.erase(path);
      parent.pzxid = zxid;
      return Delete(path);
    }
    if (random_.Below(2) == 0) {
      node.acl = -node.acl;
      return SetAcl(path, node.acl == 1 ? PrivateAcl() : OpenAcl(), ++node.aversion);
    }
    node.data = data;
    node.mzxid = zxid;
    node.mtime = TimeOf(zxid);
    return SetData(path, data, ++node.version);
  }

  void Walk(const std::string& path, size_t& zxid, uint64_t pace, std::vector<files::Node>& nodes) {
    zxid = std::min<size_t>(zxid + random_.Below(pace + 1), transactions.size());
    const State& state = states_[zxid];
    if (!state.contains(path)) return;
    nodes.push_back(state.at(path));
    for (const char* name : {"/a", "/b"}) {
      if (state.contains(path + name)) Walk(path + name, zxid, pace, nodes);
    }
  }

  Random random_;
  std::vector<State> states_;
};

TEST(ZooKeeperImportTest, FuzzySnapshotGivesTheFinalState) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    History history(seed);
    Directory exact;
    exact.Add("snapshot.78", history.SnapshotFrom(0x78, 0));
    exact.Add("log.1", Log(1, history.transactions));
    ASSERT_EQ(exact.Run(), "");
    ASSERT_EQ(exact.result.transactions, 0);
    Directory fuzzy;
    fuzzy.options.sort_memory_bytes = seed * 20;
    fuzzy.Add("snapshot.40", history.SnapshotFrom(0x40, 15));
    fuzzy.Add("log.1", Log(1, history.transactions));
    ASSERT_EQ(fuzzy.Run(), "");
    ASSERT_EQ(fuzzy.keys, exact.keys);
  }
}

TEST(ZooKeeperImportTest, AclThatTheSnapshotLacksComesFromTheLogOrDeniesAll) {
  Directory zk;
  zk.Add("snapshot.1", Snapshot({{.path = ""}, {.path = "/a", .acl = 5, .aversion = 1}}));
  zk.Add("log.1", Log(1, {Create("/a", 1), SetAcl("/a", PrivateAcl(), 1)}));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_EQ(zk.Node("/a").acl, kv::tree::StoreAcl(PrivateAcl()));
  zk.Add("log.1", Log(1, {Create("/a", 1)}));
  EXPECT_THAT(zk.Run(), HasSubstr("1 node(s), such as \"/a\", have lost their ACL"));
  ASSERT_EQ(zk.RunWithLoss(), "");
  EXPECT_FALSE(kv::tree::Permits(zk.Node("/a").acl, kv::tree::kPermitAll, {{"ip", "10.0.0.1"}}));
}

TEST(ZooKeeperImportTest, ReadsCompressedSnapshots) {
  Random random(1);
  std::string data;
  while (data.size() < 300'000) data += std::to_string(random.Below(1'000'000));
  const std::string plain = Snapshot({{.path = ""}, {.path = "/a", .data = data}});
  for (const auto& [name, bytes] :
       {std::pair("snapshot.1.gz", Gzip(plain)), std::pair("snapshot.1.snappy", Snappy(plain))}) {
    Directory zk;
    zk.Add("log.2", Log(2, {Failed()}));
    zk.Add(name, bytes);
    ASSERT_EQ(zk.Run(), "");
    EXPECT_TRUE(zk.Data("/a") == data);
    zk.Add(name, bytes.substr(0, bytes.size() / 2));
    EXPECT_THAT(zk.Run(), HasSubstr("no valid snapshot, and the logs begin only at zxid 0x2"));
    EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("data is truncated")));
  }
}

TEST(ZooKeeperImportTest, FallsBackFromACorruptOrTruncatedSnapshot) {
  Directory zk;
  zk.Add("snapshot.1", SnapshotAfter(1));
  zk.Add("log.2", Log(2, Creates(2, 3)));
  const std::string newest = SnapshotAfter(2);
  for (size_t at = 0; at < newest.size(); ++at) {
    std::string damaged = newest;
    damaged[at] ^= 0x10;
    zk.Add("snapshot.2", at % 2 == 0 ? damaged : newest.substr(0, at));
    ASSERT_EQ(zk.Run(), "") << at;
    ASSERT_THAT(zk.warnings, ElementsAre(HasSubstr("skipping /zk/version-2/snapshot.2: "))) << at;
    ASSERT_EQ(zk.Node("/").children, 4);
  }
  zk.Add("snapshot.10", "");
  EXPECT_THAT(zk.Run(),
              HasSubstr("end at zxid 0x3, but a snapshot shows that ZooKeeper reached 0x10"));
}

TEST(ZooKeeperImportTest, LogsMustReachTheEndOfAFuzzySnapshot) {
  std::string with_zxid = SnapshotAfter(1);
  PutLong(with_zxid, 3);
  std::string with_digest = with_zxid;
  PutInt(with_digest, 2);
  PutLong(with_digest, 99);
  Seal(with_zxid);
  Seal(with_digest);
  for (const std::string& snapshot : {SnapshotAfter(3), with_zxid, with_digest}) {
    Directory zk;
    zk.Add("snapshot.1", snapshot);
    zk.Add("log.2", Log(2, Creates(2, 2)));
    EXPECT_THAT(zk.Run(),
                HasSubstr("end at zxid 0x2, but a snapshot shows that ZooKeeper reached 0x3"));
    zk.Add("log.3", Log(3, Creates(3, 3)));
    EXPECT_EQ(zk.Run(), "");
  }
}

TEST(ZooKeeperImportTest, GapIsAnErrorUnlessTheLossIsAllowed) {
  Directory zk;
  zk.Add("snapshot.2", SnapshotAfter(2));
  zk.Add("log.5", Log(5, {Create("/n4/child", 1), Create("/n6", 5)}));
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x2 and 0x5 are missing in or before /zk/"));
  zk.Add("log.1", Log(1, Creates(1, 3)));
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x3 and 0x5"));
  ASSERT_EQ(zk.RunWithLoss(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("between zxid 0x3 and 0x5"),
                                       HasSubstr("\"/n4/child\", have no parent")));
  EXPECT_TRUE(zk.Has("/n6"));
  // The next log repeats the last of these transactions.
  zk.Add("log.4", Log(4, {Create("/n4", 4), Create("/n4/child", 1)}));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_EQ(zk.result.transactions, 4);
}

TEST(ZooKeeperImportTest, FollowsEpochsAndStartsInTheNextOne) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  zk.Add("log.100000001", Log(kEpoch + 1, Creates(1, 2)));
  zk.Add("log.300000001", Log(3 * kEpoch + 1, Creates(3, 3)));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_EQ(zk.result.revision, 4 * kEpoch + 1);
  zk.Add("currentEpoch", "12");
  ASSERT_EQ(zk.Run(), "");
  EXPECT_EQ(zk.result.revision, 13 * kEpoch + 1);
  zk.Add("currentEpoch", "2000000000");
  EXPECT_THAT(zk.Run(), HasSubstr("too high"));
  zk.Add("log.400000002", Log(4 * kEpoch + 2, Creates(4, 4)));
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x300000001 and 0x400000002"));
}

TEST(ZooKeeperImportTest, SnapshotRevealsAGapAtTheEndOfAnEpoch) {
  Directory zk;
  zk.Add("log.100000001", Log(kEpoch + 1, Creates(4, 4)));
  zk.Add("snapshot.3", "corrupt");
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x0 and 0x100000001"));
  zk.Add("log.2", Log(2, Creates(2, 2)));
  zk.Add("snapshot.1", SnapshotAfter(1));
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x2 and 0x100000001"));
  ASSERT_TRUE(zk.fs.Remove("/zk/version-2/snapshot.3").ok());
  zk.Add("snapshot.1", SnapshotAfter(3));
  EXPECT_THAT(zk.Run(), HasSubstr("between zxid 0x2 and 0x100000001"));
  zk.Add("log.3", Log(3, Creates(3, 3)));
  EXPECT_EQ(zk.Run(), "");
}

TEST(ZooKeeperImportTest, IgnoresATornEndOfTheLogButNotATruncatedFile) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  const std::string log = Log(1, Creates(1, 2));
  // The first bytes of an entry are zeros.
  for (size_t size = Log(1, Creates(1, 1)).size() + 6; size < log.size(); ++size) {
    zk.Add("log.1", log.substr(0, size));
    ASSERT_THAT(zk.Run(), HasSubstr("log.1 is corrupt at byte")) << size;
    zk.Add("log.1", log.substr(0, size) + std::string(1000, '\0'));
    ASSERT_EQ(zk.Run(), "") << size;
    ASSERT_EQ(zk.result.last_zxid, 1);
    ASSERT_THAT(zk.warnings, ElementsAre(HasSubstr("ignoring an incomplete write")));
  }
  zk.Add("log.2", Log(2, Creates(2, 2)));  // after ZooKeeper's restart
  zk.Add("log.3", "");
  ASSERT_EQ(zk.Run(), "");
  EXPECT_EQ(zk.result.last_zxid, 2);
}

TEST(ZooKeeperImportTest, IgnoresATornWriteThatIsLargerThanThePadding) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  const std::string log = Log(1, {Create("/a", 1), Create("/b", 2, std::string(100'000, 'v'))});
  zk.Add("log.1", log.substr(0, 8192) + std::string(4096, '\0'));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("ignoring an incomplete write")));
}

TEST(ZooKeeperImportTest, CorruptionWithinTheLogIsNotTakenForItsEnd) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  const std::string log = Log(1, Creates(1, 3)) + std::string(10'000, '\0');
  const size_t begin = Log(1, Creates(1, 1)).size();
  const size_t end = Log(1, Creates(1, 2)).size();
  const std::string message =
      fmt::format("log.1 is corrupt at byte {}, so transactions after zxid 0x1", begin);
  for (size_t at = begin; at < end; ++at) {
    std::string damaged = log;
    damaged[at] ^= 0x10;
    zk.Add("log.1", damaged);
    ASSERT_THAT(zk.Run(), HasSubstr(message)) << at;
  }
  zk.Add("log.1", std::string(log).replace(begin, end - begin, end - begin, '\0'));
  EXPECT_THAT(zk.Run(), HasSubstr(message));
  ASSERT_EQ(zk.RunWithLoss(), "");
  EXPECT_EQ(zk.result.last_zxid, 1);
  zk.Add("snapshot.3", SnapshotAfter(3));
  zk.Add("log.4", Log(4, Creates(4, 4)));
  EXPECT_EQ(zk.Run(), "");
}

TEST(ZooKeeperImportTest, RejectsAnUnknownTransactionAndAnInvalidPath) {
  Directory zk;
  zk.Add("log.1", Log(1, {Multi({Create("/a", 1), {.type = 77}})}));
  EXPECT_THAT(zk.Run(), HasSubstr("cannot decode transaction 0x1 of type 14"));
  ASSERT_EQ(zk.RunWithLoss(), "");
  EXPECT_FALSE(zk.Has("/a"));
  zk.Add("log.1", Log(1, {Create("/a\n", 1), Create("/a\n/b", 1)}));
  EXPECT_THAT(zk.Run(), HasSubstr("2 node(s), such as \"/a\\n\", have no parent or an invalid"));
}

TEST(ZooKeeperImportTest, FindsTheFilesOrNamesTheMissingDirectory) {
  Directory zk;
  zk.Add("snapshot.1.bak", "");
  EXPECT_THAT(zk.Run(), HasSubstr("/zk/version-2 has no files named snapshot.ZXID or log.ZXID"));
  zk.Add("snapshot.2", SnapshotAfter(2));
  EXPECT_THAT(zk.Run(), HasSubstr("pass the dataLogDir of zoo.cfg as --log-dir"));
  EXPECT_EQ(zk.RunWithLoss(), "");
  zk.Add("log.1", Log(1, Creates(1, 1)));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("end at zxid 0x1, before the snapshot")));

  ASSERT_TRUE(zk.fs.CreateDirectory("/logs/version-2").ok());
  ASSERT_TRUE(ReplaceFile(zk.fs, "/logs/version-2/log.3", Log(3, Creates(3, 3))).ok());
  for (const std::string suffix : {"", "/", "/version-2"}) {
    zk.options.data_directory = "/zk" + suffix;
    zk.options.log_directory = "/logs" + suffix;
    ASSERT_EQ(zk.Run(), "");
    EXPECT_EQ(zk.result.last_zxid, 3);
  }
  EXPECT_TRUE(absl::IsAlreadyExists(Import(zk.fs, zk.options).status()));
  zk.options.data_directory = "/logs";
  EXPECT_THAT(zk.Run(), HasSubstr("name the dataDir of zoo.cfg, not its dataLogDir"));
}

TEST(ZooKeeperImportTest, WarnsOfNodesThatBehaveDifferently) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  zk.Add("log.1",
         Log(1, {Create("/custom", 1, "", {{31, "key", "7"}}),
                 Create("/large", 2, std::string(1 << 20, 'x')), Create("/zookeeper/quota/a", 1),
                 Create("/zookeeper/quota/a/zookeeper_limits", 1)}));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("\"/custom\", have the ACL entry \"key:7\""),
                                       HasSubstr("\"/large\", hold 1 MiB"),
                                       HasSubstr("zookeeper_limits\", define a quota")));
}

TEST(ZooKeeperImportTest, NamesEveryAclEntryThatNoClientCanMatch) {
  const std::string sha256 = "app:" + std::string(43, 'A') + "=";
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  zk.Add("log.1",
         Log(1, {Create("/a", 1, "", {{1, "digest", sha256}, {2, "digest", sha256}}),
                 Create("/b", 2, "", {{31, "digest", sha256}, {1, "digest", "bob:secret"}}),
                 Create("/c", 3, "", {{31, "sasl", "hbase/h@R"}, {1, "ip", "10.0.0.0/99"}}),
                 Create("/d", 4, "", {{31, "x509", "CN=a, O=b"}, {1, "sasl", "kafka\x1b"}}),
                 Create("/fine", 5, "",
                        {{31, "x509", "1.2.840.113549.1.9.1=#1601,CN=a\\, b,STREET=c"},
                         {1, "world", "anyone"}}),
                 Create("/private", 6, "", PrivateAcl())}));
  ASSERT_EQ(zk.Run(), "");
  using ::testing::ContainsRegex;
  EXPECT_THAT(zk.warnings,
              ElementsAre(ContainsRegex("^2 node.*\"/a\".*\"digest:app\", .*only SHA-1"),
                          ContainsRegex("^1 node.*\"/b\".*\"digest:bob\", .*not a SHA-1"),
                          ContainsRegex("\"/c\".*\"ip:10.0.0.0/99\""),
                          ContainsRegex("\"sasl:hbase/h@R\".*--zookeeper-kerberos-keytab"),
                          HasSubstr("\"sasl:kafka\\x1b\""), HasSubstr("\"x509:CN=a, O=b\"")));
}

TEST(ZooKeeperImportTest, WarnsIfTheTreeNearlyFillsOrExceedsTheQuota) {
  Directory zk;
  zk.Add("snapshot.0", SnapshotAfter(0));
  zk.Add("log.1", Log(1, {Create("/a", 1, std::string(90'000, 'x'))}));
  zk.options.quota_bytes = 120'000;
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, IsEmpty());
  zk.options.quota_bytes = static_cast<int64_t>(zk.result.store_bytes);
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("nearly fills the quota")));
  --zk.options.quota_bytes;
  ASSERT_EQ(zk.Run(), "");
  EXPECT_THAT(zk.warnings, ElementsAre(HasSubstr("exceeds the quota")));
}

TEST(ZooKeeperImportTest, EphemeralsOfServer255AreNotTakenForTtlNodes) {
  constexpr auto kListed = static_cast<int64_t>(0xff00'0019'0000'0000);
  constexpr int64_t kClosedMeanwhile = kListed + 1;
  Directory zk;
  zk.Add("snapshot.1", Snapshot({{.path = ""},
                                 {.path = "/lock", .owner = kListed},
                                 {.path = "/released", .owner = kClosedMeanwhile},
                                 {.path = "/ttl", .owner = kListed + 2}},
                                {}, kListed));
  zk.Add("log.2", Log(2, {{.type = -11, .session = kClosedMeanwhile}}));
  ASSERT_EQ(zk.Run(), "");
  EXPECT_FALSE(zk.Has("/lock"));
  EXPECT_FALSE(zk.Has("/released"));
  EXPECT_EQ(zk.Node("/ttl").kind, NodeKind::kTtl);
}

TEST(ZooKeeperImportTest, CorruptLengthIsRejectedWithoutReadingTheRestOfTheFile) {
  const auto with_length = [](std::string bytes, size_t at) {
    return bytes.replace(at, 4, "\x7f\xff\xff\xf0") + std::string(4 << 20, 'x');
  };
  const std::string snapshot = Snapshot({{.path = ""}, {.path = "/a", .data = "data"}});
  Directory zk;
  zk.Add("snapshot.1", with_length(snapshot, snapshot.find("data") - 4));
  zk.Add("log.1", with_length(Log(1, Creates(1, 1)), Log(1, {}).size() + 8));
  int reads = 0;
  zk.fs.SetFault([&reads](MemoryFileSystem::Operation operation, const std::string&) {
    reads += operation == MemoryFileSystem::Operation::kRead ? 1 : 0;
    return absl::OkStatus();
  });
  EXPECT_THAT(zk.Run(), HasSubstr("log.1 is corrupt at byte 16"));
  EXPECT_THAT(zk.warnings.at(0), HasSubstr("it is corrupt, or has a field above 64 MiB"));
  EXPECT_GT(reads, 0);
  EXPECT_LT(reads, 10);
}

TEST(ZooKeeperImportTest, FullDiskLeavesNoOutput) {
  Directory zk;
  zk.Add("log.1", Log(1, Creates(1, 1)));
  zk.fs.SetFault([](MemoryFileSystem::Operation operation, const std::string&) {
    return operation == MemoryFileSystem::Operation::kWrite ? absl::ResourceExhaustedError("full")
                                                            : absl::OkStatus();
  });
  EXPECT_THAT(zk.Run(), HasSubstr("full"));
  zk.options.sort_memory_bytes = 1;
  EXPECT_THAT(zk.Run(), HasSubstr("full"));
}

}  // namespace
}  // namespace conclave::server::zkimport
