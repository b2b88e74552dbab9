// Accepts Kerberos logins with the keys of a keytab file. It never contacts a KDC.
// A thread of its own reads the file for each login, so a new keytab takes effect at once.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "server/kerberos/acceptor.h"
#include "server/kerberos/exchange.h"
#include "server/kerberos/name_rules.h"

namespace conclave::server::kerberos {

// Reads the keytab and krb5.conf, so it blocks. Fails if the keytab has no key for the service.
// The executors that are passed to Login::Continue must outlive the acceptor.
absl::StatusOr<std::shared_ptr<Acceptor>> OpenKeytabAcceptor(ServiceKeys service, NameRules rules);

}  // namespace conclave::server::kerberos
