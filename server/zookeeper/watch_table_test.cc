#include "server/zookeeper/watch_table.h"

#include <gtest/gtest.h>

namespace conclave::server::zookeeper {
namespace {

using enum kv::tree::EventType;
using Ids = std::vector<ConnectionId>;

TEST(WatchTable, NotifiesEachConnectionOnceAndKeepsOnlyPersistentWatches) {
  WatchTable table;
  table.Add(3, "/", kRecursiveWatch);
  for (const WatchKinds kind : {kDataWatch, kChildWatch}) table.Add(3, "/a/b", kind);
  table.Add(2, "/a/b", kChildWatch);
  table.Add(1, "/a/b", kPersistentWatch);
  table.Add(4, "/a/bc", kRecursiveWatch);
  EXPECT_EQ(table.Fire(kDeleted, "/a/b"), (Ids{1, 2, 3}));
  EXPECT_EQ(table.Fire(kCreated, "/a/b"), (Ids{1, 3}));
  EXPECT_EQ(table.Fire(kChildrenChanged, "/a/b"), Ids{1});
  EXPECT_EQ(table.watches(), 3);
}

TEST(WatchTable, ForgetsEverythingOfAClosedConnection) {
  WatchTable table;
  for (const WatchKinds kind : {kDataWatch, kRecursiveWatch, kDataWatch}) table.Add(1, "/a", kind);
  table.Add(1, "/b", kChildWatch);
  table.Add(2, "/b", kChildWatch);
  EXPECT_GT(table.BytesOf(1), table.BytesOf(2));
  table.RemoveAll(1);
  EXPECT_EQ(table.Fire(kDeleted, "/a"), Ids{});
  EXPECT_EQ(table.Fire(kDeleted, "/b"), Ids{2});
  EXPECT_EQ(table.watches() + table.paths() + table.connections() + table.BytesOf(1), 0);
}

}  // namespace
}  // namespace conclave::server::zookeeper
