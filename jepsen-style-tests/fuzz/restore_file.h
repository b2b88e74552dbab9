// Restores a snapshot file in memory and uses the store that comes of it. For the fuzz targets that
// make such files. Tests only.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace conclave::fuzz {

// `database` is the file without its checksum. Returns why it was refused; otherwise CHECKs that
// the restored store opens, reads and compacts.
absl::Status RestoreAndUse(std::string_view database);

}  // namespace conclave::fuzz
