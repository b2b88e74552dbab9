// Converts a FlagValue to the JSON library's type, which the installed header does not name. Pure
// functions, any thread.
#pragma once

#include "conclave/flags.h"
#include "nlohmann/json.hpp"

namespace conclave::flags {

// Returns the same value as JSON.
nlohmann::json JsonOf(const FlagValue& value);

}  // namespace conclave::flags
