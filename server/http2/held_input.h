// The memory that one connection holds for requests that have not reached a service yet. It is
// split by the reason why it is held, because RequestMemory treats the parts differently.
#pragma once

#include <cstddef>

namespace conclave::server {

// All sizes are allocated bytes.
struct HeldInput {
  size_t partial = 0;   // requests of which the client has to send more
  size_t decoding = 0;  // complete requests that the server is working on
  size_t other = 0;     // headers, and requests that wait for earlier responses

  // Returns the sum of the parts.
  size_t total() const { return partial + decoding + other; }
  bool operator==(const HeldInput&) const = default;
};

}  // namespace conclave::server
