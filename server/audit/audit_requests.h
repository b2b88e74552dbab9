// What the audit log says of each kind of request: which keys, users, leases or members it is
// about. What is not named here is never written, so that a password cannot be. Any lane.
#pragma once

#include "google/protobuf/message.h"
#include "server/audit/audit_record.h"
#include "server/audit/audit_result.h"

namespace conclave::server {

// Adds what the request is about, and what it did. `result` is null unless the request is known to
// have been executed. `rejected` means that it is known not to have been.
void DescribeRequest(const google::protobuf::Message& request, AuditRecord& record,
                     const AuditResult* result = nullptr, bool rejected = false);

// Whether the request holds a password or its hash.
bool HoldsPassword(const google::protobuf::Message& request);

}  // namespace conclave::server
