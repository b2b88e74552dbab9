// Validates a document and its layers before they are published. Every way to publish or validate
// uses this, so that all agree. Pure functions, any thread.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/documents/check/merged.h"
#include "conclave/config_store.h"

namespace conclave::config {

// A list of errors or warnings ends after this many, with a note.
inline constexpr std::size_t kFindingsMax = 50;
// The limit on the work of validation: the bytes of the document count once for each layer, and
// each step of schema validation counts as a byte.
inline constexpr std::size_t kMergedBytesMax = 100'000'000;

struct Candidate {
  std::string name = {};
  ConfigTexts documents = {};  // the document, which must be there, and all of its layers
  ConfigTexts stored = {};     // what they replace; rules for new texts skip the unchanged ones
  std::string format = {};
  std::optional<std::string> schema = {};
  bool show_secrets = false;  // messages may quote the values that the schema marks writeOnly
};

struct Findings {
  std::vector<Fault> faults = {};    // each prevents the publish
  std::vector<Fault> warnings = {};  // likely mistakes
};

// Checks the total size, the document alone, and the document with each layer.
Findings CheckCandidate(const Candidate& candidate);

// Returns the validation errors of the document with each list of layers, as a reader merges them.
// Layers that do not exist are left out. It stops at the limit on work.
std::vector<Fault> CheckCombinations(const Candidate& candidate,
                                     const std::set<std::vector<std::string>>& combinations);

}  // namespace conclave::config
