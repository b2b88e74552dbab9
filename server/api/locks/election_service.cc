// The Election service (etcd-v3-behaviour.md section 12.2).
#include <memory>
#include <utility>

#include "kvstore/proto/election.pb.h"
#include "kvstore/restored_revision.h"
#include "server/api/common/inner_call.h"
#include "server/api/common/service.h"
#include "server/api/locks/observation.h"
#include "server/api/locks/queue_layout.h"
#include "server/api/locks/queues.h"

namespace conclave::server {

namespace {

using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;
using v3electionpb::CampaignRequest;
using v3electionpb::CampaignResponse;
using v3electionpb::LeaderKey;
using v3electionpb::LeaderRequest;
using v3electionpb::LeaderResponse;
using v3electionpb::ProclaimRequest;
using v3electionpb::ProclaimResponse;
using v3electionpb::ResignRequest;
using v3electionpb::ResignResponse;

constexpr const char* kTxnPath = "/etcdserverpb.KV/Txn";
constexpr const char* kNotLeader = "election: not leader";

void Campaign(const ApiContext& context, const CallRef& call, CampaignRequest& request,
              std::string_view) {
  context.queues->Stand(context, call,
                        {.name = request.name(),
                         .lease = request.lease(),
                         .value = std::move(*request.mutable_value()),
                         .key_gone = kNotLeader},
                        [call, name = request.name()](const QueueTurn& turn) {
                          CampaignResponse response;
                          *response.mutable_header() = turn.header;
                          LeaderKey& leader = *response.mutable_leader();
                          leader.set_name(name);
                          leader.set_key(turn.key);
                          leader.set_rev(turn.created);
                          leader.set_lease(turn.lease);
                          call->Reply(response);
                        });
}

// Only if the client has said which leader it is.
template <typename Request>
bool CheckLeaderKey(const CallRef& call, const Request& request) {
  if (request.has_leader()) return true;
  call->Finish(absl::UnknownError("\"leader\" field must be provided"));
  return false;
}

void Proclaim(const ApiContext& context, const CallRef& call, ProclaimRequest& request,
              std::string_view) {
  if (!CheckLeaderKey(call, request)) return;
  const LeaderKey& leader = request.leader();
  TxnRequest txn;
  *txn.add_compare() = IfCreatedAt(leader.key(), leader.rev());
  // The lost history may have had later leaders, so this one must campaign again.
  if (kv::PrecedesRestore(context.node->store(), leader.rev())) {
    txn.add_success()->mutable_request_delete_range()->set_key(leader.key());
    return AnswerByAsking<TxnResponse>(context, call, kTxnPath, txn,
                                       [](const CallRef& proclaim, const TxnResponse&) {
                                         proclaim->Finish(absl::UnknownError(kNotLeader));
                                       });
  }
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(leader.key());
  put.set_value(std::move(*request.mutable_value()));
  // A key without a lease would lead for ever.
  put.set_lease(leader.lease());
  put.set_ignore_lease(leader.lease() == 0);
  AnswerByAsking<TxnResponse>(context, call, kTxnPath, txn,
                              [](const CallRef& proclaim, const TxnResponse& done) {
                                if (!done.succeeded()) {
                                  return proclaim->Finish(absl::UnknownError(kNotLeader));
                                }
                                ProclaimResponse response;
                                *response.mutable_header() = done.header();
                                proclaim->Reply(response);
                              });
}

// Also of somebody who leads no more.
void Resign(const ApiContext& context, const CallRef& call, ResignRequest& request,
            std::string_view) {
  if (!CheckLeaderKey(call, request)) return;
  TxnRequest txn;
  *txn.add_compare() = IfCreatedAt(request.leader().key(), request.leader().rev());
  txn.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  AnswerByAsking<TxnResponse>(context, call, kTxnPath, txn,
                              [](const CallRef& resign, const TxnResponse& done) {
                                ResignResponse response;
                                *response.mutable_header() = done.header();
                                resign->Reply(response);
                              });
}

void Leader(const ApiContext& context, const CallRef& call, LeaderRequest& request,
            std::string_view) {
  AnswerByAsking<etcdserverpb::RangeResponse>(
      context, call, "/etcdserverpb.KV/Range", FirstInQueue(request.name()),
      [](const CallRef& leader, const etcdserverpb::RangeResponse& first) {
        if (first.kvs_size() == 0) {
          return leader->Finish(absl::UnknownError("election: no leader"));
        }
        LeaderResponse response;
        *response.mutable_header() = first.header();
        *response.mutable_kv() = first.kvs(0);
        leader->Reply(response);
      });
}

void Observe(const ApiContext& context, const CallRef& call, LeaderRequest& request,
             std::string_view) {
  auto handler = std::make_unique<Observation>(context, call, std::move(*request.mutable_name()));
  Observation* const observation = handler.get();
  call->SetHandler(std::move(handler));
  observation->Look();
}

}  // namespace

void AddElectionService(DispatchTable& table, const ApiContext& context) {
  AddUnary<CampaignRequest>(table, "/v3electionpb.Election/Campaign", context,
                            WithValidToken(Campaign));
  AddUnary<ProclaimRequest>(table, "/v3electionpb.Election/Proclaim", context,
                            WithValidToken(Proclaim));
  AddUnary<LeaderRequest>(table, "/v3electionpb.Election/Leader", context, WithValidToken(Leader));
  AddServerStream<LeaderRequest>(table, "/v3electionpb.Election/Observe", context,
                                 WithValidToken(Observe));
  AddUnary<ResignRequest>(table, "/v3electionpb.Election/Resign", context, WithValidToken(Resign));
}

}  // namespace conclave::server
