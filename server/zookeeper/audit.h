// Writes the audit lines of ZooKeeper's clients. A write is described by the data keys that it
// names, like a request of etcd's API. Each function does nothing if there is no audit log.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/tree/reply.h"
#include "server/zookeeper/context.h"
#include "server/zookeeper/credentials.h"

namespace conclave::server::zookeeper {

// Returns the outcome that the audit log shows for an error of ZooKeeper's.
absl::Status StatusOf(tree::Error error);

// Records "Connect", "Auth" or "CloseSession".
void AuditSession(const Context& context, const Credentials& caller, std::string_view method,
                  int64_t session, const absl::Status& outcome, Instant received);

// Records a write, which is an opcode and its fields. Without a `reply`, `outcome` says why the
// result is unknown.
void AuditWrite(const Context& context, const Credentials& caller, std::string_view request,
                const tree::Reply* reply, const absl::Status& outcome, Instant received);

}  // namespace conclave::server::zookeeper
