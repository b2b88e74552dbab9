#include "client/ctl/config/schema_file.h"

#include "client/ctl/config/texts.h"

namespace conclave::ctl {

std::string ReadSchemaFile(const std::string& path, const std::vector<std::string>& refs) {
  if (!refs.empty()) throw Failure(kBadArguments, "--ref is not supported");
  return ReadTextFile(path);
}

}  // namespace conclave::ctl
