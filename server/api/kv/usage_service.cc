#include "server/api/kv/usage_service.h"

#include <memory>
#include <string_view>
#include <utility>

#include "kvstore/mvcc/usage.h"
#include "kvstore/proto/usage.pb.h"
#include "server/api/common/service.h"

namespace conclavepb {

// AddUnary finds it by its argument. ReplyUsage authorizes the keys.
static conclave::server::Policy PolicyOf(const UsageRequest& request) {
  return {.access = conclave::server::Access::kUser, .learner = request.serializable()};
}

}  // namespace conclavepb

namespace conclave::server {
namespace {

using conclavepb::UsageRequest;
using conclavepb::UsageResponse;

void ReplyUsage(const ApiContext& context, const CallRef& call, const UsageRequest& request) {
  if (!CheckNotFenced(context, call)) return;
  const kv::PrefixRange range(request.prefix());
  const absl::Status allowed = JudgeKeys(
      context, *call, {.uses = {{.span = range.span(), .use = kv::KeyUse::kGet}}, .parents = {0}});
  if (!allowed.ok()) return call->Finish(allowed);

  kv::StoreView view = context.node->store().ViewAll();
  etcdserverpb::ResponseHeader header;
  context.node->FillHeader(&header);
  header.set_revision(view.revision);
  const auto response = std::make_shared<UsageResponse>();
  context.node->long_reads().Run([engine = std::move(view.engine), request,
                                  response] { *response = kv::MeasureUsage(*engine, request); },
                                 [call, header, response](const absl::Status& status) {
                                   if (!status.ok()) return call->Finish(status);
                                   *response->mutable_header() = header;
                                   call->Reply(*response);
                                 });
}

void GetUsage(const ApiContext& context, const CallRef& call, UsageRequest& request,
              std::string_view) {
  const absl::Status valid = kv::CompleteUsageRequest(request);
  if (!valid.ok()) return call->Finish(valid);
  if (request.serializable()) return ReplyUsage(context, call, request);
  context.node->Read([context, call, request](const absl::Status& status) {
    if (!call->open()) return;
    if (!status.ok()) return call->Finish(status);
    ReplyUsage(context, call, request);
  });
}

}  // namespace

void AddUsageService(DispatchTable& table, const ApiContext& context) {
  AddUnary<UsageRequest>(table, "/conclavepb.Usage/Get", context, GetUsage);
}

}  // namespace conclave::server
