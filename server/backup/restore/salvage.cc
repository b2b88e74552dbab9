#include "server/backup/restore/salvage.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "base/posix_executor.h"
#include "base/posix_read_lock.h"
#include "base/text.h"
#include "kvstore/engine/leveldb_engine.h"
#include "raft/wal/log_scan.h"
#include "server/backup/restore/salvaged_snapshot.h"
#include "server/bootstrap/identity.h"
#include "server/offline_store.h"
#include "server/storage.h"

namespace conclave::server {
namespace {

struct MemberLog {
  Identity identity;
  raft::WalContents contents;

  uint64_t last_index() const { return contents.snapshot_index.value() + contents.entries.size(); }
};

absl::Status CopySegments(FileSystem& fs, const std::string& from, const std::string& to) {
  const absl::StatusOr<std::vector<std::string>> names = fs.List(from);
  if (!names.ok()) return names.status();
  absl::Status status = fs.CreateDirectory(to);
  for (const std::string& name : *names) {
    if (!status.ok() || !name.ends_with(".wal")) continue;
    std::vector<FileRange> unreadable;
    absl::StatusOr<std::string> bytes = ReadDamagedFile(fs, from + "/" + name, unreadable);
    if (!bytes.ok()) return bytes.status();
    // Zeros would look like the unused end of a segment.
    for (const FileRange& range : unreadable) {
      std::fill(bytes->data() + range.begin, bytes->data() + std::min(range.end, bytes->size()),
                '?');
    }
    status = ReplaceFile(fs, to + "/" + name, *bytes);
  }
  return status;
}

// Returns the IDs in the WAL's headers, which replace a corrupt identity.json.
absl::StatusOr<Identity> IdentityInWal(FileSystem& fs, const std::string& wal) {
  for (const std::string& name : fs.List(wal).value_or(std::vector<std::string>())) {
    const auto header = raft::ReadSegmentHeader(ReadFile(fs, wal + "/" + name).value_or(""));
    if (!header) continue;
    return Identity{.cluster_id = header->id.cluster_id,
                    .member_id = header->id.member,
                    .name = {},
                    .members = {}};
  }
  return absl::DataLossError("neither identity.json nor a segment's header is readable");
}

// The separate WAL of the kept copy DATA/NAME is in WAL_DIR/.NAME.
std::string WalFolderOf(FileSystem& fs, const std::string& member, const std::string& given) {
  if (given.empty()) return member + "/wal";
  const std::string kept = given + "/." + std::filesystem::path(member).filename().string();
  return fs.Exists(kept) ? kept : given;
}

// Opens a copy, because opening a WAL repairs it.
absl::StatusOr<MemberLog> ReadMemberLog(FileSystem& fs, const std::string& member,
                                        const std::string& wal, const std::string& copy) {
  const absl::Status copied = CopySegments(fs, WalFolderOf(fs, member, wal), copy);
  if (!copied.ok()) return copied;
  const absl::StatusOr<std::string> text = ReadFile(fs, member + "/identity.json");
  if (absl::IsPermissionDenied(text.status())) return text.status();
  absl::StatusOr<Identity> identity = DecodeIdentity(text.value_or(""));
  if (!identity.ok()) identity = IdentityInWal(fs, copy);
  if (!identity.ok()) return identity.status();
  const uint64_t original = identity->original_cluster_id;
  const raft::WalOptions opening{.directory = copy,
                                 .cluster_id = original != 0 ? original : identity->cluster_id,
                                 .member = identity->member_id,
                                 .reserve_bytes = 0};
  std::promise<absl::StatusOr<MemberLog>> log;
  PosixExecutor executor("log");
  executor.Post([&] {
    absl::StatusOr<raft::Wal::Opened> opened = raft::Wal::Open(fs, opening, &executor);
    if (!opened.ok()) return log.set_value(opened.status());
    CloseLog(fs, std::move(opened->wal));
    if (identity->members.empty()) {
      for (const raft::NodeId voter : opened->contents.configuration.voters) {
        identity->members.push_back({.id = voter, .name = {}, .peer_urls = {}});
      }
    }
    log.set_value(MemberLog{*identity, std::move(opened->contents)});
  });
  return log.get_future().get();
}

// Returns the directory of the live engine (kvstore/engine/leveldb_home.h).
absl::StatusOr<std::string> FindEngine(FileSystem& fs, const std::string& home) {
  absl::StatusOr<std::vector<std::string>> names = fs.List(home);
  if (!names.ok()) return names.status();
  std::erase_if(*names, [](const std::string& name) {
    return !name.starts_with("db-") || name.find_first_not_of("0123456789", 3) != std::string::npos;
  });
  const std::string current = "db-" + ReadFile(fs, home + "/db-current").value_or("");
  for (const std::string& name : *names) {
    if (names->size() == 1 || name + "\n" == current) return home + "/" + name;
  }
  return absl::DataLossError(fmt::format(
      "{}/db-current names no store; write the number of a db-N directory into it", home));
}

// Returns the number of entries that were applied.
absl::StatusOr<uint64_t> ReplayMemberLog(MemberLog log, kv::Store& store,
                                         const kv::ReportLoss& report) {
  const uint64_t before = store.applied_index();
  const uint64_t intact = std::max(before, log.last_index());
  if (log.contents.lost_through.value() > intact) {
    report(fmt::format("the writes of WAL entries {} to {}, which are corrupt", intact + 1,
                       log.contents.lost_through.value()));
  }
  if (intact == before) return 0;
  const auto recovered = Recover(std::move(log.contents), store, log.identity.member_id);
  if (!recovered.ok() || recovered->state_lost) {
    report(fmt::format("all writes after revision {}: the WAL does not continue from there",
                       store.revision()));
    return 0;
  }
  const absl::Status status = ApplyWholeLog(recovered->core, store).status();
  if (!status.ok()) return status;
  return store.applied_index() - before;
}

SalvageResult SalvageResultOf(const kv::Store& store, const Identity& self, uint64_t keys,
                              uint64_t replayed) {
  return {.revision = store.revision(),
          .keys = keys,
          .replayed_entries = replayed,
          .cluster_id = self.cluster_id,
          .term = store.position().term,
          .index = store.applied_index(),
          .diverged = store.IsDivergenceAlarmOn(self.member_id.value())};
}

absl::StatusOr<SalvageResult> SalvageIn(FileSystem& fs, const SalvageOptions& options,
                                        const std::string& member, const std::string& work) {
  const auto open = [&](const char* name, kv::LevelDbOptions engine) {
    engine.waits_for_space = false;
    return kv::OpenLevelDbEngine(&fs, work + name, engine);
  };
  const auto rows = open("/rows", {});
  const auto sorter = open("/sorter", {});
  const auto target = open("/store", kv::StoreEngineOptions());
  const absl::StatusOr<std::string> source = FindEngine(fs, member + "/db");
  for (const absl::Status& status :
       {rows.status(), sorter.status(), target.status(), source.status()}) {
    if (!status.ok()) return status;
  }
  absl::StatusOr<MemberLog> log = ReadMemberLog(fs, member, options.wal_directory, work + "/wal");
  if (!log.ok() && !absl::IsDataLoss(log.status()) && !absl::IsNotFound(log.status())) {
    return log.status();
  }
  kv::TableSalvage remains(&fs, *source, rows->get());
  absl::Status status = remains.Load();
  const std::optional<kv::StoreState> state = kv::SalvagedState(remains);
  const bool log_is_whole = log.ok() && log->contents.snapshot_index.value() == 0 &&
                            (state ? state->position.index <= log->last_index()
                                   : log->contents.lost_through.value() == 0);
  bool has_losses = false;
  if (status.ok() && !log_is_whole) {
    status = kv::SalvageStore(remains, **sorter, **target, [&](const std::string& line) {
      has_losses = true;
      options.report(line);
    });
  }
  if (!status.ok()) return status;
  const Identity self = log.ok() ? log->identity : Identity();
  const auto store = kv::Store::Open(target->get(), {}, InitialMembers(self));
  if (!store.ok()) return store.status();
  const int64_t stored_revision = (*store)->revision();
  absl::StatusOr<uint64_t> replayed = 0;
  if (log.ok() && (state || log_is_whole)) {
    replayed = ReplayMemberLog(*std::move(log), **store, options.report);
  } else if (!state && (*store)->Stats().keys == 0) {
    return absl::DataLossError(fmt::format("no key in {} is readable; restore a backup", *source));
  } else {
    options.report(fmt::format("any writes after revision {}: {}", (*store)->revision(),
                               log.ok() ? "the store's position in the WAL is unreadable"
                                        : fmt::format("cannot read the WAL (see --wal-dir): {}",
                                                      MessageOf(log.status()))));
  }
  if (!replayed.ok()) return replayed.status();
  if (*replayed > 0 && (has_losses || remains.has_lost_values())) {
    options.report(
        fmt::format("writes after revision {} may have other results than before, if one of them "
                    "depended on lost data",
                    stored_revision));
  }
  if (*replayed > 0 && !log_is_whole && !kv::HasRequestResults(remains)) {
    options.report("the IDs of recent requests, so a retried write may have been applied twice");
  }
  if (status = (*target)->CheckSpace(); !status.ok()) return status;
  const absl::StatusOr<uint64_t> keys =
      WriteSalvagedSnapshot((*store)->ViewAll(), self.cluster_id, HasSlowClockMark(fs, member), fs,
                            work + "/snapshot", options.report);
  if (!keys.ok()) return keys.status();
  return SalvageResultOf(**store, self, *keys, *replayed);
}

}  // namespace

std::optional<std::string> MemberFolderOf(FileSystem& fs, const std::string& path) {
  // The folder of another user cannot be searched.
  if (fs.Exists(path + "/member/db") ||
      (fs.Exists(path + "/member") && fs.Exists(path + "/LOCK"))) {
    return path + "/member";
  }
  if (!fs.Exists(path + "/identity.json") && !fs.Exists(path + "/db/db-current"))
    return std::nullopt;
  std::error_code error;
  const std::filesystem::path folder = std::filesystem::canonical(path, error);
  return error ? path : folder.string();
}

absl::StatusOr<SalvageResult> Salvage(FileSystem& fs, const SalvageOptions& options) {
  const std::string work = options.output + ".part";
  for (const std::string& path : {options.output, work}) {
    if (!fs.Exists(path)) continue;
    return absl::AlreadyExistsError(
        fmt::format("--output: {} exists; remove it or choose another name", path));
  }
  const std::string member =
      MemberFolderOf(fs, options.data_directory).value_or(options.data_directory + "/member");
  if (absl::Status status = fs.List(member + "/db").status(); !status.ok()) {
    return absl::NotFoundError(
        fmt::format("{}: expected the --data-dir of a member", MessageOf(status)));
  }
  // A member can run beside a kept copy.
  const std::string root = DirectoryOf(member);
  ScopedFd lock;
  if (member.ends_with("/member") && !LockForReading(root, lock)) {
    return absl::FailedPreconditionError(
        fmt::format("{}: in use by another process; stop the member first", root));
  }
  absl::StatusOr<SalvageResult> result = SalvageIn(fs, options, member, work);
  absl::Status status = result.status();
  if (status.ok()) status = fs.Rename(work + "/snapshot", options.output);
  status.Update(fs.RemoveTree(work));
  if (status.ok()) status = fs.SyncDirectory(DirectoryOf(options.output));
  if (!status.ok()) return status;
  return result;
}

}  // namespace conclave::server
