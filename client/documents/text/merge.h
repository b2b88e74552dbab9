// How a layer changes a configuration: it is a JSON merge patch (RFC 7396). Pure function, any
// thread.
#pragma once

#include "nlohmann/json.hpp"

namespace conclave::config {

// Members of the patch replace those of the target, objects member by member; null removes one. A
// patch that is no object takes the target's place.
inline void MergePatch(nlohmann::json* target, const nlohmann::json& patch) {
  target->merge_patch(patch);
}

}  // namespace conclave::config
