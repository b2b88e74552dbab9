#include "client/config/check/candidate.h"

#include <fmt/format.h>

#include <utility>

#include "client/config/keys.h"

namespace conclave::config {

Findings CheckCandidate(const Candidate& candidate) {
  const std::string& name = candidate.name;
  std::size_t size = 0;
  for (const auto& [document, text] : candidate.documents) size += text.size();
  if (size > kTextsMax) {
    const std::string message =
        fmt::format("the document and its layers have {} bytes; a configuration has {} at most",
                    size, kTextsMax);
    return {.faults = {{.document = name, .message = message}}};
  }
  Texts texts{.name = name,
              .document = candidate.documents.at(name),
              .schema = candidate.schema,
              .format = candidate.format};
  Findings findings{.faults = Merge(texts, Checks::kSchemaAndFlags).faults};
  if (!findings.faults.empty()) return findings;
  for (const auto& [document, text] : candidate.documents) {
    if (document == name) continue;
    texts.layers = {{SplitLayer(document).layer, text}};
    for (Fault& fault : Merge(texts, Checks::kSchemaAndFlags).faults) {
      findings.faults.push_back(std::move(fault));
    }
  }
  return findings;
}

}  // namespace conclave::config
