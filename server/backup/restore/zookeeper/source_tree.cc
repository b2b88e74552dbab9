#include "server/backup/restore/zookeeper/source_tree.h"

#include <algorithm>
#include <limits>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"
#include "server/backup/restore/zookeeper/file_format.h"
#include "server/backup/restore/zookeeper/tree_order.h"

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

SourceTree::SourceTree(ExternalSorter sorter) : edits_(std::move(sorter)) {
  for (const std::string_view path : kv::tree::kSystemPaths) {
    Put(path, {.record = kv::tree::NewSystemNode(path)});
  }
}

void SourceTree::AddSession(int64_t session) {
  if (zkfile::LooksLikeTtl(session)) sessions_like_ttls_.insert(session);
}

void SourceTree::CorrectKind(NodeRecord& record) const {
  if (record.kind != NodeKind::kTtl) return;
  const int64_t owner = zkfile::OwnerOf(record);
  if (!sessions_like_ttls_.contains(owner)) return;
  record.kind = NodeKind::kEphemeral;
  record.owner = owner;
  record.ttl_ms = 0;
}

void SourceTree::Put(std::string_view path, SourceNode node) {
  ForgetEphemeral(path);
  CorrectKind(node.record);
  if (node.record.kind == NodeKind::kEphemeral) {
    ephemerals_.emplace(node.record.owner, path);
    owners_.emplace(path, node.record.owner);
  }
  AddEdit(path, Edit::kPut, node);
}

void SourceTree::ForgetEphemeral(std::string_view path) {
  const auto found = owners_.find(path);
  if (found == owners_.end()) return;
  ephemerals_.erase({found->second, found->first});
  owners_.erase(found);
}

void SourceTree::ResetSystemNodes() {
  for (const std::string_view path : kv::tree::kSystemPaths) {
    // Clients would connect to the old servers that the configuration lists.
    const Edit edit = path == "/zookeeper/config" ? Edit::kPut : Edit::kEnsurePersistent;
    AddEdit(path, edit, {.record = kv::tree::NewSystemNode(path)});
  }
}

void SourceTree::AddEdit(std::string_view path, Edit edit, const SourceNode& fields) {
  std::string bytes;
  PutByte(bytes, static_cast<uint8_t>(edit));
  kv::tree::PutBool(bytes, fields.lacks_acl);
  kv::tree::PutString(bytes, kv::tree::EncodeNode(fields.record));
  edits_.Add(SortKeyOfPath(path), bytes += fields.data);
}

void SourceTree::ApplyEdit(std::string_view bytes, std::optional<SourceNode>& node) {
  const auto edit = static_cast<Edit>(bytes.front());
  JuteReader in(bytes.substr(1));
  const bool lacks_acl = in.Bool();
  std::optional<NodeRecord> fields = kv::tree::DecodeNode(in.String());
  CHECK(fields.has_value());
  if (edit == Edit::kPut || (edit == Edit::kEnsurePersistent && !node)) {
    node = SourceNode{*std::move(fields), std::string(in.Rest()), lacks_acl};
    return;
  }
  if (edit == Edit::kErase) node.reset();
  if (!node) return;
  NodeRecord& record = node->record;
  if (edit == Edit::kSetData) {
    node->data = in.Rest();
    record.data_length = fields->data_length;
    record.version = fields->version;
    record.mzxid = fields->mzxid;
    record.mtime = fields->mtime;
  } else if (edit == Edit::kSetAcl) {
    record.acl = std::move(fields->acl);
    record.aversion = fields->aversion;
    node->lacks_acl = false;
  } else if (edit == Edit::kChangeChild) {
    record.creates = std::max(record.creates, fields->creates);
    record.pzxid = std::max(record.pzxid, fields->pzxid);
  } else {
    record.kind = NodeKind::kPersistent;
    record.owner = 0;
  }
}

absl::Status SourceTree::EachNode(Visit visit) {
  std::string current_key;
  std::optional<SourceNode> node;
  const auto finish_node = [&] {
    if (!node) return absl::OkStatus();
    // The snapshot does not list a session that was closed while it was written.
    CorrectKind(node->record);
    return visit(PathOfSortKey(current_key), *node);
  };
  const absl::Status status = edits_.Scan([&](std::string_view key, std::string_view edit) {
    if (key != current_key) {
      if (absl::Status visited = finish_node(); !visited.ok()) return visited;
      current_key = key;
      node.reset();
    }
    ApplyEdit(edit, node);
    return absl::OkStatus();
  });
  return status.ok() ? finish_node() : status;
}

bool SourceTree::Replay(const Header& header, std::string_view bytes) {
  AddSession(header.session);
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
    AddEdit(kv::tree::ParentOf(change.path), Edit::kChangeChild,
            {.record = {.pzxid = header.zxid, .creates = change.parent_creates}});
  } else if (change.op == Op::kSetData) {
    fields.mzxid = header.zxid;
    fields.mtime = header.time_ms;
    AddEdit(change.path, Edit::kSetData, change.node);
  } else if (change.op == Op::kSetAcl) {
    AddEdit(change.path, Edit::kSetAcl, change.node);
  }
}

void SourceTree::Delete(std::string_view path, int64_t zxid) {
  ForgetEphemeral(path);
  AddEdit(path, Edit::kErase, {});
  AddEdit(kv::tree::ParentOf(path), Edit::kChangeChild,
          {.record = {.pzxid = zxid, .creates = std::numeric_limits<int32_t>::min()}});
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
