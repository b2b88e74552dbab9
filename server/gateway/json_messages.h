// Protobuf messages as JSON and back, as etcd's gateway has them (etcd-v3-wire.md section 7.1):
// fields by their names in the protos, numbers of 64 bits as text, bytes in base64. Messages go by
// their type's name, and are bytes at the other end. Pure functions, any lane.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace conclave::server {

// Returns the size of the object that `text` begins with, or of all the text if the object has no
// end. Does not check the syntax.
size_t SizeOfJsonObject(std::string_view text);

// Takes the first JSON object off `text`, with the white space before it. InvalidArgument, in words
// for who has sent it, if it is none.
absl::StatusOr<std::string_view> TakeJsonObject(std::string_view& text);

// InvalidArgument if `json` is no such message. Fields and names of enums that nobody knows are
// ignored, and so are line breaks in base64.
absl::StatusOr<std::string> MessageFromJson(const std::string& type, std::string_view json);

// Internal if `message` cannot be decoded, which is our fault.
absl::StatusOr<std::string> MessageToJson(const std::string& type, std::string_view message);

// `text` as JSON writes it, quotes included.
std::string JsonText(std::string_view text);

}  // namespace conclave::server
