// Embeds the documents that a schema refers to, so that the result needs no other file. Each keeps
// its draft, and gets an absolute URI that the references then use. Does no I/O; one thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

struct SchemaFile {
  std::string path = {};  // absolute; equal paths are one document
  nlohmann::json value = {};
};

// A document that is referred to, but not loaded yet.
struct WantedSchema {
  std::string uri = {};       // absolute, without the fragment
  std::string written = {};   // as the reference has it, without the fragment
  std::string referrer = {};  // the path of the file that has the reference
  std::string base = {};      // the URI of that file
};

// Returns nullopt if there is no such document.
using SchemaLoader = std::function<std::optional<SchemaFile>(const WantedSchema&)>;

// Returns the self-contained schema, which does not depend on the folder that holds the files.
// InvalidArgument names the file and the pointer of a reference that cannot be resolved.
absl::StatusOr<nlohmann::json> BundleSchema(SchemaFile root, const SchemaLoader& load);

}  // namespace conclave::config
