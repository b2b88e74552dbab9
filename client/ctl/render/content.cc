#include "client/ctl/render/content.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/key_order.h"
#include "client/documents/text/edit/layers.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

absl::StatusOr<config::LayeredText> InOwnFormat(const config::Texts& texts) {
  absl::StatusOr<config::LayeredText> content = config::LayeredText{.text = texts.document};
  if (!texts.layers.empty()) {
    content = config::ApplyLayers(texts.name, texts.document, texts.format, texts.layers);
  }
  if (content.ok() && texts.format == config::kPropertiesFormat) {
    std::string warning = config::PropertiesEncodingWarning(content->text);
    if (!warning.empty()) content->warnings.push_back(std::move(warning));
  }
  return content;
}

nlohmann::ordered_json InOrderOfTexts(const config::Texts& texts, const nlohmann::json& value) {
  std::vector<std::string_view> written = {texts.document};
  std::vector<std::string> profiles;
  for (const auto& [layer, text] : texts.layers) {
    profiles.push_back(layer);
    written.emplace_back(text);
  }
  std::vector<config::Lines> lines;
  for (const std::string_view text : written) {
    auto parsed = config::ParseDocument(texts.name, text, texts.format, profiles);
    if (parsed.ok()) lines.push_back(std::move(parsed->lines));
  }
  return config::InWrittenOrder(value, lines);
}

// Returns the section headers and keys of an INI text. Returns none for a text that has no
// section, unless its name ends in .ini.
std::set<std::string> IniNames(std::string_view name, const std::string& text) {
  std::set<std::string> names;
  bool is_ini = name.ends_with(".ini");
  for (const auto line : absl::StrSplit(text, '\n')) {
    std::string key(absl::StripAsciiWhitespace(line.substr(0, line.find('='))));
    if (key.empty() || key.starts_with('#') || key.starts_with(';')) continue;
    is_ini = is_ini || (key.starts_with('[') && key.ends_with(']'));
    names.insert(std::move(key));
  }
  if (!is_ini) names.clear();
  return names;
}

// Returns true if the last layer looks like a patch for an INI document, and not like a whole file.
bool LayerLosesIniKeys(const config::Texts& texts) {
  return !texts.layers.empty() &&
         !std::ranges::includes(IniNames(texts.name, texts.layers.back().second),
                                IniNames(texts.name, texts.document));
}

}  // namespace

absl::StatusOr<std::string> ContentFor(std::string_view path, const config::Texts& texts,
                                       const nlohmann::json& value,
                                       std::vector<std::string>* warnings) {
  std::string_view stored = texts.format;
  if (stored.empty())
    stored = config::IsYaml(texts.name) ? config::kYamlFormat : config::kJsonFormat;
  if (stored == config::kTextFormat && value.is_string()) {
    if (warnings != nullptr && LayerLosesIniKeys(texts)) {
      warnings->push_back(fmt::format(
          "{}: the layer {} replaces the whole file and lacks settings of the document, because "
          "INI files are not merged; put all settings in the layer, or use --template",
          path, texts.layers.back().first));
    }
    return value.get<std::string>();
  }

  // Only the extension is passed, because an '@' in a path is not the start of a layer.
  const std::size_t dot = path.rfind('.');
  std::string_view wanted =
      dot == std::string_view::npos ? "" : config::FormatOfExtension(path.substr(dot));
  // An extension such as .conf does not tell the syntax.
  if (wanted.empty() || wanted == config::kTextFormat) wanted = stored;
  const bool wants_json = wanted == config::kJsonFormat || wanted == config::kJsoncFormat;
  if (wanted == stored && (texts.layers.empty() || !wants_json)) {
    absl::StatusOr<config::LayeredText> content = InOwnFormat(texts);
    if (!content.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("cannot write merged layers as {} to {}: {}; use --template, or a file that "
                      "ends in .json",
                      wanted, path, std::string(content.status().message())));
    }
    if (warnings != nullptr) {
      for (const std::string& warning : content->warnings) {
        warnings->push_back(fmt::format("{}: {}", path, warning));
      }
    }
    return std::move(content->text);
  }
  if (wants_json) return InOrderOfTexts(texts, value).dump(2) + "\n";
  if (wanted == config::kYamlFormat)
    return config::JsonForYamlReaders(InOrderOfTexts(texts, value));
  return absl::InvalidArgumentError(fmt::format(
      "cannot write a {} document as {} to {}; use --template, or a file that ends in .json",
      stored, wanted, path));
}

}  // namespace conclave::ctl
