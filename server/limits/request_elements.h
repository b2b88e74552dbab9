// Rejects a request that consists of a huge number of tiny elements, before it is parsed. Parsing
// allocates memory for each element, and an element takes as little as two bytes, so the limit on
// a request's size does not bound that work well. Pure function, any thread.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "google/protobuf/message.h"

namespace conclave::server {

// Returns an error if the serialized message `bytes` of this type has too many elements
// (limits.md): ErrTooManyOps for a transaction, and ErrRequestTooLarge for other requests.
// Stops at the first excess. OK does not mean that the request is valid: a short request is not
// examined, and malformed bytes are left to the parser.
absl::Status CheckElementCount(const google::protobuf::Message& type, std::string_view bytes,
                               size_t max_txn_ops);

}  // namespace conclave::server
