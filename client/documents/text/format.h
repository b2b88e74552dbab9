// The formats in which a configuration can be written. A publish records the format, and it holds
// for the document and all of its layers. Pure functions, any thread.
#pragma once

#include <array>
#include <string_view>

#include "absl/status/status.h"

namespace conclave::config {

inline constexpr std::string_view kJsonFormat = "json";
inline constexpr std::string_view kJsoncFormat = "jsonc";  // with comments and trailing commas
inline constexpr std::string_view kYamlFormat = "yaml";
inline constexpr std::string_view kTomlFormat = "toml";
inline constexpr std::string_view kPropertiesFormat = "properties";
inline constexpr std::string_view kEnvFormat = "env";
inline constexpr std::string_view kTextFormat = "text";  // opaque: its value is one string
inline constexpr std::array kFormats{kJsonFormat,       kJsoncFormat, kYamlFormat, kTomlFormat,
                                     kPropertiesFormat, kEnvFormat,   kTextFormat};

// Returns InvalidArgument, with the list of formats, unless `format` is one of them.
absl::Status CheckFormat(std::string_view format);

// Returns the format that a file extension in `name` implies, or an empty string. A layer's suffix
// is ignored: "app.toml@eu" is TOML. Some whole names imply one too: .env.production, Caddyfile.
std::string_view FormatOfExtension(std::string_view name);

// Returns the format of a document that is published without one. The extension decides, except
// that valid JSON is JSON under any name but YAML's, as it is without a record.
std::string_view InferFormat(std::string_view name, std::string_view text);

// Returns false for rare YAML syntax that some releases read only without a recorded format.
bool MayRecordFormat(std::string_view format, std::string_view text);

}  // namespace conclave::config
