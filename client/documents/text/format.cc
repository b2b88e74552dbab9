#include "client/documents/text/format.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/documents/text/document.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/yaml_reader.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::config {
namespace {

constexpr std::pair<std::string_view, std::string_view> kExtensions[] = {
    {".json", kJsonFormat},   {".jsonc", kJsoncFormat}, {".yaml", kYamlFormat},
    {".yml", kYamlFormat},    {".toml", kTomlFormat},   {".properties", kPropertiesFormat},
    {".env", kEnvFormat},     {".conf", kTextFormat},   {".cfg", kTextFormat},
    {".ini", kTextFormat},    {".txt", kTextFormat},    {".xml", kTextFormat},
    {".hcl", kTextFormat},    {".cnf", kTextFormat},    {".vcl", kTextFormat},
    {".pem", kTextFormat},    {".html", kTextFormat},   {"caddyfile", kTextFormat},
    {"corefile", kTextFormat}};

// Returns true if the text begins as a JSON object with members does.
bool BeginsAsJsonObject(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  const std::size_t first = text.find_first_not_of(kSpace);
  if (first == std::string_view::npos || text[first] != '{') return false;
  const std::size_t second = text.find_first_not_of(kSpace, first + 1);
  return second != std::string_view::npos && text[second] == '"';
}

}  // namespace

absl::Status CheckFormat(std::string_view format) {
  if (std::ranges::find(kFormats, format) != kFormats.end()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("unknown format {}: use one of {}", Quoted(format), fmt::join(kFormats, ", ")));
}

std::string_view FormatOfExtension(std::string_view name) {
  const std::string document = absl::AsciiStrToLower(std::string(name.substr(0, name.find('@'))));
  for (const auto& [extension, format] : kExtensions) {
    if (document.ends_with(extension)) return format;
  }
  // As in .env.production.
  return document.substr(document.rfind('/') + 1).starts_with(".env.") ? kEnvFormat : "";
}

std::string_view InferFormat(std::string_view name, std::string_view text) {
  const std::string_view implied = FormatOfExtension(name);
  if (implied.empty()) return kJsonFormat;
  if (implied == kYamlFormat || implied == kJsoncFormat) return implied;
  // A syntax error must not turn a JSON document into a text that nothing validates.
  if (BeginsAsJsonObject(text)) return kJsonFormat;
  const absl::StatusOr<Document> json = ParseDocument(name, text, kJsonFormat);
  return json.ok() ? kJsonFormat : implied;
}

bool MayRecordFormat(std::string_view format, std::string_view text) {
  if (format != kYamlFormat || text.size() > kTextMax || !CheckUtf8(text).ok()) return true;
  return !NeedsUnrecordedYamlReader(WithLineFeeds(text.substr(EncodingOf(text).mark_size)));
}

}  // namespace conclave::config
