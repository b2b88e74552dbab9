// The YAML (or JSON) form of the flags: the same names, some in sections (etcd-v3-behaviour.md
// section 14.5). Used by command_line.cc only; a pure function.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/config/config.h"
#include "server/config/flags.h"
#include "server/config/problems.h"

namespace conclave::server {

// Takes every setting of the file into `config`; `bytes` may be in any form that DecodeConfigText
// knows. Unknown keys are warned of and otherwise ignored, as in etcd. What is wrong with a setting
// goes to `problems`, by flag, `path` and line. InvalidArgument if the file as a whole cannot be
// read, with the line and the cause.
absl::Status ReadConfigFile(const std::string& path, std::string_view bytes, ServerConfig& config,
                            std::vector<std::string>& warnings, Problems& problems);

// ---- yaml_keys.cc ----
// The keys of a configuration file: the names of the flags, some in sections
// (etcd-v3-behaviour.md section 14.5), and what a key that nobody knows may be meant for. Used by
// config_file.cc only; pure functions.

// By the whole key, as in "client-transport-security.cert-file"; nullptr if there is none.
const Flag* FindYamlKey(std::string_view key);

// Whether there are keys below this one.
bool IsYamlSection(std::string_view key);

// The end of a warning about an unknown key: ": perhaps data-dir is meant", or nothing.
std::string HintForYamlKey(std::string_view key);

}  // namespace conclave::server
