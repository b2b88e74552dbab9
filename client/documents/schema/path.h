// The place of a value within a JSON document, as a linked list that becomes a JSON pointer only
// when a message needs it. Plain values and pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace conclave::config {

struct Path {
  const Path* parent = nullptr;  // null for the whole value
  const std::string* key = nullptr;
  std::size_t index = 0;  // in a list, which has no key
};

// Returns the JSON pointer (RFC 6901).
std::string PointerOf(const Path* path);

// Returns InvalidArgument for a part of a schema: "POINTER: WHY", or "the schema WHY".
absl::Status SchemaErrorAt(const Path* path, std::string_view why);

}  // namespace conclave::config
