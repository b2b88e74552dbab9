#include "raft/replica/log_recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "raft/core/configuration.h"

namespace conclave::server {

namespace {

// The log holds the entry at the state machine's position, or begins right after it.
bool Fits(const raft::WalContents& found, raft::LogIndex applied, raft::Term term) {
  if (applied == found.snapshot_index) return true;
  const bool holds =
      applied > found.snapshot_index && applied <= found.snapshot_index + found.entries.size();
  return holds && found.entries[applied - found.snapshot_index - 1].term == term;
}

absl::Status PartIsMissing(const raft::WalContents& found, raft::LogIndex applied,
                           std::string_view remedy) {
  return absl::DataLossError(fmt::format(
      "the WAL holds entries {} to {}, but the store's applied index is {}: part of this member's "
      "data is missing; {}",
      found.snapshot_index.value() + 1, (found.snapshot_index + found.entries.size()).value(),
      applied.value(), remedy));
}

// The newest in the log, which is in force whether it is committed or not (thesis 4.1). The log may
// begin before the cluster grew.
raft::Configuration LatestConfiguration(const raft::WalContents& found) {
  const auto newest = std::find_if(
      found.entries.rbegin(), found.entries.rend(),
      [](const raft::Entry& entry) { return entry.kind == raft::EntryKind::kConfiguration; });
  if (newest == found.entries.rend()) return found.configuration;
  const auto entry = raft::DecodeConfigurationEntry(newest->payload.view());
  return entry.ok() ? entry->configuration : found.configuration;
}

}  // namespace

bool HasOtherVoters(const raft::WalContents& found, raft::NodeId member) {
  const raft::Configuration latest = LatestConfiguration(found);
  const std::vector<raft::NodeId> members = latest.Members();
  return std::any_of(members.begin(), members.end(),
                     [&](raft::NodeId other) { return other != member && latest.IsVoter(other); });
}

absl::StatusOr<Recovered> RecoverLog(raft::WalContents found, const StatePosition& position,
                                     bool installed, raft::NodeId member, std::string_view remedy) {
  const raft::LogIndex applied = position.index;
  const raft::Term term = position.term;
  Recovered result;
  raft::RecoveredState& recovered = result.core;
  recovered.hard_state = found.hard_state;
  recovered.snapshot_index = found.snapshot_index;
  recovered.snapshot_term = found.snapshot_term;
  recovered.applied = applied;
  recovered.lost_through = found.lost_through;
  result.state_lost = applied < found.snapshot_index && HasOtherVoters(found, member);
  if (result.state_lost) {
    SIM_REACHED("stages.recovery.state_lost");
    recovered.applied = found.snapshot_index;
  }
  if (result.state_lost || Fits(found, applied, term)) {
    recovered.configuration = std::move(found.configuration);
    recovered.entries = std::move(found.entries);
    return result;
  }
  // If nothing was applied since a snapshot, the log may well be the one from before it.
  const bool lost = found.lost_through >= applied;
  if (applied < found.snapshot_index || (!installed && !lost))
    return PartIsMissing(found, applied, remedy);
  if (installed) SIM_REACHED("snapshot.recovery.log_from_before");
  if (!installed) SIM_REACHED("snapshot.recovery.end_of_log_lost");
  // Its term may be one that the hard state does not know yet: the core writes it with the reset.
  recovered.snapshot_index = applied;
  recovered.snapshot_term = term;
  recovered.configuration = std::move(found.configuration);
  if (!position.configuration.empty()) {
    absl::StatusOr<raft::Configuration> configuration =
        raft::DecodeConfiguration(position.configuration);
    if (!configuration.ok()) return configuration.status();
    recovered.configuration = *std::move(configuration);
  }
  recovered.reset_log = true;
  return result;
}

}  // namespace conclave::server
