// Shortens Kerberos principals as ZooKeeper does: the first matching auth_to_local rule gives a
// name, and the host and the realm are appended again unless they are to be removed. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::server::kerberos {

class NameRules {
 public:
  struct Removed {
    bool host = false;
    bool realm = false;
  };

  // Parses a list of DEFAULT and RULE:[COUNT:FORMAT](REGEX)s/FROM/TO/g, in which the parts after
  // the bracket are optional. InvalidArgument quotes the rule.
  static absl::StatusOr<NameRules> Parse(std::string_view text, Removed removed);

  // Returns the principal unchanged if no rule gives it a name without "/" and "@".
  std::string Shorten(const std::string& principal, const std::string& default_realm) const;

 private:
  class Rule;

  std::vector<std::shared_ptr<const Rule>> rules_;  // null stands for DEFAULT
  Removed removed_;
};

}  // namespace conclave::server::kerberos
