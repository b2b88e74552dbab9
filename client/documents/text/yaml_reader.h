// Reads YAML 1.2 with the types of its core schema, as far as JSON has them. Pure function, any
// thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/text/document.h"
#include "client/documents/text/yaml_events.h"

namespace conclave::config {

// In all of these the text is UTF-8, and its lines end with LF.

// Reads the format `yaml`. Several documents are merged as profiles.h describes.
absl::StatusOr<Document> ReadYaml(std::string_view text, const std::vector<std::string>& profiles);

// Returns true if the text has valid syntax that libyaml lacks, so that ReadYaml passes it to
// ReadUnrecordedYaml. Some releases read such a text only if no format is recorded.
bool NeedsUnrecordedYamlReader(std::string_view text);

// Reads a document without a recorded format, as earlier releases do.
absl::StatusOr<Document> ReadUnrecordedYaml(std::string_view text);

// Returns one document for each root among the nodes of the text.
absl::StatusOr<std::vector<Document>> YamlDocuments(std::string_view text,
                                                    const std::vector<YamlNode>& nodes);

}  // namespace conclave::config
