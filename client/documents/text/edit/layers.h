// Applies layers to the text of a document, for a program that reads the result with its own
// parser. Pure functions, any thread.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

struct LayeredText {
  std::string text = {};
  std::vector<std::string> warnings = {};  // they name keys, but never values
};

// Returns a YAML, TOML, properties or env document with the changes of its layers, which are names
// and texts. Untouched parts keep their comments, order and spelling, and a layer's values keep the
// layer's spelling. Spring profiles that no layer selects stay separate documents. `format` is
// the recorded one. Parses the result to verify its value. InvalidArgument: a text is invalid, or
// the result exceeds a limit.
absl::StatusOr<LayeredText> ApplyLayers(
    std::string_view name, std::string_view document, std::string_view format,
    const std::vector<std::pair<std::string, std::string>>& layers);

// Returns the value as indented JSON that parsers of YAML 1.1 and 1.2 read as the same value.
std::string JsonForYamlReaders(const nlohmann::ordered_json& value);

// Returns a warning if the keys or values of a properties text depend on the reader's encoding, and
// an empty string otherwise.
std::string PropertiesEncodingWarning(std::string_view text);

}  // namespace conclave::config
