#include "jepsen-style-tests/simulator/world/garbled.h"

#include <utility>
#include <variant>

namespace conclave::sim {
namespace {

constexpr uint64_t kBeyondAll = uint64_t{1} << 40;

// One more entry, which nobody could go on after.
void AddBadEntry(raft::AppendRequest& request, raft::Term term, uint64_t chance) {
  raft::Entry entry{.term = term,
                    .index = request.prev_index + request.entries.size() + 1,
                    .kind = raft::EntryKind::kNoop,
                    .payload = Bytes::Copy("x")};
  switch (chance % 3) {
    case 0:
      entry.kind = raft::EntryKind::kCommand;
      break;
    case 1:
      entry.kind = raft::EntryKind::kConfiguration;
      break;
    default:
      entry.term = term.Next();
      break;
  }
  request.entries.push_back(std::move(entry));
}

}  // namespace

raft::Message Garbled(raft::Message message, uint64_t chance) {
  const uint64_t rest = chance / 4;
  if (chance % 4 == 0) {
    message.term = message.term + kBeyondAll;
  } else if (auto* request = std::get_if<raft::AppendRequest>(&message.body)) {
    AddBadEntry(*request, message.term, rest);
  } else if (auto* response = std::get_if<raft::AppendResponse>(&message.body)) {
    (response->accepted ? response->index : response->hint_index) = raft::LogIndex(kBeyondAll);
    response->round += response->accepted ? 0 : kBeyondAll;
  } else if (auto* echo = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    echo->round += kBeyondAll;
  } else if (auto* proposals = std::get_if<raft::ProposeRequest>(&message.body)) {
    for (raft::Proposal& proposal : proposals->proposals) proposal.payload = Bytes::Copy("x");
  } else {
    message.term = message.term + kBeyondAll;
  }
  return message;
}

}  // namespace conclave::sim
