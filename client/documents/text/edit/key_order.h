// Gives a merged value, whose keys are sorted, the order in which its texts have them. Pure
// function, any thread.
#pragma once

#include <vector>

#include "client/documents/text/document.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Returns the value with each key where it first appears in `texts`, which describe the document
// and then its layers. Keys that no text has come last.
nlohmann::ordered_json InWrittenOrder(const nlohmann::json& value, const std::vector<Lines>& texts);

}  // namespace conclave::config
