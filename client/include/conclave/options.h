// Reads ClientOptions from the environment variables and certificate folders that conclavectl uses.
//
//   absl::StatusOr<conclave::ClientOptions> options = conclave::OptionsFromEnvironment();
//   if (!options.ok()) return Fail(options.status());
//   conclave::Client client(*options);
#pragma once

#include <string_view>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/statusor.h"
#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

// Returns the paths of ca.crt, tls.crt and tls.key in a client folder of `conclavectl cert`, or in
// a mounted Kubernetes TLS Secret. Reads no file.
TlsOptions TlsOptionsFromFolder(std::string_view folder);

// Returns the options that these variables set. An empty variable counts as unset.
//   ETCDCTL_ENDPOINTS                          separated by commas; default: 127.0.0.1:2379
//   ETCDCTL_CERTS_DIR                          a folder, as for TlsOptionsFromFolder
//   ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY  single files, which override those of the folder
//   ETCDCTL_INSECURE_TRANSPORT                 false: use TLS for host:port even without files
//   ETCDCTL_USER, ETCDCTL_PASSWORD             or NAME:PASSWORD in ETCDCTL_USER
//   ETCDCTL_AUTH_JWT_TOKEN                     instead of a user
//   ETCDCTL_COMMAND_TIMEOUT                    such as 5s or 1m30s
//
// Reads no file and never prompts. Returns InvalidArgument with the variable's name if it is
// malformed, or if it has a setting that the options cannot hold: ETCDCTL_NAMESPACE,
// CONCLAVE_CONTEXT, ETCDCTL_DISCOVERY_SRV or ETCDCTL_INSECURE_SKIP_TLS_VERIFY.
absl::StatusOr<ClientOptions> OptionsFromEnvironment();
// Does the same, but accepts ETCDCTL_NAMESPACE and stores it in `keys`, which stays unchanged if
// the variable is unset. Pass both results to the constructor of Client.
absl::StatusOr<ClientOptions> OptionsFromEnvironment(Namespace* keys);

}  // namespace conclave
#pragma GCC visibility pop
