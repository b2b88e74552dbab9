#include "client/documents/schema/path.h"

#include <vector>

#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {

std::string PointerOf(const Path* path) {
  std::vector<const Path*> parts;
  for (; path != nullptr; path = path->parent) parts.push_back(path);
  std::string pointer;
  for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
    pointer += '/';
    if ((*part)->key == nullptr) {
      pointer += std::to_string((*part)->index);
      continue;
    }
    for (const char c : *(*part)->key) {
      if (c == '~') {
        pointer += "~0";
      } else if (c == '/') {
        pointer += "~1";
      } else {
        pointer += c;
      }
    }
  }
  return pointer;
}

absl::Status SchemaErrorAt(const Path* path, std::string_view why) {
  const std::string pointer = PointerOf(path);
  return absl::InvalidArgumentError(
      fmt::format("{}{}", pointer.empty() ? "the schema " : Escaped(pointer) + ": ", why));
}

}  // namespace conclave::config
