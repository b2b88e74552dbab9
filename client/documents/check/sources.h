// The steps of Merge, for callers that merge one document with many sets of layers and must not
// parse it or compile its schema each time. Pure functions, any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/documents/check/merged.h"
#include "client/documents/schema/schema.h"
#include "client/documents/text/document.h"

namespace conclave::config {

// A parsed document or layer.
struct Source {
  std::string name = {};
  Document document = {};
};

// Returns the parsed text, or else adds its syntax error to `faults`. `profiles` are the names of
// the layers in use, which activate Spring profiles.
std::optional<Source> ParseSource(const std::string& name, const std::string& text,
                                  const std::string& format,
                                  const std::vector<std::string>& profiles,
                                  std::vector<Fault>& faults);

// Returns the compiled schema, or else adds its error to `faults`, under the name `document`.
std::optional<Schema> CompileSchema(const std::string& document, const std::string& text,
                                    std::vector<Fault>& faults);

// Merges the layers into the document, which is the first source, and validates the value. Adds
// the steps of schema validation to `*steps`.
Merged MergeSources(const std::vector<const Source*>& sources, const std::optional<Schema>& schema,
                    Checks checks, std::size_t* steps = nullptr);

}  // namespace conclave::config
