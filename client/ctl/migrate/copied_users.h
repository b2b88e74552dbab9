// Copies users, roles and permissions for migrate. The API does not return passwords, so new users
// get a random one. One thread.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/migrate/guarded_destination.h"
#include "conclave/client.h"

namespace conclave::ctl {

struct CopiedUsers {
  std::size_t users = 0;
  std::size_t roles = 0;
  std::set<std::string> without_password;  // created by this migration, with a random password
  std::vector<std::string> only_there;     // users that only the destination has
  bool sign_in = false;                    // authentication is enabled at the source
};

// Deletes only users and roles that it has seen at the source. It lists their names under
// kCopiedNamesKey at the destination, so that a resumed migration knows them too.
class UserCopier {
 public:
  // `own_user` is the user of the destination's client, and is never deleted. `check` as in
  // Patience.
  UserCopier(Client source, GuardedDestination* destination, std::string own_user,
             std::function<void()> check)
      : source_(std::move(source)),
        destination_(destination),
        own_user_(std::move(own_user)),
        check_(std::move(check)) {}

  // Gives the destination the source's current users, roles and permissions. Waits while a cluster
  // is unavailable. Throws Failure, and Switched unless the destination has ended.
  void Copy();

  const CopiedUsers& copied() const { return copied_; }

 private:
  void CopyOnce();

  const Client source_;
  GuardedDestination* const destination_;
  const std::string own_user_;
  const std::function<void()> check_;
  std::set<std::string> warnings_;  // already printed
  CopiedUsers copied_;
};

}  // namespace conclave::ctl
