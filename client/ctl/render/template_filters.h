// The filters of templates, such as `shell` in {{path | shell}}, and the meaning of a string as a
// boolean. Pure functions, which any thread may call.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

struct TemplateFilter {
  std::string_view name;
  bool takes_argument = false;
  // Returns the filtered value. An error completes the sentence "the filter NAME ...", and never
  // quotes the value, which may be a secret. It is null for `default`, which also takes a missing
  // value, so the renderer applies that one.
  absl::StatusOr<nlohmann::json> (*apply)(const nlohmann::json& value,
                                          const std::string& argument) = nullptr;
};

// Returns the filter with this name, or InvalidArgument with the names of all filters.
absl::StatusOr<const TemplateFilter*> FindTemplateFilter(std::string_view name);

// Returns the text of a string, number or boolean, and nothing for other values.
std::optional<std::string> TextOfScalar(const nlohmann::json& value);

// Returns the value as JSON, or InvalidArgument with the key of a string that is not UTF-8.
absl::StatusOr<std::string> JsonOfTemplateValue(const nlohmann::json& value);

// Returns true for "true", "yes", "on" and "1", and false for "false", "no", "off" and "0", in any
// case and with white space around them, as from `echo`. Returns nothing for other strings.
std::optional<bool> SpelledBoolean(std::string_view text);

}  // namespace conclave::ctl
