// Compares a host name with a wildcard name of a certificate as Go does. OpenSSL and gRPC require
// two labels after the asterisk, and so reject `*.etcd`. A pure function.
#pragma once

#include <string_view>

#include "absl/strings/match.h"
#include "base/text.h"

namespace conclave {

// Returns true if `pattern` is "*.DOMAIN" and `host` is exactly one label followed by that domain.
// Ignores case and a final dot of `host`. An IP address never matches.
inline bool MatchesWildcardName(std::string_view pattern, std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  const size_t dot = host.find('.');
  const bool is_address = host.find_first_not_of("0123456789.") == std::string_view::npos ||
                          host.find(':') != std::string_view::npos;
  if (!pattern.starts_with("*.") || dot == 0 || dot == std::string_view::npos || is_address) {
    return false;
  }
  return absl::EqualsIgnoreCase(ToAbsl(pattern.substr(1)), ToAbsl(host.substr(dot)));
}

}  // namespace conclave
