#include "server/restore/zookeeper/source_tree.h"

#include <algorithm>
#include <vector>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"

namespace conclave::server::zkimport {
namespace {

using kv::tree::JuteReader;
using kv::tree::NodeKind;
using kv::tree::NodeRecord;
using kv::tree::Op;

// The types of transactions that no client sends.
constexpr auto kCreateSession = static_cast<Op>(-10);
constexpr auto kDeleteContainer = static_cast<Op>(20);

}  // namespace

// One operation of a transaction. `op` is kCreate, kDelete, kSetData, kSetAcl, kError, or kCheck
// for all that change nothing.
struct SourceTree::Change {
  Op op = Op::kCheck;
  std::string_view path = {};
  SourceNode node = {};  // the fields that the operation sets
  int32_t parent_creates = 0;
};

void SourceNode::SetData(std::optional<std::string_view> bytes) {
  // Unlike an assignment, this releases the memory of longer data.
  std::string(bytes.value_or("")).swap(data);
  record.data_length = bytes ? static_cast<int32_t>(bytes->size()) : -1;
}

SourceTree::SourceTree() {
  for (const std::string_view path : kv::tree::kSystemPaths) {
    Put(path, {.record = kv::tree::NewSystemNode(path)});
  }
}

void SourceTree::Put(std::string_view path, SourceNode node) {
  Erase(path);
  if (node.record.kind == NodeKind::kEphemeral) ephemerals_.emplace(node.record.owner, path);
  nodes_.emplace(path, std::move(node));
}

void SourceTree::Erase(std::string_view path) {
  const auto found = nodes_.find(path);
  if (found == nodes_.end()) return;
  const NodeRecord& record = found->second.record;
  if (record.kind == NodeKind::kEphemeral) ephemerals_.erase({record.owner, found->first});
  nodes_.erase(found);
}

SourceNode* SourceTree::Find(std::string_view path) {
  const auto found = nodes_.find(path);
  return found == nodes_.end() ? nullptr : &found->second;
}

bool SourceTree::Replay(const Header& header, std::string_view bytes) {
  if (static_cast<Op>(header.type) == Op::kCloseSession) return CloseSession(header, bytes), true;
  if (static_cast<Op>(header.type) != Op::kMulti) {
    std::optional<Change> change = Decode(header, bytes);
    if (change) Apply(header, *change);
    return change.has_value();
  }
  JuteReader in(bytes);
  std::vector<Change> changes;
  for (size_t left = in.Count(); left > 0; --left) {
    Header part = header;
    part.type = in.Int();
    std::optional<Change> change = Decode(part, in.String());
    if (!change || !in.ok()) return false;
    // The parts before a failed one are logged as if they had succeeded.
    if (change->op == Op::kError) return true;
    changes.push_back(*std::move(change));
  }
  for (Change& change : changes) Apply(header, change);
  return in.ok();
}

std::optional<SourceTree::Change> SourceTree::Decode(const Header& header, std::string_view bytes) {
  const auto type = static_cast<Op>(header.type);
  if (type == Op::kError) return Change{.op = Op::kError};
  if (type == Op::kCheck || type == kCreateSession) return Change{};
  JuteReader in(bytes);
  Change change{.op = type, .path = in.String()};
  NodeRecord& record = change.node.record;
  if (type == Op::kDelete || type == kDeleteContainer) {
    change.op = Op::kDelete;
  } else if (type == Op::kSetData || type == Op::kReconfig) {
    change.op = Op::kSetData;
    change.node.SetData(in.Buffer());
    record.version = in.Int();
  } else if (type == Op::kSetAcl) {
    record.acl = kv::tree::StoreAcl(kv::tree::ReadAcl(in));
    record.aversion = in.Int();
  } else if (type == Op::kCreate || type == Op::kCreate2 || type == Op::kCreateContainer ||
             type == Op::kCreateTtl) {
    change.op = Op::kCreate;
    change.node.SetData(in.Buffer());
    record.acl = kv::tree::StoreAcl(kv::tree::ReadAcl(in));
    if (type == Op::kCreateContainer || type == Op::kCreateTtl) {
      record.kind = type == Op::kCreateTtl ? NodeKind::kTtl : NodeKind::kContainer;
    } else if (in.Bool()) {
      record.kind = NodeKind::kEphemeral;
      record.owner = header.session;
    }
    change.parent_creates = in.Int();
    if (type == Op::kCreateTtl) record.ttl_ms = in.Long();
  } else {
    return std::nullopt;
  }
  return in.ok() ? std::optional(std::move(change)) : std::nullopt;
}

void SourceTree::Apply(const Header& header, Change& change) {
  NodeRecord& fields = change.node.record;
  if (change.op == Op::kDelete) return Delete(change.path, header.zxid);
  if (change.op == Op::kCreate) {
    fields.czxid = fields.mzxid = fields.pzxid = header.zxid;
    fields.ctime = fields.mtime = header.time_ms;
    Put(change.path, std::move(change.node));
    if (SourceNode* const parent = Find(kv::tree::ParentOf(change.path))) {
      parent->record.creates = std::max(parent->record.creates, change.parent_creates);
      parent->record.pzxid = std::max(parent->record.pzxid, header.zxid);
    }
    return;
  }
  SourceNode* const node = Find(change.path);
  if (node != nullptr && change.op == Op::kSetData) {
    node->data.swap(change.node.data);
    node->record.data_length = fields.data_length;
    node->record.version = fields.version;
    node->record.mzxid = header.zxid;
    node->record.mtime = header.time_ms;
  } else if (node != nullptr && change.op == Op::kSetAcl) {
    node->record.acl = std::move(fields.acl);
    node->record.aversion = fields.aversion;
    node->lacks_acl = false;
  }
}

void SourceTree::Delete(std::string_view path, int64_t zxid) {
  Erase(path);
  if (SourceNode* const parent = Find(kv::tree::ParentOf(path))) {
    parent->record.pzxid = std::max(parent->record.pzxid, zxid);
  }
}

// The list of paths is missing before ZooKeeper 3.6, and can be turned off. A digest in its place
// does not read as a list of valid paths.
void SourceTree::CloseSession(const Header& header, std::string_view bytes) {
  JuteReader in(bytes);
  for (size_t left = in.Count(); left > 0; --left) {
    const std::string_view path = in.String();
    if (kv::tree::IsValidPath(path)) Delete(path, header.zxid);
  }
  while (true) {
    const auto owned = ephemerals_.lower_bound({header.session, ""});
    if (owned == ephemerals_.end() || owned->first != header.session) return;
    Delete(std::string(owned->second), header.zxid);
  }
}

}  // namespace conclave::server::zkimport
