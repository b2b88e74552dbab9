#include "server/backup/restore/restore_member.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

#include "base/text.h"
#include "kvstore/backup/bolt_reader.h"
#include "kvstore/engine/leveldb_home.h"
#include "raft/core/configuration.h"
#include "raft/wal/wal.h"
#include "server/backup/restore/snapshot_input.h"
#include "server/bootstrap/data_dir.h"
#include "server/offline_store.h"
#include "server/storage.h"

namespace conclave::server {

namespace {

constexpr raft::LogIndex kFirstIndex{1};
constexpr raft::Term kFirstTerm{1};
// Larger than a running member's, because no WAL waits for this disk.
constexpr size_t kWriteBackBytes = 1 << 20;
// A smaller file is verified in a moment, before any directory is created.
constexpr uint64_t kVerifiedConcurrentlyFrom = 64 << 20;

// An engine that gives up when the disk is full, and takes its place only once it is whole.
absl::StatusOr<kv::RestoredStore> FillEngine(FileSystem& fs, const DataDir& data_dir,
                                             kv::BoltReader& snapshot,
                                             const kv::RestoreOptions& options) {
  kv::LevelDbOptions engine = kv::StoreEngineOptions();
  engine.write_back_bytes = kWriteBackBytes;
  const std::unique_ptr<kv::EngineHome> home = kv::NewLevelDbHome(&fs, data_dir.db(), engine);
  if (auto empty = home->Open(); !empty.ok()) return empty.status();
  absl::StatusOr<std::unique_ptr<kv::EngineLoader>> loader = home->StartLoading();
  if (!loader.ok()) return loader.status();
  absl::StatusOr<kv::RestoredStore> restored = kv::RestoreStore(snapshot, options, **loader);
  if (!restored.ok()) return restored;
  loader->reset();
  if (absl::Status status = home->Adopt(); !status.ok()) return status;
  if (absl::Status status = home->RemoveOld(); !status.ok()) return status;
  return restored;
}

absl::Status MakeLog(FileSystem& fs, const DataDir& data_dir) {
  const raft::WalOptions options = WalOptionsOf(data_dir);
  const raft::Configuration members = InitialConfiguration(data_dir.identity());
  if (absl::Status status = raft::Wal::Create(fs, options, members); !status.ok()) return status;
  raft::AppendTask task;
  task.hard_state = raft::HardState{.term = kFirstTerm, .vote = {}};
  task.reset = raft::LogStart{.index = kFirstIndex, .term = kFirstTerm, .configuration = members};
  return AppendToLog(fs, options, task);
}

absl::StatusOr<kv::RestoredStore> Fill(FileSystem& fs, const DataDir& data_dir,
                                       kv::BoltReader& snapshot, const RestoreRequest& request) {
  const Identity& identity = data_dir.identity();
  kv::RestoreOptions options;
  options.members = InitialMembers(identity);
  options.position = {.index = kFirstIndex.value(),
                      .term = kFirstTerm.value(),
                      .configuration = raft::EncodeConfiguration(InitialConfiguration(identity))};
  options.bump_revision = request.bump_revision;
  options.clock = request.clock;
  options.progress = request.progress;
  absl::StatusOr<kv::RestoredStore> restored = FillEngine(fs, data_dir, snapshot, options);
  if (!restored.ok()) return restored;
  if (absl::Status status = MakeLog(fs, data_dir); !status.ok()) return status;
  restored->notes.push_back(
      fmt::format("The new cluster has the ID {}", HexId(identity.cluster_id)));
  return restored;
}

// Returns the nearest existing directory on the way to `path`. Unlike /tmp, which may be in memory,
// its disk is meant for data of this size.
std::string NearestDirectory(FileSystem& fs, std::string path) {
  while (!fs.Exists(path) && DirectoryOf(path) != path) path = DirectoryOf(path);
  return path;
}

}  // namespace

absl::StatusOr<kv::RestoredStore> RestoreMember(FileSystem& fs, const ServerConfig& config,
                                                const RestoreRequest& request) {
  absl::StatusOr<SnapshotImage> image =
      OpenSnapshotImage(fs, request.snapshot, request.digest, NearestDirectory(fs, config.data_dir),
                        kVerifiedConcurrentlyFrom);
  if (!image.ok()) return image.status();
  // Members that start from different states must not form a cluster.
  std::string origin = request.clock ? fmt::format("{}@{}", image->digest, request.clock->now_ms)
                                     : fmt::format("{}+{}", image->digest, request.bump_revision);
  if (request.clock && request.clock->rule == kv::RevisionClock::kSlow) origin += " slow";
  absl::StatusOr<std::unique_ptr<DataDir>> data_dir =
      request.identity ? DataDir::StartRestore(fs, config, *request.identity)
                       : DataDir::StartRestore(fs, config, origin);
  if (!data_dir.ok()) return data_dir.status();
  absl::StatusOr<kv::RestoredStore> restored = Fill(fs, **data_dir, image->reader, request);
  if (image->verifying.valid()) {
    if (absl::Status status = image->verifying.get(); !status.ok()) restored = std::move(status);
  }
  if (!restored.ok()) {
    (*data_dir)->Abandon().IgnoreError();  // the next call does it
    return WithSpaceNeeded(restored.status(), image->reader.size_bytes());
  }
  if (absl::Status status = (*data_dir)->Commit(); !status.ok()) return status;
  return restored;
}

}  // namespace conclave::server
