// Users, roles and their keys at one moment, as the reference has them (etcd-v3-security.md
// sections 3 to 6). Shares nothing with the store. For permission_rules.h; any lane.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "jepsen-style-tests/checker/permission_rules.h"

namespace conclave::checker {

// How sure it is.
enum class Certainty { kNo, kMaybe, kYes };

class PermissionState {
 public:
  // Carries out a change that was accepted.
  void Apply(const PermissionChange& change, int64_t applied_ns);

  bool enabled() const { return enabled_; }
  // The user is still the one that signed in. Who has a certificate always is, as a user without
  // any rights if there is none of that name.
  Certainty Knows(const Identity& identity) const;
  bool HasUser(const std::string& user) const { return users_.contains(user); }
  bool HasPassword(const std::string& user, const std::string& password) const;
  bool IsRoot(const std::string& user) const;
  // By all roles of the user together.
  bool Allows(const std::string& user, const KeyAccess& access) const;

  // For people: what the user may do.
  std::string RightsOf(const std::string& user) const;

 private:
  struct User {
    std::string password;
    std::set<std::string> roles;
    int64_t since_ns = 0;  // when it came, or got its password
  };
  using Keys = std::map<std::pair<std::string, std::string>, KeyAccess>;  // by key and range_end

  // How far, from `from` on, the user may do this without a gap. Empty: not even there; unbounded:
  // kAllKeys.
  std::string Reach(const User& user, std::string_view from, bool writes) const;
  bool Covers(const User& user, const KeyAccess& access, bool writes) const;

  bool enabled_ = false;
  std::map<std::string, User> users_;
  std::map<std::string, Keys> roles_;
};

}  // namespace conclave::checker
