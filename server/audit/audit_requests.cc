#include "server/audit/audit_requests.h"

#include <map>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/mvcc/usage.h"
#include "kvstore/proto/config_check.pb.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/flag_evaluation.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/proto/rollout.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::Message;
using kv::KeySpan;

void DescribeOne(const etcdserverpb::RangeRequest& request, AuditRecord& record) {
  for (const kv::UsedKeys& keys : kv::KeysOf(request).uses) record.Keys("get", keys.span);
}

void DescribeOne(const conclavepb::UsageRequest& request, AuditRecord& record) {
  record.Keys("get", kv::PrefixRange(request.prefix()).span());
}

void DescribeOne(const conclavepb::ZnodeRequest& request, AuditRecord& record) {
  record.Keys("get", KeySpan::Of(request.path().empty() ? "zk/" : "zk" + request.path(), ""));
}

void DescribeOne(const etcdserverpb::PutRequest& request, AuditRecord& record) {
  for (const kv::UsedKeys& keys : kv::KeysOf(request).uses) record.Keys("put", keys.span);
  if (!request.ignore_value()) record.Value(request.value());
  if (request.lease() != 0) record.Number(AuditField::kLease, request.lease());
}

void DescribeOne(const etcdserverpb::DeleteRangeRequest& request, AuditRecord& record) {
  for (const kv::UsedKeys& keys : kv::KeysOf(request).uses) record.Keys("delete", keys.span);
}

void DescribeOne(const etcdserverpb::CompactionRequest& request, AuditRecord& record) {
  record.Number(AuditField::kRevision, request.revision());
}

void DescribeOne(const conclavepb::RaiseRevisionRequest& request, AuditRecord& record) {
  record.Number(AuditField::kRevision, request.revision());
  if (request.force()) record.Text(AuditField::kAction, "force");
}

void DescribeOne(const etcdserverpb::WatchRequest& request, AuditRecord& record) {
  if (request.has_create_request()) {
    const etcdserverpb::WatchCreateRequest& create = request.create_request();
    record.Keys("watch", KeySpan::Of(create.key(), create.range_end()));
  } else if (request.has_cancel_request()) {
    record.Text(AuditField::kAction, "cancel");
    record.Number(AuditField::kWatch, request.cancel_request().watch_id());
  } else if (request.has_progress_request()) {
    record.Text(AuditField::kAction, "progress");
  }
}

void DescribeOne(const etcdserverpb::LeaseGrantRequest& request, AuditRecord& record) {
  if (request.id() != 0) record.Number(AuditField::kLease, request.id());
  record.Number(AuditField::kTtl, request.ttl());
}

template <typename Request>
void DescribeLease(const Request& request, AuditRecord& record) {
  record.Number(AuditField::kLease, request.id());
}
void DescribeOne(const etcdserverpb::LeaseRevokeRequest& request, AuditRecord& record) {
  DescribeLease(request, record);
}
void DescribeOne(const etcdserverpb::LeaseKeepAliveRequest& request, AuditRecord& record) {
  DescribeLease(request, record);
}
void DescribeOne(const etcdserverpb::LeaseTimeToLiveRequest& request, AuditRecord& record) {
  DescribeLease(request, record);
}

void DescribeOne(const v3lockpb::LockRequest& request, AuditRecord& record) {
  record.Keys("lock", KeySpan::Of(request.name(), {}));
  record.Number(AuditField::kLease, request.lease());
}
void DescribeOne(const v3lockpb::UnlockRequest& request, AuditRecord& record) {
  record.Keys("unlock", KeySpan::Of(request.key(), {}));
}

void DescribeOne(const v3electionpb::CampaignRequest& request, AuditRecord& record) {
  record.Keys("campaign", KeySpan::Of(request.name(), {}));
  record.Value(request.value());
  record.Number(AuditField::kLease, request.lease());
}
void DescribeOne(const v3electionpb::ProclaimRequest& request, AuditRecord& record) {
  record.Keys("proclaim", KeySpan::Of(request.leader().key(), {}));
  record.Value(request.value());
}
void DescribeOne(const v3electionpb::ResignRequest& request, AuditRecord& record) {
  record.Keys("resign", KeySpan::Of(request.leader().key(), {}));
}
void DescribeOne(const v3electionpb::LeaderRequest& request, AuditRecord& record) {
  record.Keys("get", KeySpan::Of(request.name(), {}));
}

// A configuration is named by the key of its document.
void DescribeConfiguration(std::string_view operation, const std::string& name,
                           AuditRecord& record) {
  record.Keys(operation, KeySpan::Of("config/" + name, {}));
}
void DescribeOne(const conclavepb::ConfigurationGetRequest& request, AuditRecord& record) {
  DescribeConfiguration("get", request.name(), record);
}
void DescribeOne(const conclavepb::ConfigurationHistoryRequest& request, AuditRecord& record) {
  DescribeConfiguration("get", request.name(), record);
}
void DescribeOne(const conclavepb::ConfigurationInstancesRequest& request, AuditRecord& record) {
  DescribeConfiguration("get", request.name(), record);
}
// The context is left out, because it may hold personal data.
void DescribeOne(const conclavepb::FlagsEvaluateRequest& request, AuditRecord& record) {
  DescribeConfiguration("get", request.name(), record);
}
void DescribeOne(const conclavepb::ConfigurationListRequest& request, AuditRecord& record) {
  DescribeConfiguration("list", request.prefix(), record);
}
void DescribeOne(const conclavepb::ConfigurationRollbackRequest& request, AuditRecord& record) {
  DescribeConfiguration(request.dry_run() ? "get" : "put", request.name(), record);
  if (request.dry_run()) record.Text(AuditField::kAction, "dry-run");
  if (request.version() != 0) record.Text(AuditField::kVersion, std::to_string(request.version()));
}
void DescribeOne(const conclavepb::ConfigurationResumeRequest& request, AuditRecord& record) {
  record.Keys("put", KeySpan::Of(request.key_prefix() + "config/" + request.name(), {}));
  if (request.force()) record.Text(AuditField::kAction, "force");
  if (request.version() != 0) record.Text(AuditField::kVersion, std::to_string(request.version()));
}
void DescribeOne(const conclavepb::ConfigurationRolloutStatusRequest& request,
                 AuditRecord& record) {
  DescribeConfiguration("get", request.name(), record);
}

void DescribePublish(const conclavepb::ConfigurationPublishRequest& request, bool rejected,
                     AuditRecord& record) {
  constexpr size_t kRejectedKeysMax = 16;
  std::map<std::string, const std::string*> values;  // by key; null for a deletion
  for (const auto& [name, text] : request.texts()) values["config/" + name] = &text;
  for (const auto& [name, text] : request.schemas()) values["config.schema/" + name] = &text;
  for (const auto& [name, text] : request.formats()) values["config.format/" + name] = &text;
  for (const std::string& name : request.delete_texts()) values["config/" + name];
  for (const std::string& name : request.delete_schemas()) values["config.schema/" + name];
  size_t listed = 0;
  for (const auto& [key, value] : values) {
    if (rejected && listed == kRejectedKeysMax) break;
    ++listed;
    const char* const write = value != nullptr ? "put" : "delete";
    record.Keys(request.dry_run() ? "get" : write, KeySpan::Of(key, {}));
    if (value != nullptr && !request.dry_run()) record.Value(*value);
  }
  if (listed < values.size()) record.Number(AuditField::kMoreKeys, values.size() - listed);
  if (request.dry_run()) {
    record.Text(AuditField::kAction, "dry-run");
  } else if (request.emergency() || request.has_rollout()) {
    record.Text(AuditField::kAction, request.emergency() ? "emergency" : "rollout");
  }
}

// A URL may hold a password as well: such ones are left out.
template <typename Urls>
void DescribeUrls(const Urls& urls, AuditRecord& record) {
  std::string text;
  for (const std::string& url : urls) {
    if (url.find('@') == std::string::npos) text += (text.empty() ? "" : ",") + url;
  }
  record.Text(AuditField::kPeerUrls, text);
}

void DescribeOne(const etcdserverpb::MemberAddRequest& request, AuditRecord& record) {
  DescribeUrls(request.peerurls(), record);
}
void DescribeOne(const etcdserverpb::MemberUpdateRequest& request, AuditRecord& record) {
  record.Number(AuditField::kMember, request.id());
  DescribeUrls(request.peerurls(), record);
}
void DescribeOne(const etcdserverpb::MemberRemoveRequest& request, AuditRecord& record) {
  record.Number(AuditField::kMember, request.id());
}
void DescribeOne(const etcdserverpb::MemberPromoteRequest& request, AuditRecord& record) {
  record.Number(AuditField::kMember, request.id());
}

void DescribeOne(const etcdserverpb::AlarmRequest& request, AuditRecord& record) {
  record.Text(AuditField::kAction, etcdserverpb::AlarmRequest::AlarmAction_Name(request.action()));
  record.Text(AuditField::kAlarm, etcdserverpb::AlarmType_Name(request.alarm()));
  if (request.memberid() != 0) record.Number(AuditField::kMember, request.memberid());
}
void DescribeOne(const etcdserverpb::MoveLeaderRequest& request, AuditRecord& record) {
  record.Number(AuditField::kMember, request.targetid());
}
void DescribeOne(const etcdserverpb::DowngradeRequest& request, AuditRecord& record) {
  record.Text(AuditField::kAction,
              etcdserverpb::DowngradeRequest::DowngradeAction_Name(request.action()));
  record.Text(AuditField::kVersion, request.version());
}

void DescribeOne(const etcdserverpb::AuthenticateRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
}
void DescribeOne(const etcdserverpb::AuthUserAddRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
}
void DescribeOne(const etcdserverpb::AuthUserGetRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
}
void DescribeOne(const etcdserverpb::AuthUserDeleteRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
}
void DescribeOne(const etcdserverpb::AuthUserChangePasswordRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
}
void DescribeOne(const etcdserverpb::AuthUserGrantRoleRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.user());
  record.Text(AuditField::kTargetRole, request.role());
}
void DescribeOne(const etcdserverpb::AuthUserRevokeRoleRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetUser, request.name());
  record.Text(AuditField::kTargetRole, request.role());
}
void DescribeOne(const etcdserverpb::AuthRoleAddRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetRole, request.name());
}
void DescribeOne(const etcdserverpb::AuthRoleGetRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetRole, request.role());
}
void DescribeOne(const etcdserverpb::AuthRoleDeleteRequest& request, AuditRecord& record) {
  record.Text(AuditField::kTargetRole, request.role());
}
void DescribeOne(const etcdserverpb::AuthRoleGrantPermissionRequest& request, AuditRecord& record) {
  const authpb::Permission& permission = request.perm();
  record.Text(AuditField::kTargetRole, request.name());
  record.Text(AuditField::kAction, authpb::Permission::Type_Name(permission.permtype()));
  record.Keys("grant", KeySpan::Of(permission.key(), permission.range_end()));
}
void DescribeOne(const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                 AuditRecord& record) {
  record.Text(AuditField::kTargetRole, request.role());
  record.Keys("revoke", KeySpan::Of(request.key(), request.range_end()));
}

using Describer = void (*)(const Message& request, AuditRecord& record);
using Describers = absl::flat_hash_map<const Descriptor*, Describer>;

template <typename... Requests>
Describers DescribersOf() {
  return {{Requests::descriptor(), [](const Message& request, AuditRecord& record) {
             // nullptr if it was made without the generated code.
             const auto* one = google::protobuf::DynamicCastToGenerated<Requests>(&request);
             if (one != nullptr) DescribeOne(*one, record);
           }}...};
}

Describers AllDescribers() {
  using namespace etcdserverpb;  // NOLINT(google-build-using-namespace): a list of its messages
  return DescribersOf<
      RangeRequest, PutRequest, DeleteRangeRequest, CompactionRequest, WatchRequest,
      LeaseGrantRequest, LeaseRevokeRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
      v3lockpb::LockRequest, v3lockpb::UnlockRequest, v3electionpb::CampaignRequest,
      v3electionpb::ProclaimRequest, v3electionpb::ResignRequest, v3electionpb::LeaderRequest,
      MemberAddRequest, MemberUpdateRequest, MemberRemoveRequest, MemberPromoteRequest,
      AlarmRequest, MoveLeaderRequest, DowngradeRequest, AuthenticateRequest, AuthUserAddRequest,
      AuthUserGetRequest, AuthUserDeleteRequest, AuthUserChangePasswordRequest,
      AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, AuthRoleAddRequest, AuthRoleGetRequest,
      AuthRoleDeleteRequest, AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest,
      conclavepb::UsageRequest, conclavepb::ZnodeRequest, conclavepb::FlagsEvaluateRequest,
      conclavepb::ConfigurationGetRequest, conclavepb::ConfigurationHistoryRequest,
      conclavepb::ConfigurationInstancesRequest, conclavepb::ConfigurationListRequest,
      conclavepb::ConfigurationRollbackRequest, conclavepb::ConfigurationResumeRequest,
      conclavepb::ConfigurationRolloutStatusRequest, conclavepb::RaiseRevisionRequest>();
}

}  // namespace

void DescribeRequest(const Message& request, AuditRecord& record, const AuditResult* result,
                     bool rejected) {
  static const auto* const describers = new Describers(AllDescribers());
  const auto found = describers->find(request.GetDescriptor());
  if (found != describers->end()) found->second(request, record);
  const auto* const txn = dynamic_cast<const etcdserverpb::TxnRequest*>(&request);
  if (txn != nullptr) DescribeTransaction(*txn, result, rejected, record);
  const auto* const publish =
      dynamic_cast<const conclavepb::ConfigurationPublishRequest*>(&request);
  if (publish != nullptr) DescribePublish(*publish, rejected, record);
  if (result == nullptr) return;
  if (txn == nullptr && !result->deleted.empty()) {
    record.Number(AuditField::kDeleted, result->deleted.front());
  }
  // A request that chose its lease's ID has named it above.
  const auto* const grant = dynamic_cast<const etcdserverpb::LeaseGrantRequest*>(&request);
  if (grant != nullptr && grant->id() == 0 && result->lease) {
    record.Number(AuditField::kLease, *result->lease);
  }
  if (result->member) record.Number(AuditField::kMember, *result->member);
  if (result->revision) record.Number(AuditField::kRevision, *result->revision);
}

bool HoldsPassword(const Message& request) {
  const Descriptor* const type = request.GetDescriptor();
  return type == etcdserverpb::AuthenticateRequest::descriptor() ||
         type == etcdserverpb::AuthUserAddRequest::descriptor() ||
         type == etcdserverpb::AuthUserChangePasswordRequest::descriptor();
}

}  // namespace conclave::server
