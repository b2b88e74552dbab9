// The requests for keys, as coroutines on the lane: what Client offers, and what the recipes are
// made of.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::core {

// Sends a range request. `expected_bytes` is as in CallSpec.
Co<absl::StatusOr<wire::RangeResponse>> ReadRange(Core& core, wire::RangeRequest request,
                                                  Duration timeout, size_t expected_bytes = 0);
Co<absl::StatusOr<std::optional<KeyValue>>> Get(Core& core, std::string key, ReadOptions options,
                                                Duration timeout);
Co<absl::StatusOr<Listing>> List(Core& core, Keys keys, ListOptions options, Duration timeout);
Co<absl::StatusOr<Written>> Put(Core& core, std::string key, std::string value, PutOptions options,
                                Duration timeout);
Co<absl::StatusOr<Deleted>> Delete(Core& core, Keys keys, Duration timeout);
// `repeat`: kFreely if the transaction does the same when it is done twice.
Co<absl::StatusOr<TxnResult>> Commit(Core& core, Txn txn, Repeat repeat, Duration timeout);
// Likewise in the store's messages, for what Txn cannot say.
Co<absl::StatusOr<wire::TxnResponse>> Commit(Core& core, wire::TxnRequest txn, Repeat repeat,
                                             Duration timeout);

// Any unary method. It is repeated as its name allows.
Co<absl::StatusOr<std::string>> CallAny(Core& core, std::string method, std::string message,
                                        Duration timeout);

}  // namespace conclave::core
