// What the audit log says of each kind of request: which keys, users, leases or members it is
// about. What is not named here is never written, so that a password cannot be. Any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "google/protobuf/message.h"
#include "google/protobuf/message_lite.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/audit/audit_record.h"

namespace conclave::server {

// ---- audit_result.cc ----
// The facts that the audit log takes from a response. They are small, so a call can keep them until
// its line is written. Any thread.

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

// ---- audit_requests.cc ----

// Adds what the request is about, and what it did. `result` is null unless the request is known to
// have been executed. `rejected` means that it is known not to have been.
void DescribeRequest(const google::protobuf::Message& request, AuditRecord& record,
                     const AuditResult* result = nullptr, bool rejected = false);

// Whether the request holds a password or its hash.
bool HoldsPassword(const google::protobuf::Message& request);

// ---- audit_transaction.cc ----
// The audit log's description of a transaction: the branch that ran, and its operations, including
// those of nested transactions (docs/operations/security.md). Any thread.

// A line lists no more keys than this, except that it lists every write that may have happened.
inline constexpr size_t kAuditedKeysMax = 16;

// Adds the writes, then the reads and comparisons. With a `result`, these are the operations that
// ran. Without one, they are the operations of both branches.
void DescribeTransaction(const etcdserverpb::TxnRequest& request, const AuditResult* result,
                         bool rejected, AuditRecord& record);

}  // namespace conclave::server
