#include "raft/library/recovery.h"

#include <fmt/format.h>
#include <algorithm>
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/library/admission.h"
#include "raft/library/first_start.h"
#include "raft/library/user_machine.h"

namespace conclave::raft::library {

namespace {

// Uncommitted entries count too, because the lost majority may have acknowledged them.
MemberTable TableAtEndOfLog(const Storage& storage) {
  MemberTable table = storage.snapshot->header().table;
  for (const Entry& entry : storage.recovered.entries) {
    const absl::StatusOr<Envelope> command = EnvelopeOf(entry);
    if (command.ok() && entry.index > storage.snapshot->index()) table.Apply(*command);
  }
  return table;
}

Configuration OnlyVoter(NodeId id) { return {.voters = {id}, .outgoing = {}, .learners = {}}; }

// New members reject a term of 2^32 or more, so a clock beyond the year 2096 is ignored.
uint64_t MillisecondsOf(const Host& host) {
  return std::clamp<int64_t>(host.clock->WallMilliseconds(), 0, 4'000'000'000'000);
}

bool EndsWithOwnRecovery(const Host& host, const RecoveredState& log) {
  if (log.entries.empty()) return false;
  const absl::StatusOr<Envelope> last = EnvelopeOf(log.entries.back());
  return last.ok() && last->kind == Envelope::Kind::kRecover &&
         last->subject.value() == host.options->id;
}

AppendTask RecoveryTask(const Host& host, const RecoveredState& log, const Envelope& command) {
  const Term term =
      std::max({log.hard_state.term, log.snapshot_term, Term(MillisecondsOf(host) / 1000)}).Next();
  const Configuration alone = OnlyVoter(command.subject);
  AppendTask task;
  task.hard_state = HardState{term, command.subject};
  if (log.reset_log)
    task.reset = LogStart{log.snapshot_index, log.snapshot_term, log.configuration};
  task.entries = {{term, log.snapshot_index.Next() + log.entries.size(), EntryKind::kConfiguration,
                   Bytes::Copy(EncodeConfigurationEntry(alone, EncodeEnvelope(command).view()))}};
  return task;
}

}  // namespace

absl::StatusOr<uint64_t> RecoverCluster(const Host& host, Storage& storage) {
  if (absl::Status status = storage.Open(host, Storage::Purpose::kRecover); !status.ok())
    return status;
  const Options& options = *host.options;
  const NodeId self(options.id);
  MemberTable table = TableAtEndOfLog(storage);
  if (table.removed.contains(self)) {
    return absl::FailedPreconditionError(
        fmt::format("cannot recover member {}: it was removed; recover another member, or a copy "
                    "of this snapshot under a new ID",
                    options.id));
  }
  for (const auto& [address, theirs] : AskMembers(host, AddressesOf(options, table))) {
    if (!theirs.ok() && !absl::IsUnavailable(theirs.status())) {
      return absl::FailedPreconditionError(
          fmt::format("cannot recover member {}: a member may be running at {}, which does not "
                      "refuse connections "
                      "({}); stop it, or give that member an unused address in Options::members",
                      options.id, address, MessageOf(theirs.status())));
    }
    if (!theirs.ok() || theirs->founders != table.founders) continue;
    return absl::FailedPreconditionError(
        fmt::format("cannot recover member {}: the member at {} is running; stop all members first",
                    options.id, address));
  }
  if (absl::Status status = Storage::BeginNewHistory(host); !status.ok()) return status;
  if (storage.wal == nullptr) {
    if (absl::Status status = storage.StartLogAtSnapshot(host); !status.ok()) return status;
  }
  // Two recoveries from one backup must differ, or their members would mix their logs.
  const uint64_t previous = std::max(table.recovery_id, storage.recovery_id);
  const uint64_t recovery_id =
      std::max(previous + NewDataId(0, host.replica.seed),
               NewDataId(host.clock->WallMilliseconds(), host.replica.seed));
  const AppendTask task = RecoveryTask(host, storage.recovered,
                                       {.kind = Envelope::Kind::kRecover,
                                        .request_id = recovery_id,
                                        .subject = self,
                                        .body = options.members.at(options.id)});
  bool durable = false;
  storage.wal->Append(task, [&durable] { durable = true; });
  // The next recovery must read a later second from the clock.
  const Instant next_second = host.main->Now() + Seconds(1);
  while (!durable || host.main->Now() < next_second) host.run_main();
  storage.MarkApplied(task.entries.back());
  table.started.try_emplace(self, storage.data_id);
  if (absl::Status status = Storage::WriteDataId(host, table.started.at(self)); !status.ok())
    return status;
  return task.entries.back().index.Prev().value();
}

absl::Status LoadState(const Host& host, Storage& storage, StateMachine& user) {
  absl::Status status = storage.snapshot->Restore(user);
  RecoveredState& log = storage.recovered;
  if (!status.ok() || !EndsWithOwnRecovery(host, log) || SEEDED_BUG(kRecoveryReusesIndexes))
    return status;
  SnapshotHeader header = storage.snapshot->header();
  std::string result;
  for (const Entry& entry : log.entries) {
    if (entry.index > header.position.index) ApplyTo(user, header, entry, result);
  }
  const LogIndex index = std::max(header.position.index, LogIndex(MillisecondsOf(host) * 1000));
  header.position.index = index;
  const absl::StatusOr<SnapshotFile::Shared> saved =
      storage.snapshots->Save(header, WriterOf(user), /*installed=*/true);
  if (!saved.ok()) {
    return {saved.status().code(),
            fmt::format("cannot save the first snapshot after a recovery: {}",
                        MessageOf(saved.status()))};
  }
  storage.snapshot = *saved;
  log = {.hard_state = log.hard_state,
         .snapshot_index = index,
         .snapshot_term = header.position.term,
         .configuration = OnlyVoter(NodeId(host.options->id)),
         .entries = {},
         .applied = index,
         .reset_log = true};
  return absl::OkStatus();
}

}  // namespace conclave::raft::library
