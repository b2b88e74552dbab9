#include "base/source_path.h"

namespace conclave {

std::string SourcePath(std::string_view relative) {
  return std::string(CONCLAVE_SOURCE_DIR "/").append(relative);
}

}  // namespace conclave
