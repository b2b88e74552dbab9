#include "client/ctl/config/masking.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/str_replace.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/text/diff.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"

namespace conclave::ctl {

config::Secrets StoredSecrets(const Client& client, const std::string& name, bool show) {
  if (show) return {};
  const std::string key = config::SchemaKey(name);
  const absl::StatusOr<std::optional<KeyValue>> schema = client.Get(key).Wait();
  if (absl::IsPermissionDenied(schema.status())) {
    throw Failure(kError,
                  fmt::format("cannot mask the secrets of {}: no permission to read {}", name, key),
                  "Get the permission with `conclavectl config grant`, or add --show-secrets.");
  }
  if (!schema.ok()) FailConfig(schema.status());
  return schema->has_value() ? config::Secrets((*schema)->value) : config::Secrets();
}

ConfigResult MaskedResult(const Client& client, const ConfigUpdate& update, ConfigResult result) {
  if (update.show_secrets) return result;
  const auto seen = update.based_on_schemas.find(result.name);
  config::Secrets secrets = seen != update.based_on_schemas.end()
                                ? config::Secrets(seen->second)
                                : StoredSecrets(client, result.name, /*show=*/false);
  if (const auto next = update.schemas.find(result.name); next != update.schemas.end()) {
    secrets.AddSchema(next->second);
  }
  if (secrets.empty()) return result;
  const std::string stored_format = result.before.contains(result.name)
                                        ? ReadConfig(ConfigStore(client), result.name).format
                                        : result.format;
  secrets.MaskChange(result.before, stored_format, result.after, result.format);
  return result;
}

std::string MaskedDiff(const config::Secrets& secrets, const std::string& document,
                       const std::string& before, const std::string& before_format,
                       const std::string& after, const std::string& after_format) {
  if (before == after) return "";
  ConfigTexts old_texts = {{document, before}};
  ConfigTexts new_texts = {{document, after}};
  secrets.MaskChange(old_texts, before_format, new_texts, after_format);
  return config::DiffLines(old_texts[document], new_texts[document], document + " (in the store)",
                           document);
}

std::string MaskedSetMessage(const ConfigDetails& details, const std::string& document,
                             const std::string& pointer, const std::string& word,
                             std::string message) {
  const config::Secrets secrets(details.schema);
  if (secrets.empty()) return message;
  // A parser's error may quote the word, or a part of a stored text.
  if (const std::size_t at = message.find("line "); at != std::string::npos) {
    message = message.substr(0, at) + secrets.MaskSyntaxError(message.substr(at));
  }
  if (secrets.Covers(pointer) || word.starts_with('{') || word.starts_with('[')) {
    absl::StrReplaceAll({{config::Quoted(word), std::string(config::kSecretMask)}}, &message);
  }
  for (const auto& [name, text] : details.documents) {
    if (name != document && name != config::SplitLayer(document).name) continue;
    const absl::StatusOr<config::Document> stored =
        config::ParseDocument(name, text, details.format);
    if (stored.ok()) message = secrets.MaskCopies(std::move(message), stored->value);
  }
  return message;
}

}  // namespace conclave::ctl
