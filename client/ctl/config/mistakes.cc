#include "client/ctl/config/mistakes.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "client/ctl/config/names.h"
#include "client/ctl/tool.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/schema/similar.h"
#include "client/documents/store/tally.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"
#include "client/documents/text/overrides.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;

// Returns nullopt for a text that is missing or invalid.
std::optional<json> ParsedText(const ConfigTexts& texts, const std::string& document,
                               const std::string& format) {
  const auto found = texts.find(document);
  if (found == texts.end()) return std::nullopt;
  auto parsed = config::ParseDocument(document, found->second, format);
  if (!parsed.ok()) return std::nullopt;
  return std::make_optional<json>(std::move(parsed->value));
}

bool HasNoContent(const json& value) {
  if (!value.is_string()) return value.empty();
  return absl::StripAsciiWhitespace(value.get_ref<const std::string&>()).empty();
}

void WarnOfLostContent(const ConfigResult& result, const std::string& document) {
  const std::string& text = result.after.at(document);
  const auto stored = result.before.find(document);
  if (stored != result.before.end() && stored->second == text) return;
  const bool is_layer = document != result.name;
  if (stored == result.before.end()) {
    if (!is_layer && absl::StripAsciiWhitespace(text).empty()) Warn(document + " is empty");
    return;
  }
  const std::optional<json> before = ParsedText(result.before, document, result.format);
  const std::optional<json> after = ParsedText(result.after, document, result.format);
  if (!before || !after || HasNoContent(*before)) return;
  if (HasNoContent(*after)) {
    Warn(fmt::format("the new text of {} is empty, so the change removes all of its content",
                     document));
    return;
  }
  if (is_layer || !before->is_object()) return;
  for (const auto& member : before->items()) {
    if (after->contains(member.key())) return;
  }
  if (before->size() == 1 && after->is_object()) return;  // a renamed key
  Warn(fmt::format("the new text of {} has none of the keys of the stored one", document));
}

// What running instances report. Readers of earlier releases do not report their layers.
struct LayersInUse {
  std::size_t instances = 0;
  bool complete = true;
  std::set<std::string> layers = {};
};

LayersInUse ReadLayersInUse(const Client& client, const std::string& name) {
  LayersInUse use;
  const auto reports = client.List(Keys::Prefix(config::ReportsPrefix(name))).Wait();
  if (!reports.ok()) return use;  // a publisher needs no permission for reports
  for (const KeyValue& pair : reports->pairs) {
    const config::InstanceReport report = config::ReportOf(name, pair);
    if (report.state == "left") continue;
    ++use.instances;
    use.complete = use.complete && report.layers.has_value();
    if (report.layers) use.layers.insert(report.layers->begin(), report.layers->end());
  }
  return use;
}

std::set<std::string> LayerNamesOf(const ConfigTexts& texts, const std::string& name) {
  std::set<std::string> layers;
  for (const auto& [document, text] : texts) {
    if (document != name) layers.insert(config::SplitLayer(document).layer);
  }
  return layers;
}

void WarnOfLayers(const Client& client, const ConfigResult& result, bool forced) {
  const std::string& name = result.name;
  const std::set<std::string> before = LayerNamesOf(result.before, name);
  const std::set<std::string> after = LayerNamesOf(result.after, name);
  if (result.before.empty() || (before == after && !result.after.empty())) return;
  const LayersInUse use = ReadLayersInUse(client, name);
  if (result.after.empty()) {
    if (use.instances > 0) Warn(name + " still has running instances, which keep their last value");
    return;
  }
  for (const std::string& layer : before) {
    if (after.contains(layer) || !use.layers.contains(layer)) continue;
    Warn(fmt::format("running instances use the layer {}@{}, and lose its values", name, layer));
  }
  constexpr std::size_t kNewLayersCheckedMax = 20;
  std::size_t checked = 0;
  for (const std::string& layer : after) {
    if (before.contains(layer) || use.layers.contains(layer)) continue;
    if (++checked > kNewLayersCheckedMax) break;
    if (const std::string similar = SimilarName(layer, before); !similar.empty()) {
      Warn(fmt::format("{}@{} is a new layer; do you mean \"{}\"?", name, layer, similar));
    } else if (use.instances > 0 && use.complete && !forced) {
      Warn(fmt::format("no running instance uses the new layer {}@{} (layers in use: {})", name,
                       layer, config::ShortList(use.layers)));
    }
  }
}

std::string TokenOfKey(const std::string& key) {
  return "/" + absl::StrReplaceAll(key, {{"~", "~0"}, {"/", "~1"}});
}

bool HasPointer(const json& value, const std::string& pointer) {
  try {
    return value.contains(json::json_pointer(pointer));
  } catch (const json::exception&) {  // tidy: allow(exceptions) nlohmann/json reports so
    return false;
  }
}

// Returns the length of the longest start of a valid pointer that `value` has.
std::size_t ExistingPart(const json& value, const std::string& pointer) {
  std::size_t size = pointer.size();
  while (size > 0 && !HasPointer(value, pointer.substr(0, size)))
    size = pointer.rfind('/', size - 1);
  return size;
}

void WarnOfOverridingLayers(const ConfigResult& result, const std::string& pointer) {
  const std::set<std::string> layers =
      config::LayerPatches(result.after, result.format).Overriding(pointer);
  if (!layers.empty()) Warn(config::OverrideWarning(pointer, config::ShortList(layers)));
}

// Returns the text that a document has after the results, or nullopt if it is missing or cannot be
// read.
std::optional<std::string> TextAfter(const Client& client, const std::vector<ConfigResult>& results,
                                     const std::string& name) {
  if (const auto result = std::ranges::find(results, name, &ConfigResult::name);
      result != results.end()) {
    if (!result->after.contains(name)) return std::nullopt;
    return result->after.at(name);
  }
  const auto stored = client.List(config::DocumentKey(name)).Wait();
  if (!stored.ok() || stored->pairs.empty()) return std::nullopt;
  return stored->pairs.front().value;
}

// Spring merges application-prod.yml into application.yml, which Conclave does only for a layer.
// The file is no profile if there is no application.yml, or if that imports it by name.
void WarnOfProfileFile(const Client& client, const std::vector<ConfigResult>& results,
                       const std::string& name) {
  constexpr std::string_view kStart = "application-";
  const std::string folder = name.substr(0, name.rfind('/') + 1);
  const std::string file = name.substr(folder.size());
  const std::string_view format = config::FormatOfExtension(name);
  if (!file.starts_with(kStart)) return;
  if (format != config::kYamlFormat && format != config::kPropertiesFormat) return;
  const std::string base = folder + "application" + file.substr(file.rfind('.'));
  const std::optional<std::string> text = TextAfter(client, results, base);
  if (!text.has_value() || text->find(file) != std::string::npos) return;
  std::string layer = file;
  layer[kStart.size() - 1] = '@';
  Warn(
      fmt::format("{} is named like a Spring profile, but becomes a separate configuration; for a "
                  "layer of {}, name the file {}",
                  name, base, layer));
}

}  // namespace

void WarnOfLikelyMistakes(const Client& client, const ConfigUpdate& update,
                          const std::vector<ConfigResult>& results) {
  constexpr std::size_t kNewNamesCheckedMax = 20;
  std::optional<std::set<std::string>> names;
  std::size_t checked = 0;
  for (const ConfigResult& result : results) {
    if (!result.changed) continue;
    for (const auto& [document, text] : result.after) WarnOfLostContent(result, document);
    WarnOfLayers(client, result, update.force);
    if (result.before.empty()) WarnOfProfileFile(client, results, result.name);
    if (!result.before.empty() || ++checked > kNewNamesCheckedMax) continue;
    if (!names) {
      names = NamesToSuggest(client, result.name);
      for (const ConfigResult& each : results) names->erase(each.name);
      for (const auto& [name, revision] : update.based_on) names->erase(name);
    }
    if (const std::string similar = SimilarName(result.name, *names); !similar.empty()) {
      Warn(fmt::format("{} is a new configuration; do you mean \"{}\"?", result.name, similar));
    }
  }
}

void WarnOfMisreadFiles(const std::map<std::string, std::string>& files, const std::string& format,
                        const std::vector<ConfigResult>& results) {
  for (const auto& [document, path] : files) {
    const std::string name = config::SplitLayer(document).name;
    const auto result = std::ranges::find(results, name, &ConfigResult::name);
    if (result == results.end() || !result->changed) continue;
    const std::string file = path.substr(path.rfind('/') + 1);
    if (file.find(".schema.") != std::string::npos) {
      Warn(fmt::format("{} becomes the document {}, not a schema; `config schema` sets a schema",
                       path, document));
    }
    if (document == name && file.find('@') != std::string::npos) {
      Warn(fmt::format("{} is named like a layer, but becomes the document {}", path, name));
    }
    // A wrong format is an error, except in those that accept almost any text.
    const std::string_view implied = config::FormatOfExtension(file.substr(file.find('@') + 1));
    const bool lenient = result->format == config::kTextFormat ||
                         result->format == config::kPropertiesFormat ||
                         result->format == config::kEnvFormat;
    if (format.empty() && lenient && !implied.empty() && implied != result->format) {
      Warn(fmt::format("{} is read as {}, not as {}, because that is the format of {}", path,
                       result->format, implied, name));
    }
  }
}

void WarnOfSetMistakes(const ConfigResult& result, const std::string& document,
                       const std::string& pointer) {
  const std::string& name = result.name;
  if (document == name) WarnOfOverridingLayers(result, pointer);
  if (!result.changed) return;
  if (!result.before.contains(document)) {
    PrintNotice(fmt::format("Created the layer {}.", document));
  }
  std::optional<json> before = ParsedText(result.before, name, result.format);
  if (!before) return;
  if (pointer.empty()) {
    if (before->is_structured()) Warn("the pointer is empty, so it replaces all of " + document);
    return;
  }
  if (document != name) {
    // A key that the layer removes is no typo.
    if (HasPointer(*before, pointer)) return;
    const std::optional<json> patch = ParsedText(result.before, document, result.format);
    if (patch) before->merge_patch(*patch);
  }
  const std::size_t existing = ExistingPart(*before, pointer);
  if (existing == pointer.size()) return;
  if (!before->at(json::json_pointer(pointer.substr(0, existing))).is_object()) return;
  Warn(fmt::format("{} had no key {}, so it is added{}", document,
                   pointer.substr(0, pointer.find('/', existing + 1)),
                   PointerSuggestion(*before, pointer)));
}

std::string PointerSuggestion(const json& value, const std::string& pointer) {
  if (pointer.empty()) return "";
  const std::string path = pointer.starts_with('/') ? pointer.substr(1) : pointer;
  std::vector<std::string> guesses{"/" + path, "/" + absl::StrReplaceAll(path, {{".", "/"}}),
                                   "/" + absl::StrReplaceAll(path, {{"/", "."}})};
  if (pointer.starts_with('/')) {
    const std::size_t existing = ExistingPart(value, pointer);
    const std::string start = pointer.substr(0, existing);
    const json& parent = value.at(json::json_pointer(start));
    if (parent.is_object() && existing < pointer.size()) {
      const std::size_t end = std::min(pointer.size(), pointer.find('/', existing + 1));
      const std::string key = config::KeyOfToken(pointer.substr(existing + 1, end - existing - 1));
      for (const auto& member : parent.items()) {
        const std::string token = TokenOfKey(member.key());
        if (!config::SuggestionFor(key, {member.key()}).empty()) {
          guesses.push_back(start + token + pointer.substr(end));
        }
      }
      // The user may have left out a section.
      for (const auto& member : parent.items()) {
        guesses.push_back(start + TokenOfKey(member.key()) + pointer.substr(existing));
      }
    }
  }
  for (const std::string& guess : guesses) {
    if (HasPointer(value, guess)) return fmt::format("; do you mean \"{}\"?", guess);
  }
  return "";
}

}  // namespace conclave::ctl
