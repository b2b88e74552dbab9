// Finds the parts of a schema that are ignored, as the standard demands, although their author
// probably meant them to count. Pure functions, any thread.
#pragma once

#include <vector>

#include "client/documents/schema/schema.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Returns the first 20 warnings, with pointers into the schema: misspelt keywords, keywords of
// other drafts, keywords that a $ref replaces, invalid unused definitions, and an unknown $schema.
std::vector<SchemaFault> WarningsOfSchema(const nlohmann::json& schema);

}  // namespace conclave::config
