// Measures puts and transactions for the quotas of prefixes (server/limits/prefix_quotas.h).
// Called by the KV service, on the main event loop.
#pragma once

#include <string_view>

#include "kvstore/proto/rpc.pb.h"
#include "server/api/common/service.h"
#include "server/limits/prefix_quotas.h"
#include "server/rpc/call.h"

namespace conclave::server {

template <typename Request>
using AdmittedWrite = void (*)(const ApiContext&, const CallRef&, Request&, std::string_view bytes,
                               const QuotaTicket&);

// Calls `write`, perhaps later, if the quotas allow the request. Otherwise it ends the call with an
// error of PrefixQuotas::Admit. May move from `request`.
void WriteWithinQuotas(const ApiContext& context, const CallRef& call,
                       etcdserverpb::PutRequest& request, std::string_view bytes,
                       AdmittedWrite<etcdserverpb::PutRequest> write);
void WriteWithinQuotas(const ApiContext& context, const CallRef& call,
                       etcdserverpb::TxnRequest& request, std::string_view bytes,
                       AdmittedWrite<etcdserverpb::TxnRequest> write);

}  // namespace conclave::server
