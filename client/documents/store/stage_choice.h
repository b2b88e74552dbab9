// Chooses the instances of a rollout's stages, so that a stage keeps to its share and tries each
// changed text. Plain values and pure functions.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "client/documents/records.h"

namespace conclave::config {

// The texts that a rollout adds, changes or deletes: layers by their own names, and the document as
// the empty string.
using ChangedTexts = std::set<std::string>;

// The running processes with one instance name, which enter a stage together. The functions below
// take them sorted by place.
struct StageCandidate {
  std::string name = {};
  int place = 0;
  std::set<std::string> layers = {};
  bool obeys_names = true;  // false for a reader of an earlier release, which ignores `include`
  bool spared = false;  // it has kept the old version since before another instance got the new one
};

// Returns how many of `instances` a stage takes: `percent` of them, rounded up, but below 100 %
// never all of several.
std::size_t ShareOfStage(std::size_t instances, int percent);

// Returns the stage at `percent`, with a reader of each changed text and then as many instances as
// its share allows. Its `note` says if the readers of the changed layers exceed the share.
Stage AdvancedStage(Stage stage, int percent, const std::vector<StageCandidate>& candidates,
                    const ChangedTexts& changed);

// Adds a reader of each changed text that has none in the stage. Returns false if it added none.
bool AddMissingReaders(Stage& stage, const std::vector<StageCandidate>& candidates,
                       const ChangedTexts& changed);

}  // namespace conclave::config
