#include "server/offline_store.h"

#include <algorithm>
#include <utility>

#include "kvstore/restored_revision.h"
#include "raft/core/configuration.h"

namespace conclave::server {

absl::StatusOr<raft::LogStart> ApplyWholeLog(const raft::RecoveredState& log, kv::Store& store) {
  raft::LogStart end{
      .index = log.snapshot_index, .term = log.snapshot_term, .configuration = log.configuration};
  for (const raft::Entry& entry : log.entries) {
    end.index = entry.index;
    end.term = entry.term;
    const uint64_t index = entry.index.value();
    const uint64_t term = entry.term.value();
    const bool applied = index <= store.applied_index();
    if (entry.kind == raft::EntryKind::kConfiguration) {
      const auto change = raft::DecodeConfigurationEntry(entry.payload.view());
      if (!change.ok()) return change.status();
      end.configuration = change->configuration;
      if (applied) continue;
      store.ApplyConfiguration(index, term, raft::EncodeConfiguration(end.configuration),
                               change->context, /*want_response=*/false);
    } else if (applied) {
      continue;
    } else if (entry.kind == raft::EntryKind::kCommand) {
      store.Apply(index, term, entry.payload.view(), /*want_response=*/false);
    } else {
      store.ApplyNothing(index, term);
    }
    store.Commit();
  }
  return end;
}

absl::StatusOr<kv::RaisedRevision> RaiseRecoveredStore(MemberStorage& member,
                                                       const raft::WalOptions& wal,
                                                       const kv::RestoreClock& clock) {
  const raft::RecoveredState& log = member.recovered.core;
  const absl::StatusOr<raft::LogStart> end = ApplyWholeLog(log, *member.store);
  if (!end.ok()) return end.status();
  const kv::RaisedRevision raised = kv::RevisionAfterRestore(member.store->revision(), clock);
  member.store.reset();
  member.engine->Flush();
  if (absl::Status status = member.engine->CheckSpace(); !status.ok()) return status;

  // No entry raises the revision, so a replay of the log would give another store. Without the
  // log, new members fetch a snapshot.
  raft::AppendTask task;
  task.hard_state = {.term = std::max(log.hard_state.term, end->term).Next(), .vote = {}};
  task.reset = *end;
  CloseLog(*member.file_system, std::move(member.wal));
  absl::Status status = AppendToLog(*member.file_system, wal, task);
  if (status.ok()) status = kv::RaiseRevision(*member.engine, raised.revision);
  if (!status.ok()) return status;
  member.engine->Flush();
  status = member.engine->CheckSpace();
  member.engine.reset();
  if (!status.ok()) return status;
  return raised;
}

}  // namespace conclave::server
