#include "jepsen-style-tests/simulator/world/links_base.h"

#include <variant>
#include <vector>

namespace conclave::sim {

void LinksBase::OnCall(server::PeerMethod method, const std::string& request, Answer answer) {
  Handler& handler = handlers_[method];
  if (!handler) return answer(absl::UnimplementedError("no such call"));
  handler(request, std::move(answer));
}

uint64_t LinksBase::StartCall(raft::NodeId peer, bool connected, Duration timeout, Answer answer) {
  const uint64_t call = ++last_call_;
  calls_.emplace(call, Call{peer, std::move(answer)});
  lane_->RunAt(lane_->Now() + (connected ? timeout : Duration::zero()), [this, call, connected] {
    FinishCall(call, connected ? errors_.timeout : errors_.peer_unreachable);
  });
  return call;
}

void LinksBase::FinishCall(uint64_t call, absl::StatusOr<std::string> response) {
  auto node = calls_.extract(call);
  if (!node.empty()) node.mapped().answer(std::move(response));
}

void LinksBase::FailCalls(raft::NodeId peer) {
  std::vector<uint64_t> lost;
  for (const auto& [number, call] : calls_) {
    if (call.peer == peer) lost.push_back(number);
  }
  for (const uint64_t number : lost) FinishCall(number, errors_.peer_unreachable);
}

void LinksBase::PassToReceiver(raft::Message message) {
  std::vector<raft::Message> messages{std::move(message)};
  if (receiver_.received) receiver_.received(messages);
}

void LinksBase::ReportUnreachable(raft::NodeId peer) {
  if (receiver_.unreachable) receiver_.unreachable(peer);
}

void LinksBase::RejectProposals(const raft::Message& message) {
  const auto* const request = std::get_if<raft::ProposeRequest>(&message.body);
  if (request == nullptr) return;
  raft::ProposeResponse body{.reason = raft::RejectReason::kNoLeader, .rejected = {}};
  for (const raft::Proposal& proposal : request->proposals) body.rejected.push_back(proposal.id);
  raft::Message response{message.to, message.from, message.term, std::move(body)};
  lane_->Post(
      [this, response = std::move(response)]() mutable { PassToReceiver(std::move(response)); });
}

}  // namespace conclave::sim
