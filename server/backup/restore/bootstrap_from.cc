#include "server/backup/restore/bootstrap_from.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/net/child_process.h"
#include "base/net/descriptors.h"
#include "base/posix_executor.h"
#include "base/text.h"
#include "fmt/chrono.h"
#include "fmt/format.h"
#include "kvstore/backup/snapshot_status.h"
#include "server/backup/restore/restore_member.h"
#include "server/backup/restore/salvage.h"
#include "server/backup/restore/snapshot_input.h"
#include "server/bootstrap/data_dir.h"
#include "server/logging/log.h"
#include "server/membership/startup/data_marks.h"
#include "server/offline_store.h"

namespace conclave::server {
namespace {

constexpr Duration kProgressCheckInterval = Milliseconds(50);
constexpr std::string_view kWarningPrefix = "Warning: ";

// Returns the size of the readable files in a folder and its subfolders.
uint64_t BytesBelow(const std::string& folder) {
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator entry(folder, error), end;
       !error && entry != end; entry.increment(error)) {
    std::error_code no_file;
    const uintmax_t size = entry->file_size(no_file);
    if (!no_file) bytes += size;
  }
  return bytes;
}

// Turns any source into a snapshot file, and describes it. Blocks.
class BootstrapSource {
 public:
  // `scratch` is an empty directory.
  BootstrapSource(const ServerConfig& config, FileSystem& fs, std::string scratch)
      : config_(config),
        fs_(fs),
        scratch_(std::move(scratch)),
        request_{.snapshot = scratch_ + "/snapshot.db"} {}

  // Reads the source. A download ends early once `stop` is set.
  absl::Status Read(const std::atomic<bool>& stop) {
    const std::string& path = config_.bootstrap_from;
    const std::optional<std::string> member = MemberFolderOf(fs_, path);
    if (!member && !config_.bootstrap_wal_dir.empty()) {
      return absl::InvalidArgumentError(fmt::format(
          "--bootstrap-wal-dir needs a data directory, but {} is not one or cannot be read", path));
    }
    if (!member && (path.find("://") != std::string::npos || fs_.List(path).ok())) {
      return ReadArchive(stop);
    }
    if (!config_.bootstrap_time.empty() || config_.bootstrap_revision != 0) {
      return absl::InvalidArgumentError(
          fmt::format("--bootstrap-time and --bootstrap-revision need an archive, but {} is not "
                      "one or cannot be read",
                      path));
    }
    const kv::RestoreClock& clock =
        request_.clock.emplace(ClockOfSource(fs_, config_, member.value_or(path)));
    if (member) return ReadMember(*member, clock);
    request_.snapshot = path;
    return config_.bootstrap_dry_run ? DescribeSnapshot(clock) : absl::OkStatus();
  }

  // Creates the data directory from the source that Read has accepted.
  absl::Status Restore(const Identity& identity) {
    request_.identity = identity;
    const absl::StatusOr<kv::RestoredStore> restored = RestoreMember(fs_, config_, request_);
    if (!restored.ok()) return restored.status();
    lines_.insert(lines_.end(), restored->notes.begin(), restored->notes.end());
    Warn(restored->warning);
    return absl::OkStatus();
  }

  // Returns the messages for the operator. Warnings begin with kWarningPrefix.
  const std::vector<std::string>& lines() const { return lines_; }

 private:
  void Warn(const std::string& warning) {
    if (!warning.empty()) lines_.push_back(std::string(kWarningPrefix) + warning);
  }

  // conclave-backup raises the revision itself. It is not linked, because it needs libcurl.
  absl::Status ReadArchive(const std::atomic<bool>& stop) {
    const std::string report = scratch_ + "/report";
    std::vector<std::string> arguments = {
        "restore", config_.bootstrap_from, "--output=" + request_.snapshot,
        "--bootstrap-report=" + report, "--revision-clock=" + config_.revision_clock};
    if (!config_.bootstrap_time.empty()) arguments.push_back("--time=" + config_.bootstrap_time);
    if (config_.bootstrap_revision != 0) {
      arguments.push_back(fmt::format("--revision={}", config_.bootstrap_revision));
    }
    if (config_.bootstrap_dry_run) arguments.emplace_back("--bootstrap-dry-run");
    absl::Status status = RunCompanion("conclave-backup", arguments, [&stop] {
      std::this_thread::sleep_for(kProgressCheckInterval);
      return !stop;
    });
    std::istringstream text(ReadFile(fs_, report).value_or(""));
    for (std::string line; std::getline(text, line);) lines_.push_back(line);
    return status;
  }

  absl::Status ReadMember(const std::string& member, const kv::RestoreClock& clock) {
    const std::string& path = config_.bootstrap_from;
    if (config_.bootstrap_wal_dir.empty() && absl::IsNotFound(fs_.List(member + "/wal").status()) &&
        fs_.Exists(member + "/db")) {
      return absl::FailedPreconditionError(
          fmt::format("{} has no WAL; set --bootstrap-wal-dir to the member's WAL directory, or if "
                      "that is lost, restore the file from `conclavectl snapshot salvage`",
                      path));
    }
    std::string loss;
    const auto keep_first = [&loss](const std::string& line) {
      if (loss.empty()) loss = line;
    };
    const absl::StatusOr<SalvageResult> read =
        Salvage(fs_, {.data_directory = path,
                      .wal_directory = config_.bootstrap_wal_dir,
                      .output = request_.snapshot,
                      .report = keep_first});
    if (!read.ok()) {
      return WithSpaceNeeded(read.status(),
                             BytesBelow(member) + BytesBelow(config_.bootstrap_wal_dir));
    }
    if (!loss.empty() || read->diverged) {
      return absl::DataLossError(fmt::format(
          "{0} is not intact ({1}); choose another source, or run `conclavectl snapshot salvage "
          "{0} --output FILE`, check the losses that it lists, and restore FILE",
          path,
          loss.empty() ? "its state had diverged from that of its cluster" : "lost: " + loss));
    }
    lines_.push_back(
        fmt::format("Data directory: revision {} of cluster {} at Raft term {}, index {}: {} keys",
                    read->revision, HexId(read->cluster_id), read->term, read->index, read->keys));
    if (ReadDataMark(fs_, member, read->cluster_id, DataMark::kRecovering)) {
      Warn(
          "an interrupted recovery has changed this directory, so its term, index and revision do "
          "not show how recent its keys are; compare the other sources with the copy from before "
          "the recovery");
    }
    if (config_.bootstrap_dry_run) Warn(kv::RevisionAfterRestore(read->revision, clock).warning);
    return absl::OkStatus();
  }

  absl::Status DescribeSnapshot(kv::RestoreClock clock) {
    auto image = OpenSnapshotImage(fs_, request_.snapshot, request_.digest, scratch_);
    if (!image.ok()) return image.status();
    const absl::StatusOr<kv::SnapshotStatus> content = kv::ReadSnapshotStatus(image->reader);
    if (!content.ok()) return content.status();
    const absl::StatusOr<kv::SnapshotSource> source = kv::ReadSnapshotSource(image->reader);
    if (!source.ok()) return source.status();
    const int64_t revision = std::clamp(std::max(content->revision, source->compact_revision),
                                        int64_t{1}, kv::kRestoredRevisionMax);
    lines_.push_back(
        fmt::format("Snapshot: revision {} of cluster {}, file modified {:%FT%TZ}: {} keys",
                    revision, source->cluster.empty() ? "unknown" : source->cluster,
                    fmt::gmtime(clock.source_ms / 1000), content->keys));
    clock.source_knows_slow_clock = !source->cluster.empty();
    Warn(kv::RevisionAfterRestore(revision, clock).warning);
    return absl::OkStatus();
  }

  const ServerConfig& config_;
  FileSystem& fs_;
  const std::string scratch_;
  RestoreRequest request_;
  std::vector<std::string> lines_;
};

}  // namespace

absl::Status BootstrapFrom(const ServerConfig& config, const Identity& identity, FileSystem& fs,
                           EventLoop* loop, const std::function<bool()>& stop_wanted) {
  Log(LogLevel::kInfo, "restoring the new cluster's data", {{"from", config.bootstrap_from}});
  const std::string scratch = config.data_dir + "/.bootstrap";
  BootstrapSource source(config, fs, scratch);
  std::atomic<bool> stop = false;
  std::optional<absl::Status> result;
  PosixExecutor thread("restore");
  thread.Post([&] {
    absl::Status status = fs.RemoveTree(scratch);
    if (status.ok()) status = fs.CreateDirectory(scratch);
    if (status.ok()) status = source.Read(stop);
    if (status.ok()) status = source.Restore(identity);
    status.Update(fs.RemoveTree(scratch));
    loop->Post([&result, status] { result = status; });
  });
  for (; !result; stop = stop_wanted()) loop->RunTurn(kProgressCheckInterval);
  for (const std::string& line : source.lines()) {
    const bool warns = line.starts_with(kWarningPrefix);
    Log(warns ? LogLevel::kWarn : LogLevel::kInfo, line.substr(warns ? kWarningPrefix.size() : 0));
  }
  if (result->ok()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("--bootstrap-from: no cluster was created: {}", MessageOf(*result)));
}

absl::Status PrintBootstrapSource(const ServerConfig& config, FileSystem& fs) {
  RaiseDescriptorLimit();
  std::string scratch = TemporaryDirectory(fs) + "/conclave-dry-run-XXXXXX";
  if (::mkdtemp(scratch.data()) == nullptr) {
    return absl::FailedPreconditionError(
        fmt::format("cannot create {}: {}; set TMPDIR to a writable directory", scratch,
                    std::generic_category().message(errno)));
  }
  BootstrapSource source(config, fs, scratch);
  absl::Status status = source.Read(std::atomic<bool>(false));
  status.Update(fs.RemoveTree(scratch));
  for (const std::string& line : source.lines()) fmt::print("{}\n", line);
  return status;
}

void WarnIfBootstrapIgnored(const ServerConfig& config, FileSystem& fs) {
  if (config.bootstrap_from.empty() || !DataDir::HasMember(fs, config)) return;
  Log(LogLevel::kWarn,
      "--bootstrap-from: ignored, because this node has data; remove the flag, or to restore, stop "
      "all nodes and move their data aside");
}

}  // namespace conclave::server
