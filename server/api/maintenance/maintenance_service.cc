// The Maintenance service (etcd-v3-behaviour.md section 10).
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/api/common/service.h"
#include "server/api/maintenance/member_statuses.h"

namespace conclave::server {

namespace {

using etcdserverpb::AlarmMember;
using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;
using etcdserverpb::DefragmentRequest;
using etcdserverpb::DefragmentResponse;
using etcdserverpb::HashKVRequest;
using etcdserverpb::HashKVResponse;
using etcdserverpb::HashRequest;
using etcdserverpb::HashResponse;
using etcdserverpb::MoveLeaderRequest;
using etcdserverpb::MoveLeaderResponse;
using etcdserverpb::StatusRequest;

void FillHeader(const ApiContext& context, etcdserverpb::ResponseHeader* header) {
  context.node->FillHeader(header);
  header->set_revision(context.node->store().revision());
}

void Status(const ApiContext& context, const CallRef& call, StatusRequest&, std::string_view) {
  call->Reply(context.member_statuses->Own());
}

void ListAlarms(const ApiContext& context, const CallRef& call, const AlarmRequest& request) {
  AlarmResponse response;
  FillHeader(context, response.mutable_header());
  for (const AlarmMember& alarm : context.node->store().Alarms()) {
    if (request.alarm() == etcdserverpb::NONE || request.alarm() == alarm.alarm()) {
      *response.add_alarms() = alarm;
    }
  }
  call->Reply(response);
}

void Alarm(const ApiContext& context, const CallRef& call, AlarmRequest& request,
           std::string_view bytes) {
  switch (request.action()) {
    case AlarmRequest::GET:
      return ListAlarms(context, call, request);
    case AlarmRequest::ACTIVATE:
    case AlarmRequest::DEACTIVATE:
      return ProposeAndReply<AlarmResponse>(context, call, kv::CommandKind::kAlarm, bytes);
    default:
      return call->Finish(absl::InvalidArgumentError("etcdserver: unknown alarm action"));
  }
}

// The engine's thread may outlive the main event loop, so it cannot post the result.
void ReplyWhenPurged(Executor* executor, const CallRef& call, kv::Engine::PurgeResult result) {
  constexpr Duration kPollInterval = Milliseconds(10);
  if (const std::optional<absl::Status> status = result()) {
    if (status->ok()) return call->Reply(DefragmentResponse());
    return call->Finish({status->code(), "cannot defragment: " + std::string(status->message())});
  }
  if (!call->open()) return;  // the purge continues, and a retry waits for it
  executor->RunAt(executor->Now() + kPollInterval,
                  [executor, call, result = std::move(result)]() mutable {
                    ReplyWhenPurged(executor, call, std::move(result));
                  });
}

// Removes all compacted values from this member's tables and value files. The linearizable read
// makes a follower apply a compaction that another member has just acknowledged. A member without a
// leader skips it, because etcd's Defragment needs no quorum.
void Defragment(const ApiContext& context, const CallRef& call, DefragmentRequest&,
                std::string_view) {
  Node* const node = context.node;
  const auto purge = [node, call](const absl::Status& read) {
    if (!read.ok()) return call->Finish(read);
    node->apply().WhenCompacted(node->store().compact_revision(), [node, call] {
      ReplyWhenPurged(node->lane(), call, node->engine().Purge());
    });
  };
  if (node->role().leader == raft::kNoNode || node->fenced()) return purge(absl::OkStatus());
  node->Read(purge);
}

// As of now, and answered later: a store of some size takes a while to read.
template <typename Response>
void SumUp(const ApiContext& context, const CallRef& call, kv::HashWork work,
           void (*fill)(const kv::HashResult& sum, Response& response)) {
  Response response;
  FillHeader(context, response.mutable_header());
  auto sum = std::make_shared<kv::HashResult>();
  context.node->long_reads().Run([work = std::move(work), sum]() mutable { *sum = work(); },
                                 [call, response, sum, fill](const absl::Status& status) mutable {
                                   if (!status.ok()) return call->Finish(status);
                                   fill(*sum, response);
                                   call->Reply(response);
                                 });
}

void Hash(const ApiContext& context, const CallRef& call, HashRequest&, std::string_view) {
  SumUp<HashResponse>(
      context, call, context.node->store().PrepareHash(),
      [](const kv::HashResult& sum, HashResponse& response) { response.set_hash(sum.hash); });
}

void HashKv(const ApiContext& context, const CallRef& call, HashKVRequest& request,
            std::string_view) {
  absl::StatusOr<kv::HashWork> work = context.node->store().PrepareHashKv(request.revision());
  if (!work.ok()) return call->Finish(work.status());
  SumUp<HashKVResponse>(context, call, *std::move(work),
                        [](const kv::HashResult& sum, HashKVResponse& response) {
                          response.set_hash(sum.hash);
                          response.set_compact_revision(sum.compact_revision);
                          response.set_hash_revision(sum.hash_revision);
                        });
}

void MoveLeader(const ApiContext& context, const CallRef& call, MoveLeaderRequest& request,
                std::string_view) {
  context.node->transfer().MoveTo(raft::NodeId(request.targetid()),
                                  [call](const absl::Status& status) {
                                    if (!status.ok()) return call->Finish(status);
                                    call->Reply(MoveLeaderResponse());
                                  });
}

}  // namespace

void AddMaintenanceService(DispatchTable& table, const ApiContext& context) {
  const std::string service = "/etcdserverpb.Maintenance/";
  AddUnary<StatusRequest>(table, service + "Status", context, Status);
  AddUnary<AlarmRequest>(table, service + "Alarm", context, Alarm);
  AddUnary<DefragmentRequest>(table, service + "Defragment", context, Defragment);
  AddUnary<HashRequest>(table, service + "Hash", context, Hash);
  AddUnary<HashKVRequest>(table, service + "HashKV", context, HashKv);
  AddUnary<MoveLeaderRequest>(table, service + "MoveLeader", context, MoveLeader);
}

}  // namespace conclave::server
