// Locates the secrets (secrets.h) in the text of a document, in each format, so that they can be
// masked while the rest of the text stays as it is. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "client/documents/schema/secret_finder.h"

namespace conclave::config {

struct SecretSpan {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::uint64_t id = 0;  // of its SecretPlace, which is the same in another version of the text
};

// Returns the spans in order and without overlaps, or nullopt if the text cannot be examined.
// ParseDocument must accept the text, which has LF line endings and no byte-order mark.
std::optional<std::vector<SecretSpan>> FindSecretSpans(SecretFinder& finder, std::string_view name,
                                                       std::string_view text,
                                                       std::string_view format);

}  // namespace conclave::config
