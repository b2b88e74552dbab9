#include "server/backup/restore/zookeeper/recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "server/backup/restore/zookeeper/log_reader.h"
#include "server/backup/restore/zookeeper/snapshot_reader.h"

namespace conclave::server::zkimport {
namespace {

int64_t EpochOf(int64_t zxid) { return zxid >> 32; }
// A new leader's zxid has the counter 0, and no transaction.
int64_t CounterOf(int64_t zxid) { return zxid & 0xffffffff; }

struct SourceFile {
  int64_t zxid = 0;  // from its name
  std::string path;

  bool operator<(const SourceFile& other) const {
    return zxid != other.zxid ? zxid < other.zxid : path < other.path;
  }
};

std::string VersionDirectory(FileSystem& fs, const std::string& directory) {
  const std::string inner = directory + (directory.ends_with('/') ? "" : "/") + "version-2";
  return fs.Exists(inner) ? inner : directory;
}

// Returns the files whose names are the prefix and a zxid, oldest first.
absl::StatusOr<std::vector<SourceFile>> ListFiles(FileSystem& fs, const std::string& directory,
                                                  std::string_view prefix) {
  const absl::StatusOr<std::vector<std::string>> names = fs.List(directory);
  if (!names.ok()) return names.status();
  std::vector<SourceFile> files;
  for (const std::string& name : *names) {
    if (!name.starts_with(prefix)) continue;
    int64_t zxid = 0;
    const auto [end, error] =
        std::from_chars(name.data() + prefix.size(), name.data() + name.size(), zxid, 16);
    const std::string_view suffix(end, name.data() + name.size());
    if (error == std::errc() && zxid >= 0 &&
        (suffix.empty() || suffix == ".gz" || suffix == ".snappy")) {
      files.push_back({zxid, fmt::format("{}/{}", directory, name)});
    }
  }
  std::sort(files.begin(), files.end());
  return files;
}

// Only the servers of an ensemble have this file.
int64_t ReadCurrentEpoch(FileSystem& fs, const std::string& directory) {
  const std::string text = ReadFile(fs, directory + "/currentEpoch").value_or("");
  int64_t epoch = 0;
  std::from_chars(text.data(), text.data() + text.size(), epoch);
  return epoch;
}

class Recovery {
 public:
  Recovery(FileSystem& fs, const ImportOptions& options)
      : fs_(fs),
        options_(options),
        data_directory_(VersionDirectory(fs, options.data_directory)),
        log_directory_(options.log_directory.empty() ? data_directory_
                                                     : VersionDirectory(fs, options.log_directory)),
        state_{.tree = NewTree()} {}

  absl::StatusOr<Recovered> Run() {
    const auto snapshots = ListFiles(fs_, data_directory_, "snapshot.");
    if (!snapshots.ok()) return snapshots.status();
    const auto logs = ListFiles(fs_, log_directory_, "log.");
    if (!logs.ok()) return logs.status();
    if (snapshots->empty() && logs->empty()) {
      return absl::NotFoundError(fmt::format(
          "{} has no files named snapshot.ZXID or log.ZXID; name the dataDir of zoo.cfg",
          data_directory_));
    }
    absl::Status status = LoadSnapshot(*snapshots);
    if (status.ok()) status = CheckBeginning(*logs);
    if (status.ok()) status = ReplayLogs(*logs);
    if (status.ok()) status = CheckEnd();
    if (!status.ok()) return status;
    state_.result.last_zxid = zxid_;
    state_.epoch = std::max(
        {EpochOf(zxid_), EpochOf(*known_.rbegin()), ReadCurrentEpoch(fs_, data_directory_)});
    return std::move(state_);
  }

 private:
  SourceTree NewTree() const {
    return SourceTree(ExternalSorter(fs_, options_.output + ".sort", options_.sort_memory_bytes));
  }

  absl::Status LoadSnapshot(const std::vector<SourceFile>& snapshots) {
    for (auto file = snapshots.rbegin(); file != snapshots.rend(); ++file) {
      known_.insert(file->zxid);
      SourceTree loaded = NewTree();
      const absl::StatusOr<int64_t> newest = ReadSnapshot(fs_, file->path, loaded);
      if (absl::IsDataLoss(newest.status())) {
        options_.warn(fmt::format("skipping {}: {}", file->path, MessageOf(newest.status())));
        continue;
      }
      if (!newest.ok()) return newest.status();
      state_.tree = std::move(loaded);
      state_.result.snapshot = file->path;
      zxid_ = file->zxid;
      known_.insert(*newest);
      break;
    }
    return absl::OkStatus();
  }

  absl::Status CheckBeginning(const std::vector<SourceFile>& logs) const {
    const bool has_snapshot = !state_.result.snapshot.empty();
    if (logs.empty() && !has_snapshot) {
      return absl::DataLossError(fmt::format(
          "{} has no valid snapshot, and {} has no transaction log; import the files of another "
          "server",
          data_directory_, log_directory_));
    }
    if (logs.empty()) {
      return ReportLoss(
          options_,
          fmt::format("{} has no transaction log, so all writes after zxid {:#x} are missing",
                      log_directory_, zxid_),
          "pass the dataLogDir of zoo.cfg as --log-dir");
    }
    if (has_snapshot) return absl::OkStatus();
    const int64_t first = logs.front().zxid;
    if (CounterOf(first) != 1 || EpochOf(first) > 1) {
      return ReportLoss(
          options_,
          fmt::format("{} has no valid snapshot, and the logs begin only at zxid {:#x}",
                      data_directory_, first),
          "name the dataDir of zoo.cfg, not its dataLogDir, or that of another server");
    }
    options_.warn(fmt::format("{} has no valid snapshot; replaying the logs from their beginning",
                              data_directory_));
    return absl::OkStatus();
  }

  absl::Status ReplayLogs(const std::vector<SourceFile>& logs) {
    for (size_t i = 0; i < logs.size(); ++i) {
      const auto is_needed = [&] { return i + 1 == logs.size() || logs[i + 1].zxid - 1 > zxid_; };
      if (!is_needed()) continue;
      const std::string& path = logs[i].path;
      const absl::StatusOr<LogEnd> end =
          ReadLog(fs_, path, [&](const SourceTree::Header& header, std::string_view body) {
            return Replay(path, header, body);
          });
      if (!end.ok()) return end.status();
      // The next log may hold all that follows.
      if (end->kind == LogEnd::Kind::kClean || !is_needed()) continue;
      if (end->kind == LogEnd::Kind::kTorn) {
        options_.warn(fmt::format(
            "ignoring an incomplete write at byte {} of {}, as ZooKeeper does", end->offset, path));
        continue;
      }
      absl::Status status = ReportLoss(
          options_, fmt::format("{} is corrupt at byte {}, so transactions after zxid {:#x} are "
                                "unreadable",
                                path, end->offset, zxid_));
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Returns the last transaction before `end` that a snapshot shows and the tree lacks, or 0.
  int64_t MissingBefore(int64_t end) const {
    for (auto zxid = std::make_reverse_iterator(known_.lower_bound(end));
         zxid != known_.rend() && *zxid > zxid_; ++zxid) {
      if (CounterOf(*zxid) != 0) return *zxid;
    }
    return 0;
  }

  absl::Status Replay(const std::string& path, const SourceTree::Header& header,
                      std::string_view body) {
    last_logged_ = std::max(last_logged_, header.zxid);
    if (header.zxid <= zxid_) return absl::OkStatus();
    const bool begins_epoch = EpochOf(header.zxid) > EpochOf(zxid_) && CounterOf(header.zxid) <= 1;
    // CheckBeginning has reported a gap before the first log.
    const bool is_first = state_.result.snapshot.empty() && state_.result.transactions == 0;
    const bool may_jump = (begins_epoch || is_first) && MissingBefore(header.zxid) == 0;
    if (header.zxid != zxid_ + 1 && !may_jump) {
      absl::Status status = ReportLoss(
          options_, fmt::format("the transactions between zxid {:#x} and {:#x} are missing in or "
                                "before {}",
                                zxid_, header.zxid, path));
      if (!status.ok()) return status;
    }
    zxid_ = header.zxid;
    ++state_.result.transactions;
    if (state_.tree.Replay(header, body)) return absl::OkStatus();
    return ReportLoss(options_,
                      fmt::format("cannot decode transaction {:#x} of type {} in {}", header.zxid,
                                  header.type, path),
                      "restart ZooKeeper so that it writes a newer snapshot");
  }

  absl::Status CheckEnd() const {
    if (const int64_t missing = MissingBefore(INT64_MAX); missing != 0) {
      return ReportLoss(options_, fmt::format("the logs in {} end at zxid {:#x}, but a snapshot "
                                              "shows that ZooKeeper reached {:#x}",
                                              log_directory_, zxid_, missing));
    }
    if (last_logged_ > 0 && last_logged_ < zxid_ && CounterOf(zxid_) != 0) {
      options_.warn(
          fmt::format("the logs in {} end at zxid {:#x}, before the snapshot; if zoo.cfg has "
                      "another dataLogDir, import again with --log-dir",
                      log_directory_, last_logged_));
    }
    return absl::OkStatus();
  }

  FileSystem& fs_;
  const ImportOptions& options_;
  const std::string data_directory_;
  const std::string log_directory_;
  Recovered state_;
  int64_t zxid_ = 0;               // all transactions up to it are in the tree
  std::set<int64_t> known_ = {0};  // the zxids in the names and the contents of snapshots
  int64_t last_logged_ = 0;
};

}  // namespace

absl::StatusOr<Recovered> Recover(FileSystem& fs, const ImportOptions& options) {
  return Recovery(fs, options).Run();
}

absl::Status ReportLoss(const ImportOptions& options, const std::string& problem,
                        const std::string& remedy) {
  if (!options.allow_data_loss) {
    return absl::DataLossError(
        fmt::format("{}; {}, or accept the loss with --allow-data-loss", problem, remedy));
  }
  options.warn(problem);
  return absl::OkStatus();
}

}  // namespace conclave::server::zkimport
