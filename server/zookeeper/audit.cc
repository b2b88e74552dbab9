#include "server/zookeeper/audit.h"

#include <optional>
#include <string>

#include "absl/strings/ascii.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/requests.h"

namespace conclave::server::zookeeper {
namespace {

using tree::Error;
using tree::Op;

absl::StatusCode CodeOf(Error error) {
  switch (error) {
    case Error::kOk:
      return absl::StatusCode::kOk;
    case Error::kNoAuth:
      return absl::StatusCode::kPermissionDenied;
    case Error::kAuthFailed:
    case Error::kAuthRequired:
      return absl::StatusCode::kUnauthenticated;
    case Error::kQuotaExceeded:
    case Error::kThrottled:
      return absl::StatusCode::kResourceExhausted;
    case Error::kMarshalling:
    case Error::kBadArguments:
    case Error::kInvalidAcl:
      return absl::StatusCode::kInvalidArgument;
    default:
      return absl::StatusCode::kFailedPrecondition;
  }
}

std::string MethodOf(Op op) {
  const bool creates = op == Op::kCreate2 || op == Op::kCreateContainer || op == Op::kCreateTtl;
  std::string name(tree::NameOf(creates ? Op::kCreate : op));
  name.front() = absl::ascii_toupper(static_cast<unsigned char>(name.front()));
  return name;
}

// Describes one operation. `replies` is at its fields in a successful reply, or is empty.
void Describe(const tree::Operation& part, tree::JuteReader& replies,
              etcdserverpb::RequestOp& described) {
  constexpr size_t kStatBytes = 68;
  if (part.op == Op::kCheck) {
    return described.mutable_request_range()->set_key(tree::DataKey(part.path));
  }
  if (part.op == Op::kDelete) {
    return described.mutable_request_delete_range()->set_key(tree::DataKey(part.path));
  }
  // The name of a sequential node is only in the reply.
  const bool creates = part.op != Op::kSetData && part.op != Op::kSetAcl;
  const std::string_view created = creates ? replies.String() : "";
  if (part.op != Op::kCreate) replies.Skip(kStatBytes);
  etcdserverpb::PutRequest& put = *described.mutable_request_put();
  put.set_key(part.op == Op::kSetAcl && tree::IsValidPath(part.path)
                  ? tree::RecordKey(part.path)
                  : tree::DataKey(created.empty() ? part.path : created));
  put.set_ignore_value(!part.data);
  if (part.data) put.set_value(std::string(*part.data));
}

void WriteLine(const Context& context, const Credentials& caller, std::string_view method,
               const google::protobuf::Message* request, const absl::Status& outcome,
               Instant received, const AuditResult* result) {
  const std::string path = "/zookeeper.ZooKeeper/" + std::string(method);
  const std::string users = caller.Users();
  CallSource source = caller.Source(path);
  source.user = users;
  context.audit_log->Write(source, request, outcome, context.Now() - received, result);
}

}  // namespace

absl::Status StatusOf(Error error) { return {CodeOf(error), std::string(tree::NameOf(error))}; }

void AuditSession(const Context& context, const Credentials& caller, std::string_view method,
                  int64_t session, const absl::Status& outcome, Instant received) {
  if (context.audit_log == nullptr) return;
  etcdserverpb::LeaseRevokeRequest lease;  // any request that the log shows as a lease ID
  lease.set_id(session);
  WriteLine(context, caller, method, session != 0 ? &lease : nullptr, outcome, received, nullptr);
}

void AuditWrite(const Context& context, const Credentials& caller, std::string_view request,
                const tree::Reply* reply, const absl::Status& outcome, Instant received) {
  if (context.audit_log == nullptr) return;
  const absl::Status status =
      reply == nullptr ? outcome
                       : StatusOf(reply->error != Error::kOk ? reply->error : reply->part_error);
  const auto op = static_cast<Op>(tree::JuteReader(request).Int());
  const std::optional<tree::Request> parsed = tree::ParseRequest(request);
  if (!parsed) return WriteLine(context, caller, MethodOf(op), nullptr, status, received, nullptr);

  const bool succeeded = reply != nullptr && status.ok();
  tree::JuteReader replies(succeeded ? std::string_view(reply->body) : "");
  etcdserverpb::TxnRequest txn;
  AuditResult result{.revision = succeeded ? reply->revision : 0, .succeeded = {true}};
  for (const tree::Operation& part : parsed->parts) {
    if (op == Op::kMulti) replies.NextPart();
    Describe(part, replies, *txn.add_success());
    if (part.op == Op::kDelete) result.deleted.push_back(1);
  }
  const google::protobuf::Message* described = &txn;
  if (op == Op::kDelete) described = &txn.success(0).request_delete_range();
  if (op != Op::kDelete && op != Op::kMulti) described = &txn.success(0).request_put();
  WriteLine(context, caller, MethodOf(op), described, status, received,
            succeeded ? &result : nullptr);
}

}  // namespace conclave::server::zookeeper
