// Who may call what: every method, called by everybody, against the table of
// etcd-v3-security.md section 3 written down once more.
#include "server/api/common/admission.h"

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::AlarmRequest;
using Metadata = TestApi::Metadata;

// What an answer says of the caller.
enum class Verdict { kAllowed, kDenied, kNobody, kBadToken, kNoSuchUser };

Verdict VerdictOf(const absl::Status& status) {
  // By the text alone, which is all that the Lock and Election services tell.
  const auto is = [&](const absl::Status& error) { return MessageOf(status) == MessageOf(error); };
  if (is(kv::ErrPermissionDenied())) return Verdict::kDenied;
  if (is(kv::ErrUserNameEmpty())) return Verdict::kNobody;
  if (is(kv::ErrInvalidAuthToken())) return Verdict::kBadToken;
  if (is(kv::ErrUserNotFound())) return Verdict::kNoSuchUser;
  return Verdict::kAllowed;  // whatever else came of it
}

// ---- The oracle. ----

// A caller, by what it may do.
struct Caller {
  std::string name;
  Metadata metadata;
  Verdict known = Verdict::kAllowed;  // or why it is nobody
  bool root = false;
  bool reads_b = false;
  bool writes_a = false;
  bool is_user = true;  // of the store; a certificate may name others
};

// What a method needs, in the words of the reference.
enum class Needs { kNothing, kToken, kUser, kReadB, kWriteA, kReadBWriteA, kOtherKeys, kRoot };

Verdict Expected(const Caller& caller, Needs needs) {
  if (needs == Needs::kNothing) return Verdict::kAllowed;
  if (caller.known == Verdict::kBadToken) return Verdict::kBadToken;
  if (needs == Needs::kToken) return Verdict::kAllowed;
  if (caller.known == Verdict::kNobody) return Verdict::kNobody;
  if (caller.root || needs == Needs::kUser) return Verdict::kAllowed;
  if (needs == Needs::kRoot) {
    if (caller.name.empty()) return Verdict::kNobody;
    return caller.is_user ? Verdict::kDenied : Verdict::kNoSuchUser;
  }
  if (needs == Needs::kOtherKeys) return Verdict::kDenied;
  const bool reads = needs == Needs::kWriteA || caller.reads_b;
  const bool writes = needs == Needs::kReadB || caller.writes_a;
  return reads && writes ? Verdict::kAllowed : Verdict::kDenied;
}

// ---- The methods, each with a request that changes nothing others rely on. ----

struct Question {
  std::string path;
  Needs needs;
  std::string request;
};

template <typename Request>
Question Of(std::string path, Needs needs, const std::function<void(Request&)>& fill = {}) {
  Request request;
  if (fill) fill(request);
  return {"/etcdserverpb." + std::move(path), needs, request.SerializeAsString()};
}

std::vector<Question> KeyMethods() {
  using etcdserverpb::DeleteRangeRequest;
  using etcdserverpb::PutRequest;
  using etcdserverpb::RangeRequest;
  using etcdserverpb::TxnRequest;
  return {
      Of<RangeRequest>("KV/Range", Needs::kReadB, [](auto& get) { get.set_key("b"); }),
      Of<RangeRequest>("KV/Range", Needs::kReadB,
                       [](auto& get) {
                         get.set_key("b");
                         get.set_serializable(true);
                       }),
      Of<RangeRequest>("KV/RangeStream", Needs::kReadB, [](auto& get) { get.set_key("b"); }),
      Of<PutRequest>("KV/Put", Needs::kWriteA, [](auto& put) { put.set_key("a"); }),
      Of<DeleteRangeRequest>("KV/DeleteRange", Needs::kWriteA, [](auto& del) { del.set_key("a"); }),
      Of<TxnRequest>("KV/Txn", Needs::kReadBWriteA,
                     [](auto& txn) {
                       txn.add_compare()->set_key("b");
                       txn.add_failure()->mutable_request_put()->set_key("a");
                     }),
      Of<etcdserverpb::CompactionRequest>("KV/Compact", Needs::kRoot),
      Of<etcdserverpb::LeaseGrantRequest>("Lease/LeaseGrant", Needs::kUser,
                                          [](auto& grant) { grant.set_ttl(100); }),
      Of<etcdserverpb::LeaseRevokeRequest>("Lease/LeaseRevoke", Needs::kUser),
      Of<etcdserverpb::LeaseTimeToLiveRequest>("Lease/LeaseTimeToLive", Needs::kUser),
      Of<etcdserverpb::LeaseLeasesRequest>("Lease/LeaseLeases", Needs::kUser),
  };
}

// Of a lock that nobody but root may take, under a lease that there is not.
std::vector<Question> QueueMethods() {
  v3lockpb::LockRequest lock;
  lock.set_name("a");
  lock.set_lease(77);
  v3lockpb::UnlockRequest unlock;
  unlock.set_key("a");
  v3electionpb::CampaignRequest campaign;
  campaign.set_name("a");
  campaign.set_lease(77);
  v3electionpb::ProclaimRequest proclaim;
  proclaim.mutable_leader()->set_key("a");
  v3electionpb::ResignRequest resign;
  resign.mutable_leader()->set_key("a");
  v3electionpb::LeaderRequest leader;
  leader.set_name("b");
  return {
      {"/v3lockpb.Lock/Lock", Needs::kOtherKeys, lock.SerializeAsString()},
      {"/v3lockpb.Lock/Unlock", Needs::kWriteA, unlock.SerializeAsString()},
      {"/v3electionpb.Election/Campaign", Needs::kOtherKeys, campaign.SerializeAsString()},
      {"/v3electionpb.Election/Proclaim", Needs::kOtherKeys, proclaim.SerializeAsString()},
      {"/v3electionpb.Election/Resign", Needs::kOtherKeys, resign.SerializeAsString()},
      {"/v3electionpb.Election/Leader", Needs::kOtherKeys, leader.SerializeAsString()},
  };
}

std::vector<Question> ClusterMethods() {
  const auto all = [](AlarmRequest& alarm) { alarm.set_action(AlarmRequest::DEACTIVATE); };
  return {
      Of<etcdserverpb::MemberListRequest>("Cluster/MemberList", Needs::kUser),
      Of<etcdserverpb::MemberAddRequest>("Cluster/MemberAdd", Needs::kRoot),
      Of<etcdserverpb::MemberRemoveRequest>("Cluster/MemberRemove", Needs::kRoot),
      Of<etcdserverpb::MemberUpdateRequest>("Cluster/MemberUpdate", Needs::kRoot),
      Of<etcdserverpb::MemberPromoteRequest>("Cluster/MemberPromote", Needs::kRoot),
      Of<etcdserverpb::StatusRequest>("Maintenance/Status", Needs::kUser),
      {"/conclavepb.Backup/Checkpoint", Needs::kRoot, ""},
      {"/conclavepb.Flags/Evaluate", Needs::kUser, ""},
      {"/conclavepb.Diagnosis/Get", Needs::kUser, ""},
      {"/conclavepb.Usage/Get", Needs::kOtherKeys, ""},
      {"/conclavepb.Znodes/Get", Needs::kOtherKeys, ""},
      {"/conclavepb.Znodes/Sessions", Needs::kOtherKeys, ""},
      {"/conclavepb.Members/Status", Needs::kUser, ""},
      {"/conclavepb.Roster/Get", Needs::kUser, ""},
      {"/conclavepb.Roster/Resize", Needs::kRoot, ""},
      {"/conclavepb.Revision/Raise", Needs::kRoot, ""},
      {"/conclavepb.Configuration/Check", Needs::kUser, ""},
      {"/conclavepb.Configuration/Edit", Needs::kUser, ""},
      {"/conclavepb.Configuration/Flags", Needs::kUser, ""},
      {"/conclavepb.Configuration/Get", Needs::kUser, ""},
      {"/conclavepb.Configuration/History", Needs::kUser, ""},
      {"/conclavepb.Configuration/Instances", Needs::kUser, ""},
      {"/conclavepb.Configuration/Mask", Needs::kUser, ""},
      {"/conclavepb.Configuration/Publish", Needs::kUser, ""},
      {"/conclavepb.Configuration/Rollback", Needs::kUser, ""},
      {"/conclavepb.Configuration/Unmask", Needs::kUser, ""},
      {"/conclavepb.Rollouts/Resume", Needs::kUser, ""},
      {"/conclavepb.Rollouts/Status", Needs::kUser, ""},
      {"/conclavepb.Caller/Get", Needs::kToken, ""},
      Of<AlarmRequest>("Maintenance/Alarm", Needs::kUser),
      Of<AlarmRequest>("Maintenance/Alarm", Needs::kRoot, all),
      Of<etcdserverpb::DefragmentRequest>("Maintenance/Defragment", Needs::kRoot),
      Of<etcdserverpb::HashRequest>("Maintenance/Hash", Needs::kRoot),
      Of<etcdserverpb::HashKVRequest>("Maintenance/HashKV", Needs::kRoot),
      Of<etcdserverpb::MoveLeaderRequest>("Maintenance/MoveLeader", Needs::kRoot),
      Of<etcdserverpb::DowngradeRequest>("Maintenance/Downgrade", Needs::kRoot),
      Of<etcdserverpb::SnapshotRequest>("Maintenance/Snapshot", Needs::kRoot),
  };
}

// Those that change something are refused for another reason even if they are allowed.
std::vector<Question> UserMethods() {
  const auto idle = [](auto& request) { request.set_user("idle"); };
  const auto root = [](auto& request) { request.set_name("root"); };
  return {
      Of<etcdserverpb::AuthenticateRequest>("Auth/Authenticate", Needs::kNothing),
      Of<etcdserverpb::AuthStatusRequest>("Auth/AuthStatus", Needs::kToken),
      Of<etcdserverpb::AuthEnableRequest>("Auth/AuthEnable", Needs::kRoot),
      Of<etcdserverpb::AuthUserAddRequest>("Auth/UserAdd", Needs::kRoot, root),
      Of<etcdserverpb::AuthUserGetRequest>("Auth/UserGet", Needs::kRoot, root),
      Of<etcdserverpb::AuthUserListRequest>("Auth/UserList", Needs::kRoot),
      Of<etcdserverpb::AuthUserDeleteRequest>("Auth/UserDelete", Needs::kRoot, root),
      Of<etcdserverpb::AuthUserChangePasswordRequest>(
          "Auth/UserChangePassword", Needs::kRoot, [](auto& change) { change.set_name("spare"); }),
      Of<etcdserverpb::AuthUserGrantRoleRequest>("Auth/UserGrantRole", Needs::kRoot, idle),
      Of<etcdserverpb::AuthUserRevokeRoleRequest>("Auth/UserRevokeRole", Needs::kRoot,
                                                  [](auto& revoke) { revoke.set_name("idle"); }),
      Of<etcdserverpb::AuthRoleAddRequest>("Auth/RoleAdd", Needs::kRoot,
                                           [](auto& role) { role.set_name("writer"); }),
      Of<etcdserverpb::AuthRoleGetRequest>("Auth/RoleGet", Needs::kRoot),
      Of<etcdserverpb::AuthRoleListRequest>("Auth/RoleList", Needs::kRoot),
      Of<etcdserverpb::AuthRoleDeleteRequest>("Auth/RoleDelete", Needs::kRoot),
      Of<etcdserverpb::AuthRoleGrantPermissionRequest>("Auth/RoleGrantPermission", Needs::kRoot),
      Of<etcdserverpb::AuthRoleRevokePermissionRequest>("Auth/RoleRevokePermission", Needs::kRoot),
  };
}

std::vector<Question> Methods() {
  std::vector<Question> all = KeyMethods();
  for (std::vector<Question> more : {QueueMethods(), ClusterMethods(), UserMethods()}) {
    std::move(more.begin(), more.end(), std::back_inserter(all));
  }
  return all;
}

// ---- The cluster that is asked. ----

class AdmissionTest : public testing::Test {
 protected:
  template <typename Request>
  absl::Status Auth(const std::string& method, const std::function<void(Request&)>& fill = {}) {
    Request request;
    if (fill) fill(request);
    return api_.StatusOf("/etcdserverpb.Auth/" + method, request, 0, admin_);
  }
  void AddUser(const std::string& name, const std::vector<std::string>& roles) {
    const auto add = [&](etcdserverpb::AuthUserAddRequest& request) {
      request.set_name(name);
      request.set_password(name);
    };
    ASSERT_TRUE(Auth<etcdserverpb::AuthUserAddRequest>("UserAdd", add).ok());
    for (const std::string& role : roles) ASSERT_TRUE(GrantRole(name, role).ok());
  }
  absl::Status GrantRole(const std::string& user, const std::string& role) {
    return Auth<etcdserverpb::AuthUserGrantRoleRequest>("UserGrantRole", [&](auto& request) {
      request.set_user(user);
      request.set_role(role);
    });
  }
  absl::Status Grant(const std::string& role, authpb::Permission::Type type,
                     const std::string& key) {
    return Auth<etcdserverpb::AuthRoleGrantPermissionRequest>(
        "RoleGrantPermission", [&](auto& request) {
          request.set_name(role);
          request.mutable_perm()->set_permtype(type);
          request.mutable_perm()->set_key(key);
        });
  }
  absl::Status Withdraw(const std::string& role, const std::string& key) {
    return Auth<etcdserverpb::AuthRoleRevokePermissionRequest>("RoleRevokePermission",
                                                               [&](auto& request) {
                                                                 request.set_role(role);
                                                                 request.set_key(key);
                                                               });
  }
  absl::Status DeleteUser(const std::string& name) {
    return Auth<etcdserverpb::AuthUserDeleteRequest>(
        "UserDelete", [&](auto& request) { request.set_name(name); });
  }
  absl::StatusOr<std::string> Token(const std::string& name, const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(password);
    auto response = api_.Ask<etcdserverpb::AuthenticateResponse>("/etcdserverpb.Auth/Authenticate",
                                                                 request, api_.follower());
    if (!response.ok()) return response.status();
    return response->token();
  }
  Metadata SignedIn(const std::string& name) { return {{"token", Token(name, name).value()}}; }

  void SetUpUsers() {
    for (const char* role : {"reader", "writer"}) {
      ASSERT_TRUE(Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", [&](auto& request) {
                    request.set_name(role);
                  }).ok());
    }
    ASSERT_TRUE(Grant("reader", authpb::Permission::READ, "b").ok());
    ASSERT_TRUE(Grant("writer", authpb::Permission::WRITE, "a").ok());
    AddUser("root", {"root"});
    AddUser("reader", {"reader"});
    AddUser("writer", {"writer"});
    AddUser("both", {"reader", "writer"});
    AddUser("second", {"root"});
    AddUser("idle", {});
    AddUser("spare", {});
    AddUser("gone", {"root"});
  }
  void Enable() {
    ASSERT_TRUE(Auth<etcdserverpb::AuthEnableRequest>("AuthEnable").ok());
    admin_ = SignedIn("root");
  }
  // Eleven of them.
  std::vector<Caller> Callers() {
    const Metadata gone = SignedIn("gone");
    EXPECT_TRUE(DeleteUser("gone").ok());
    return {
        {.name = "root", .metadata = admin_, .root = true},
        {.name = "second", .metadata = SignedIn("second"), .root = true},
        {.name = "reader", .metadata = SignedIn("reader"), .reads_b = true},
        {.name = "writer", .metadata = SignedIn("writer"), .writes_a = true},
        {.name = "both",
         .metadata = {{FakeCall::kCertificate, "both"}},
         .reads_b = true,
         .writes_a = true},
        {.name = "idle", .metadata = SignedIn("idle")},
        {.name = "stranger", .metadata = {{FakeCall::kCertificate, "stranger"}}, .is_user = false},
        {.name = "", .metadata = {{FakeCall::kCertificate, ""}}, .is_user = false},
        {.name = "nobody", .metadata = {}, .known = Verdict::kNobody},
        // Through the JSON gateway, where a certificate names no user.
        {.name = "gateway",
         .metadata = {{FakeCall::kCertificate, "root"}, {"grpcgateway-accept", ""}},
         .known = Verdict::kNobody},
        {.name = "gone", .metadata = gone, .known = Verdict::kBadToken},
    };
  }

  // Of a call that is over, or a stream that has begun.
  Verdict Ask(const Question& method, const Caller& caller, size_t member) {
    const auto call = api_.Start(member, method.path, method.request, caller.metadata);
    for (int step = 0; step < 10'000 && !call->status(); ++step) api_.Run(Milliseconds(1));
    EXPECT_TRUE(call->status().has_value()) << method.path;
    return VerdictOf(call->status().value_or(absl::OkStatus()));
  }

  TestApi api_{3};
  Metadata admin_;
};

TEST_F(AdmissionTest, EveryMethodOfTheProtosHasAPolicy) {
  const DispatchTable& table = api_.member(0).methods();
  size_t found = 0;
  for (const char* file :
       {"rpc", "diagnosis", "usage", "lock", "election", "health", "features", "member_status",
        "roster", "config_check", "flag_evaluation", "backup", "rollout", "revision"}) {
    const auto* const protos = google::protobuf::DescriptorPool::generated_pool()->FindFileByName(
        "kvstore/proto/" + std::string(file) + ".proto");
    ASSERT_NE(protos, nullptr) << file;
    for (int i = 0; i < protos->service_count(); ++i) {
      const auto* const service = protos->service(i);
      for (int j = 0; j < service->method_count(); ++j) {
        const std::string path =
            "/" + std::string(service->full_name()) + "/" + std::string(service->method(j)->name());
        const Method* method = table.Find(path);
        ASSERT_NE(method, nullptr) << path;
        EXPECT_TRUE(method->has_policy) << path;
        ++found;
      }
    }
  }
  EXPECT_EQ(found, table.All().size()) << "a method that no proto has";
}

TEST_F(AdmissionTest, EverybodyGetsWhatTheOracleExpects) {
  SetUpUsers();
  // While users are not asked for, anybody may do anything.
  const Caller nobody{.name = "nobody", .metadata = {{"token", "no token"}}};
  for (const Question& method : Methods()) {
    const bool changes_what_follows =
        method.path.ends_with("AuthEnable") || method.path.ends_with("UserDelete");
    if (changes_what_follows) continue;
    EXPECT_EQ(Ask(method, nobody, api_.leader()), Verdict::kAllowed) << method.path;
  }
  Enable();
  size_t asked = 0;
  for (const Caller& caller : Callers()) {
    for (const Question& method : Methods()) {
      for (const size_t member : {api_.leader(), api_.follower()}) {
        ASSERT_EQ(Ask(method, caller, member), Expected(caller, method.needs))
            << caller.name << " calls " << method.path << " at " << member;
        ++asked;
      }
    }
  }
  EXPECT_EQ(asked, 11 * 2 * Methods().size());
}

TEST_F(AdmissionTest, WhoWaitsForALockForLongIsKnownStill) {
  SetUpUsers();
  Enable();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(3600);
  v3lockpb::LockRequest request;
  request.set_name("a");
  std::vector<std::shared_ptr<FakeCall>> calls;
  for (const Metadata& who : {admin_, SignedIn("second")}) {
    const auto lease =
        api_.Ask<etcdserverpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", grant, 0, who);
    request.set_lease(lease->id());
    calls.push_back(api_.Start(0, "/v3lockpb.Lock/Lock", request.SerializeAsString(), who));
    api_.Run(Seconds(1));
  }
  EXPECT_EQ(calls[0]->status(), absl::OkStatus());
  api_.Run(Seconds(1000));
  EXPECT_FALSE(calls[1]->status().has_value());
  v3lockpb::UnlockRequest unlock;
  unlock.set_key(calls[0]->TakeSent<v3lockpb::LockResponse>().at(0).key());
  EXPECT_TRUE(api_.StatusOf("/v3lockpb.Lock/Unlock", unlock, 0, SignedIn("root")).ok());
  api_.Run(Seconds(1));
  EXPECT_EQ(calls[1]->status(), absl::OkStatus());
}

TEST_F(AdmissionTest, LocksAcceptATokenThatTheMemberHasNotAppliedYet) {
  SetUpUsers();
  Enable();
  const size_t late = 3 - api_.leader() - api_.follower();
  api_.cluster().Isolate(late);
  v3lockpb::UnlockRequest unlock;
  unlock.set_key("a/1");
  const auto call =
      api_.Start(late, "/v3lockpb.Lock/Unlock", unlock.SerializeAsString(), SignedIn("second"));
  api_.cluster().Heal();
  api_.Run(Seconds(3));
  EXPECT_EQ(call->status(), absl::OkStatus());
}

TEST_F(AdmissionTest, UsersMaySeeThemselvesAndTheirRoles) {
  SetUpUsers();
  Enable();
  const Metadata reader = SignedIn("reader");
  etcdserverpb::AuthUserGetRequest user;
  user.set_name("reader");
  EXPECT_TRUE(api_.StatusOf("/etcdserverpb.Auth/UserGet", user, 0, reader).ok());
  user.set_name("nobody");
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Auth/UserGet", user, 0, reader),
            kv::ErrPermissionDenied());
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Auth/UserGet", user, 0, admin_), kv::ErrUserNotFound());
  etcdserverpb::AuthRoleGetRequest role;
  role.set_role("reader");
  EXPECT_TRUE(api_.StatusOf("/etcdserverpb.Auth/RoleGet", role, 0, reader).ok());
  role.set_role("writer");
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Auth/RoleGet", role, 0, reader),
            kv::ErrPermissionDenied());
}

TEST_F(AdmissionTest, PasswordsAreCompared) {
  SetUpUsers();
  EXPECT_EQ(Token("root", "root").status(), kv::ErrAuthNotEnabled());
  Enable();
  EXPECT_EQ(Token("reader", "writer").status(), kv::ErrAuthFailed());
  EXPECT_EQ(Token("stranger", "stranger").status(), kv::ErrAuthFailed());
  EXPECT_TRUE(Token("reader", "reader").ok());
  const auto change = [](const std::string& password) {
    return [password](etcdserverpb::AuthUserChangePasswordRequest& request) {
      request.set_name("reader");
      request.set_password(password);
    };
  };
  using Change = etcdserverpb::AuthUserChangePasswordRequest;
  EXPECT_EQ(Auth<Change>("UserChangePassword", change(std::string(73, 'x'))),
            kv::ErrPasswordTooLong());
  ASSERT_TRUE(Auth<Change>("UserChangePassword", change("new")).ok());
  EXPECT_EQ(Token("reader", "reader").status(), kv::ErrAuthFailed());
  EXPECT_TRUE(Token("reader", "new").ok());
}

TEST_F(AdmissionTest, ALateMemberDoesNotRefuseWhatIsAllowedByNow) {
  SetUpUsers();
  Enable();
  const Metadata idle = SignedIn("idle");
  etcdserverpb::RangeRequest get;
  get.set_key("b");
  get.set_serializable(true);
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.KV/Range", get, 1, idle), kv::ErrPermissionDenied());
  // The followers apply it only when they hear of it, with the next message.
  ASSERT_TRUE(GrantRole("idle", "reader").ok());
  for (size_t member = 0; member < 3; ++member) {
    EXPECT_TRUE(api_.StatusOf("/etcdserverpb.KV/Range", get, member, idle).ok()) << member;
  }
}

// It may be allowed by now.
TEST_F(AdmissionTest, AMemberOnItsOwnSaysOnlyThatItIs) {
  SetUpUsers();
  Enable();
  const Metadata idle = SignedIn("idle");
  etcdserverpb::RangeRequest get;
  get.set_key("b");
  get.set_serializable(true);
  const size_t left = api_.leader();
  for (size_t member = 0; member < 3; ++member) {
    if (member != left) api_.Stop(member);
  }
  const absl::Status status = api_.StatusOf("/etcdserverpb.KV/Range", get, left, idle);
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

TEST_F(AdmissionTest, AWatchIsJudgedWhenItIsCreated) {
  SetUpUsers();
  Enable();
  const auto watch = api_.Start(0, "/etcdserverpb.Watch/Watch", {}, SignedIn("reader"));
  const auto create = [&](const std::string& key) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    watch->ReceiveMessage(request);
  };
  for (const char* key : {"b", "a", "b"}) create(key);
  api_.Run(Seconds(1));
  std::vector<std::string> answers;
  for (const auto& response : watch->TakeSent<etcdserverpb::WatchResponse>()) {
    answers.push_back(std::to_string(response.watch_id()) + response.cancel_reason());
  }
  EXPECT_THAT(answers, testing::ElementsAre("0",
                                            "-1rpc error: code = PermissionDenied desc = "
                                            "etcdserver: permission denied",
                                            "1"));
  ASSERT_TRUE(Withdraw("reader", "b").ok());
  etcdserverpb::PutRequest put;
  put.set_key("b");
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.KV/Put", put, 0, admin_).ok());
  api_.Run(Seconds(1));
  const auto last = watch->TakeSent<etcdserverpb::WatchResponse>();
  ASSERT_EQ(last.size(), 2);
  EXPECT_TRUE(last[0].canceled() && last[1].canceled());
}

TEST_F(AdmissionTest, ALateMemberCreatesNoWatchForWhoHasLostThePermission) {
  SetUpUsers();
  Enable();
  const size_t late = api_.leader() == 1 ? 2 : 1;  // the administrator asks 0
  const Metadata reader = SignedIn("reader");
  api_.cluster().Isolate(late);
  ASSERT_TRUE(Withdraw("reader", "b").ok());
  const auto watch = api_.Start(late, "/etcdserverpb.Watch/Watch", {}, reader);
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("b");
  watch->ReceiveMessage(request);
  api_.Run(Seconds(1));
  EXPECT_THAT(watch->sent(), testing::IsEmpty());
  api_.cluster().Heal();
  api_.Run(Seconds(5));
  const auto answers = watch->TakeSent<etcdserverpb::WatchResponse>();
  ASSERT_EQ(answers.size(), 1);
  EXPECT_TRUE(answers[0].canceled());
}

TEST_F(AdmissionTest, ALeaseIsRenewedByThoseWhoMayWriteItsKeys) {
  SetUpUsers();
  Enable();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(100);
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Lease/LeaseGrant", grant, 0, admin_).ok());
  const auto renew = [&](const std::string& user) {
    const auto call = api_.Start(0, "/etcdserverpb.Lease/LeaseKeepAlive", {}, SignedIn(user));
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(5);
    call->ReceiveMessage(request);
    api_.Run(Seconds(1));
    return call->status().value_or(absl::OkStatus());
  };
  EXPECT_TRUE(renew("idle").ok()) << "nothing hangs on it";
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_lease(5);
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.KV/Put", put, 0, admin_).ok());
  EXPECT_TRUE(renew("writer").ok());
  EXPECT_EQ(renew("idle"), kv::ErrPermissionDenied());

  // Whoever may not write what hangs on a lease can neither end it nor hang more on it.
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(5);
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Lease/LeaseRevoke", revoke, 0, SignedIn("idle")),
            kv::ErrPermissionDenied());
  put.set_key("c");
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.KV/Put", put, 0, admin_).ok());
  put.set_key("a");
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.KV/Put", put, 0, SignedIn("writer")),
            kv::ErrPermissionDenied());
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(), 0,
                          SignedIn("reader")),
            kv::ErrPermissionDenied());
}

TEST_F(AdmissionTest, UsersWaitUntilEveryMemberKnowsThem) {
  const auto add = [this] {
    return Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd",
                                                  [](auto& request) { request.set_name("r"); });
  };
  const uint64_t applied = api_.cluster().node(0).store().applied_index();
  api_.member(0).peers().set_failure(absl::UnimplementedError("no such call between members here"));
  EXPECT_EQ(add(), kv::ErrNotCapable());
  api_.member(0).peers().set_failure(kv::ErrNoLeader());
  EXPECT_TRUE(absl::IsUnavailable(add()));
  EXPECT_EQ(api_.cluster().node(0).store().applied_index(), applied) << "nothing was written";
  api_.member(0).peers().set_failure(absl::OkStatus());
  EXPECT_TRUE(add().ok());
  api_.member(0).peers().set_failure(kv::ErrNoLeader());
  EXPECT_EQ(add(), kv::ErrRoleExists()) << "nobody needs to be asked any more";
}

}  // namespace
}  // namespace conclave::server
