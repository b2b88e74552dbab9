#include "kvstore/backup/tree_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kvstore/backup/store_builder.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"

namespace conclave::kv::tree {
namespace {

constexpr int64_t kOwner = 0x51;
constexpr int64_t kOtherLease = 0x52;

// The keys of a valid tree, for a test to change.
struct TreeKeys {
  struct Row {
    std::string value;
    int64_t lease = 0;
  };

  TreeKeys() {
    rows[std::string(kTreeFormatKey)] = {std::string(kTreeFormat)};
    for (const std::string_view path : kSystemPaths) Set(path, NewSystemNode(path));
    Set("/", {.children = 3, .data_length = 0});
    Set("/a", {.kind = NodeKind::kContainer, .pzxid = 2, .children = 2});
    Set("/a-b", {.kind = NodeKind::kTtl, .ttl_ms = 1});
    Set("/a/lock", {.kind = NodeKind::kEphemeral, .data_length = 1, .owner = kOwner});
    Set("/a/plain", {.data_length = 3});
    rows[SessionKey(kOwner)] = {EncodeSession({.timeout_ms = 2000}), kOwner};
    rows["zk0"] = {"outside"};
  }

  void Set(std::string_view path, const NodeRecord& node) {
    rows[RecordKey(path)] = {EncodeNode(node), node.owner};
    if (node.has_data_key()) {
      rows[DataKey(path)] = {std::string(static_cast<size_t>(node.data_length), 'x'), node.owner};
    }
    if (node.has_reap_key()) rows[ReapKey(path)] = {};
  }

  // Returns the store's format, and the error if there is one.
  std::string Build(int64_t bump = 0) const {
    MemoryEngine engine;
    return BuildIn(engine, bump);
  }
  std::string BuildIn(Engine& engine, int64_t bump = 0) const {
    StoreBuilder builder(&engine, {});
    for (const int64_t lease : leases) builder.AddLease(lease, 3);
    int64_t sub = 0;
    for (const auto& [key, row] : rows) {
      mvccpb::KeyValue record;
      record.set_key(key);
      record.set_value(row.value);
      record.set_lease(row.lease);
      record.set_create_revision(2);
      record.set_version(1);
      builder.Put({2, sub++}, record);
    }
    const absl::Status status = builder.EnableTree(bump).status();
    builder.Finish({}, bump);
    return engine.Get(kFormatKey).value() + " " + std::string(status.message());
  }

  std::map<std::string, Row> rows;
  std::vector<int64_t> leases = {kOwner, kOtherLease};
};

TEST(TreeCheckTest, OnlyATreeWithItsMarkerRaisesTheFormat) {
  TreeKeys keys;
  EXPECT_EQ(keys.Build(), "10 ");
  keys.rows.erase("zk.format");
  EXPECT_EQ(keys.Build(), "6 ");
}

TEST(TreeCheckTest, LeaseOfAnEndedSessionHasRunOut) {
  for (const std::string& next : {std::string(), RecordKey("/a/lock")}) {
    TreeKeys keys;
    keys.rows[SessionKey(kOwner)].value =
        EncodeSession({.timeout_ms = 2000, .next_to_delete = next});
    MemoryEngine engine;
    ASSERT_EQ(keys.BuildIn(engine), "10 ");
    Lessor leases(&engine);
    leases.Promote(Instant(), Duration());
    EXPECT_EQ(leases.Expiring(kOwner, Instant()), !next.empty());
  }
}

TEST(TreeCheckTest, EveryKeyOfTheTreeIsNeededAndKeepsItsLease) {
  for (const auto& [key, row] : TreeKeys().rows) {
    if (key == "zk0" || key == kTreeFormatKey) continue;
    TreeKeys without;
    without.rows.erase(key);
    EXPECT_THAT(without.Build(), ::testing::StartsWith("6 key ")) << key;
    TreeKeys moved;
    moved.rows[key].lease = row.lease == 0 ? kOtherLease : 0;
    EXPECT_THAT(moved.Build(), ::testing::StartsWith("6 key \"" + key + "\""));
  }
}

TEST(TreeCheckTest, NamesTheBrokenInvariant) {
  const std::map<std::string, std::function<void(TreeKeys&)>> cases = {
      {"does not support", [](TreeKeys& k) { k.rows["zk.format"] = {"other"}; }},
      {"lease of its session", [](TreeKeys& k) { k.leases = {}; }},
      {"record of a session", [](TreeKeys& k) { k.rows[SessionKey(kOwner)].value = "x"; }},
      {"plain\" is not the record", [](TreeKeys& k) { k.rows[RecordKey("/a/plain")] = {"x"}; }},
      {"zk.node/x\" is not the record",
       [](TreeKeys& k) { k.rows["zk.node/x"] = {EncodeNode({})}; }},
      {"..\" is not the record", [](TreeKeys& k) { k.Set("/..", {}); }},
      {"a-b\" is not the record", [](TreeKeys& k) { k.Set("/a-b", {.acl = "x"}); }},
      {"does not match its node", [](TreeKeys& k) { k.rows["zk/a/plain"].value = "longer"; }},
      {"a\" is missing, or is not the parent of 3", [](TreeKeys& k) { k.Set("/a/third", {}); }},
      {"none\" is missing, or is not the parent", [](TreeKeys& k) { k.Set("/none/child", {}); }},
      {"all children of a node", [](TreeKeys& k) { k.Set("/a-b", {.children = 1}); }},
      {"1 key(s) belong to no node", [](TreeKeys& k) { k.rows["zk/stray"] = {}; }},
  };
  for (const auto& [message, change] : cases) {
    TreeKeys keys;
    change(keys);
    EXPECT_THAT(keys.Build(), ::testing::StartsWith("6 "));
    EXPECT_THAT(keys.Build(), ::testing::HasSubstr(message));
  }
}

TEST(TreeCheckTest, ZxidsMustNotExceedTheBumpedRevision) {
  TreeKeys keys;
  keys.Set("/a/plain", {.mzxid = 3, .data_length = 3});
  EXPECT_THAT(keys.Build(), ::testing::HasSubstr("has a zxid above the store's revision"));
  EXPECT_EQ(keys.Build(/*bump=*/1), "10 ");
}

}  // namespace
}  // namespace conclave::kv::tree
