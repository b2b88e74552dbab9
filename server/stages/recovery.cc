#include "server/stages/recovery.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/text.h"
#include "kvstore/engine/memory_engine.h"
#include "server/stages/store_machine.h"

namespace conclave::server {

namespace {

using raft::LogIndex;

// A durable one that holds nothing. RepairStage removes the damaged one after the replay.
absl::StatusOr<std::shared_ptr<kv::Engine>> ReplaceByEmpty(kv::EngineHome& home) {
  absl::StatusOr<std::unique_ptr<kv::Engine>> empty = home.StartIncoming();
  if (!empty.ok()) return empty.status();
  (*empty)->Flush();
  if (absl::Status space = (*empty)->CheckSpace(); !space.ok()) return space;
  empty->reset();
  if (absl::Status adopted = home.Adopt(); !adopted.ok()) return adopted;
  absl::StatusOr<std::unique_ptr<kv::Engine>> engine = home.Open();
  if (!engine.ok()) return engine.status();
  return *std::move(engine);
}

}  // namespace

absl::StatusOr<std::shared_ptr<kv::Engine>> OpenEngine(kv::EngineHome& home,
                                                       const raft::WalContents& found,
                                                       raft::NodeId member, std::string* note) {
  absl::StatusOr<std::unique_ptr<kv::Engine>> opened = home.Open();
  if (opened.ok()) return *std::move(opened);
  if (!home.damaged()) return opened.status();
  const std::string_view damage = MessageOf(opened.status());
  const bool alone = !HasOtherVoters(found, member);
  if (found.snapshot_index == LogIndex(0) && (!alone || found.lost_through == LogIndex(0))) {
    SIM_REACHED("stages.recovery.state_from_log");
    *note = fmt::format("{}; rebuilding the store from the WAL", damage);
    return ReplaceByEmpty(home);
  }
  if (alone) {
    return absl::DataLossError(fmt::format(
        "{}; the WAL begins at entry {}{}, and there is no other member to fetch a snapshot from; "
        "restore this member from a backup, or run conclavectl snapshot salvage",
        damage, found.snapshot_index.value() + 1,
        found.lost_through == LogIndex(0) ? "" : " and is corrupt too"));
  }
  *note = fmt::format("{}; fetching a snapshot from another member", damage);
  return std::make_shared<kv::MemoryEngine>();
}

absl::StatusOr<Recovered> Recover(raft::WalContents found, const kv::Store& store,
                                  raft::NodeId member) {
  return RecoverLog(
      std::move(found), PositionOf(store), store.installed_index() == store.applied_index(), member,
      "check --data-dir and --wal-dir and restore the missing files, or replace the member: run "
      "etcdctl member remove, empty its directories, then run etcdctl member add");
}

}  // namespace conclave::server
