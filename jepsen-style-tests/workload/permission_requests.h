// Changes of users and permissions, and the requests to the Auth service that ask for them. For the
// workload permissions.
// Pure functions; any lane.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/permission_rules.h"

namespace conclave::sim {

checker::PermissionChange ChangeOf(checker::PermissionChange::Kind kind);
checker::PermissionChange UserChange(checker::PermissionChange::Kind kind, std::string user,
                                     std::string role = {});
checker::PermissionChange RoleChange(checker::PermissionChange::Kind kind, std::string role,
                                     checker::KeyAccess keys = {});

struct AuthRequest {
  std::string method;
  std::string message;  // encoded
};

AuthRequest AuthRequestOf(const checker::PermissionChange& change);
AuthRequest SignInRequest(const std::string& user, const std::string& password);

// Returns the identity of a token that came from the log at `born_ns`. If that is 0, a member
// without a leader has issued it, and any earlier state with this password can explain it.
checker::Identity TokenIdentity(const std::vector<checker::MadeChange>& changes,
                                const std::string& user, const std::string& password,
                                int64_t born_ns);

}  // namespace conclave::sim
