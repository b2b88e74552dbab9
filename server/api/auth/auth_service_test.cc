// What the Auth service lets into the log. Who may call it is tested in admission_test.cc.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/errors.h"
#include "kvstore/request_identity.h"
#include "kvstore/testing/deep_field.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

TEST(AuthServiceTest, AnImportedHashMustBeText) {
  TestApi api;
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("ada");
  add.set_password("old");
  ASSERT_TRUE(api.StatusOf("/etcdserverpb.Auth/UserAdd", add).ok());
  const auto change_to = [&api](const char* hash) {
    etcdserverpb::AuthUserChangePasswordRequest change;
    change.set_name("ada");
    change.set_hashedpassword(absl::Base64Escape(hash));
    return api.StatusOf("/etcdserverpb.Auth/UserChangePassword", change);
  };
  kv::Store& store = api.cluster().store(0);
  const uint64_t applied = store.applied_index();
  EXPECT_TRUE(absl::IsInvalidArgument(change_to("\xff")));
  EXPECT_EQ(store.applied_index(), applied);
  EXPECT_TRUE(change_to("cheap:new").ok());
  EXPECT_EQ(store.auth().FindUser("ada")->user().password(), "cheap:new");
}

TEST(AuthServiceTest, NamesMustFitIntoASnapshot) {
  TestApi api;
  const auto add = [&api](size_t bytes, char letter, absl::StatusCode expected) {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(std::string(bytes, letter));
    user.set_password("secret");
    EXPECT_EQ(api.StatusOf("/etcdserverpb.Auth/UserAdd", user).code(), expected);
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(user.name());
    EXPECT_EQ(api.StatusOf("/etcdserverpb.Auth/RoleAdd", role).code(), expected);
  };
  add(32'769, 'a', absl::StatusCode::kInvalidArgument);
  for (char letter = 'a'; letter <= 'z'; ++letter) add(32'768, letter, absl::StatusCode::kOk);
  EXPECT_EQ(api.StatusOf("/etcdserverpb.Maintenance/Snapshot", etcdserverpb::SnapshotRequest()),
            absl::OkStatus());
}

TEST(AuthServiceTest, UnknownFieldsAreNotStored) {
  TestApi api;
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("ada");
  add.mutable_options()->set_no_password(true);
  const std::string known = add.options().SerializeAsString();
  kv::AddDeepField(*add.mutable_options());
  ASSERT_TRUE(api.StatusOf("/etcdserverpb.Auth/UserAdd", add).ok());
  EXPECT_EQ(api.cluster().store(0).auth().FindUser("ada")->user().options().SerializeAsString(),
            known);
}

TEST(AuthServiceTest, AUserWithoutAPasswordCannotBeGivenOne) {
  TestApi api;
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("web");
  add.mutable_options()->set_no_password(true);
  ASSERT_TRUE(api.StatusOf("/etcdserverpb.Auth/UserAdd", add).ok());
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("web");
  const auto send = [&] { return api.StatusOf("/etcdserverpb.Auth/UserChangePassword", change); };
  EXPECT_EQ(send(), absl::OkStatus()) << "asks for no password";
  change.set_hashedpassword(absl::Base64Escape("cheap:new"));
  EXPECT_TRUE(absl::IsFailedPrecondition(send()));
  change.clear_hashedpassword();
  change.set_password("new");
  EXPECT_TRUE(absl::IsFailedPrecondition(send()));
}

TEST(AuthServiceTest, AFailedEnableDoesNotUpgradeTheStore) {
  TestApi api;
  etcdserverpb::AuthRoleAddRequest add;
  add.set_name("r");
  ASSERT_TRUE(api.StatusOf("/etcdserverpb.Auth/RoleAdd", add).ok());
  EXPECT_EQ(api.StatusOf("/etcdserverpb.Auth/AuthEnable", etcdserverpb::AuthEnableRequest()),
            kv::ErrRootUserMissing());
  EXPECT_FALSE(api.cluster().store(0).auth().upgraded());
}

// The parameter says whether the store has format 9.
class RestoredPermissionsTest : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(Formats, RestoredPermissionsTest, testing::Bool());

TEST_P(RestoredPermissionsTest, GrantAndRevocationAffectAllOfARange) {
  TestApi api;
  kv::AuthBackup backup;
  authpb::Role& role = backup.roles.emplace_back();
  role.set_name("r");
  for (const char* key : {"a", "a", "a", "b", "b", "b", "c", "c"}) {
    authpb::Permission& permission = *role.add_keypermission();
    permission.set_key(key);
    permission.set_permtype(authpb::Permission::READWRITE);
  }
  kv::AuthStore& auth = api.cluster().store(0).auth();
  kv::WriteBatch unused;
  backup.revision = 5;
  auth.Restore(backup, unused);
  if (GetParam()) auth.Upgrade(unused);

  etcdserverpb::AuthRoleRevokePermissionRequest revoke;
  revoke.set_role("r");
  revoke.set_key("a");
  EXPECT_TRUE(api.StatusOf("/etcdserverpb.Auth/RoleRevokePermission", revoke).ok());
  EXPECT_EQ(auth.CountPermissions("r", "a", ""), 0);

  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("r");
  grant.mutable_perm()->set_key("b");
  grant.mutable_perm()->set_permtype(authpb::Permission::READ);
  const uint64_t before = auth.revision();
  EXPECT_TRUE(api.StatusOf("/etcdserverpb.Auth/RoleGrantPermission", grant).ok());
  EXPECT_EQ(auth.revision() - before, GetParam() ? 1 : 3) << "format 9 takes one atomic step";
  EXPECT_EQ(auth.CountPermissions("r", "b", ""), 1);
  EXPECT_EQ(auth.FindRole("r")->keypermission(0).permtype(), authpb::Permission::READ);

  grant.mutable_perm()->set_key("c");
  grant.mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(7));
  EXPECT_EQ(api.StatusOf("/etcdserverpb.Auth/RoleGrantPermission", grant),
            kv::ErrInvalidAuthManagement());
  EXPECT_EQ(auth.CountPermissions("r", "c", ""), 2);
}

// Three members, and the users root and ada, who both have the role root and the password "right".
class LoginTest : public testing::Test {
 protected:
  using Metadata = TestApi::Metadata;
  using Calls = std::vector<std::shared_ptr<FakeCall>>;

  void SetUp() override {
    for (const char* name : {"root", "ada"}) {
      etcdserverpb::AuthUserAddRequest add;
      add.set_name(name);
      add.set_password("right");
      ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Auth/UserAdd", add).ok());
      etcdserverpb::AuthUserGrantRoleRequest grant;
      grant.set_user(name);
      grant.set_role("root");
      ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Auth/UserGrantRole", grant).ok());
    }
  }
  void EnableAuth() {
    ASSERT_TRUE(
        api_.StatusOf("/etcdserverpb.Auth/AuthEnable", etcdserverpb::AuthEnableRequest()).ok());
    api_.Run(Milliseconds(200));  // until all have applied it
  }
  std::shared_ptr<FakeCall> StartLogin(size_t member, const std::string& password,
                                       const std::string& user = "ada", Metadata metadata = {}) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(user);
    request.set_password(password);
    return api_.Start(member, "/etcdserverpb.Auth/Authenticate", request.SerializeAsString(),
                      std::move(metadata));
  }
  absl::Status Await(FakeCall& call) {
    for (int step = 0; step < 10'000 && !call.status(); ++step) api_.Run(Milliseconds(1));
    return call.status().value();
  }
  Metadata AwaitToken(FakeCall& login) {
    EXPECT_EQ(Await(login), absl::OkStatus());
    return {{"token", login.TakeSent<etcdserverpb::AuthenticateResponse>().at(0).token()}};
  }
  absl::Status StatusAt(size_t member, const Metadata& token) {
    return api_.StatusOf("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest(), member,
                         token);
  }
  // Returns a follower that is cut off and has just lost its leader.
  size_t IsolateFollower() {
    const size_t member = api_.follower();
    api_.cluster().Isolate(member);
    const Node& node = api_.cluster().node(member);
    for (int step = 0; step < 10'000 && node.role().leader != raft::kNoNode; ++step) {
      api_.Run(Milliseconds(1));
    }
    return member;
  }
  // Puts under one and the same request id after a new login, or as nobody if `user` is empty.
  // Returns the revision.
  absl::StatusOr<int64_t> PutOnce(const std::string& user, const std::string& value,
                                  size_t member = 0) {
    Metadata metadata = user.empty() ? Metadata() : AwaitToken(*StartLogin(member, "right", user));
    metadata["conclave-request-id"] = "an-id-that-both-use";
    etcdserverpb::PutRequest put;
    put.set_key("key");
    put.set_value(value);
    const auto response =
        api_.Ask<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", put, member, metadata);
    if (!response.ok()) return response.status();
    return response->header().revision();
  }

  TestApi api_{3};
};

TEST_F(LoginTest, IdenticalLoginsShareOneCheck) {
  EnableAuth();
  Calls right;
  Calls wrong;
  for (int i = 0; i < 2000; ++i) {
    right.push_back(StartLogin(0, "right"));
    wrong.push_back(StartLogin(0, "wrong"));
  }
  const auto stranger = StartLogin(0, "right", "stranger");
  for (const auto& call : right) ASSERT_EQ(Await(*call), absl::OkStatus());
  for (const auto& call : wrong) ASSERT_EQ(Await(*call), kv::ErrAuthFailed());
  EXPECT_EQ(Await(*stranger), kv::ErrAuthFailed());
  EXPECT_TRUE(StatusAt(1, AwaitToken(*right.back())).ok());
}

TEST_F(LoginTest, AFullQueueDoesNotRevealThatAGuessEqualsAPendingLogin) {
  EnableAuth();
  const auto pending = StartLogin(0, "right");
  Calls guesses;
  for (int i = 0; i < 17; ++i) guesses.push_back(StartLogin(0, "guess" + std::to_string(i)));
  const auto lucky = StartLogin(0, "right");
  EXPECT_EQ(Await(*pending), absl::OkStatus());
  EXPECT_EQ(Await(*guesses[15]), kv::ErrAuthFailed());
  EXPECT_EQ(Await(*guesses[16]), kv::ErrTooManyRequests());
  EXPECT_EQ(Await(*lucky), kv::ErrTooManyRequests());
}

TEST_F(LoginTest, APasswordChangeDuringASharedCheckCounts) {
  EnableAuth();
  const size_t member = IsolateFollower();  // where a login begins its check at once
  api_.Run(Seconds(5));
  const Calls before = {StartLogin(member, "right"), StartLogin(member, "right")};
  const auto early = StartLogin(member, "new");
  conclavepb::AuthChange change;
  change.mutable_user_change_password()->set_name("ada");
  change.mutable_user_change_password()->set_hashedpassword("cheap:new");
  kv::WriteBatch unused;
  ASSERT_TRUE(api_.cluster().store(member).auth().Apply(change, 0, unused, nullptr).ok());
  const auto after = StartLogin(member, "new");
  for (const auto& call : before) EXPECT_EQ(Await(*call), kv::ErrAuthFailed());
  EXPECT_EQ(Await(*early), kv::ErrAuthFailed());
  EXPECT_EQ(Await(*after), absl::OkStatus());
}

TEST_F(LoginTest, AMemberWithoutAQuorumServesStatusAndSnapshotButNoStaleWriteOrRead) {
  EnableAuth();
  const size_t member = IsolateFollower();
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("ada");
  change.set_password("new");
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Auth/UserChangePassword", change, api_.leader(),
                            {{FakeCall::kCertificate, "root"}})
                  .ok());
  EXPECT_EQ(Await(*StartLogin(member, "wrong")), kv::ErrAuthFailed());
  EXPECT_EQ(Await(*StartLogin(member, "right", "ada", {{"hasleader", "true"}})), kv::ErrNoLeader());
  const Metadata stale = AwaitToken(*StartLogin(member, "right"));
  EXPECT_EQ(StatusAt(member, stale), absl::OkStatus());
  EXPECT_EQ(api_.StatusOf("/etcdserverpb.Maintenance/Snapshot", etcdserverpb::SnapshotRequest(),
                          member, stale),
            absl::OkStatus());
  EXPECT_EQ(StatusAt(api_.leader(), stale), kv::ErrInvalidAuthToken());

  etcdserverpb::PutRequest put;
  put.set_key("key");
  etcdserverpb::RangeRequest get;
  get.set_key("key");
  const auto write = api_.Start(member, "/etcdserverpb.KV/Put", put.SerializeAsString(), stale);
  const auto read = api_.Start(member, "/etcdserverpb.KV/Range", get.SerializeAsString(), stale);
  api_.cluster().Heal();
  EXPECT_EQ(Await(*write), kv::ErrAuthOldRevision());
  EXPECT_EQ(Await(*read), kv::ErrInvalidAuthToken());
}

TEST_F(LoginTest, ALoginDuringAShortOutageGetsATokenForAllMembers) {
  EnableAuth();
  const auto login = StartLogin(IsolateFollower(), "right");
  api_.cluster().Heal();
  EXPECT_EQ(StatusAt(api_.leader(), AwaitToken(*login)), absl::OkStatus());
}

TEST_F(LoginTest, RequestIdsAreScopedToTheUserAndSurviveANewLogin) {
  EnableAuth();
  EXPECT_EQ(PutOnce("root", "1").value(), 2);
  EXPECT_EQ(PutOnce("ada", "1").value(), 3);
  EXPECT_EQ(PutOnce("root", "1", 1).value(), 2);
  EXPECT_EQ(PutOnce("ada", "1", 2).value(), 3);
  EXPECT_EQ(PutOnce("root", "2").status(), kv::ErrRequestIdReused());
  EXPECT_EQ(PutOnce("ada", "2").status(), kv::ErrRequestIdReused());
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Auth/AuthDisable", etcdserverpb::AuthDisableRequest(), 0,
                            {{FakeCall::kCertificate, "root"}})
                  .ok());
  EXPECT_EQ(PutOnce("", "1").value(), 2);
}

TEST_F(LoginTest, RequestIdsAreScopedOnlyOnceEveryMemberSupportsIt) {
  const auto fail_with = [this](const absl::Status& status) {
    for (size_t i = 0; i < 3; ++i) api_.member(i).peers().set_failure(status);
  };
  fail_with(absl::UnimplementedError("an earlier release"));
  EnableAuth();
  api_.Run(Seconds(5));
  EXPECT_FALSE(api_.cluster().store(0).auth().upgraded());
  EXPECT_EQ(PutOnce("root", "1").value(), 2);
  fail_with(absl::OkStatus());
  api_.Run(Seconds(2));
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(api_.cluster().store(i).auth().upgraded());
  EXPECT_EQ(PutOnce("root", "1", 1).value(), 2) << "a retry across the upgrade";
}

}  // namespace
}  // namespace conclave::server
