// The content of a rendered file when there is no template. A pure function, which any thread may
// call.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/documents/texts.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// Returns the stored text if no layer changes it and it suits the extension of `path`. Otherwise
// returns `value` as JSON, or InvalidArgument if the file's reader would not expect JSON.
absl::StatusOr<std::string> ContentFor(std::string_view path, const config::Texts& texts,
                                       const nlohmann::json& value);

}  // namespace conclave::ctl
