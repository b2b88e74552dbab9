// Reads the section `Server` of a ZooKeeper server's JAAS file.
// A pure function, called at startup.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/zookeeper/sasl.h"

namespace conclave::server::zookeeper {

struct JaasServer {
  // The options of Krb5LoginModule. Each is empty if it is missing.
  struct Kerberos {
    std::string keytab;
    std::string principal;
  };

  SaslUsers users = {};  // from the options user_NAME="PASSWORD"
  std::optional<Kerberos> kerberos = {};
};

// Parses a file in UTF-8, which must have users or Krb5LoginModule. InvalidArgument says what was
// expected, and never quotes the file.
absl::StatusOr<JaasServer> ParseJaas(std::string_view text);

}  // namespace conclave::server::zookeeper
