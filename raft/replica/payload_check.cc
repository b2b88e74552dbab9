#include "raft/replica/payload_check.h"

#include <string_view>
#include <variant>

#include "base/text.h"
#include "fmt/format.h"
#include "raft/core/configuration.h"

namespace conclave::server {
namespace {

// The command that goes with a change of the configuration, if there is one: the end of a joint one
// has none.
absl::Status CheckContext(std::string_view context, CommandCheck check) {
  return context.empty() ? absl::OkStatus() : check(context);
}

absl::Status CheckEntry(const raft::Entry& entry, CommandCheck check) {
  switch (entry.kind) {
    case raft::EntryKind::kCommand:
      return check(entry.payload.view());
    case raft::EntryKind::kNoop:
      return absl::OkStatus();
    case raft::EntryKind::kConfiguration: {
      const auto change = raft::DecodeConfigurationEntry(entry.payload.view());
      return change.ok() ? CheckContext(change->context, check) : change.status();
    }
  }
  return absl::DataLossError("unknown entry kind");
}

}  // namespace

absl::Status CheckPayloads(const raft::Message& message, CommandCheck check) {
  if (const auto* request = std::get_if<raft::AppendRequest>(&message.body)) {
    for (const raft::Entry& entry : request->entries) {
      const absl::Status status = CheckEntry(entry, check);
      if (status.ok()) continue;
      return absl::DataLossError(
          fmt::format("entry {} cannot be read: {}", entry.index.value(), MessageOf(status)));
    }
  }
  if (const auto* request = std::get_if<raft::ProposeRequest>(&message.body)) {
    for (const raft::Proposal& proposal : request->proposals) {
      const std::string_view payload = proposal.payload.view();
      const absl::Status status =
          proposal.changes.empty() ? check(payload) : CheckContext(payload, check);
      if (status.ok()) continue;
      return absl::DataLossError(fmt::format("a proposal cannot be read: {}", MessageOf(status)));
    }
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
