#include "raft/library/storage.h"

#include <fmt/format.h>
#include <charconv>
#include <utility>
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/library/admission.h"
#include "raft/library/first_start.h"
#include "raft/replica/commit_marks_file.h"
#include "raft/replica/log_recovery.h"

namespace conclave::raft::library {

namespace {

constexpr std::string_view kRemedy =
    "remove this member, add one with a new ID, and start that with Options::join";

constexpr char kCreatingFile[] = "creating";
constexpr char kDataIdFile[] = "data-id";
constexpr char kRecoveryIdFile[] = "recovery-id";
constexpr char kAppliedFile[] = "applied";
constexpr char kSupersededFile[] = "superseded";

absl::Status Lost(std::string_view what) {
  return absl::DataLossError(fmt::format("{}; {}", what, kRemedy));
}

std::string PathOf(const Host& host, const char* name) {
  return host.options->directory + "/" + name;
}

absl::Status RemoveDurably(const Host& host, const char* name) {
  if (!host.fs->Exists(PathOf(host, name))) return absl::OkStatus();
  const absl::Status removed = host.fs->Remove(PathOf(host, name));
  return removed.ok() ? host.fs->SyncDirectory(host.options->directory) : removed;
}

WalOptions WalOptionsOf(const Host& host, const MemberTable& table = {}) {
  WalOptions wal = host.wal;
  wal.directory = PathOf(host, "wal");
  wal.member = NodeId(host.options->id);
  wal.cluster_id = table.ClusterId();
  return wal;
}

absl::StatusOr<uint64_t> ReadId(const Host& host, const char* name) {
  const absl::StatusOr<std::string> text = ReadFile(*host.fs, PathOf(host, name));
  if (!text.ok())
    return absl::IsNotFound(text.status()) ? Lost(MessageOf(text.status())) : text.status();
  uint64_t id = 0;
  std::from_chars(text->data(), text->data() + text->size(), id, 16);
  if (id == 0 || *text != HexId(id)) return Lost(PathOf(host, name) + " is corrupt");
  return id;
}

Configuration ConfigurationOf(const Addresses& founders) {
  Configuration configuration;
  for (const auto& [id, address] : founders) configuration.voters.push_back(id);
  return configuration;
}

absl::Status CreateLog(const Host& host, const MemberTable& table) {
  return Wal::Create(*host.fs, WalOptionsOf(host, table), ConfigurationOf(table.founders));
}

std::string AppliedMarkOf(const Entry& entry) {
  std::string mark;
  PutFixed64(mark, entry.index.value());
  PutFixed64(mark, entry.term.value());
  PutFixed32(mark, Crc32c(mark));
  return mark;
}

}  // namespace

absl::Status Storage::Open(const Host& host, Purpose purpose) {
  FileSystem& fs = *host.fs;
  const std::string& directory = host.options->directory;
  if (absl::Status status = fs.CreateDirectory(directory); !status.ok()) return status;
  absl::StatusOr<std::unique_ptr<DirectoryLock>> locked = fs.Lock(directory);
  if (!locked.ok()) return locked.status();
  lock = *std::move(locked);
  const absl::StatusOr<std::string> reason = ReadFile(fs, PathOf(host, kSupersededFile));
  if (reason.ok() && purpose != Purpose::kRecover) {
    return absl::DataLossError(fmt::format(
        "{}; to keep this data instead, stop the other members and call Node::Recover", *reason));
  }
  snapshots = std::make_unique<SnapshotStore>(&fs, directory);
  data_id = NewDataId(host.clock->WallMilliseconds(), host.replica.seed);
  if (absl::Status status = CreateIfEmpty(host, purpose); !status.ok()) return status;
  if (purpose == Purpose::kCreate) return Confirm(host);

  const absl::StatusOr<uint64_t> id = ReadId(host, kDataIdFile);
  if (!id.ok() && purpose == Purpose::kStart) return id.status();
  data_id = id.value_or(data_id);
  if (fs.Exists(PathOf(host, kRecoveryIdFile))) {
    const absl::StatusOr<uint64_t> joined = ReadId(host, kRecoveryIdFile);
    if (!joined.ok()) return joined.status();
    recovery_id = *joined;
  }
  absl::StatusOr<SnapshotFile::Shared> current = snapshots->Open();
  if (absl::IsNotFound(current.status()) || absl::IsDataLoss(current.status())) {
    return Lost(MessageOf(current.status()));
  }
  if (!current.ok()) return current.status();
  snapshot = *std::move(current);
  if (Wal::Exists(fs, WalOptionsOf(host))) return OpenLog(host, purpose == Purpose::kRecover);
  return purpose == Purpose::kRecover ? absl::OkStatus()
                                      : Lost(PathOf(host, "wal") + " is missing");
}

// The new log has forgotten its votes, so the member must not start before the recovery ends.
absl::Status Storage::StartLogAtSnapshot(const Host& host) {
  absl::Status status = RemoveDurably(host, kDataIdFile);
  if (status.ok()) status = RemoveDurably(host, kAppliedFile);
  if (status.ok()) status = CreateLog(host, snapshot->header().table);
  return status.ok() ? OpenLog(host, /*recovering=*/true) : status;
}

absl::Status Storage::CreateIfEmpty(const Host& host, Purpose purpose) {
  FileSystem& fs = *host.fs;
  const std::string& directory = host.options->directory;
  if (!fs.Exists(PathOf(host, kCreatingFile)) &&
      (snapshots->Exists() || Wal::Exists(fs, WalOptionsOf(host)))) {
    if (purpose != Purpose::kCreate) return absl::OkStatus();
    return absl::AlreadyExistsError(fmt::format("cannot create a member: {} has data", directory));
  }
  if (purpose == Purpose::kRecover)
    return absl::NotFoundError(
        fmt::format("cannot recover: {} has no file named snapshot", directory));
  const absl::StatusOr<MemberTable> cluster =
      FindCluster(host, purpose == Purpose::kCreate || host.options->create_if_missing);
  if (!cluster.ok()) return cluster.status();

  const SnapshotHeader header{
      {LogIndex(0), Term(0), EncodeConfiguration(ConfigurationOf(cluster->founders))},
      MemberTable::Of(cluster->founders)};
  absl::Status status = ReplaceFile(fs, PathOf(host, kCreatingFile), "");
  if (status.ok()) status = fs.RemoveTree(WalOptionsOf(host).directory);
  if (status.ok()) status = RemoveDurably(host, kAppliedFile);
  if (status.ok()) status = WriteDataId(host, data_id);
  if (status.ok()) {
    status = cluster->recovery_id == 0
                 ? RemoveDurably(host, kRecoveryIdFile)
                 : ReplaceFile(fs, PathOf(host, kRecoveryIdFile), HexId(cluster->recovery_id));
  }
  if (status.ok()) status = snapshots->Save(header, nullptr).status();
  return status.ok() ? CreateLog(host, header.table) : status;
}

absl::Status Storage::OpenLog(const Host& host, bool recovering) {
  const WalOptions options = WalOptionsOf(host, snapshot->header().table);
  absl::StatusOr<Wal::Opened> opened = Wal::Open(*host.fs, options, host.main);
  if (absl::IsDataLoss(opened.status())) return Lost(MessageOf(opened.status()));
  if (!opened.ok()) return opened.status();
  wal = std::move(opened->wal);
  const WalContents& log = opened->contents;
  if (log.lost_through != LogIndex(0) &&
      (recovering || !server::HasOtherVoters(log, options.member))) {
    return absl::DataLossError(
        fmt::format("the WAL is corrupt, and no other member can repair it: {}; restore {} from a "
                    "copy, or call Node::Recover on a directory that has only its snapshot",
                    log.damage, host.options->directory));
  }
  absl::StatusOr<server::Recovered> result =
      server::RecoverLog(std::move(opened->contents), snapshot->header().position,
                         snapshot->installed() || recovering, options.member, kRemedy);
  if (!result.ok()) return result.status();
  if (result->state_lost) return Lost("the snapshot is older than the first entry of the WAL");
  recovered = std::move(result->core);
  if (!SEEDED_BUG(kAppliedIndexForgotten)) ReadAppliedMark(host);
  return absl::OkStatus();
}

// A mark that is missing, corrupt or not in the log only delays the state until there is a leader.
void Storage::ReadAppliedMark(const Host& host) {
  const std::string path = PathOf(host, kAppliedFile);
  applied_file_ = host.fs->Open(path, OpenMode::kCreateOrKeep).value_or(nullptr);
  const std::string mark = ReadFile(*host.fs, path).value_or("");
  const LogIndex index(ByteReader(mark).Fixed64());
  for (const Entry& entry : recovered.entries) {
    if (entry.index == index && mark.starts_with(AppliedMarkOf(entry)))
      recovered.commit = marked_ = index;
  }
}

void Storage::MarkApplied(const Entry& entry) {
  if (applied_file_ == nullptr || entry.index <= marked_) return;
  applied_file_->WriteAt(0, AppliedMarkOf(entry)).IgnoreError();
}

absl::Status Storage::Confirm(const Host& host) { return RemoveDurably(host, kCreatingFile); }

absl::Status Storage::WriteDataId(const Host& host, uint64_t id) {
  return ReplaceFile(*host.fs, PathOf(host, kDataIdFile), HexId(id));
}

absl::Status Storage::BeginNewHistory(const Host& host) {
  const absl::Status status = server::RemoveCommitMarks(*host.fs, host.options->directory);
  return status.ok() ? RemoveDurably(host, kSupersededFile) : status;
}

absl::Status Storage::Supersede(const Host& host, std::string_view reason) {
  return ReplaceFile(*host.fs, PathOf(host, kSupersededFile), reason);
}

}  // namespace conclave::raft::library
