// The facts that the audit log takes from a response. They are small, so a call can keep them until
// its line is written. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "google/protobuf/message_lite.h"

namespace conclave::server {

struct AuditResult {
  std::optional<int64_t> revision = {};  // of the store after a write or a transaction
  std::optional<int64_t> lease = {};     // the ID of a granted lease
  std::optional<uint64_t> member = {};   // the ID of an added member
  // Both lists are in the order of execution, and include nested transactions.
  std::vector<bool> succeeded = {};   // for each transaction, whether its comparisons held
  std::vector<int64_t> deleted = {};  // for each delete, the number of keys that it removed
};

// Returns the facts in a response of any type. Most types have none.
AuditResult AuditResultOf(const google::protobuf::MessageLite& response);

}  // namespace conclave::server
