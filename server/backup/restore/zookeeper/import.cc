#include "server/backup/restore/zookeeper/import.h"

#include <fmt/format.h>

#include <memory>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/layout.h"
#include "server/backup/restore/snapshot_writer.h"
#include "server/backup/restore/zookeeper/acl_report.h"
#include "server/backup/restore/zookeeper/file_format.h"
#include "server/backup/restore/zookeeper/recovery.h"
#include "server/backup/restore/zookeeper/tally.h"
#include "server/backup/restore/zookeeper/tree_order.h"

namespace conclave::server::zkimport {
namespace {

namespace tree = kv::tree;

struct Findings {
  uint64_t nodes = 0;
  uint64_t ephemerals = 0;
  uint64_t store_bytes = 0;
  Tally invalid;
  Tally without_acl;
  Tally large;
  Tally quotas;
  AclReport acls{AclReport::Destination::kConclave};
};

// One pass over the tree. It deletes the ephemeral nodes at `revision`, as the end of their
// sessions would, counts children, and visits the keys as records that are written at `revision`.
class KeyPass {
 public:
  using Visit = absl::FunctionRef<absl::Status(const mvccpb::KeyValue& record)>;

  KeyPass(int64_t revision, Findings* findings) : revision_(revision), findings_(*findings) {
    record_.set_create_revision(revision);
    record_.set_mod_revision(revision);
    record_.set_version(1);
  }

  absl::Status Run(SourceTree& source, Visit visit) {
    // A node's record comes after its descendants, when its children are counted.
    const auto leave = [&](std::string_view path, const tree::NodeRecord& node) {
      absl::Status status = Put(tree::RecordKey(path), tree::EncodeNode(node), visit);
      return status.ok() && node.has_reap_key() ? Put(tree::ReapKey(path), "", visit) : status;
    };
    absl::Status status = Put(tree::kTreeFormatKey, tree::kTreeFormat, visit);
    if (!status.ok()) return status;
    status = source.EachNode([&](const std::string& path, SourceNode& node) {
      if (!tree::IsValidPath(path)) {
        findings_.invalid.Add(path);
        return absl::OkStatus();
      }
      const absl::Status left = ancestors_.MoveTo(path, leave);
      return left.ok() ? Enter(path, node, visit) : left;
    });
    return status.ok() ? ancestors_.MoveTo("", leave) : status;
  }

 private:
  absl::Status Enter(const std::string& path, SourceNode& node, Visit visit) {
    if (path != "/") {
      tree::NodeRecord* const parent = ancestors_.Parent(path);
      if (parent == nullptr) {
        findings_.invalid.Add(path);
        return absl::OkStatus();
      }
      if (node.record.kind == tree::NodeKind::kEphemeral) {
        ++findings_.ephemerals;
        parent->pzxid = revision_;
        return absl::OkStatus();
      }
      ++parent->children;
    }
    Inspect(path, node);
    if (node.lacks_acl) node.record.acl = tree::StoreAcl({{0, "world", "anyone"}});
    node.record.children = 0;
    const bool has_data = node.record.has_data_key();
    ancestors_.Enter(path, std::move(node.record));
    return has_data ? Put(tree::DataKey(path), node.data, visit) : absl::OkStatus();
  }

  void Inspect(const std::string& path, const SourceNode& node) {
    ++findings_.nodes;
    findings_.acls.Add(path, node.record.acl);
    if (node.lacks_acl) findings_.without_acl.Add(path);
    if (node.data.size() > zkfile::kDefaultFrameBytes) findings_.large.Add(path);
    if (path.starts_with("/zookeeper/quota/") && path.ends_with("/zookeeper_limits")) {
      findings_.quotas.Add(path);
    }
  }

  absl::Status Put(std::string_view key, std::string_view value, Visit visit) {
    findings_.store_bytes += kv::BytesOfEvent(key, value.size());
    record_.mutable_key()->assign(key);
    record_.mutable_value()->assign(value);
    return visit(record_);
  }

  const int64_t revision_;
  Findings& findings_;
  Ancestors<tree::NodeRecord> ancestors_;
  mvccpb::KeyValue record_;
};

absl::Status ReportLosses(const Findings& findings, const ImportOptions& options) {
  if (findings.invalid.count > 0) {
    absl::Status status =
        ReportLoss(options, findings.invalid.Text() +
                                " have no parent or an invalid path, and cannot be imported");
    if (!status.ok()) return status;
  }
  if (findings.without_acl.count == 0) return absl::OkStatus();
  return ReportLoss(options, findings.without_acl.Text() +
                                 " have lost their ACL, so only a super user could access them");
}

// Writes need free space for their history, so a nearly full store is a problem too.
void WarnOfQuota(uint64_t bytes, const ImportOptions& options) {
  const auto quota = static_cast<uint64_t>(options.quota_bytes);
  if (options.quota_bytes < 0 || bytes <= quota - quota / 5) return;
  options.warn(fmt::format(
      "the tree needs {} bytes and {} the quota of {} bytes, so the cluster would {}reject "
      "writes; start every member with --quota-backend-bytes {} or more",
      bytes, bytes > quota ? "exceeds" : "nearly fills", quota, bytes > quota ? "" : "soon ",
      2 * bytes));
}

void WarnOfDifferences(const Findings& findings, const ImportOptions& options) {
  const auto warn = [&options](const Tally& tally, std::string_view text) {
    if (tally.count > 0) options.warn(fmt::format("{} {}", tally.Text(), text));
  };
  findings.acls.Warn(options.warn);
  warn(findings.large, "hold 1 MiB or more; raise --zookeeper-max-frame-bytes to write such data");
  warn(findings.quotas, "define a quota, which is neither enforced nor updated");
  WarnOfQuota(findings.store_bytes, options);
}

absl::Status WriteSnapshot(SourceTree& source, int64_t revision, const SnapshotOutline& outline,
                           File& file) {
  uint64_t size = 0;
  const auto append = [&](std::string_view bytes) {
    return file.WriteAt(std::exchange(size, size + bytes.size()), bytes);
  };
  SnapshotWriter writer(outline, append);
  int64_t sub = 0;
  Findings ignored;
  absl::Status status =
      KeyPass(revision, &ignored).Run(source, [&](const mvccpb::KeyValue& record) {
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
  SourceTree& source = recovered->tree;
  source.ResetSystemNodes();
  // The snapshot is compacted after `revision`, so no watch gets the whole tree as one event list.
  SnapshotOutline outline;
  outline.revision = revision + 1;
  Findings findings;
  absl::Status status =
      KeyPass(revision, &findings).Run(source, [&outline](const mvccpb::KeyValue& record) {
        outline.record_bytes +=
            kv::kBoltElementBytes + kv::kRevisionKeyBytes + record.ByteSizeLong();
        return absl::OkStatus();
      });
  if (status.ok()) status = ReportLosses(findings, options);
  if (!status.ok()) return status;
  WarnOfDifferences(findings, options);
  if (status = WriteSnapshot(source, revision, outline, file); !status.ok()) return status;
  ImportResult result = recovered->result;
  result.revision = outline.revision;
  result.nodes = findings.nodes;
  result.ephemerals = findings.ephemerals;
  result.store_bytes = findings.store_bytes;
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
