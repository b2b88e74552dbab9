// Says in plain words why a text is not JSON, from where the parser stood when it failed. Pure
// function, any thread.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"

namespace conclave::config {

// What a reader of JSON had understood when it met something wrong.
struct JsonProgress {
  enum class Last { kNothing, kOpened, kKey, kValue };

  Last last = Last::kNothing;
  std::size_t end = 0;   // of that
  char within = '\0';    // '{' or '[', the innermost that is open; NUL if there is none
  std::size_t open = 0;  // where that one is
};

// `stopped` is the character that could not be read on.
absl::Status JsonFault(std::string_view text, const JsonProgress& progress, std::size_t stopped);

}  // namespace conclave::config
