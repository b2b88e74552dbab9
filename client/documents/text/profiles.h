// Several documents in one text, as Spring Boot writes them. They merge in order, and a document
// with spring.config.activate.on-profile or spring.profiles counts only if its profile is active.
// Pure functions, any thread.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/text/document.h"

namespace conclave::config {

// Returns the merged value of the documents that apply, without their conditions. Maps merge key by
// key, and other values replace earlier ones. InvalidArgument: a condition is invalid, or the
// documents are not parts of one configuration.
absl::StatusOr<Document> MergeDocuments(std::vector<Document> documents,
                                        const std::vector<std::string>& profiles);

// Removes the conditions from a document that is a map, and returns true if they hold. Sets the
// document's `profiles` to those that they name. InvalidArgument: a condition is invalid.
absl::StatusOr<bool> TakeConditions(Document& document, const std::vector<std::string>& profiles);

// Returns true if the document applies only under a condition.
bool IsConditional(nlohmann::json document);

}  // namespace conclave::config
