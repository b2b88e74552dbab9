// The Lock service (etcd-v3-behaviour.md section 12.1).
#include <utility>

#include "kvstore/proto/lock.pb.h"
#include "server/api/common/inner_call.h"
#include "server/api/common/service.h"
#include "server/api/locks/queues.h"

namespace conclave::server {

namespace {

using v3lockpb::LockRequest;
using v3lockpb::LockResponse;
using v3lockpb::UnlockRequest;
using v3lockpb::UnlockResponse;

void Lock(const ApiContext& context, const CallRef& call, LockRequest& request, std::string_view) {
  context.queues->Stand(context, call,
                        {.name = std::move(*request.mutable_name()),
                         .lease = request.lease(),
                         .key_gone = "mutex: session is expired"},
                        [call](const QueueTurn& turn) {
                          LockResponse response;
                          *response.mutable_header() = turn.header;
                          response.set_key(turn.key);
                          call->Reply(response);
                        });
}

void Unlock(const ApiContext& context, const CallRef& call, UnlockRequest& request,
            std::string_view) {
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key(std::move(*request.mutable_key()));
  AnswerByAsking<etcdserverpb::DeleteRangeResponse>(
      context, call, "/etcdserverpb.KV/DeleteRange", remove,
      [](const CallRef& unlock, const etcdserverpb::DeleteRangeResponse& removed) {
        UnlockResponse response;
        *response.mutable_header() = removed.header();
        unlock->Reply(response);
      });
}

}  // namespace

void AddLockService(DispatchTable& table, const ApiContext& context) {
  AddUnary<LockRequest>(table, "/v3lockpb.Lock/Lock", context, WithValidToken(Lock));
  AddUnary<UnlockRequest>(table, "/v3lockpb.Lock/Unlock", context, WithValidToken(Unlock));
}

}  // namespace conclave::server
