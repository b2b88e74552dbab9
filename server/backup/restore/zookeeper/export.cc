#include "server/backup/restore/zookeeper/export.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/backup/snapshot_status.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/restored_revision.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"
#include "server/backup/restore/zookeeper/acl_report.h"
#include "server/backup/restore/zookeeper/file_format.h"
#include "server/backup/restore/zookeeper/file_stream.h"
#include "server/backup/restore/zookeeper/tally.h"
#include "server/backup/restore/zookeeper/tree_order.h"

namespace conclave::server::zkexport {
namespace {

namespace tree = kv::tree;
using tree::NodeKind;
using tree::NodeRecord;

absl::Status BrokenNode(std::string_view path, std::string_view problem) {
  return absl::DataLossError(
      fmt::format("cannot export the tree: node \"{}\" {}; use another snapshot",
                  PrintableExcerpt(path), problem));
}

// The newest state of the tree in a snapshot file, which stores changes in the order of time.
class SortedTree {
 public:
  explicit SortedTree(ExternalSorter sorter) : sorter_(std::move(sorter)) {}

  absl::Status Read(kv::BoltReader& input) {
    absl::Status status = kv::CheckIsStore(input);
    if (!status.ok()) return status;
    // A compaction may have removed the last change.
    status = input.ReadBucket(kv::kMetaBucket, [this](std::string_view, std::string_view value) {
      const std::optional<kv::RevisionKey> at = kv::ParseRevisionKey(value);
      if (at) revision_ = std::max(revision_, at->revision.main);
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
    status = input.ReadBucket(kv::kKeyBucket, [this](std::string_view key, std::string_view value) {
      return AddChange(key, value);
    });
    if (!status.ok()) return status;
    if (revision_ > kv::kRestoredRevisionMax) {
      return absl::DataLossError("the snapshot is corrupt: its revision is too high");
    }
    if (format_ == tree::kTreeFormat) return absl::OkStatus();
    return absl::NotFoundError(
        format_.empty() ? "the snapshot has no ZooKeeper tree; save one of a cluster that has run "
                          "with --listen-zookeeper-urls"
                        : "the snapshot's ZooKeeper tree has an unknown format; export it with "
                          "the release that wrote it");
  }

  // Visits the nodes in depth-first order, and counts the other keys.
  using Visit = absl::FunctionRef<absl::Status(const std::string& path, const NodeRecord& record,
                                               std::optional<std::string_view> data)>;
  absl::Status EachNode(Visit visit) {
    other_keys_ = 0;
    Group group;
    absl::Status status = sorter_.Scan([&](std::string_view key, std::string_view change) {
      if (key != group.key) {
        if (absl::Status visited = VisitGroup(group, visit); !visited.ok()) return visited;
        group = Group{.key = std::string(key)};
      }
      std::optional<std::string>& value = change[0] == kData ? group.data : group.record;
      value = change[1] == kPut ? std::optional(std::string(change.substr(2))) : std::nullopt;
      return absl::OkStatus();
    });
    return status.ok() ? VisitGroup(group, visit) : status;
  }

  int64_t revision() const { return revision_; }
  uint64_t other_keys() const { return other_keys_; }

 private:
  // A sorted change is one of the first two bytes, one of the second two, and the value.
  static constexpr char kRecord = 'r';
  static constexpr char kData = 'd';
  static constexpr char kPut = '+';
  static constexpr char kDelete = '-';
  // Precedes a key outside the tree. The sort key of a path begins with a zero.
  static constexpr char kOtherKey = 'k';

  struct Group {
    std::string key = {};
    std::optional<std::string> record = {};
    std::optional<std::string> data = {};
  };

  absl::Status AddChange(std::string_view revision_key, std::string_view bytes) {
    const std::optional<kv::RevisionKey> at = kv::ParseRevisionKey(revision_key);
    if (!at || !change_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return absl::DataLossError(
          fmt::format("the snapshot is corrupt after revision {}; use another one", revision_));
    }
    revision_ = std::max(revision_, at->revision.main);
    const std::string_view key = change_.key();
    const auto add = [&](std::string_view sort_key, char part, std::string_view value) {
      sorter_.Add(sort_key, std::string{part, at->is_delete ? kDelete : kPut}.append(value));
    };
    if (key == tree::kTreeFormatKey) {
      format_ = change_.value();
    } else if (key.starts_with("zk/")) {
      add(SortKeyOfPath(key.substr(2)), kData, change_.value());
    } else if (tree::kRecordKeys.Contains(key)) {
      const std::optional<tree::ChildKey> child = tree::ParseChildKey(key);
      const std::string path = child ? child->Path() : "/";
      if (!tree::IsValidPath(path) || tree::RecordKey(path) != key) {
        add(kOtherKey + change_.key(), kRecord, "");
      } else {
        add(SortKeyOfPath(path), kRecord, change_.value());
      }
    } else if (!key.empty() && !tree::kTreeKeys.Contains(key)) {
      add(kOtherKey + change_.key(), kRecord, "");
    }
    return absl::OkStatus();
  }

  absl::Status VisitGroup(const Group& group, Visit visit) {
    if (!group.record && !group.data) return absl::OkStatus();
    if (group.key.starts_with(kOtherKey)) {
      ++other_keys_;
      return absl::OkStatus();
    }
    const std::string path = PathOfSortKey(group.key);
    const std::optional<NodeRecord> record = tree::DecodeNode(group.record.value_or(""));
    if (!record) return BrokenNode(path, "has no valid record");
    if (record->data_length != (group.data ? static_cast<int64_t>(group.data->size()) : -1)) {
      return BrokenNode(path, "does not match its data");
    }
    return visit(path, *record, group.data);
  }

  ExternalSorter sorter_;
  mvccpb::KeyValue change_;
  std::string format_;
  int64_t revision_ = 0;
  uint64_t other_keys_ = 0;
};

// Appends fields to a file, and seals them with their checksum.
class SealedFile {
 public:
  explicit SealedFile(File* file) : file_(*file) {}

  // Returns the buffer for the next fields.
  std::string& out() { return out_; }

  absl::Status WriteIfFull() { return out_.size() < (256 << 10) ? absl::OkStatus() : Write(); }

  absl::Status Seal() {
    tree::PutLong(out_, zkimport::Adler32(out_, checksum_));
    tree::PutString(out_, "/");
    const absl::Status status = Write();
    return status.ok() ? file_.Sync() : status;
  }

 private:
  absl::Status Write() {
    checksum_ = zkimport::Adler32(out_, checksum_);
    absl::Status status = file_.WriteAt(size_, out_);
    size_ += out_.size();
    out_.clear();
    return status;
  }

  File& file_;
  std::string out_;
  uint64_t size_ = 0;
  uint32_t checksum_ = zkimport::Adler32("");
};

class Exporter {
 public:
  Exporter(FileSystem& fs, const ExportOptions& options, const std::string& directory)
      : fs_(fs),
        options_(options),
        directory_(directory),
        tree_(ExternalSorter(fs, directory + "/export.sort", options.sort_memory_bytes)) {}

  absl::StatusOr<ExportResult> Run(kv::BoltReader& input, File& file, const std::string& part) {
    if (absl::Status status = tree_.Read(input); !status.ok()) return status;
    // ZooKeeper rejects a client that has seen a later zxid, and the cluster may have continued
    // after the snapshot. A new epoch also leaves all 32 bits of the counter for new writes.
    const int64_t epoch = ((tree_.revision() + kv::kRestoreRevisionStep) >> 32) + 1;
    result_.revision = tree_.revision();
    result_.zxid = epoch << 32;
    result_.snapshot = fmt::format("{}/snapshot.{:x}", directory_, result_.zxid);
    absl::Status status = Survey();
    if (status.ok()) status = WriteSnapshot(file);
    for (const char* name : {"/acceptedEpoch", "/currentEpoch"}) {
      if (status.ok()) status = ReplaceFile(fs_, directory_ + name, std::to_string(epoch));
    }
    if (status.ok()) status = fs_.Rename(part, result_.snapshot);
    if (status.ok()) status = fs_.SyncDirectory(directory_);
    if (!status.ok()) return status;
    WarnOfDifferences();
    return result_;
  }

 private:
  // Validates the tree, and collects everything that must be known before a node is written.
  absl::Status Survey() {
    Ancestors<int64_t> missing_children;
    const auto leave = [](std::string_view path, int64_t missing) {
      return missing == 0 ? absl::OkStatus() : BrokenNode(path, "has a wrong number of children");
    };
    absl::Status status = tree_.EachNode(
        [&](const std::string& path, const NodeRecord& record, std::optional<std::string_view>) {
          if (absl::Status left = missing_children.MoveTo(path, leave); !left.ok()) return left;
          if (path != "/") {
            int64_t* const missing = missing_children.Parent(path);
            if (missing == nullptr) return BrokenNode(path, "has no parent");
            --*missing;
          }
          if (record.kind != NodeKind::kEphemeral) missing_children.Enter(path, record.children);
          Count(path, record);
          return absl::OkStatus();
        });
    if (status.ok()) status = missing_children.MoveTo("", leave);
    return status.ok() && result_.nodes == 0 ? BrokenNode("/", "is missing") : status;
  }

  void Count(const std::string& path, const NodeRecord& record) {
    if (record.kind == NodeKind::kEphemeral) {
      ++result_.ephemerals;
      parents_of_ephemerals_.emplace(tree::ParentOf(path));
      return;
    }
    ++result_.nodes;
    if (!record.acl.empty()) acl_keys_.try_emplace(record.acl, acl_keys_.size() + 1);
    acl_report_.Add(path, record.acl);
    if (record.kind == NodeKind::kTtl) ttl_nodes_.Add(path);
    const size_t longest = std::max<size_t>(path.size(), std::max(record.data_length, 0));
    if (longest > zkfile::kDefaultFrameBytes) large_nodes_.Add(path);
    longest_field_ = std::max(longest_field_, longest);
  }

  absl::Status WriteSnapshot(File& file) {
    SealedFile sealed(&file);
    std::string& out = sealed.out();
    out = zkfile::kSnapshotMagic;
    tree::PutInt(out, zkfile::kSnapshotVersion);
    tree::PutLong(out, -1);  // the database's ID
    tree::PutCount(out, 0);  // sessions
    tree::PutCount(out, acl_keys_.size());
    for (const auto& [acl, key] : acl_keys_) {
      tree::PutLong(out, key);
      out += acl;
      if (absl::Status status = sealed.WriteIfFull(); !status.ok()) return status;
    }
    absl::Status status = tree_.EachNode([&](const std::string& path, const NodeRecord& record,
                                             std::optional<std::string_view> data) {
      if (record.kind != NodeKind::kEphemeral) PutNode(out, path, record, data);
      return sealed.WriteIfFull();
    });
    tree::PutString(out, "/");
    return status.ok() ? sealed.Seal() : status;
  }

  void PutNode(std::string& out, const std::string& path, const NodeRecord& record,
               std::optional<std::string_view> data) const {
    tree::PutString(out, path == "/" ? std::string_view() : path);
    tree::PutBuffer(out, data);
    tree::PutLong(out, record.acl.empty() ? zkfile::kOpenAclKey : acl_keys_.at(record.acl));
    for (const int64_t field : {record.czxid, record.mzxid, record.ctime, record.mtime}) {
      tree::PutLong(out, field);
    }
    for (const int32_t field : {record.version, record.creates, record.aversion}) {
      tree::PutInt(out, field);
    }
    tree::PutLong(out, zkfile::OwnerOf(record));
    tree::PutLong(out, parents_of_ephemerals_.contains(path) ? result_.zxid : record.pzxid);
  }

  void WarnOfDifferences() const {
    acl_report_.Warn(options_.warn);
    if (ttl_nodes_.count > 0) {
      options_.warn(fmt::format(
          "{} have a TTL; set extendedTypesEnabled=true in zoo.cfg, or they never expire",
          ttl_nodes_.Text()));
    }
    if (large_nodes_.count > 0) {
      constexpr size_t kRestOfReplyBytes = 1024;
      options_.warn(
          fmt::format("{} hold 1 MiB or more; start ZooKeeper and its clients with "
                      "-Djute.maxbuffer={}, or they may fail to read the data",
                      large_nodes_.Text(), longest_field_ + kRestOfReplyBytes));
    }
    if (tree_.other_keys() > 0) {
      options_.warn(fmt::format("{} key(s) of etcd clients are not nodes, and were left out",
                                tree_.other_keys()));
    }
  }

  FileSystem& fs_;
  const ExportOptions& options_;
  const std::string directory_;
  SortedTree tree_;
  ExportResult result_;
  std::map<std::string, int64_t> acl_keys_;
  std::set<std::string> parents_of_ephemerals_;
  AclReport acl_report_{AclReport::Destination::kZooKeeper};
  Tally ttl_nodes_;
  Tally large_nodes_;
  size_t longest_field_ = 0;
};

}  // namespace

absl::StatusOr<ExportResult> Export(FileSystem& fs, kv::BoltReader& input,
                                    const ExportOptions& options) {
  std::string directory = options.output;
  while (directory.ends_with('/')) directory.pop_back();
  if (!directory.ends_with("/version-2") && directory != "version-2") directory += "/version-2";
  if (absl::Status status = fs.CreateDirectory(directory); !status.ok()) return status;
  const absl::StatusOr<std::vector<std::string>> names = fs.List(directory);
  if (!names.ok()) return names.status();
  if (!names->empty()) {
    return absl::AlreadyExistsError(fmt::format(
        "--output: {} is not empty; move it away or choose another directory", directory));
  }
  // ZooKeeper ignores a file with this name, and a second export cannot create it.
  const std::string part = directory + "/export.part";
  const absl::StatusOr<std::unique_ptr<File>> file = fs.Open(part, OpenMode::kMustNotExist);
  if (!file.ok()) return file.status();
  absl::StatusOr<ExportResult> result = Exporter(fs, options, directory).Run(input, **file, part);
  if (!result.ok()) fs.RemoveTree(directory).IgnoreError();
  return result;
}

}  // namespace conclave::server::zkexport
