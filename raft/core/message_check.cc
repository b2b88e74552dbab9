#include "raft/core/message_check.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/text.h"

namespace conclave::raft {
namespace {

using Fault = std::optional<std::string>;

// An election every second for a century is less. Whoever followed a peer further would come to the
// last term there is, and its log keeps it.
constexpr uint64_t kTermsAheadMax = uint64_t{1} << 32;
constexpr LogIndex kIndexMax{uint64_t{1} << 62};

std::string TermText(Term term) { return "term " + std::to_string(term.value()); }

std::string EntryText(const Entry& entry) {
  return "entry " + std::to_string(entry.index.value()) + " of " + TermText(entry.term);
}

// Whoever has it in its log goes by it at once, and again at every start.
Fault FaultOfConfiguration(const Entry& entry) {
  CHECK(entry.kind == EntryKind::kConfiguration);
  const absl::StatusOr<ConfigurationEntry> decoded = DecodeConfigurationEntry(entry.payload.view());
  if (!decoded.ok()) return EntryText(entry) + ": " + std::string(MessageOf(decoded.status()));
  if (decoded->configuration.voters.empty()) return EntryText(entry) + " leaves no voters";
  return std::nullopt;
}

// Entries follow each other, and their terms never fall or pass that of who sends them.
Fault FaultOf(const AppendRequest& request, Term term) {
  if (request.prev_index > kIndexMax) return "invalid log length";
  if (request.prev_index == LogIndex(0) && request.prev_term > Term(0)) {
    return "a term before the first entry";
  }
  if (request.prev_term > term) return "a log that ends in a later term than the message";
  LogIndex last = request.prev_index;
  Term last_term = std::max(request.prev_term, Term(1));
  for (const Entry& entry : request.entries) {
    if (entry.index != last.Next()) return EntryText(entry) + " is out of order";
    if (entry.term < last_term) return EntryText(entry) + " after one of " + TermText(last_term);
    if (entry.term > term) return EntryText(entry) + " in a message of " + TermText(term);
    if (entry.kind == EntryKind::kConfiguration) {
      if (Fault fault = FaultOfConfiguration(entry)) return fault;
    }
    last = entry.index;
    last_term = entry.term;
  }
  CHECK(last == request.prev_index + request.entries.size());
  return std::nullopt;
}

bool OnlyALeaderSays(const MessageBody& body) {
  return std::holds_alternative<AppendRequest>(body) || std::holds_alternative<Heartbeat>(body) ||
         std::holds_alternative<SnapshotOffer>(body);
}

// A term has one leader (thesis 3.4). Whoever came second must not be followed, nor end those who
// follow the first.
Fault FaultOfLeader(const CoreState& state, NodeId from, Term term) {
  CHECK(from != kNoNode);
  if (term == Term(0)) return "it claims leadership before the first election";
  const NodeId leader = state.LeaderId();
  if (term != state.term || leader == kNoNode || leader == from) return std::nullopt;
  return "it claims to lead " + TermText(term) + ", which is led by " + HexId(leader);
}

// An answer to this leader, of its own term: to what it has sent.
Fault FaultOfAnswer(const Leader& leader, uint64_t round) {
  if (round <= leader.rounds.round) return std::nullopt;
  return "it answers quorum round " + std::to_string(round) + ", which never began";
}

}  // namespace

Fault FindFault(const CoreState& state, const Message& message) {
  CHECK(message.from != state.config.id);
  const Term term = message.term;
  if (term > state.term && term.value() - state.term.value() > kTermsAheadMax) {
    return TermText(term) + " cannot have come after " + TermText(state.term);
  }
  if (OnlyALeaderSays(message.body)) {
    if (Fault fault = FaultOfLeader(state, message.from, term)) return fault;
  }
  if (const auto* request = std::get_if<AppendRequest>(&message.body)) {
    return FaultOf(*request, term);
  }
  const Leader* leader = term == state.term ? state.leader() : nullptr;
  if (leader == nullptr) return std::nullopt;
  if (const auto* response = std::get_if<HeartbeatResponse>(&message.body)) {
    return FaultOfAnswer(*leader, response->round);
  }
  const auto* response = std::get_if<AppendResponse>(&message.body);
  if (response == nullptr) return std::nullopt;
  if (response->accepted && response->index > state.log.last_index()) {
    return "it acknowledges entry " + std::to_string(response->index.value()) +
           ", which was never sent";
  }
  return FaultOfAnswer(*leader, response->round);
}

void Refuse(CoreState& state, NodeId from, std::string why) {
  CHECK(from != state.config.id && !why.empty());
  SIM_REACHED("raft.message.refused");
  state.refused.push_back({from, std::move(why)});
}

}  // namespace conclave::raft
