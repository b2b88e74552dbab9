// Chooses the instances of a rollout's stages, so that a stage keeps to its share and tries each
// part of the change. Plain values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "client/documents/records.h"
#include "client/documents/store/reach.h"

namespace conclave::config {

// The running processes with one instance name, which enter a stage together. The functions below
// take them sorted by place.
struct StageCandidate {
  std::string name = {};
  int place = 0;
  ChangeParts parts = {};   // that it would get
  bool obeys_names = true;  // false for a reader of an earlier release, which ignores `include`
  bool spared = false;  // it kept the old version while another instance exited with the new one
  bool healthy = true;
  std::int64_t preference = 0;  // as a replacement; the place decides among equals
};

// Returns how many of `instances` a stage takes: `percent` of them, rounded up, but below 100 %
// never all of several.
std::size_t ShareOfStage(std::size_t instances, int percent);

// Returns the stage at `percent`, with a reader of each part and then as many instances as its
// share allows. Its `note` says if the readers of the parts exceed the share.
Stage AdvancedStage(Stage stage, int percent, const std::vector<StageCandidate>& candidates,
                    const ChangeParts& changed);

// Adds a reader of each part that has no healthy one in the stage. Returns false if it added none.
bool AddMissingReaders(Stage& stage, const std::vector<StageCandidate>& candidates,
                       const ChangeParts& changed);

}  // namespace conclave::config
