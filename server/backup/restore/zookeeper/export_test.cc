#include "server/backup/restore/zookeeper/export.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/proto/kv.pb.h"
#include "server/backup/restore/snapshot_writer.h"
#include "server/backup/restore/zookeeper/test_directory.h"
#include "server/backup/restore/zookeeper/test_files.h"

namespace conclave::server::zkexport {
namespace {

namespace files = zkimport::files;
namespace tree = kv::tree;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The history of a store, which becomes a snapshot file and is then exported to /back.
class StoreHistory {
 public:
  void Put(std::string_view key, std::string value) {
    changes_.emplace_back(key, std::move(value));
  }
  void Delete(std::string_view key) { changes_.emplace_back(key, std::nullopt); }
  void PutNode(std::string_view path, tree::NodeRecord record,
               std::optional<std::string> data = {}) {
    record.data_length = data ? static_cast<int32_t>(data->size()) : -1;
    Put(tree::RecordKey(path), tree::EncodeNode(record));
    if (data) Put(tree::DataKey(path), *data);
  }
  void BeginTree(int32_t children) {
    Put(tree::kTreeFormatKey, std::string(tree::kTreeFormat));
    PutNode("/", {.children = children});
  }

  // Returns the error's message, or "".
  std::string Run() {
    const std::string bytes = SnapshotFile();
    EXPECT_TRUE(ReplaceFile(fs, "/in", bytes).ok());
    const std::unique_ptr<File> file = *fs.Open("/in", OpenMode::kReadOnly);
    auto reader = kv::BoltReader::Open(file.get(), bytes.size() - Digest::kBytes);
    if (before_export) before_export();
    options.warn = [this](const std::string& line) { warnings.push_back(line); };
    const absl::StatusOr<ExportResult> exported = Export(fs, *reader, options);
    if (exported.ok()) result = *exported;
    return std::string(MessageOf(exported.status()));
  }

  MemoryFileSystem fs;
  ExportOptions options{.output = "/back"};
  int64_t revision = 1'000'000;
  std::function<void()> before_export;
  std::vector<std::string> warnings;
  ExportResult result;

 private:
  std::string SnapshotFile() const {
    SnapshotOutline outline;
    outline.revision = revision;
    for (const auto& [key, value] : changes_) {
      outline.record_bytes += 100 + key.size() + value.value_or("").size();
    }
    std::string bytes;
    const auto append = [&bytes](std::string_view more) {
      bytes += more;
      return absl::OkStatus();
    };
    SnapshotWriter writer(outline, append);
    int64_t last = 1;
    for (const auto& [key, value] : changes_) {
      mvccpb::KeyValue record;
      record.set_key(key);
      record.set_value(value.value_or(""));
      std::string revision_key;
      kv::AppendRevisionKey({.revision = {++last, 0}, .is_delete = !value}, revision_key);
      EXPECT_TRUE(writer.Add(revision_key, record.SerializeAsString()).ok());
    }
    EXPECT_TRUE(writer.Finish().ok());
    return bytes;
  }

  std::vector<std::pair<std::string, std::optional<std::string>>> changes_;
};

TEST(ZooKeeperExportTest, WritesTheNewestStateWithParentsFirstAndWithoutEphemerals) {
  using enum tree::NodeKind;
  const files::Acl acl = {{1, "ip", "10.0.0.1"}};
  StoreHistory store;
  store.BeginTree(3);
  store.PutNode("/-x", {.kind = kTtl, .children = 1, .ttl_ms = 777}, "");
  store.PutNode("/-x/y", {.kind = kContainer, .acl = tree::StoreAcl(acl)});
  store.PutNode("/a", {}, "old");
  store.PutNode("/a", {kPersistent, 1, 2, 3, 1000, 2000, 5, 6, 70, 2, 0, 0, 0, tree::StoreAcl(acl)},
                "new");
  store.PutNode("/a/lock", {.kind = kEphemeral, .owner = 7}, "mine");
  store.PutNode("/a/null", {}, "was");
  store.PutNode("/a/null", {.pzxid = 9});
  store.Delete(tree::DataKey("/a/null"));
  store.PutNode("/a-b", {});
  store.PutNode("/gone", {});
  store.Delete(tree::RecordKey("/gone"));
  store.Put("etcd-key", "kept");
  store.Put("deleted-key", "");
  store.Delete("deleted-key");
  ASSERT_EQ(store.Run(), "");

  constexpr int64_t kZxid = int64_t{1} << 32;
  std::string expected =
      files::Snapshot({{.path = "", .data = std::nullopt},
                       {.path = "/-x", .owner = static_cast<int64_t>(0xff00'0000'0000'0000) + 777},
                       {.path = "/-x/y",
                        .data = std::nullopt,
                        .acl = 1,
                        .owner = std::numeric_limits<int64_t>::min()},
                       {"/a", "new", 1, 1, 2, 1000, 2000, 5, 70, 6, 0, kZxid},
                       {.path = "/a/null", .data = std::nullopt, .pzxid = 9},
                       {.path = "/a-b", .data = std::nullopt}},
                      {{1, acl}});
  // Replace the list of sessions with an empty one.
  expected.replace(16, 16, 4, '\0').resize(expected.size() - 13);
  files::Seal(expected);
  EXPECT_EQ(ReadFile(store.fs, "/back/version-2/snapshot.100000000").value(), expected);
  EXPECT_THAT(store.fs.List("/back/version-2").value(),
              ElementsAre("acceptedEpoch", "currentEpoch", "snapshot.100000000"));
  EXPECT_EQ(store.result.nodes, 6);
  EXPECT_EQ(store.result.ephemerals, 1);
  EXPECT_THAT(store.warnings,
              ElementsAre(HasSubstr("\"/-x\", have a TTL; set extendedTypesEnabled"),
                          HasSubstr("1 key(s) of etcd clients")));
}

TEST(ZooKeeperExportTest, StartsInAnEpochThatNoClientHasSeen) {
  for (const auto& [revision, epoch] : std::vector<std::pair<int64_t, int64_t>>{
           {5, 1}, {(int64_t{7} << 32) + 9, 8}, {(int64_t{8} << 32) - 9, 9}}) {
    StoreHistory store;
    store.BeginTree(0);
    store.revision = revision;
    ASSERT_EQ(store.Run(), "");
    EXPECT_EQ(store.result.snapshot, fmt::format("/back/version-2/snapshot.{:x}00000000", epoch));
    EXPECT_EQ(ReadFile(store.fs, "/back/version-2/currentEpoch").value(), std::to_string(epoch));
    EXPECT_EQ(ReadFile(store.fs, "/back/version-2/acceptedEpoch").value(), std::to_string(epoch));
  }
}

TEST(ZooKeeperExportTest, RandomTreesSurviveTheRoundTripWithAnySortMemory) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    std::vector<files::Node> nodes = {{.path = ""}};
    const auto number = [&random] { return static_cast<int32_t>(random.Below(100)); };
    while (nodes.size() < 100) {
      const std::string path = fmt::format("{}/{}{}", nodes[random.Below(nodes.size())].path,
                                           " !-.0a~"[random.Below(7)], nodes.size());
      nodes.push_back({path, std::string(random.Below(seed == 1 ? 40'000 : 50), 'x'),
                       number() % 2 == 0 ? -1 : 1, number(), number(), number(), number(), number(),
                       number(), number(), 0, number()});
    }
    zkimport::Directory first;
    first.Add("snapshot.100", files::Snapshot(nodes, {{1, {{3, "ip", "10.0.0.1"}}}}));
    ASSERT_EQ(first.RunWithLoss(), "");  // there is no log
    StoreHistory store;
    store.options.sort_memory_bytes = seed == 1 ? 100'000 : seed * seed * 100;
    for (const auto& [key, value] : first.keys) store.Put(key, value);
    ASSERT_EQ(store.Run(), "");
    zkimport::Directory second;
    second.Add("snapshot.100000000", ReadFile(store.fs, store.result.snapshot).value());
    ASSERT_EQ(second.RunWithLoss(), "");
    ASSERT_EQ(second.result.nodes, 103);
    ASSERT_TRUE(second.keys == first.keys);
  }
}

TEST(ZooKeeperExportTest, WarnsOfLargeNodesAndOfSubjectsThatJavaSpellsDifferently) {
  StoreHistory store;
  store.BeginTree(2);
  store.PutNode("/large", {}, std::string(1 << 20, 'x'));
  store.PutNode(
      "/mail",
      {.acl = tree::StoreAcl({{31, "x509", "emailAddress=a@b,CN=c"}, {31, "x509", "CN=c,O=d"}})});
  ASSERT_EQ(store.Run(), "");
  EXPECT_THAT(store.warnings, ElementsAre(HasSubstr("\"x509:emailAddress=a@b,CN=c\""),
                                          HasSubstr("-Djute.maxbuffer=1049600")));
}

TEST(ZooKeeperExportTest, RejectsAMissingOrBrokenTreeAndLeavesNoFiles) {
  StoreHistory store;
  const auto expect_error = [&store](const char* text) {
    EXPECT_THAT(store.Run(), HasSubstr(text));
    EXPECT_FALSE(store.fs.Exists("/back/version-2")) << text;
  };
  store.Put("key", "value");
  expect_error("the snapshot has no ZooKeeper tree");
  store.BeginTree(1);
  expect_error("node \"/\" has a wrong number of children");
  store.PutNode("/a/b", {});
  expect_error("node \"/a/b\" has no parent");
  store.Put(tree::DataKey("/a"), "data");
  expect_error("node \"/a\" has no valid record");
  store.PutNode("/a", {.children = 1});
  expect_error("node \"/a\" does not match its data");
  store.Delete(tree::DataKey("/a"));
  store.before_export = [&store] {
    store.fs.SetFault([](MemoryFileSystem::Operation operation, const std::string& path) {
      return operation == MemoryFileSystem::Operation::kWrite && path.ends_with(".part")
                 ? absl::ResourceExhaustedError("full")
                 : absl::OkStatus();
    });
  };
  expect_error("full");
}

TEST(ZooKeeperExportTest, KeepsExistingFiles) {
  StoreHistory store;
  store.BeginTree(0);
  ASSERT_EQ(store.Run(), "");
  store.options.output = "/back/version-2/";
  EXPECT_THAT(store.Run(), HasSubstr("/back/version-2 is not empty"));
  EXPECT_TRUE(store.fs.Exists(store.result.snapshot));
}

}  // namespace
}  // namespace conclave::server::zkexport
