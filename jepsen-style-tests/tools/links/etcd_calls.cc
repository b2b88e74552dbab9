#include "jepsen-style-tests/tools/links/etcd_calls.h"

#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::links {

namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

// Returns an empty message if the bytes are invalid.
template <typename Message>
Message Parsed(const std::string& bytes) {
  Message message;
  if (!message.ParseFromString(bytes)) message.Clear();
  return message;
}

std::string_view LastPart(std::string_view method) { return method.substr(method.rfind('/') + 1); }

// Returns the first operation of this kind, or null.
const RequestOp* FirstOp(const TxnRequest& txn, RequestOp::RequestCase kind) {
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      if (op.request_case() == kind) return &op;
      if (!op.has_request_txn()) continue;
      if (const RequestOp* nested = FirstOp(op.request_txn(), kind)) return nested;
    }
  }
  return nullptr;
}

Call CallOfTxn(const TxnRequest& txn) {
  if (const RequestOp* op = FirstOp(txn, RequestOp::kRequestPut)) {
    return {.name = CallName("Txn", op->request_put().key()), .writes = true};
  }
  if (const RequestOp* op = FirstOp(txn, RequestOp::kRequestDeleteRange)) {
    return {.name = CallName("Txn", op->request_delete_range().key()), .writes = true};
  }
  if (txn.compare_size() > 0) return {.name = CallName("Txn", txn.compare(0).key())};
  const RequestOp* const op = FirstOp(txn, RequestOp::kRequestRange);
  return {.name = CallName("Txn", op == nullptr ? "" : op->request_range().key())};
}

void SetTxnOutcome(const TxnResponse& txn, int64_t revision, Call* call) {
  for (const etcdserverpb::ResponseOp& op : txn.responses()) {
    if (op.has_response_txn()) SetTxnOutcome(op.response_txn(), revision, call);
    if (op.has_response_put()) call->revision = revision;
    call->changed |= op.has_response_put() || op.response_delete_range().deleted() > 0;
  }
}

}  // namespace

bool HasResponseStream(std::string_view method) {
  const std::string_view name = LastPart(method);
  return name == "Watch" || name == "LeaseKeepAlive" || name == "Observe" || name == "Snapshot" ||
         name == "RangeStream";
}

std::optional<Call> CallOfRequest(std::string_view method, const std::string& message) {
  using namespace etcdserverpb;
  using namespace v3electionpb;
  const std::string_view name = LastPart(method);
  const auto reads = [name](std::string_view key) { return Call{.name = CallName(name, key)}; };
  const auto writes = [name](std::string_view key) {
    return Call{.name = CallName(name, key), .writes = true};
  };
  if (method == kWatchMethod) {
    const auto request = Parsed<WatchRequest>(message);
    if (!request.has_create_request()) return std::nullopt;
    return reads(request.create_request().key());
  }
  if (!method.starts_with("/etcdserverpb.") && !method.starts_with("/v3")) return reads("");
  if (name == "Range" || name == "RangeStream") return reads(Parsed<RangeRequest>(message).key());
  if (name == "Leader" || name == "Observe") return reads(Parsed<LeaderRequest>(message).name());
  if (name == "Txn") return CallOfTxn(Parsed<TxnRequest>(message));
  if (name == "Put") return writes(Parsed<PutRequest>(message).key());
  if (name == "DeleteRange") return writes(Parsed<DeleteRangeRequest>(message).key());
  if (name == "LeaseRevoke") return writes("");
  if (name == "Campaign") return writes(Parsed<CampaignRequest>(message).name());
  if (name == "Proclaim") return writes(Parsed<ProclaimRequest>(message).leader().key());
  if (name == "Resign") return writes(Parsed<ResignRequest>(message).leader().key());
  if (name == "Lock") return writes(Parsed<v3lockpb::LockRequest>(message).name());
  if (name == "Unlock") return writes(Parsed<v3lockpb::UnlockRequest>(message).key());
  return reads("");
}

bool IsWatchCreated(const std::string& message) {
  return Parsed<etcdserverpb::WatchResponse>(message).created();
}

void SetOutcome(std::string_view method, const std::string& message, Call* call) {
  const std::string_view name = LastPart(method);
  if (name == "Txn") {
    const auto txn = Parsed<TxnResponse>(message);
    return SetTxnOutcome(txn, txn.header().revision(), call);
  }
  call->changed =
      name != "DeleteRange" || Parsed<etcdserverpb::DeleteRangeResponse>(message).deleted() > 0;
  if (name == "Put") {
    call->revision = Parsed<etcdserverpb::PutResponse>(message).header().revision();
  } else if (name == "Proclaim") {
    call->revision = Parsed<v3electionpb::ProclaimResponse>(message).header().revision();
  }
}

}  // namespace conclave::links
