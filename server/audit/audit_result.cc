#include "server/audit/audit_requests.h"

#include "kvstore/proto/config_check.pb.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

using google::protobuf::MessageLite;

void AddExecutedPath(const etcdserverpb::TxnResponse& response, AuditResult& result) {
  result.succeeded.push_back(response.succeeded());
  for (const etcdserverpb::ResponseOp& op : response.responses()) {
    if (op.has_response_txn()) AddExecutedPath(op.response_txn(), result);
    if (op.has_response_delete_range()) {
      result.deleted.push_back(op.response_delete_range().deleted());
    }
  }
}

// Returns the revision in the header, if the response has one of these types.
template <typename Response, typename... Others>
std::optional<int64_t> HeaderRevision(const MessageLite& response) {
  if (const auto* typed = dynamic_cast<const Response*>(&response)) {
    return typed->header().revision();
  }
  if constexpr (sizeof...(Others) > 0) return HeaderRevision<Others...>(response);
  return std::nullopt;
}

}  // namespace

AuditResult AuditResultOf(const MessageLite& response) {
  using namespace etcdserverpb;  // NOLINT(google-build-using-namespace): a list of its messages
  AuditResult result;
  result.revision =
      HeaderRevision<PutResponse, TxnResponse, DeleteRangeResponse, LeaseRevokeResponse,
                     v3lockpb::LockResponse, v3lockpb::UnlockResponse,
                     v3electionpb::CampaignResponse, v3electionpb::ProclaimResponse,
                     v3electionpb::ResignResponse, conclavepb::ConfigurationPublishResponse,
                     conclavepb::ConfigurationRollbackResponse>(response);
  if (const auto* txn = dynamic_cast<const TxnResponse*>(&response)) {
    AddExecutedPath(*txn, result);
  } else if (const auto* deletion = dynamic_cast<const DeleteRangeResponse*>(&response)) {
    result.deleted.push_back(deletion->deleted());
  } else if (const auto* grant = dynamic_cast<const LeaseGrantResponse*>(&response)) {
    result.lease = grant->id();
  } else if (const auto* addition = dynamic_cast<const MemberAddResponse*>(&response)) {
    result.member = addition->member().id();
  }
  return result;
}

}  // namespace conclave::server
