// Takes a file that another process of the same user has left for this one. Its owner and mode
// show who could have written it. Blocks, any thread.
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "base/time.h"

namespace conclave::server {

// Removes the file and returns up to `size_max` bytes of it. Returns NotFound if it is absent, and
// Unavailable if it cannot be removed. Removes it and returns PermissionDenied if it is not a
// regular file, belongs to another user, is writable by others, or is older than `age_max`.
absl::StatusOr<std::string> TakePrivateFile(const std::string& path, size_t size_max,
                                            Duration age_max);

}  // namespace conclave::server
