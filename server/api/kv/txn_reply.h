// Requests that read much besides what a range does: transactions, and deletes that answer with
// what they have deleted. What one reads is read on a lane for long reads, while others go on, and
// takes memory of ReplyBudget until the client has it. Called by the KV service; on the raft lane.
//
// One that writes is carried out where everybody waits for it, on every member and with everything
// that it reads. So before it goes into the log it is read as if it wrote nothing: one that takes
// more than is fit for that is refused.
#pragma once

#include "kvstore/mvcc/request_keys.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/rpc/call.h"

namespace conclave::server {

struct ApiContext;
struct KeyWrite;

// KV/Txn of a valid request that writes nothing, and that Store::ReadTxnIfShort has declined. May
// be called as long as the call is open.
void ReplyLongTxn(const ApiContext& context, const CallRef& call,
                  const etcdserverpb::TxnRequest& request);

// Whether a request that writes may read much, going by what it asks for. Of most this says no.
bool MayReadMuch(const kv::RequestKeys& keys);

// Replicates such a request and answers it, as ProposeOnceAndReply does, unless it reads too much.
// `reads` is the request as a transaction.
template <typename Response>
void WriteAfterReading(const ApiContext& context, const CallRef& call,
                       const etcdserverpb::TxnRequest& reads, const KeyWrite& write);
extern template void WriteAfterReading<etcdserverpb::TxnResponse>(const ApiContext&, const CallRef&,
                                                                  const etcdserverpb::TxnRequest&,
                                                                  const KeyWrite&);
extern template void WriteAfterReading<etcdserverpb::DeleteRangeResponse>(
    const ApiContext&, const CallRef&, const etcdserverpb::TxnRequest&, const KeyWrite&);

}  // namespace conclave::server
