// The audit log's description of a transaction: the branch that ran, and its operations, including
// those of nested transactions (docs/operations/security.md). Any thread.
#pragma once

#include <cstddef>

#include "kvstore/proto/rpc.pb.h"
#include "server/audit/audit_record.h"
#include "server/audit/audit_result.h"

namespace conclave::server {

// A line lists no more keys than this, except that it lists every write that may have happened.
inline constexpr size_t kAuditedKeysMax = 16;

// Adds the writes, then the reads and comparisons. With a `result`, these are the operations that
// ran. Without one, they are the operations of both branches.
void DescribeTransaction(const etcdserverpb::TxnRequest& request, const AuditResult* result,
                         bool rejected, AuditRecord& record);

}  // namespace conclave::server
