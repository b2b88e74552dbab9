// The editors behind layers.h. Unlike those of editors.h, they make all changes in one pass over
// the text. Texts are valid in their format, and are UTF-8 with LF. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/layers.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Expanded aliases and repeated table names can make a result much longer than its sources.
inline constexpr std::size_t kLayeredTextMax = std::size_t{16} << 20;

struct LayerStack {
  std::vector<std::string> texts = {};     // the document, then its layers
  std::vector<std::string> profiles = {};  // the names of the layers
  bool has_profiles = true;                // false for YAML without a recorded format
  nlohmann::json value = {};               // the merged value
};

// Returns a verified text. Falls back to JSON, with a warning, if no YAML text has the value.
LayeredText LayerYaml(const LayerStack& stack);

// Each returns a verified text. InvalidArgument: it would not have the merged value.
absl::StatusOr<LayeredText> LayerProperties(const LayerStack& stack);
absl::StatusOr<LayeredText> LayerEnv(const LayerStack& stack);

// Proposes a text, which its caller verifies. InvalidArgument: the text would be too long.
absl::StatusOr<std::string> LayerToml(const LayerStack& stack);

// Returns InvalidArgument unless a merged text was parsed, and has the value.
absl::Status VerifyMerged(const absl::StatusOr<Document>& parsed, const nlohmann::json& value);

struct Splice {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::string text = {};
};

// Returns the text with all splices, which must not overlap. Insertions at one offset keep their
// order, and precede a replacement that begins there.
std::string WithSplices(std::string_view text, std::vector<Splice> splices);

}  // namespace conclave::config
