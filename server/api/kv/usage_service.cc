#include "server/api/kv/services.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/mvcc/usage.h"
#include "kvstore/proto/usage.pb.h"
#include "kvstore/tree/layout.h"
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

absl::Status AuthorizePrefix(const ApiContext& context, Call& call, std::string_view prefix) {
  const kv::PrefixRange range(prefix);
  return JudgeKeys(context, call,
                   {.uses = {{.span = range.span(), .use = kv::KeyUse::kGet}}, .parents = {0}});
}

// Returns the quotas within or around `prefix` whose keys the caller may read.
std::vector<conclavepb::QuotaUsage> QuotasAt(const ApiContext& context, Call& call,
                                             std::string_view prefix) {
  std::vector<conclavepb::QuotaUsage> quotas = context.quotas->Usage();
  std::erase_if(quotas, [&](const conclavepb::QuotaUsage& quota) {
    std::string keys = quota.is_zookeeper() ? kv::tree::DataKey(quota.name()) : quota.name();
    if (quota.is_zookeeper() && !keys.ends_with('/')) keys += '/';
    const bool overlaps = keys.starts_with(prefix) || prefix.starts_with(keys);
    return !overlaps || !AuthorizePrefix(context, call, keys).ok();
  });
  return quotas;
}

void ReplyUsage(const ApiContext& context, const CallRef& call, const UsageRequest& request) {
  if (!CheckNotFenced(context, call)) return;
  const absl::Status allowed = AuthorizePrefix(context, *call, request.prefix());
  if (!allowed.ok()) return call->Finish(allowed);

  kv::StoreView view = context.node->store().ViewAll();
  etcdserverpb::ResponseHeader header;
  context.node->FillHeader(&header);
  header.set_revision(view.revision);
  const auto response = std::make_shared<UsageResponse>();
  auto reply = [call, header, response,
                quotas = QuotasAt(context, *call, request.prefix())](const absl::Status& status) {
    if (!status.ok()) return call->Finish(status);
    *response->mutable_header() = header;
    response->mutable_quotas()->Add(quotas.begin(), quotas.end());
    call->Reply(*response);
  };
  context.node->long_reads().Run([engine = std::move(view.engine), request,
                                  response] { *response = kv::MeasureUsage(*engine, request); },
                                 std::move(reply));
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
