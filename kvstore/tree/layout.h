// The paths of ZooKeeper's nodes, and the keys that hold the tree. For the node /a/b:
//
//   zk/a/b          its data; absent if that is null
//   zk.node/a//b    its record (records.h); the root's is zk.node
//   zk.reap/a/b     empty; only for containers and TTL nodes
//   zk.session/ID   a session's record, with the ID in hexadecimal
//   zk.format       kTreeFormat, by which a restore recognises the tree
//
// A path cannot contain two slashes in a row, so the children of a node share a prefix that no
// other key has. The keys of an ephemeral node and of a session are attached to its lease.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/mvcc/keys.h"

namespace conclave::kv::tree {

// All keys of the tree are in this range.
inline constexpr KeySpan kTreeKeys = {.begin = "zk.", .end = "zk0"};
inline constexpr KeySpan kReapKeys = {.begin = "zk.reap/", .end = "zk.reap0"};
inline constexpr KeySpan kSessionKeys = {.begin = "zk.session/", .end = "zk.session0"};
// The records of all nodes.
inline constexpr KeySpan kRecordKeys = {.begin = "zk.node", .end = "zk.node0"};
inline constexpr std::string_view kTreeFormatKey = "zk.format";
inline constexpr std::string_view kTreeFormat = "conclave-zookeeper-tree-1";

// The nodes that always exist, parents first.
inline constexpr std::array<std::string_view, 4> kSystemPaths = {
    "/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"};

// Returns true if `span` has a key in common with kTreeKeys.
bool OverlapsTree(const KeySpan& span);

// Returns true if ZooKeeper allows a node with this path.
bool IsValidPath(std::string_view path);
// Returns the part before the last slash, or "/" if that is empty. `path` must contain a slash.
std::string_view ParentOf(std::string_view path);

// These require a valid path.
std::string DataKey(std::string_view path);
std::string RecordKey(std::string_view path);
std::string ReapKey(std::string_view path);
// Return the prefix of the record keys of a node's children, and of all its descendants.
std::string ChildrenPrefix(std::string_view path);
std::string DescendantsPrefix(std::string_view path);
// Returns the first key after all that begin with `prefix`, which must end with a slash.
std::string EndOfPrefix(std::string prefix);

std::string SessionKey(int64_t session);

// A record key of a node other than the root. Points into the key.
struct ChildKey {
  std::string_view prefix;  // ChildrenPrefix of its parent
  std::string_view name;

  std::string Path() const;
};
// Returns nullopt for any other key.
std::optional<ChildKey> ParseChildKey(std::string_view key);
// Returns the path in a key of kReapKeys.
std::string_view PathOfReapKey(std::string_view key);

}  // namespace conclave::kv::tree
