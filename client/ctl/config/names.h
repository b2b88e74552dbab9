// Finds the stored configuration that a mistyped name probably means, for the messages of the
// `config` commands. One thread.
#pragma once

#include <set>
#include <string>

#include "conclave/client.h"

namespace conclave::ctl {

// Returns the names of stored documents, up to a limit. For a user who may not list them all, it
// returns those near `name` that the user may read. Errors are ignored.
std::set<std::string> NamesToSuggest(const Client& client, const std::string& name);

// Returns the name that differs from `name` only in its extension, its folder or a typo, or else an
// empty string. Names that differ only in digits, such as shard1 and shard2, are not similar.
std::string SimilarName(const std::string& name, const std::set<std::string>& names);

// Returns `; do you mean "NAME"?`, or an empty string if no stored name is similar.
std::string NameSuggestion(const Client& client, const std::string& name);

// Warns, with a suggestion, if no stored name starts with `prefix`. Errors are ignored.
void WarnOfUnusedPrefix(const Client& client, const std::string& prefix);

// Returns true for a reader's message that the document `name` does not exist.
bool SaysNotStored(const std::string& message, const std::string& name);

// Throws Failure unless the configuration has a document, or had one that the history records.
void CheckKnownName(const Client& client, const std::string& name);

}  // namespace conclave::ctl
