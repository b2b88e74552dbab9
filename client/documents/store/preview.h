// Computes the value that a reader gets from texts, which are either stored or not published yet.
// Pure functions that may take seconds, any thread.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/check/candidate.h"
#include "client/documents/store/reading.h"
#include "client/documents/texts.h"

namespace conclave::config {

struct Preview {
  Findings findings = {};
  std::string format = {};
  std::string value = {};  // JSON; empty if there is a validation error
};

// Validates the texts as a publish does, which infers an empty format. `unchanged` names the texts
// that are stored already. With `merge`, it also merges all layers and validates the result.
// InvalidArgument: the format is unknown.
absl::StatusOr<Preview> PreviewTexts(Texts texts, const std::set<std::string>& unchanged,
                                     bool merge, bool show_secrets = false);

// Returns the value of the version in force, and a warning for each layer that does not exist.
// NotFound: there is no document. FailedPrecondition: a reader would reject the value.
absl::StatusOr<Preview> PreviewStored(Reading reading, const std::vector<std::string>& layers);

// Returns `text` with U+FFFD in place of bytes that are not UTF-8. A key that was put by hand can
// have such bytes.
std::string ValidUtf8(const std::string& text);

}  // namespace conclave::config
