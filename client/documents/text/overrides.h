// Finds the layers that keep a change of the document from reaching their readers. Immutable, any
// thread.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"

namespace conclave::config {

class LayerPatches {
 public:
  // Parses the layers among `texts`, which are named NAME@LAYER. Skips those that are invalid.
  LayerPatches(const std::map<std::string, std::string>& texts, std::string_view format);

  bool empty() const { return patches_.empty(); }

  // Returns the layers that replace or remove the value at a valid JSON pointer.
  std::set<std::string> Overriding(std::string_view pointer) const;
  // Returns those layers, and also the ones that change a part of the value.
  std::set<std::string> Changing(std::string_view pointer) const;

  // Returns the pointers of up to `limit` values that differ between two versions of the document,
  // and that a layer overrides.
  std::vector<std::string> OverriddenChanges(const nlohmann::json& before,
                                             const nlohmann::json& after, std::size_t limit) const;

 private:
  std::map<std::string, nlohmann::json> patches_;  // by the name of the layer
};

// Returns the warning about a change at `pointer`. `layers` is the list of their names.
std::string OverrideWarning(std::string_view pointer, std::string_view layers);

}  // namespace conclave::config
