#include "server/restore/zookeeper/import.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/layout.h"
#include "raft/base/text.h"
#include "server/restore/snapshot_writer.h"
#include "server/restore/zookeeper/recovery.h"

namespace conclave::server::zkimport {
namespace {

namespace tree = kv::tree;

// The default of --zookeeper-max-frame-bytes, and of ZooKeeper's jute.maxbuffer.
constexpr size_t kDefaultFrameBytes = 0xfffff;

// Counts the nodes that have one problem.
struct Tally {
  uint64_t count = 0;
  std::string first;

  void Add(std::string_view path) {
    if (count++ == 0) first = absl::Utf8SafeCHexEscape(ToAbsl(path.substr(0, 200)));
  }
  std::string Text() const { return fmt::format("{} node(s), such as \"{}\",", count, first); }
};

void ResetSystemNodes(SourceTree::Nodes& nodes) {
  // Clients would connect to the old servers that this node lists.
  nodes.erase("/zookeeper/config");
  for (const std::string_view path : tree::kSystemPaths) {
    const SourceNode fresh{.record = tree::NewSystemNode(path)};
    tree::NodeRecord& record = nodes.try_emplace(std::string(path), fresh).first->second.record;
    record.kind = tree::NodeKind::kPersistent;
    record.owner = 0;
    record.children = 0;
  }
}

// Deletes the ephemeral nodes at `zxid`, as the end of their sessions would, and counts children.
absl::Status Prune(SourceTree::Nodes& nodes, int64_t zxid, const ImportOptions& options,
                   ImportResult& result) {
  Tally invalid;
  Tally without_acl;
  for (auto next = nodes.begin(); next != nodes.end();) {
    const auto entry = next++;
    auto& [path, node] = *entry;
    const auto parent = tree::IsValidPath(path) ? nodes.find(tree::ParentOf(path)) : nodes.end();
    if (parent == nodes.end()) {
      invalid.Add(path);
      nodes.erase(entry);
    } else if (node.record.kind == tree::NodeKind::kEphemeral) {
      ++result.ephemerals;
      parent->second.record.pzxid = zxid;
      nodes.erase(entry);
    } else {
      if (parent != entry) ++parent->second.record.children;
      if (!node.lacks_acl) continue;
      without_acl.Add(path);
      node.record.acl = tree::StoreAcl({{0, "world", "anyone"}});
    }
  }
  result.nodes = nodes.size();
  if (invalid.count > 0) {
    absl::Status status = ReportLoss(
        options, invalid.Text() + " have no parent or an invalid path, and cannot be imported");
    if (!status.ok()) return status;
  }
  if (without_acl.count == 0) return absl::OkStatus();
  return ReportLoss(
      options, without_acl.Text() + " have lost their ACL, so only a super user could access them");
}

bool HasUnknownScheme(std::string_view stored_acl) {
  constexpr std::array<std::string_view, 5> kSchemes = {"world", "ip", "digest", "x509", "sasl"};
  tree::JuteReader in(stored_acl);
  return std::ranges::any_of(tree::ReadAcl(in), [&](const tree::AclEntry& entry) {
    return std::ranges::count(kSchemes, entry.scheme) == 0;
  });
}

void WarnOfDifferences(const SourceTree::Nodes& nodes, const ImportOptions& options) {
  Tally schemes;
  Tally large;
  Tally quotas;
  for (const auto& [path, node] : nodes) {
    if (HasUnknownScheme(node.record.acl)) schemes.Add(path);
    if (node.data.size() > kDefaultFrameBytes) large.Add(path);
    if (path.starts_with("/zookeeper/quota/") && path.ends_with("/zookeeper_limits")) {
      quotas.Add(path);
    }
  }
  const auto warn = [&options](const Tally& tally, std::string_view text) {
    if (tally.count > 0) options.warn(fmt::format("{} {}", tally.Text(), text));
  };
  warn(schemes, "have an ACL entry of a custom scheme, which matches no client");
  warn(large, "hold 1 MiB or more; raise --zookeeper-max-frame-bytes to write such data");
  warn(quotas, "define a quota, which is neither enforced nor updated");
}

// Visits the keys of the tree as records of a snapshot, which are all written at `revision`.
using VisitKey = absl::FunctionRef<absl::Status(const mvccpb::KeyValue& record)>;
absl::Status EachKey(const SourceTree::Nodes& nodes, int64_t revision, VisitKey visit) {
  mvccpb::KeyValue record;
  record.set_create_revision(revision);
  record.set_mod_revision(revision);
  record.set_version(1);
  absl::Status status;
  const auto put = [&](std::string_view key, std::string_view value) {
    record.mutable_key()->assign(key);
    record.mutable_value()->assign(value);
    if (status.ok()) status = visit(record);
  };
  put(tree::kTreeFormatKey, tree::kTreeFormat);
  for (const auto& [path, node] : nodes) {
    put(tree::RecordKey(path), tree::EncodeNode(node.record));
    if (node.record.has_data_key()) put(tree::DataKey(path), node.data);
    if (node.record.has_reap_key()) put(tree::ReapKey(path), "");
    if (!status.ok()) break;
  }
  return status;
}

// The snapshot is compacted after `revision`, so no watch gets the whole tree as one event list.
absl::Status WriteSnapshot(const SourceTree::Nodes& nodes, int64_t revision, File& file) {
  SnapshotOutline outline;
  outline.revision = revision + 1;
  EachKey(nodes, revision, [&outline](const mvccpb::KeyValue& record) {
    outline.record_bytes += kv::kBoltElementBytes + kv::kRevisionKeyBytes + record.ByteSizeLong();
    return absl::OkStatus();
  }).IgnoreError();
  uint64_t size = 0;
  const auto append = [&](std::string_view bytes) {
    return file.WriteAt(std::exchange(size, size + bytes.size()), bytes);
  };
  SnapshotWriter writer(outline, append);
  int64_t sub = 0;
  absl::Status status = EachKey(nodes, revision, [&](const mvccpb::KeyValue& record) {
    std::string key;
    kv::AppendRevisionKey({.revision = {revision, sub++}}, key);
    return writer.Add(key, record.SerializeAsString());
  });
  if (status.ok()) status = writer.Finish();
  return status.ok() ? file.Sync() : status;
}

absl::StatusOr<ImportResult> ImportInto(FileSystem& fs, const ImportOptions& options, File& file) {
  absl::StatusOr<Recovered> recovered = Recover(fs, options);
  if (!recovered.ok()) return recovered.status();
  if (recovered->epoch >= (kv::kRestoredRevisionMax >> 32) - 1) {
    return absl::DataLossError(
        fmt::format("ZooKeeper's epoch {} is too high for a revision", recovered->epoch));
  }
  // A client may have seen any zxid of the last epoch, and rejects a server that is behind it.
  const int64_t revision = (recovered->epoch + 1) << 32;
  ImportResult result = recovered->result;
  result.revision = revision + 1;
  SourceTree::Nodes nodes = recovered->tree.TakeNodes();
  ResetSystemNodes(nodes);
  if (absl::Status status = Prune(nodes, revision, options, result); !status.ok()) return status;
  WarnOfDifferences(nodes, options);
  if (absl::Status status = WriteSnapshot(nodes, revision, file); !status.ok()) return status;
  return result;
}

}  // namespace

absl::StatusOr<ImportResult> Import(FileSystem& fs, const ImportOptions& options) {
  if (fs.Exists(options.output)) {
    return absl::AlreadyExistsError(
        fmt::format("--output: {} exists; remove it or choose another name", options.output));
  }
  const std::string part = options.output + ".part";
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(part, OpenMode::kMustNotExist);
  if (absl::IsAlreadyExists(file.status())) {
    return absl::AlreadyExistsError(
        fmt::format("--output: {} exists; remove it unless another import is running", part));
  }
  if (!file.ok()) return file.status();
  absl::StatusOr<ImportResult> result = ImportInto(fs, options, **file);
  absl::Status status = result.status();
  if (status.ok()) status = fs.Rename(part, options.output);
  if (status.ok()) status = fs.SyncDirectory(DirectoryOf(options.output));
  if (status.ok()) return result;
  fs.Remove(part).IgnoreError();
  return status;
}

}  // namespace conclave::server::zkimport
