// Reads stored configurations for commands that need more or less than ConfigStore returns: the
// names under a prefix, or single versions. One thread. The functions throw Failure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/documents/store/reading.h"
#include "conclave/client.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

// Returns the pairs of a range, read in pages. A permission error names the keys.
std::vector<KeyValue> ListStored(const Client& client, const Keys& keys, ListOptions options = {});

// Returns the configurations whose names start with `prefix`. Only the document and the layers of
// each are set, and they have no values.
std::map<std::string, config::Reading> ListConfigurations(const Client& client,
                                                          const std::string& prefix);

// Returns the document, layers, format, schema, stage and version number of a configuration, which
// need not exist.
config::Reading ReadStored(const Client& client, const std::string& name);

// Returns one entry of the log, which must exist.
ConfigLogEntry ReadVersion(const Client& client, const std::string& name, std::int64_t number);

// Returns the version that was in force before `present`. With 0 it returns the last one.
ConfigLogEntry ReadVersionBefore(const Client& client, const std::string& name,
                                 std::int64_t present);

// Returns the message for a layer that is not among `documents`, with a suggestion.
std::string NoSuchLayer(const std::string& name, const std::string& layer,
                        const ConfigTexts& documents);

// Returns the unified diffs of all texts that differ.
std::string DiffTexts(const ConfigTexts& before, const std::string& before_label,
                      const ConfigTexts& after, const std::string& after_label);

}  // namespace conclave::ctl
