// Warnings about changes that are valid, but that the user probably did not intend. They name
// documents and keys, and never values. One thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "conclave/client.h"
#include "conclave/config_store.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// Warns if a text becomes empty or loses all of its keys, a new name or layer resembles an existing
// one or a Spring profile, no running instance reads a new layer, or a deleted text still has
// readers. The names in update.based_on are intended, so no new name is compared with them.
void WarnOfLikelyMistakes(const Client& client, const ConfigUpdate& update,
                          const std::vector<ConfigResult>& results);

// Warns if the name of a file says that it is a schema or a layer, or has another format, but it is
// not published as such. `files` has the file of each text, and `format` is the value of --format.
void WarnOfMisreadFiles(const std::map<std::string, std::string>& files, const std::string& format,
                        const std::vector<ConfigResult>& results);

// Warns if `config set` has added a key or a layer, replaced the whole document, or changed a value
// that a layer overrides.
void WarnOfSetMistakes(const ConfigResult& result, const std::string& document,
                       const std::string& pointer);

// Returns `; do you mean "/POINTER"?` for a pointer that `value` lacks, or an empty string.
std::string PointerSuggestion(const nlohmann::json& value, const std::string& pointer);

}  // namespace conclave::ctl
