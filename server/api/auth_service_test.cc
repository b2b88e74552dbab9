// What the Auth service lets into the log. Who may call it is tested in admission_test.cc.
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "kvstore/deep_field.h"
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

}  // namespace
}  // namespace conclave::server
