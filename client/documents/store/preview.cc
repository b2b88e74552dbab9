#include "client/documents/store/preview.h"

#include <optional>
#include <utility>

#include "client/documents/json_text.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"

namespace conclave::config {

absl::StatusOr<Preview> PreviewTexts(Texts texts, const std::set<std::string>& unchanged,
                                     bool merge, bool show_secrets) {
  if (texts.format.empty()) texts.format = InferFormat(texts.name, texts.document);
  if (absl::Status status = CheckFormat(texts.format); !status.ok()) return status;
  Candidate candidate{.name = texts.name,
                      .documents = {{texts.name, texts.document}},
                      .format = texts.format,
                      .schema = texts.schema,
                      .show_secrets = show_secrets};
  for (const auto& [layer, text] : texts.layers) {
    candidate.documents[texts.name + "@" + layer] = text;
  }
  for (const auto& [document, text] : candidate.documents) {
    if (unchanged.contains(document)) candidate.stored.emplace(document, text);
  }
  Preview preview{.findings = CheckCandidate(candidate), .format = texts.format};
  if (!merge || !preview.findings.faults.empty()) return preview;
  Merged merged = Merge(texts, Checks::kSchemaAndFlags);
  if (merged.faults.empty()) preview.value = JsonText(merged.value);
  preview.findings.faults = std::move(merged.faults);
  return preview;
}

absl::StatusOr<Preview> PreviewStored(Reading reading, const std::vector<std::string>& layers) {
  reading.stage.reset();
  const std::optional<Texts> texts = TextsFor({}, layers, reading);
  if (!texts.has_value()) return absl::NotFoundError("there is no document " + reading.name);
  const Merged merged = Merge(*texts);
  if (!merged.faults.empty()) return absl::FailedPreconditionError(TextOf(merged.faults));
  Preview preview{.format = texts->format, .value = JsonText(merged.value)};
  for (const std::string& layer : layers) {
    if (reading.layers.contains(layer)) continue;
    preview.findings.warnings.push_back(
        {.document = reading.name, .message = "there is no layer " + Quoted(layer)});
  }
  return preview;
}

std::string ValidUtf8(const std::string& text) {
  if (CheckUtf8(text).ok()) return text;
  return nlohmann::json::parse(JsonText(text)).get<std::string>();
}

}  // namespace conclave::config
