// Translates the error codes that ZooKeeper added in 3.7. It sends them only if its operator has
// enabled quotas or throttling, so older clients do not expect them, and crash or hang.
// Pure functions. Log entries and the audit log keep the specific codes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kvstore/tree/protocol.h"
#include "server/zookeeper/stats.h"

namespace conclave::server::zookeeper {

// Returns the limit that `error` stands for in the reply to `op`, or nullopt for any other error.
std::optional<Rejection> RejectionOf(kv::tree::Op op, kv::tree::Error error);
// Returns the cause and the remedy of a result of RejectionOf, for the log.
std::string_view ExplanationOf(Rejection rejection);

// Returns SystemError for a code that older clients do not know, and any other code unchanged.
kv::tree::Error CompatibleCode(kv::tree::Error error);
// Returns the body of a failed multi's reply with the compatible code in each part.
std::string WithCompatibleCodes(std::string_view failed_parts);

}  // namespace conclave::server::zookeeper
