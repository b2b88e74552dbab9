// Finds the readers whose merged value a new version changes, because only those are evidence for a
// rollout. Pure functions, any thread.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "conclave/config_store.h"

namespace conclave::config {

// The parts of a change, each of which needs a reader in a stage. The empty string is the document,
// and a layer has its own name. "@1", "@2" and so on are changed values that only some readers of
// their text get, because of an overriding layer or a Spring profile.
using ChangeParts = std::set<std::string>;

inline bool IsLayerPart(const std::string& part) { return !part.empty() && part[0] != '@'; }

// Returns the part that stands for `part` on an instance with a health check. It needs a reader of
// its own, because only such an instance shows that the service still works.
inline std::string CheckedPart(const std::string& part) { return "@!" + part; }
inline bool IsCheckedPart(const std::string& part) { return part.starts_with(CheckedPart("")); }

// The layers that a reader asks for, in its order.
using LayerList = std::vector<std::string>;

struct VersionChange {
  std::string name = {};
  std::string format = {};
  ConfigTexts before = {};
  ConfigTexts after = {};
};

struct Reach {
  ChangeParts all = {};  // includes those that no reader gets, so it is never empty
  std::map<LayerList, ChangeParts> by_layers = {};  // empty for a reader whose value stays the same
  ChangeParts of_unknown_layers = {};               // for a reader that reports no layers
  // Only comments, layout or order change. Rendered files keep them, so every reader counts.
  bool is_layout_only = false;
};

// Returns the parts that readers with these layers get. It parses and merges, so it can be slow.
Reach ReachOf(const VersionChange& change, const std::set<LayerList>& readers);

}  // namespace conclave::config
