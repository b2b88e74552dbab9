// Decides what a rendered file does with each document of a YAML or properties text. The file
// begins with the merged documents. The documents of the profiles that no layer selects follow, so
// that Spring can still select them. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"

namespace conclave::config {

struct PlannedDocument {
  enum class Use {
    kMerge,  // it has no condition, or a layer selects it
    kKeep,   // Spring evaluates its condition
    kDrop,   // a layer excludes it
  };

  std::size_t text = 0;  // 0 for the configuration's document, and from 1 for its layers
  nlohmann::json value = {};
  Use use = Use::kMerge;
};

// Sets the use of the documents, which are valid and in their order. Removes the conditions from
// merged documents, and from kept ones the properties that a later merged document overrides.
// Returns warnings about where Spring merges in another way.
std::vector<std::string> PlanProfiles(std::vector<PlannedDocument>& documents,
                                      const std::vector<std::string>& layers);

// Returns the value of the merged documents.
nlohmann::json MergedValueOf(const std::vector<PlannedDocument>& documents);

// Returns the key up to its first list index, such as `a.b` for `a.b[0].c`.
std::string_view WithoutListIndex(std::string_view key);

}  // namespace conclave::config
