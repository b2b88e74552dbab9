// Lists the content of a keytab file, without its keys.
// It blocks for the disk, so it runs at startup or on the thread of the acceptor.
#pragma once

#include <map>
#include <set>
#include <string>

#include "absl/status/statusor.h"

namespace conclave::server::kerberos {

struct Keytab {
  std::map<std::string, std::set<unsigned>> versions;  // of the keys, by principal
  std::string default_realm;  // from krb5.conf, or else the realm of the first key
};

// Returns InvalidArgument, with the path, if the file is unreadable or has no key.
absl::StatusOr<Keytab> ReadKeytab(const std::string& path);

// Returns the first principals for a message, as in "zookeeper/a@REALM (kvno 2, 3)".
std::string Describe(const Keytab& keytab);

}  // namespace conclave::server::kerberos
