#include "client/documents/flags/place.h"

#include "fmt/format.h"

namespace conclave::flags {

std::string Place::Pointer() const {
  if (parent_ == nullptr) return "";
  std::string pointer = parent_->Pointer() + "/";
  if (in_list_) return pointer + std::to_string(index_);
  for (const char c : member_) {
    if (c == '~') {
      pointer += "~0";
    } else if (c == '/') {
      pointer += "~1";
    } else {
      pointer += c;
    }
  }
  return pointer;
}

absl::Status Place::Fault(std::string_view message) const {
  return absl::InvalidArgumentError(fmt::format("{}: {}", Pointer(), message));
}

}  // namespace conclave::flags
