// ZooKeeper's tree while its transactions are replayed. The changes are sorted by path on disk, and
// applied when a node is visited. Only the paths of ephemeral nodes stay in memory. Blocks.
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

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvstore/tree/records.h"
#include "server/backup/restore/zookeeper/external_sorter.h"

namespace conclave::server::zkimport {

struct SourceNode {
  kv::tree::NodeRecord record = {};
  std::string data = {};
  // A snapshot lists the ACLs before the nodes, so it lacks those that were set meanwhile.
  bool lacks_acl = false;

  // Sets the data and its length. Nullopt is null data.
  void SetData(std::optional<std::string_view> bytes);
};

class SourceTree {
 public:
  // Starts with the system nodes.
  explicit SourceTree(ExternalSorter sorter);

  // Declares a session, so that its nodes are not taken for TTL nodes (zkfile::LooksLikeTtl).
  void AddSession(int64_t session);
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

  // Ends the replay. Restores missing system nodes, and empties /zookeeper/config.
  void ResetSystemNodes();

  // Visits the nodes in depth-first order. Errors come from `visit` or from the disk.
  using Visit = absl::FunctionRef<absl::Status(const std::string& path, SourceNode& node)>;
  absl::Status EachNode(Visit visit);

 private:
  struct Change;
  enum class Edit : uint8_t { kPut, kErase, kSetData, kSetAcl, kChangeChild, kEnsurePersistent };

  static std::optional<Change> Decode(const Header& header, std::string_view bytes);
  void Apply(const Header& header, Change& change);
  void CloseSession(const Header& header, std::string_view bytes);
  void Delete(std::string_view path, int64_t zxid);
  void ForgetEphemeral(std::string_view path);
  void CorrectKind(kv::tree::NodeRecord& record) const;
  void AddEdit(std::string_view path, Edit edit, const SourceNode& fields);
  static void ApplyEdit(std::string_view bytes, std::optional<SourceNode>& node);

  ExternalSorter edits_;
  std::set<std::pair<int64_t, std::string>> ephemerals_;  // sessions and paths
  std::map<std::string, int64_t, std::less<>> owners_;    // the same, by path
  std::set<int64_t> sessions_like_ttls_;
};

}  // namespace conclave::server::zkimport
