#include "client/config/text/format.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/config/text/document.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::config {
namespace {

constexpr std::pair<std::string_view, std::string_view> kExtensions[] = {
    {".json", kJsonFormat}, {".jsonc", kJsoncFormat}, {".yaml", kYamlFormat},
    {".yml", kYamlFormat},  {".toml", kTomlFormat},   {".properties", kPropertiesFormat},
    {".env", kEnvFormat},   {".conf", kTextFormat},   {".cfg", kTextFormat},
    {".ini", kTextFormat},  {".txt", kTextFormat},    {".xml", kTextFormat}};

}  // namespace

absl::Status CheckFormat(std::string_view format) {
  if (std::ranges::find(kFormats, format) != kFormats.end()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("unknown format \"{}\": use one of {}", format, fmt::join(kFormats, ", ")));
}

std::string_view FormatOfExtension(std::string_view name) {
  const std::string document = absl::AsciiStrToLower(std::string(name.substr(0, name.find('@'))));
  for (const auto& [extension, format] : kExtensions) {
    if (document.ends_with(extension)) return format;
  }
  return "";
}

std::string_view InferFormat(std::string_view name, std::string_view text) {
  const std::string_view implied = FormatOfExtension(name);
  if (implied.empty()) return kJsonFormat;
  if (implied == kYamlFormat || implied == kJsoncFormat) return implied;
  const absl::StatusOr<Document> json = ParseDocument(name, text, kJsonFormat);
  return json.ok() && json->value.is_structured() ? kJsonFormat : implied;
}

}  // namespace conclave::config
