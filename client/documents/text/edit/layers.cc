#include "client/documents/text/edit/layers.h"

#include <algorithm>

#include "absl/strings/str_replace.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/format.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/key_values.h"
#include "client/documents/text/toml_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

absl::StatusOr<LayeredText> LayerAndVerify(std::string_view format, const LayerStack& stack) {
  if (format.empty() || format == kYamlFormat) return LayerYaml(stack);
  if (format == kPropertiesFormat) return LayerProperties(stack);
  if (format == kEnvFormat) return LayerEnv(stack);
  absl::StatusOr<std::string> text = LayerToml(stack);
  if (!text.ok()) return text.status();
  if (absl::Status status = VerifyMerged(ReadToml(*text), stack.value); !status.ok()) return status;
  return LayeredText{.text = *std::move(text)};
}

}  // namespace

absl::Status VerifyMerged(const absl::StatusOr<Document>& parsed, const nlohmann::json& value) {
  if (!parsed.ok()) {
    return absl::InvalidArgumentError(fmt::format("the merged text would be invalid: {}",
                                                  std::string(parsed.status().message())));
  }
  if (parsed->value != value) {
    return absl::InvalidArgumentError("the merged text would not have the merged value");
  }
  return absl::OkStatus();
}

std::string WithSplices(std::string_view text, std::vector<Splice> splices) {
  std::ranges::stable_sort(splices, {},
                           [](const Splice& each) { return std::pair(each.begin, each.end); });
  std::string result;
  std::size_t at = 0;
  for (const Splice& splice : splices) {
    if (splice.begin > at) result += text.substr(at, splice.begin - at);
    result += splice.text;
    at = std::clamp(splice.end, at, text.size());
  }
  return result += text.substr(at);
}

absl::StatusOr<LayeredText> ApplyLayers(
    std::string_view name, std::string_view document, std::string_view format,
    const std::vector<std::pair<std::string, std::string>>& layers) {
  const bool is_yaml = format.empty() ? IsYaml(name) : format == kYamlFormat;
  if (!is_yaml && format != kTomlFormat && format != kPropertiesFormat && format != kEnvFormat) {
    return absl::InvalidArgumentError("the document is not YAML, TOML, properties or env");
  }
  LayerStack stack{.has_profiles = !format.empty()};
  std::vector<std::string_view> texts = {document};
  for (const auto& [layer, text] : layers) {
    stack.profiles.push_back(layer);
    texts.emplace_back(text);
  }
  for (const std::string_view text : texts) {
    absl::StatusOr<Document> parsed = ParseDocument(name, text, format, stack.profiles);
    if (!parsed.ok()) return parsed.status();
    if (stack.texts.empty()) {
      stack.value = std::move(parsed->value);
    } else {
      stack.value.merge_patch(parsed->value);
    }
    stack.texts.push_back(WithLineFeeds(text.substr(EncodingOf(text).mark_size)));
  }
  absl::StatusOr<LayeredText> result = LayerAndVerify(format, stack);
  if (!result.ok()) return result;
  if (document.find("\r\n") != std::string_view::npos) {
    absl::StrReplaceAll({{"\n", "\r\n"}}, &result->text);
  }
  result->text.insert(0, document.substr(0, EncodingOf(document).mark_size));
  return result;
}

std::string JsonForYamlReaders(const nlohmann::ordered_json& value) {
  const std::string plain = value.dump(2);
  const auto may_need_escape = [](char c) { return static_cast<unsigned char>(c) >= 0x7f; };
  std::string text;
  for (std::size_t at = 0, end = 0; at < plain.size(); at = end) {
    const bool is_string = plain[at] == '"';
    end = is_string ? EndOfJsonString(plain, at)
                    : std::clamp(plain.find_first_of(" ,\n", at), at + 1, plain.size());
    const std::string_view token = std::string_view(plain).substr(at, end - at);
    if (!is_string) {
      text += WithDecimalPoint(token);
    } else if (std::ranges::any_of(token, may_need_escape)) {
      text += DoubleQuoted(nlohmann::json::parse(token).get<std::string>());
    } else {
      text += token;
    }
    for (; end < plain.size() && std::string_view(" ,:\n").find(plain[end]) != std::string::npos;
         ++end) {
      text += plain[end];
    }
  }
  return text + "\n";
}

std::string PropertiesEncodingWarning(std::string_view text) {
  const std::string lines = WithLineFeeds(text.substr(EncodingOf(text).mark_size));
  if (WithAsciiProperties(lines) == lines) return "";
  return "the file has UTF-8 characters outside ASCII, which Spring Boot and "
         "Properties.load(InputStream) read as Latin-1; for these readers, publish the file as "
         "Latin-1 or with \\uXXXX escapes";
}

}  // namespace conclave::config
