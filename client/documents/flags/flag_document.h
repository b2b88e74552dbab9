// Decides whether a document is meant to hold feature flags, and finds likely mistakes that
// FlagSet::Parse accepts. Publishers use both. Pure functions, any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"

namespace conclave::flags {

// Returns true if a publish must reject the value unless FlagSet::Parse accepts it. That is so if
// it names flagd's schema, if its member "flags" holds a flag definition, or if it has the name of
// a flag document: "flags" or "*.flagd", with any format's extension and any layer. An object of
// ordinary settings is exempt from the last rule, because programs may read it with Config.
bool IsFlagDocument(std::string_view name, const nlohmann::json& value);

struct Warning {
  std::string pointer = {};  // RFC 6901
  std::string message = {};
};

// Returns up to 20 likely mistakes in any document: unknown keys and rules that can select a
// missing variant in a flag document, and ordinary settings under the name of a flag document.
std::vector<Warning> Warnings(std::string_view name, const nlohmann::json& value);

}  // namespace conclave::flags
