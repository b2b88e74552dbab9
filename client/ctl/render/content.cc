#include "client/ctl/render/content.h"

#include <fmt/format.h>

#include "client/documents/text/document.h"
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

}  // namespace

absl::StatusOr<std::string> ContentFor(std::string_view path, const config::Texts& texts,
                                       const nlohmann::json& value,
                                       std::vector<std::string>* warnings) {
  std::string_view stored = texts.format;
  if (stored.empty())
    stored = config::IsYaml(texts.name) ? config::kYamlFormat : config::kJsonFormat;
  if (stored == config::kTextFormat && value.is_string()) return value.get<std::string>();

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
  if (wants_json) return value.dump(2) + "\n";
  if (wanted == config::kYamlFormat) return config::JsonForYamlReaders(value);
  return absl::InvalidArgumentError(fmt::format(
      "cannot write a {} document as {} to {}; use --template, or a file that ends in .json",
      stored, wanted, path));
}

}  // namespace conclave::ctl
