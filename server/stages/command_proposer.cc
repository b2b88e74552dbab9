#include "server/stages/command_proposer.h"

#include <utility>

#include "kvstore/tree/tree_command.h"

namespace conclave::server {

bool IsControlCommand(kv::CommandKind kind, std::string_view request) {
  constexpr size_t kControlCommandBytesMax = 64 << 10;
  if (kind == kv::CommandKind::kTree) {
    const kv::tree::Action action = kv::tree::ActionOf(request);
    return action != kv::tree::Action::kWrite && action != kv::tree::Action::kReap;
  }
  return request.size() <= kControlCommandBytesMax && kind != kv::CommandKind::kPut &&
         kind != kv::CommandKind::kDeleteRange && kind != kv::CommandKind::kTxn;
}

CommandProposer::CommandProposer(Proposer* proposer, std::function<bool()> auth_enabled)
    : proposer_(proposer), auth_enabled_(std::move(auth_enabled)) {}

void CommandProposer::Propose(kv::CommandKind kind, std::string_view request, Done done,
                              const kv::RequestIdentity& identity, const kv::Principal& principal) {
  Add(kind, request, identity, principal, {.is_control = IsControlCommand(kind, request)},
      std::move(done));
}

void CommandProposer::ProposeAsLeader(kv::CommandKind kind, std::string_view request,
                                      raft::Term term, Done done) {
  ProposeChange(kind, request, {}, term, /*precondition=*/nullptr, std::move(done));
}

void CommandProposer::ProposeChange(kv::CommandKind kind, std::string_view request,
                                    std::vector<raft::MemberChange> changes, raft::Term term,
                                    std::function<bool()> precondition, Done done) {
  // Members of earlier releases cannot read a principal. They also cannot enable authentication.
  const bool needs_principal = auth_enabled_ && auth_enabled_();
  Add(kind, request, {}, needs_principal ? kv::Principal::Member() : kv::Principal(),
      {.is_control = true,
       .only_in_term = term,
       .changes = std::move(changes),
       .precondition = std::move(precondition)},
      std::move(done));
}

void CommandProposer::Add(kv::CommandKind kind, std::string_view request,
                          const kv::RequestIdentity& identity, const kv::Principal& principal,
                          Proposer::Command command, Done done) {
  const absl::StatusOr<uint64_t> id = proposer_->Admit(request.size(), command.is_control);
  if (!id.ok()) return done({.status = id.status(), .response = {}});
  command.payload =
      kv::EncodeCommand({.kind = kind, .proposer = proposer_->member().value(), .request_id = *id},
                        request, identity, principal);
  waiting_.emplace(*id, std::move(done));
  proposer_->Propose(*id, std::move(command), [this, id = *id](const absl::Status& status) {
    waiting_.extract(id).mapped()({.status = status, .response = {}});
  });
}

bool CommandProposer::Waits(const kv::CommandHeader& header) const {
  return header.proposer == proposer_->member().value() && waiting_.contains(header.request_id);
}

void CommandProposer::Complete(const kv::CommandHeader& header, kv::ApplyResult&& result) {
  if (header.proposer != proposer_->member().value()) return;
  auto waiter = waiting_.extract(header.request_id);
  if (waiter.empty()) return;
  proposer_->Complete(header.request_id);
  waiter.mapped()(std::move(result));
}

}  // namespace conclave::server
