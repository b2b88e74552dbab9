// A fixture for tests of the client library that need real threads. The store is a Fake, so time
// limits pass without waiting. Tests only.
#pragma once

#include <gtest/gtest.h>

#include <string>

#include "conclave/testing/fake.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::testing {

class ClientOnFake : public ::testing::Test {
 protected:
  template <typename Request>
  void Call(const std::string& method, const Request& request) {
    const auto answer = client_.Call("/etcdserverpb." + method, request.SerializeAsString()).Wait();
    ASSERT_TRUE(answer.ok()) << method << ": " << answer.status();
  }

  // Enables authentication, with the user "root" and the password "secret".
  void EnableAuthentication() {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name("root");
    user.set_password("secret");
    Call("Auth/UserAdd", user);
    etcdserverpb::AuthUserGrantRoleRequest role;
    role.set_user("root");
    role.set_role("root");
    Call("Auth/UserGrantRole", role);
    Call("Auth/AuthEnable", etcdserverpb::AuthEnableRequest());
  }

  // Adds the user "ada", who has a permission on the keys in [from, end).
  void AddLimitedUser(const std::string& from, const std::string& end,
                      authpb::Permission::Type type = authpb::Permission::READWRITE) {
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name("worker");
    Call("Auth/RoleAdd", role);
    Permit(from, end, type);
    etcdserverpb::AuthUserAddRequest user;
    user.set_name("ada");
    user.set_password("secret");
    Call("Auth/UserAdd", user);
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user("ada");
    grant.set_role("worker");
    Call("Auth/UserGrantRole", grant);
  }

  void Permit(const std::string& from, const std::string& end,
              authpb::Permission::Type type = authpb::Permission::READWRITE) {
    etcdserverpb::AuthRoleGrantPermissionRequest permission;
    permission.set_name("worker");
    permission.mutable_perm()->set_permtype(type);
    permission.mutable_perm()->set_key(from);
    permission.mutable_perm()->set_range_end(end);
    Call("Auth/RoleGrantPermission", permission);
  }

  Client ConnectAs(const std::string& user) const {
    return fake_.Connect({.user = user, .password = "secret"});
  }

  void Compact() {
    etcdserverpb::CompactionRequest request;
    request.set_revision(client_.List("any").Wait()->revision);
    Call("KV/Compact", request);
  }

  // Writes the key and returns the revision.
  int64_t Put(const std::string& key, const std::string& value) {
    const absl::StatusOr<Written> put = client_.Put(key, value).Wait();
    EXPECT_TRUE(put.ok()) << put.status();
    return put.ok() ? put->revision : 0;
  }

  // Returns the key's value, or "(none)".
  std::string ValueOf(const std::string& key) {
    const auto found = client_.Get(key).Wait();
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && found->has_value() ? (*found)->value : "(none)";
  }

  int64_t CountKeys(const std::string& prefix) {
    return client_.List(Keys::Prefix(prefix)).Wait()->count;
  }

  const Fake fake_;
  const Client client_ = fake_.Connect();
};

}  // namespace conclave::testing
