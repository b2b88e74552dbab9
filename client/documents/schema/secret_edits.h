// Lets a user edit a text without seeing its secrets (secrets.h). Each line of a secret becomes a
// numbered mask, "<masked secret 1>", which stands for the same bytes wherever the edit moves it.
// Pure functions, any thread.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/documents/schema/secrets.h"

namespace conclave::config {

struct SecretText {
  std::string_view name = {};  // `name` and `format` are as for ParseDocument
  std::string_view format = {};
  std::string_view text = {};
};

// Returns the text with numbered masks. A text that cannot be parsed is masked as by MaskText.
std::string MaskForEditing(const Secrets& secrets, const SecretText& original);

// Returns `edited` with the secrets of `original` in place of their masks. The edit may add and
// remove secrets. InvalidArgument, with the line: a text is invalid, a secret would change, or a
// mask is in a place that is not secret. The error quotes no secret.
absl::StatusOr<std::string> UnmaskEdited(const Secrets& secrets, const SecretText& original,
                                         std::string_view edited);

}  // namespace conclave::config
