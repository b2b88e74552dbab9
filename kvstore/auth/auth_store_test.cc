// The rules of users, roles and permissions (etcd-v3-security.md sections 3 to 6).
#include "kvstore/auth/auth_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/engine/memory_engine.h"
#include "kvstore/errors.h"

namespace conclave::kv {
namespace {

using authpb::Permission;
using conclavepb::AuthChange;
using testing::ElementsAre;
using testing::IsEmpty;

class AuthStoreTest : public testing::Test, private SignInObserver {
 protected:
  AuthStoreTest() { auth_.SetObserver(this); }

  // Applies a change that `fill` makes.
  absl::Status Run(const std::function<void(AuthChange&)>& fill) {
    AuthChange change;
    fill(change);
    WriteBatch batch;
    absl::Status status = auth_.Apply(change, ++index_, batch, &token_);
    EXPECT_TRUE(status.ok() || batch.empty());
    if (!batch.empty()) engine_.Write(batch);
    return status;
  }
  absl::Status AddUser(const std::string& name) {
    return Run([&](AuthChange& change) {
      change.mutable_user_add()->set_name(name);
      change.mutable_user_add()->set_hashedpassword("hash of " + name);
    });
  }
  absl::Status DeleteUser(const std::string& name) {
    return Run([&](AuthChange& change) { change.mutable_user_delete()->set_name(name); });
  }
  absl::Status ChangePassword(const std::string& name) {
    return Run([&](AuthChange& change) {
      change.mutable_user_change_password()->set_name(name);
      change.mutable_user_change_password()->set_hashedpassword("another");
    });
  }
  absl::Status AddRole(const std::string& name) {
    return Run([&](AuthChange& change) { change.mutable_role_add()->set_name(name); });
  }
  absl::Status DeleteRole(const std::string& name) {
    return Run([&](AuthChange& change) { change.mutable_role_delete()->set_role(name); });
  }
  absl::Status GrantRole(const std::string& user, const std::string& role) {
    return Run([&](AuthChange& change) {
      change.mutable_user_grant_role()->set_user(user);
      change.mutable_user_grant_role()->set_role(role);
    });
  }
  absl::Status RevokeRole(const std::string& user, const std::string& role) {
    return Run([&](AuthChange& change) {
      change.mutable_user_revoke_role()->set_name(user);
      change.mutable_user_revoke_role()->set_role(role);
    });
  }
  absl::Status Grant(const std::string& role, Permission::Type type, const std::string& key,
                     const std::string& range_end = "") {
    return Run([&](AuthChange& change) {
      auto& grant = *change.mutable_role_grant_permission();
      grant.set_name(role);
      grant.mutable_perm()->set_permtype(type);
      grant.mutable_perm()->set_key(key);
      grant.mutable_perm()->set_range_end(range_end);
    });
  }
  absl::Status Revoke(const std::string& role, const std::string& key,
                      const std::string& range_end = "") {
    return Run([&](AuthChange& change) {
      change.mutable_role_revoke_permission()->set_role(role);
      change.mutable_role_revoke_permission()->set_key(key);
      change.mutable_role_revoke_permission()->set_range_end(range_end);
    });
  }
  absl::Status Enable() {
    return Run([](AuthChange& change) { change.mutable_enable(); });
  }
  absl::Status Disable() {
    return Run([](AuthChange& change) { change.mutable_disable(); });
  }
  absl::Status SignIn(const std::string& user, uint64_t revision) {
    return Run([&](AuthChange& change) {
      change.mutable_sign_in()->set_user(user);
      change.mutable_sign_in()->set_revision(revision);
      change.mutable_sign_in()->set_token_prefix("abc");
    });
  }
  // A root, an alice who may write a to c and read b, and all are asked who they are.
  void SetUp() override {
    for (const char* name : {"root", "alice"}) ASSERT_TRUE(AddUser(name).ok());
    ASSERT_TRUE(GrantRole("root", "root").ok());
    ASSERT_TRUE(AddRole("writer").ok());
    ASSERT_TRUE(Grant("writer", Permission::WRITE, "a", "c").ok());
    ASSERT_TRUE(Grant("writer", Permission::READ, "b").ok());
    ASSERT_TRUE(GrantRole("alice", "writer").ok());
    ASSERT_TRUE(Enable().ok());
  }

  Principal Of(std::string_view user) const { return {user, auth_.revision()}; }
  absl::Status Put(std::string_view user, const std::string& key, bool previous = false) const {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_prev_kv(previous);
    return auth_.CheckKeys(Of(user), KeysOf(request));
  }
  absl::Status Get(std::string_view user, const std::string& key) const {
    return auth_.CheckReads(Of(user), {key});
  }

  AuthStore auth_;
  MemoryEngine engine_;
  uint64_t index_ = 0;
  std::string token_;
  std::vector<std::string> told_;  // the observer

 private:
  void OnSignedIn(std::string_view token, std::string_view user) override {
    told_.push_back(std::string(user) + " has " + std::string(token));
  }
  void OnSignedOut(std::string_view user) override {
    told_.push_back(std::string(user) + " has none");
  }
  void OnAllSignedOut() override { told_.emplace_back("nobody has any"); }
};

bool AliceMayWrite(const AuthStore& auth, std::string_view key) {
  const UsedKeys put{.span = KeySpan::Of(key, {}), .use = KeyUse::kPut};
  return auth.CheckKeys({"alice", auth.revision()}, {.uses = {put}, .parents = {0}}).ok();
}

TEST_F(AuthStoreTest, JudgesKeysByAllRolesOfAUser) {
  EXPECT_TRUE(Put("alice", "a").ok());
  EXPECT_EQ(Put("alice", "c"), ErrPermissionDenied());
  EXPECT_TRUE(Get("alice", "b").ok());
  EXPECT_EQ(Get("alice", "a"), ErrPermissionDenied());
  EXPECT_EQ(Put("alice", "a", /*previous=*/true), ErrPermissionDenied());
  EXPECT_TRUE(Put("alice", "b", /*previous=*/true).ok());
  EXPECT_TRUE(Put("root", "z", /*previous=*/true).ok());
  EXPECT_EQ(Put("nobody", "a"), ErrPermissionDenied());
  EXPECT_EQ(auth_.CheckKeys({}, {}), ErrUserNameEmpty());
  EXPECT_TRUE(auth_.CheckKeys(Principal::Member(), {}).ok());
}

TEST_F(AuthStoreTest, JudgesBothBranchesOfATransactionAndThoseInsideIt) {
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("b");
  txn.add_success()->mutable_request_put()->set_key("a");
  EXPECT_TRUE(auth_.CheckKeys(Of("alice"), KeysOf(txn)).ok());
  etcdserverpb::TxnRequest& inner = *txn.add_failure()->mutable_request_txn();
  inner.add_success()->mutable_request_delete_range()->set_key("b");
  EXPECT_TRUE(auth_.CheckKeys(Of("alice"), KeysOf(txn)).ok());
  inner.add_failure()->mutable_request_range()->set_key("a");
  EXPECT_EQ(auth_.CheckKeys(Of("alice"), KeysOf(txn)), ErrPermissionDenied());
}

TEST_F(AuthStoreTest, RootMayDoWhatOthersMayNot) {
  EXPECT_TRUE(auth_.CheckRoot(Of("root")).ok());
  EXPECT_EQ(auth_.CheckRoot(Of("alice")), ErrPermissionDenied());
  EXPECT_EQ(auth_.CheckRoot(Of("nobody")), ErrUserNotFound());
  EXPECT_EQ(auth_.CheckRoot(Of("")), ErrUserNameEmpty());
  EXPECT_EQ(auth_.CheckRoot({}), ErrUserNameEmpty());
  ASSERT_TRUE(GrantRole("alice", "root").ok()) << "needs no role of that name";
  EXPECT_TRUE(auth_.CheckRoot(Of("alice")).ok());
}

TEST_F(AuthStoreTest, AskNobodyWhileOff) {
  ASSERT_TRUE(Disable().ok());
  EXPECT_TRUE(auth_.CheckRoot({}).ok());
  EXPECT_TRUE(auth_.CheckUser({}).ok());
  EXPECT_TRUE(Put("nobody", "z").ok());
}

TEST_F(AuthStoreTest, AnotherUserOfTheSameNameIsNotTheSame) {
  const Principal alice = Of("alice");
  const Principal root = Of("root");
  ASSERT_TRUE(ChangePassword("alice").ok());
  EXPECT_EQ(auth_.CheckUser(alice), ErrAuthOldRevision());
  EXPECT_EQ(auth_.CheckReads(alice, {"b"}), ErrAuthOldRevision());
  EXPECT_TRUE(auth_.CheckRoot(root).ok()) << "others are who they were";
  EXPECT_TRUE(auth_.CheckUser(Of("alice")).ok());
}

TEST_F(AuthStoreTest, WithdrawnRightsAreGoneAtOnce) {
  EXPECT_TRUE(Get("alice", "b").ok());
  ASSERT_TRUE(Revoke("writer", "b").ok());
  EXPECT_EQ(Get("alice", "b"), ErrPermissionDenied());
  ASSERT_TRUE(DeleteRole("writer").ok());
  EXPECT_EQ(Put("alice", "a"), ErrPermissionDenied());
  EXPECT_THAT(auth_.FindUser("alice")->user().roles(), IsEmpty());
}

TEST_F(AuthStoreTest, AGrantOfTheSameRangeTakesThePlaceOfTheEarlierOne) {
  ASSERT_TRUE(Grant("writer", Permission::READ, "a", "c").ok());
  EXPECT_EQ(auth_.FindRole("writer")->keypermission_size(), 2);
  EXPECT_EQ(Put("alice", "a"), ErrPermissionDenied());
  EXPECT_TRUE(Get("alice", "a").ok());
}

TEST_F(AuthStoreTest, PermissionsAreKeptInOrder) {
  for (const char* key : {"m", "d", "z"}) {
    ASSERT_TRUE(Grant("writer", Permission::READ, key).ok());
  }
  std::vector<std::string> keys;
  for (const Permission& each : auth_.FindRole("writer")->keypermission())
    keys.push_back(each.key());
  EXPECT_THAT(keys, ElementsAre("a", "b", "d", "m", "z"));
}

TEST_F(AuthStoreTest, RefusesWhatMakesNoSense) {
  EXPECT_EQ(AddUser(""), ErrUserNameEmpty());
  EXPECT_EQ(AddUser("alice"), ErrUserExists());
  EXPECT_EQ(DeleteUser("bob"), ErrUserNotFound());
  EXPECT_EQ(ChangePassword("bob"), ErrUserNotFound());
  EXPECT_EQ(AddRole(""), ErrRoleNameEmpty());
  EXPECT_EQ(AddRole("writer"), ErrRoleExists());
  EXPECT_EQ(DeleteRole("reader"), ErrRoleNotFound());
  EXPECT_EQ(GrantRole("bob", "reader"), ErrUserNotFound());
  EXPECT_EQ(GrantRole("alice", "reader"), ErrRoleNotFound());
  EXPECT_EQ(RevokeRole("bob", "writer"), ErrUserNotFound());
  EXPECT_EQ(RevokeRole("alice", "reader"), ErrRoleNotGranted());
  EXPECT_EQ(Grant("reader", Permission::READ, "a"), ErrRoleNotFound());
  EXPECT_EQ(Grant("writer", Permission::READ, ""), ErrInvalidAuthManagement());
  EXPECT_EQ(Grant("writer", Permission::READ, "b", "a"), ErrInvalidAuthManagement());
  EXPECT_EQ(Grant("writer", static_cast<Permission::Type>(3), "a"), ErrInvalidAuthManagement());
  EXPECT_EQ(
      Run([](AuthChange& change) { change.mutable_role_grant_permission()->set_name("writer"); }),
      ErrPermissionNotGiven());
  EXPECT_EQ(Revoke("writer", "a"), ErrPermissionNotGranted()) << "a to c was granted, not a";
  EXPECT_EQ(Revoke("reader", "a"), ErrRoleNotFound());
  EXPECT_EQ(Run([](AuthChange&) {}), ErrInvalidAuthManagement());
}

TEST_F(AuthStoreTest, RootStaysWhileItIsNeeded) {
  EXPECT_EQ(DeleteUser("root"), ErrInvalidAuthManagement());
  EXPECT_EQ(RevokeRole("root", "root"), ErrInvalidAuthManagement());
  EXPECT_EQ(DeleteRole("root"), ErrInvalidAuthManagement());
  ASSERT_TRUE(Disable().ok());
  ASSERT_TRUE(RevokeRole("root", "root").ok());
  EXPECT_EQ(Enable(), ErrRootRoleMissing());
  ASSERT_TRUE(DeleteUser("root").ok());
  EXPECT_EQ(Enable(), ErrRootUserMissing());
}

TEST_F(AuthStoreTest, TheRevisionRisesWithWhatMattersAlone) {
  const uint64_t before = auth_.revision();
  ASSERT_TRUE(Enable().ok());
  ASSERT_TRUE(GrantRole("alice", "writer").ok()) << "she has it";
  ASSERT_TRUE(SignIn("alice", before).ok());
  EXPECT_FALSE(AddUser("alice").ok());
  EXPECT_EQ(auth_.revision(), before);
  ASSERT_TRUE(AddUser("bob").ok());
  EXPECT_EQ(auth_.revision(), before + 1);
}

TEST_F(AuthStoreTest, ASignInGivesATokenUnlessThePasswordHasChangedSince) {
  told_.clear();
  const uint64_t compared = auth_.revision();
  ASSERT_TRUE(SignIn("alice", compared).ok());
  const std::string token = "abc." + std::to_string(index_);
  EXPECT_EQ(token_, token);
  ASSERT_TRUE(ChangePassword("alice").ok());
  EXPECT_EQ(SignIn("alice", compared), ErrAuthOldRevision());
  ASSERT_TRUE(Disable().ok());
  EXPECT_EQ(SignIn("alice", auth_.revision()), ErrAuthNotEnabled());
  EXPECT_THAT(told_, ElementsAre("alice has " + token, "alice has none", "nobody has any"));
}

TEST_F(AuthStoreTest, IsReadBackFromTheEngine) {
  AuthStore read;
  ASSERT_TRUE(read.Load(engine_).ok());
  EXPECT_TRUE(read.enabled());
  EXPECT_EQ(read.revision(), auth_.revision());
  EXPECT_THAT(read.UserNames(), ElementsAre("alice", "root"));
  EXPECT_THAT(read.RoleNames(), ElementsAre("writer"));
  EXPECT_EQ(read.FindUser("alice")->SerializeAsString(),
            auth_.FindUser("alice")->SerializeAsString());
  WriteBatch batch;
  batch.Put("m/user/bob", "no message");
  engine_.Write(batch);
  EXPECT_TRUE(absl::IsDataLoss(read.Load(engine_)));
}

// Returns a role with permissions that etcd can store. Only the one for "k" grants anything there.
authpb::Role RoleWithVoidPermissions() {
  authpb::Role role;
  role.set_name("writer");
  const auto add = [&role](int type, const std::string& key, const std::string& range_end) {
    Permission& permission = *role.add_keypermission();
    permission.set_permtype(static_cast<Permission::Type>(type));
    permission.set_key(key);
    permission.set_range_end(range_end);
  };
  add(Permission::READWRITE, "", std::string(1, '\0'));
  add(7, "a", "");
  add(Permission::READWRITE, "k", "");
  add(Permission::READWRITE, "m", "m");
  add(Permission::READWRITE, "z", "a");
  return role;
}

void ExpectOnlyKIsWritable(const AuthStore& auth) {
  for (const std::string key : {"a", "k", "m", "z"}) {
    EXPECT_EQ(AliceMayWrite(auth, key), key == "k") << key;
  }
}

TEST_F(AuthStoreTest, RestoredPermissionsGrantNoMoreThanInEtcd) {
  AuthStore restored;
  WriteBatch batch;
  restored.Restore({.enabled = true,
                    .users = {auth_.FindUser("alice")->user()},
                    .roles = {RoleWithVoidPermissions()}},
                   batch);
  ExpectOnlyKIsWritable(restored);
}

TEST_F(AuthStoreTest, TheUpgradeDropsVoidPermissionsThatAnEarlierReleaseHasRestored) {
  WriteBatch earlier;
  earlier.Put("m/role/writer", RoleWithVoidPermissions().SerializeAsString());
  engine_.Write(earlier);
  ASSERT_TRUE(auth_.Load(engine_).ok());
  ASSERT_TRUE(AliceMayWrite(auth_, "a")) << "as it was applied";
  WriteBatch upgrade;
  auth_.Upgrade(upgrade);
  ExpectOnlyKIsWritable(auth_);
  engine_.Write(upgrade);
  ASSERT_TRUE(auth_.Load(engine_).ok());
  EXPECT_TRUE(auth_.upgraded());
  ExpectOnlyKIsWritable(auth_);
}

}  // namespace
}  // namespace conclave::kv
