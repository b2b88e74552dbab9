// The content of a rendered file when there is no template. A pure function, which any thread may
// call.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/texts.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// Returns the stored text with the changes of its layers, if its format suits the extension of
// `path`. Otherwise returns `value` as JSON with the texts' order of keys, or InvalidArgument if
// the file's reader would not expect JSON. Appends to `warnings` where the file's reader could get
// another value.
absl::StatusOr<std::string> ContentFor(std::string_view path, const config::Texts& texts,
                                       const nlohmann::json& value,
                                       std::vector<std::string>* warnings = nullptr);

}  // namespace conclave::ctl
