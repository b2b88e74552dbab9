// Where a part of a document is, for messages. A place lives as long as the parts around it are
// looked at; only a fault needs the pointer as a text. Values, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace conclave::flags {

class Place {
 public:
  Place() = default;  // the whole document
  Place(const Place& parent, std::string_view member) : parent_(&parent), member_(member) {}
  Place(const Place& parent, std::size_t index) : parent_(&parent), index_(index), in_list_(true) {}

  // The JSON pointer (RFC 6901).
  std::string Pointer() const;
  // InvalidArgument: "POINTER: MESSAGE".
  absl::Status Fault(std::string_view message) const;

 private:
  const Place* parent_ = nullptr;
  std::string_view member_;
  std::size_t index_ = 0;
  bool in_list_ = false;
};

}  // namespace conclave::flags
