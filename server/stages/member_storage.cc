#include "server/stages/member_storage.h"

#include <utility>

namespace conclave::server {

absl::Status MemberStorage::Open(const StorageOptions& options, FileSystem* fs,
                                 std::unique_ptr<kv::EngineHome> home, Executor* executor) {
  if (absl::Status status = OpenWal(options.wal, fs, executor); !status.ok()) return status;
  engine_home = std::move(home);
  if (absl::Status status = OpenStore(options); !status.ok()) return status;
  if (options.wrap) options.wrap();
  return RecoverLog(options.wal.member);
}

absl::Status MemberStorage::OpenWal(const raft::WalOptions& options, FileSystem* fs,
                                    Executor* executor) {
  file_system = fs;
  absl::StatusOr<raft::Wal::Opened> opened = raft::Wal::Open(*fs, options, executor);
  if (!opened.ok()) return opened.status();
  wal = std::move(opened->wal);
  log = std::move(opened->contents);
  wal_damage = log.damage;
  return absl::OkStatus();
}

absl::Status MemberStorage::OpenStore(const StorageOptions& options) {
  auto opened_engine = OpenEngine(*engine_home, log, options.wal.member, &repair_note);
  if (!opened_engine.ok()) return opened_engine.status();
  engine = *std::move(opened_engine);
  auto opened_store = kv::Store::Open(engine.get(), options.store, options.initial_members);
  if (!opened_store.ok()) return opened_store.status();
  store = *std::move(opened_store);
  return absl::OkStatus();
}

absl::Status MemberStorage::RecoverLog(raft::NodeId member) {
  absl::StatusOr<Recovered> result = Recover(std::exchange(log, {}), *store, member);
  if (!result.ok()) return result.status();
  recovered = *std::move(result);
  return absl::OkStatus();
}

}  // namespace conclave::server
