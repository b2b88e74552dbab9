// Turns the JAAS file and the Kerberos flags into options.
// Used at startup, when it may still block.
#pragma once

#include "absl/status/status.h"
#include "base/file_system.h"
#include "server/config/config.h"
#include "server/zookeeper/options.h"

namespace conclave::server::zookeeper {

// Sets `sasl_users` and `kerberos`, and warns of settings that have less effect than in ZooKeeper.
// InvalidArgument names the flag or the file.
absl::Status SetUpSasl(const ServerConfig& config, FileSystem& files, Options& options);

}  // namespace conclave::server::zookeeper
