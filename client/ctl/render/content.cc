#include "client/ctl/render/content.h"

#include <fmt/format.h>

#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {

absl::StatusOr<std::string> ContentFor(std::string_view path, const config::Texts& texts,
                                       const nlohmann::json& value) {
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
  if (wanted == stored && texts.layers.empty()) return texts.document;
  if (wanted == config::kJsonFormat || wanted == config::kJsoncFormat ||
      wanted == config::kYamlFormat) {
    return value.dump(2) + "\n";
  }
  return absl::InvalidArgumentError(fmt::format(
      "cannot write {} as {} to {}; use --template, or a file that ends in .json",
      texts.layers.empty() ? fmt::format("a {} document", stored) : "merged layers", wanted, path));
}

}  // namespace conclave::ctl
