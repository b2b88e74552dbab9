// The values that describe a node and a session (layout.h has their keys). Pure functions.
// docs/internals/storage.md describes the encoding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::kv::tree {

// Numbers are on disk: never change or reuse one.
enum class NodeKind : uint8_t { kPersistent = 0, kEphemeral = 1, kContainer = 2, kTtl = 3 };

// The whole Stat is stored, because the key's revisions cannot give it: a multi may change a node
// twice in one revision, and an import brings its own numbers.
struct NodeRecord {
  NodeKind kind = NodeKind::kPersistent;
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t pzxid = 0;
  int64_t ctime = 0;
  int64_t mtime = 0;
  int32_t version = 0;
  int32_t aversion = 0;
  int32_t creates = 0;  // of children, ever: the next sequence number
  int32_t children = 0;
  int32_t data_length = -1;  // -1: the data is null, and has no key
  int64_t owner = 0;         // the session of an ephemeral node
  int64_t ttl_ms = 0;
  std::string acl = {};  // see StoreAcl

  bool has_data_key() const { return data_length >= 0; }
  bool has_reap_key() const { return kind == NodeKind::kContainer || kind == NodeKind::kTtl; }
  // Returns true if this is a container or TTL node that is due for deletion.
  bool IsExpired(int64_t now_ms) const;

  bool operator==(const NodeRecord&) const = default;
};

// Encodes the fields as varints, in their order, followed by the ACL.
std::string EncodeNode(const NodeRecord& node);
// Returns nullopt if the bytes are not a record.
std::optional<NodeRecord> DecodeNode(std::string_view bytes);

// Appends ZooKeeper's Stat.
void PutStat(std::string& out, const NodeRecord& node);

// Returns the record of one of kSystemPaths in a new tree. The data of each is empty.
NodeRecord NewSystemNode(std::string_view path);

struct SessionRecord {
  int32_t timeout_ms = 0;
  std::string password_hash = {};
  // Identifies the session's current connection. It is the revision at which the record was last
  // written, and is not part of the encoding.
  int64_t connection = 0;
  // Empty while the session is alive. Afterwards it is the record key of the first ephemeral node
  // that is still to be deleted.
  std::string next_to_delete = {};

  bool has_ended() const { return !next_to_delete.empty(); }
};

std::string EncodeSession(const SessionRecord& session);
// Returns nullopt if the bytes are not a record.
std::optional<SessionRecord> DecodeSession(std::string_view bytes, int64_t mod_revision);

}  // namespace conclave::kv::tree
