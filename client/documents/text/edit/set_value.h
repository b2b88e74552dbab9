// Changes one value in the text of a document or layer, and keeps its comments, order and layout.
// Pure functions, any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Returns the text with `value` at the JSON pointer. Creates missing objects, and appends to a list
// for "-". Parses the result to verify that no other value has changed. A blank text counts as {}.
// InvalidArgument: the text or the pointer is invalid. FailedPrecondition: the text cannot be
// changed in place.
absl::StatusOr<std::string> SetValue(std::string_view name, std::string_view text,
                                     std::string_view format, std::string_view pointer,
                                     const nlohmann::json& value);

struct SetRequest {
  std::string document = {};  // NAME or NAME@LAYER; the layer need not exist
  std::string format = {};    // as recorded
  std::string pointer = {};
  std::string word = {};  // the value as the user typed it
  std::string type = {};  // string, number, boolean, null or json; empty: that of the current value
};

// Returns the new text of request.document. `texts` are the document and its layers. In a layer the
// current value is the merged one, and a change within a list copies the list into the layer.
// Fails as SetValue does, and with InvalidArgument if the word does not have the type.
absl::StatusOr<std::string> SetWord(const std::map<std::string, std::string>& texts,
                                    const SetRequest& request);

// Returns a warning if some readers of an env file would not get this value as SetValue writes it,
// and an empty string otherwise. The warning does not contain the value.
std::string EnvValueWarning(std::string_view value);

}  // namespace conclave::config
