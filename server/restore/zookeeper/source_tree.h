// ZooKeeper's tree in memory while its transactions are replayed.
//
// A snapshot is written while writes continue, so it holds some effects of the transactions after
// its zxid. The replay still ends in the exact state: every transaction holds absolute values, and
// a create resets its node. On the way a node may lack its parent, and child counts are not kept.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kvstore/tree/records.h"

namespace conclave::server::zkimport {

struct SourceNode {
  kv::tree::NodeRecord record;
  std::string data = {};
  // A snapshot lists the ACLs before the nodes, so it lacks those that were set meanwhile.
  bool lacks_acl = false;

  // Sets the data and its length. Nullopt is null data.
  void SetData(std::optional<std::string_view> bytes);
};

class SourceTree {
 public:
  using Nodes = std::map<std::string, SourceNode, std::less<>>;

  // Starts with the system nodes.
  SourceTree();

  // Adds or replaces a node, without a change to its parent.
  void Put(std::string_view path, SourceNode node);

  struct Header {
    int64_t session = 0;
    int64_t zxid = 0;
    int64_t time_ms = 0;
    int32_t type = 0;
  };
  // Replays the transaction whose body is `bytes`. Skips changes to nodes that are missing. Returns
  // false, and changes nothing, if the body cannot be decoded.
  bool Replay(const Header& header, std::string_view bytes);

  // Ends the replay. Parents sort before their children.
  Nodes TakeNodes() { return std::move(nodes_); }

 private:
  struct Change;

  static std::optional<Change> Decode(const Header& header, std::string_view bytes);
  void Apply(const Header& header, Change& change);
  void CloseSession(const Header& header, std::string_view bytes);
  void Delete(std::string_view path, int64_t zxid);
  void Erase(std::string_view path);
  SourceNode* Find(std::string_view path);

  Nodes nodes_;
  std::set<std::pair<int64_t, std::string>> ephemerals_;  // sessions and paths
};

}  // namespace conclave::server::zkimport
