// The schemas that the drafts' own URIs stand for in a $ref: "the value must be a schema". They are
// generated from the table of keywords. Any thread.
#pragma once

#include <string_view>

#include "nlohmann/json.hpp"

namespace conclave::config {

// Returns the metaschema of a draft or of one of its vocabularies, or null for any other URI. The
// result lives as long as the process, and is to be read as kAnyDraft.
const nlohmann::json* FindMetaschema(std::string_view uri);

}  // namespace conclave::config
