// Converts transactions to and from the serialized messages of etcd's KV service, for a backend
// that has its own copy of the message classes. Pure functions, any thread.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "conclave/txn.h"

namespace conclave::config {

// Returns a serialized TxnRequest. InvalidArgument: a key or a range is invalid.
absl::StatusOr<std::string> SerializeTxn(const Txn& txn);

// Parses a serialized TxnResponse. Internal: it is malformed.
absl::StatusOr<TxnResult> ParseTxnResult(const std::string& bytes);

}  // namespace conclave::config
