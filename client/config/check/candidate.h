// Validates a document and its layers before they are published. Every way to publish or validate
// uses this, so that all agree. Pure functions, any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/config/check/merged.h"
#include "conclave/config_store.h"

namespace conclave::config {

struct Candidate {
  std::string name = {};
  ConfigTexts documents = {};  // the document, which must be there, and all of its layers
  ConfigTexts stored = {};     // what they replace; rules for new texts skip the unchanged ones
  std::string format = {};
  std::optional<std::string> schema = {};
};

struct Findings {
  std::vector<Fault> faults = {};    // each prevents the publish
  std::vector<Fault> warnings = {};  // likely mistakes
};

// Checks the total size, the document alone, and the document with each layer.
Findings CheckCandidate(const Candidate& candidate);

}  // namespace conclave::config
