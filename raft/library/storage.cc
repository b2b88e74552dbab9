#include "raft/library/storage.h"

#include <fmt/format.h>

#include <charconv>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "raft/replica/log_recovery.h"

namespace conclave::raft::library {

namespace {

constexpr std::string_view kRemedy =
    "remove this member, add one with a new ID, and start that with Options::join";

absl::Status Lost(std::string_view what) {
  return absl::DataLossError(fmt::format("{}; {}", what, kRemedy));
}

// Returns the path of a file that exists while the directory's data is being created.
std::string MarkerOf(const Options& options) { return options.directory + "/creating"; }

std::string DataIdPathOf(const Options& options) { return options.directory + "/data-id"; }

absl::StatusOr<uint64_t> ReadDataId(FileSystem& fs, const Options& options) {
  const absl::StatusOr<std::string> text = ReadFile(fs, DataIdPathOf(options));
  if (!text.ok())
    return absl::IsNotFound(text.status()) ? Lost(MessageOf(text.status())) : text.status();
  uint64_t id = 0;
  std::from_chars(text->data(), text->data() + text->size(), id, 16);
  if (id == 0 || *text != HexId(id)) return Lost(DataIdPathOf(options) + " is corrupt");
  return id;
}

absl::Status CreateData(FileSystem& fs, const Options& options, WalOptions wal, uint64_t data_id,
                        const Addresses& founders) {
  Configuration configuration;
  for (const auto& [id, address] : founders) configuration.voters.push_back(id);
  const SnapshotHeader header{{LogIndex(0), Term(0), EncodeConfiguration(configuration)},
                              MemberTable::Of(founders)};
  SnapshotStore snapshots(&fs, options.directory);
  absl::Status status = ReplaceFile(fs, MarkerOf(options), "");
  if (status.ok()) status = fs.RemoveTree(wal.directory);
  if (status.ok()) status = ReplaceFile(fs, DataIdPathOf(options), HexId(data_id));
  if (status.ok()) status = snapshots.Save(header, nullptr);
  if (status.ok()) status = snapshots.Commit().status();
  wal.cluster_id = header.table.ClusterId();
  return status.ok() ? Wal::Create(fs, wal, configuration) : status;
}

}  // namespace

absl::Status Storage::Open(FileSystem& fs, const Options& options, Executor* main,
                           uint64_t new_data_id, Founders founders) {
  if (absl::Status status = fs.CreateDirectory(options.directory); !status.ok()) return status;
  absl::StatusOr<std::unique_ptr<DirectoryLock>> locked = fs.Lock(options.directory);
  if (!locked.ok()) return locked.status();
  lock = *std::move(locked);
  snapshots = std::make_unique<SnapshotStore>(&fs, options.directory);
  WalOptions wal_options{.directory = options.directory + "/wal", .member = NodeId(options.id)};

  if (fs.Exists(MarkerOf(options)) || (!snapshots->Exists() && !Wal::Exists(fs, wal_options))) {
    const absl::StatusOr<Addresses> found = founders();
    if (!found.ok()) return found.status();
    if (absl::Status status = CreateData(fs, options, wal_options, new_data_id, *found);
        !status.ok())
      return status;
  }
  if (!Wal::Exists(fs, wal_options)) return Lost(wal_options.directory + " is missing");
  const absl::StatusOr<uint64_t> id = ReadDataId(fs, options);
  if (!id.ok()) return id.status();
  data_id = *id;

  absl::StatusOr<SnapshotFile::Shared> current = snapshots->Open();
  if (absl::IsNotFound(current.status()) || absl::IsDataLoss(current.status())) {
    return Lost(MessageOf(current.status()));
  }
  if (!current.ok()) return current.status();
  snapshot = *std::move(current);

  wal_options.cluster_id = snapshot->header().table.ClusterId();
  absl::StatusOr<Wal::Opened> opened = Wal::Open(fs, wal_options, main);
  if (absl::IsDataLoss(opened.status())) return Lost(MessageOf(opened.status()));
  if (!opened.ok()) return opened.status();
  wal = std::move(opened->wal);
  const WalContents& log = opened->contents;
  if (log.lost_through != LogIndex(0) && !server::HasOtherVoters(log, wal_options.member)) {
    return absl::DataLossError(fmt::format(
        "the WAL is corrupt, and no other member can repair it: {}; restore {} from a copy",
        log.damage, options.directory));
  }
  absl::StatusOr<server::Recovered> result =
      server::RecoverLog(std::move(opened->contents), snapshot->header().position,
                         snapshot->installed(), wal_options.member, kRemedy);
  if (!result.ok()) return result.status();
  if (result->state_lost) return Lost("the snapshot is older than the first entry of the WAL");
  recovered = std::move(result->core);
  return absl::OkStatus();
}

absl::Status Storage::Confirm(FileSystem& fs, const Options& options) {
  if (!fs.Exists(MarkerOf(options))) return absl::OkStatus();
  const absl::Status removed = fs.Remove(MarkerOf(options));
  return removed.ok() ? fs.SyncDirectory(options.directory) : removed;
}

}  // namespace conclave::raft::library
