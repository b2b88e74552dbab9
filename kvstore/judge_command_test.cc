// What the store does with commands of those who may not send them, and what it keeps of users.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "kvstore/errors.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/testing/deep_field.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

using conclavepb::AuthChange;
using etcdserverpb::PutRequest;

class JudgeCommandTest : public testing::TestWithParam<EngineKind> {
 protected:
  // A root, and an alice who may write a and read b.
  void SetUp() override {
    for (const char* name : {"root", "alice"}) {
      AuthChange add;
      add.mutable_user_add()->set_name(name);
      Change(add);
    }
    AuthChange change;
    change.mutable_role_add()->set_name("writer");
    Change(change);
    for (const char* key : {"a", "b"}) {
      auto& grant = *change.mutable_role_grant_permission();
      grant.set_name("writer");
      grant.mutable_perm()->set_key(key);
      grant.mutable_perm()->set_permtype(*key == 'a' ? authpb::Permission::WRITE
                                                     : authpb::Permission::READ);
      Change(change);
    }
    GrantRole("alice", "writer");
    GrantRole("root", "root");
    change.mutable_enable();
    Change(change);
  }
  void GrantRole(const char* user, const char* role) {
    AuthChange change;
    change.mutable_user_grant_role()->set_user(user);
    change.mutable_user_grant_role()->set_role(role);
    Change(change);
  }
  void Change(const AuthChange& change) {
    ASSERT_TRUE(store_.RunFor(Principal::Member(), CommandKind::kAuth, change).status.ok());
  }

  Principal Of(std::string_view user) { return {user, store_->auth().revision()}; }
  absl::Status Put(const Principal& principal, const std::string& key, int64_t lease = 0) {
    PutRequest request;
    request.set_key(key);
    request.set_lease(lease);
    return store_.RunFor(principal, CommandKind::kPut, request).status;
  }

  void Upgrade() {
    // A message without fields, for a command without a request.
    const etcdserverpb::StatusRequest empty;
    ASSERT_TRUE(store_.RunFor(Principal::Member(), CommandKind::kAuthUpgrade, empty).status.ok());
  }
  // Returns the revision of the write, or 0 if its id belongs to another request.
  int64_t PutOnce(std::string_view user, std::string_view id, uint64_t fingerprint) {
    PutRequest request;
    request.set_key("a");
    const ApplyResult result =
        store_.RunFor(Of(user), CommandKind::kPut, request, {.id = id, .fingerprint = fingerprint});
    if (result.status == ErrRequestIdReused()) return 0;
    return std::get<etcdserverpb::PutResponse>(result.response).header().revision();
  }

  TestStore store_{GetParam(), {.watch = {}, .results = {.results_max = 3}}};
};

INSTANTIATE_TEST_SUITE_P(Engines, JudgeCommandTest,
                         testing::Values(EngineKind::kMemory, EngineKind::kLevelDb), EngineName);

TEST_P(JudgeCommandTest, WhatIsRefusedHasNoEffect) {
  const int64_t before = store_->revision();
  EXPECT_EQ(Put(Of("alice"), "b"), ErrPermissionDenied());
  EXPECT_EQ(Put({}, "a"), ErrUserNameEmpty()) << "from a member that did not know yet";
  EXPECT_EQ(store_->revision(), before);
  EXPECT_TRUE(Put(Of("alice"), "a").ok());
  EXPECT_TRUE(Put(Of("root"), "b").ok());
  EXPECT_TRUE(Put(Principal::Member(), "b").ok());
  EXPECT_EQ(store_->revision(), before + 3);
}

TEST_P(JudgeCommandTest, ALeaseNeedsPermissionForKeysBeforeBetweenAndAfterTheGrants) {
  AuthChange change;
  auto& grant = *change.mutable_role_grant_permission();
  grant.set_name("writer");
  grant.mutable_perm()->set_key("m");
  grant.mutable_perm()->set_range_end("p");
  grant.mutable_perm()->set_permtype(authpb::Permission::WRITE);
  Change(change);
  etcdserverpb::LeaseGrantRequest lease;
  lease.set_id(5);
  ASSERT_TRUE(store_.RunFor(Of("root"), CommandKind::kLeaseGrant, lease).status.ok());
  for (const char* key : {"a", "m", "n", "ozz"}) ASSERT_TRUE(Put(Of("alice"), key, 5).ok());
  for (const char* foreign : {"0", "aa", "b", "p", "z"}) {
    ASSERT_TRUE(Put(Of("root"), foreign, 5).ok());
    EXPECT_EQ(Put(Of("alice"), "a", 5), ErrPermissionDenied()) << foreign;
    ASSERT_TRUE(Put(Of("root"), foreign).ok());
    EXPECT_TRUE(Put(Of("alice"), "a", 5).ok()) << foreign;
  }
}

TEST_P(JudgeCommandTest, NobodyIsGivenTheResultOfAnothersRequest) {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("a");
  txn.add_success()->mutable_request_range()->set_key("c");
  const RequestIdentity identity{.id = "an-id-of-the-roots", .fingerprint = 1};
  ASSERT_TRUE(store_.RunFor(Of("root"), CommandKind::kTxn, txn, identity).status.ok());
  EXPECT_EQ(store_.RunFor(Of("alice"), CommandKind::kTxn, txn, identity).status,
            ErrPermissionDenied());
  EXPECT_TRUE(store_.RunFor(Of("root"), CommandKind::kTxn, txn, identity).status.ok());
}

TEST_P(JudgeCommandTest, UsersShareRequestIdsInEntriesBeforeTheUpgrade) {
  EXPECT_EQ(PutOnce("root", "sixteen-bytes-id", 1), 2);
  EXPECT_EQ(PutOnce("alice", "sixteen-bytes-id", 2), 0);
  Upgrade();
  EXPECT_EQ(PutOnce("root", "sixteen-bytes-id", 1), 2);
}

TEST_P(JudgeCommandTest, AUsersResultOutlivesARestartAndTheOtherUsersResult) {
  Upgrade();
  EXPECT_EQ(PutOnce("root", "sixteen-bytes-id", 1), 2);
  EXPECT_EQ(PutOnce("alice", "sixteen-bytes-id", 2), 3);
  store_.Restart();
  EXPECT_EQ(store_.engine().Get(kFormatKey), kFormatWithUserScopes);
  EXPECT_EQ(PutOnce("root", "sixteen-bytes-id", 1), 2);
  EXPECT_EQ(PutOnce("root", "the-second-request", 1), 4);
  EXPECT_EQ(PutOnce("root", "evicts-the-first-one", 1), 5);
  EXPECT_EQ(PutOnce("alice", "sixteen-bytes-id", 2), 3);
  EXPECT_EQ(PutOnce("root", "evicts-that-of-alice", 1), 6);
  EXPECT_EQ(PutOnce("alice", "sixteen-bytes-id", 2), 7);
}

TEST_P(JudgeCommandTest, ALeaseBelongsToWhoeverMayWriteItsKeys) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(100);
  EXPECT_EQ(store_.RunFor({}, CommandKind::kLeaseGrant, grant).status, ErrUserNameEmpty());
  ASSERT_TRUE(store_.RunFor(Of("alice"), CommandKind::kLeaseGrant, grant).status.ok());
  ASSERT_TRUE(Put(Of("alice"), "a", 5).ok());
  ASSERT_TRUE(Put(Of("root"), "c", 5).ok());
  EXPECT_EQ(Put(Of("alice"), "a", 5), ErrPermissionDenied());
  grant.set_id(6);
  ASSERT_TRUE(store_.RunFor(Of("alice"), CommandKind::kLeaseGrant, grant).status.ok());
  etcdserverpb::TxnRequest txn;  // each of its leases is checked
  for (const auto& [branch, lease] :
       {std::pair(txn.mutable_success(), 6), {txn.mutable_failure(), 5}}) {
    etcdserverpb::PutRequest& put = *branch->Add()->mutable_request_put();
    put.set_key("a");
    put.set_lease(lease);
  }
  EXPECT_EQ(store_.RunFor(Of("alice"), CommandKind::kTxn, txn).status, ErrPermissionDenied());
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(5);
  EXPECT_EQ(store_.RunFor(Of("alice"), CommandKind::kLeaseRevoke, revoke).status,
            ErrPermissionDenied());
  EXPECT_TRUE(store_.RunFor(Principal::Member(), CommandKind::kLeaseRevoke, revoke).status.ok());
}

TEST_P(JudgeCommandTest, OnlyRootsCompactAndChangeUsers) {
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(store_->revision());
  EXPECT_EQ(store_.RunFor(Of("alice"), CommandKind::kCompact, compaction).status,
            ErrPermissionDenied());
  AuthChange change;
  change.mutable_disable();
  EXPECT_EQ(store_.RunFor(Of("alice"), CommandKind::kAuth, change).status, ErrPermissionDenied());
  EXPECT_TRUE(store_->auth().enabled());
  EXPECT_TRUE(store_.RunFor(Of("root"), CommandKind::kAuth, change).status.ok());
  EXPECT_FALSE(store_->auth().enabled());
}

TEST_P(JudgeCommandTest, UsersAreKeptAndHashedWithTheRest) {
  const uint32_t hash = store_->Hash();
  GrantRole("alice", "root");
  EXPECT_NE(store_->Hash(), hash);
  store_.Restart();
  EXPECT_TRUE(store_->auth().enabled());
  EXPECT_TRUE(store_->auth().IsRoot(Of("alice")));
  // A program that knows no users must not open this.
  EXPECT_EQ(store_.engine().Get(kFormatKey), kFormatWithUsers);
}

TEST_P(JudgeCommandTest, ALoggedHashThatIsNotUtf8IsApplied) {
  AuthChange change;
  change.mutable_user_change_password()->set_name("alice");
  change.mutable_user_change_password()->set_hashedpassword("\xff");
  Change(change);
  store_.Restart();
  EXPECT_EQ(store_->auth().FindUser("alice")->user().password(), "\xff");
}

TEST_P(JudgeCommandTest, RecordsWithDeepUnknownFieldsAreReadAgain) {
  AuthChange change;
  change.mutable_user_add()->set_name("bob");
  AddDeepField(*change.mutable_user_add()->mutable_options());
  Change(change);
  auto& grant = *change.mutable_role_grant_permission();
  grant.set_name("writer");
  grant.mutable_perm()->set_key("c");
  AddDeepField(*grant.mutable_perm());
  Change(change);
  store_.Restart();
  EXPECT_NE(store_->auth().FindUser("bob"), nullptr);
  EXPECT_EQ(store_->auth().FindRole("writer")->keypermission_size(), 3);
}

}  // namespace
}  // namespace conclave::kv
