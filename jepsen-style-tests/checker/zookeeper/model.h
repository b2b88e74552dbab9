// A plain model of ZooKeeper's tree, which keeps every version of every node. It shares no logic
// with kvstore/tree. Every node has a parent and correct counters by construction, so a server that
// agrees with the model has those invariants too.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/zookeeper/history.h"

namespace conclave::checker::zk {

struct Node {
  int32_t mode = kPersistent;
  std::string data = {};
  Stat stat = {};
  int32_t next_sequence = 0;
  std::set<std::string> children = {};
};

struct NodeEvent {
  EventType type = EventType::kCreated;
  std::string path;
};

// The outcome of one write. A write that fails has only results.
struct Effect {
  std::vector<Result> results = {};
  std::map<std::string, std::optional<Node>> nodes = {};  // nullopt: deleted
  std::vector<NodeEvent> events = {};
};

// Every `zxid` names the state after that revision. A write in that state gets `zxid` + 1.
class Model {
 public:
  // Starts with only the node "/".
  Model();

  // Returns null if the node does not exist.
  const Node* Find(const std::string& path, int64_t zxid) const;
  // Returns the results of a request that reads the tree, or nullopt for any other request.
  std::optional<std::vector<Result>> Read(const Request& request, int64_t session,
                                          int64_t zxid) const;
  // Returns the sorted paths of a session's ephemeral nodes.
  std::vector<std::string> Ephemerals(int64_t session, int64_t zxid) const;
  // Returns true if the node is a container or TTL node that the server may delete.
  bool MayReap(const std::string& path, int64_t zxid) const;

  // Returns what a write would do. Requires IsWrite(request).
  Effect Write(const Request& request, int64_t session, int64_t zxid) const;
  // Returns what deleting these nodes in this order would do.
  Effect Delete(const std::vector<std::string>& paths, int64_t zxid) const;
  // Makes an effect the revision `zxid`, which must be above all earlier ones.
  void Commit(Effect effect, int64_t zxid);

  // Returns the events of all revisions, by zxid.
  const std::map<int64_t, std::vector<NodeEvent>>& events() const { return events_; }

 private:
  Result ReadNode(const Operation& read, int64_t zxid) const;
  int32_t CountDescendants(const std::string& path, int64_t zxid) const;

  std::map<std::string, std::map<int64_t, std::optional<Node>>> versions_;
  std::map<int64_t, std::set<std::string>> ever_owned_;  // by session
  std::map<int64_t, std::vector<NodeEvent>> events_;
};

}  // namespace conclave::checker::zk
