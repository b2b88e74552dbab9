// Masks secrets in what the `config` commands print for people (documents/schema/secrets.h). One
// thread.
#pragma once

#include <optional>
#include <string>

#include "client/documents/schema/secrets.h"
#include "conclave/client.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

inline constexpr char kShowSecretsHelp[] = "do not mask the values that the schema marks writeOnly";

// Returns the secrets of a configuration's stored schema, or none with `show`. Throws Failure if
// the schema cannot be read.
config::Secrets StoredSecrets(const Client& client, const std::string& name, bool show);

// Returns the result of a dry run of `update` with its texts masked for a diff. Both the stored
// schema and the one in the update count. Throws Failure.
ConfigResult MaskedResult(const Client& client, const ConfigUpdate& update, ConfigResult result);

// Returns the diff of one document or layer, whose versions may have different formats.
std::string MaskedDiff(const config::Secrets& secrets, const std::string& document,
                       const std::string& before, const std::string& before_format,
                       const std::string& after, const std::string& after_format);

// Returns a message of `config set` without the stored secrets, and without `word` if the value at
// `pointer` is or contains a secret.
std::string MaskedSetMessage(const ConfigDetails& details, const std::string& document,
                             const std::string& pointer, const std::string& word,
                             std::string message);

}  // namespace conclave::ctl
