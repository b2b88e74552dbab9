// The order in which the import and the export visit nodes: depth first, so that each node is
// followed by all its descendants. Only the ancestors of the current node need to be in memory.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/tree/layout.h"

namespace conclave::server {

// Returns a key whose byte order is the depth-first order. The slash becomes the lowest byte.
inline std::string SortKeyOfPath(std::string_view path) {
  std::string key(path);
  for (char& c : key) {
    if (static_cast<unsigned char>(c) <= '/') c = c == '/' ? '\0' : static_cast<char>(c + 1);
  }
  return key;
}

// Returns the path from which SortKeyOfPath has made `key`.
inline std::string PathOfSortKey(std::string_view key) {
  std::string path(key);
  for (char& c : path) {
    if (static_cast<unsigned char>(c) <= '/') c = c == '\0' ? '/' : static_cast<char>(c - 1);
  }
  return path;
}

// A value for each node on the way from the root to the current node. All paths must be valid.
template <typename Value>
class Ancestors {
 public:
  // Removes the nodes that are not ancestors of `path`, deepest first, and calls
  // `leave(path, value)` for each. An empty path removes all. Errors come from `leave`.
  template <typename Leave>
  absl::Status MoveTo(std::string_view path, const Leave& leave) {
    for (; !stack_.empty(); stack_.pop_back()) {
      const std::string_view top = TopPath();
      if (path.starts_with(top) && (top == "/" || path.substr(top.size()).starts_with('/'))) break;
      if (absl::Status status = leave(top, stack_.back().second); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Returns the value of the parent of `path`, or null if that is missing. Call MoveTo first.
  Value* Parent(std::string_view path) {
    return !stack_.empty() && TopPath() == kv::tree::ParentOf(path) ? &stack_.back().second
                                                                    : nullptr;
  }

  // Adds the root, or a node that has a Parent.
  void Enter(std::string_view path, Value value) {
    path_ = path;
    stack_.emplace_back(path.size(), std::move(value));
  }

 private:
  std::string_view TopPath() const {
    return std::string_view(path_).substr(0, stack_.back().first);
  }

  std::string path_;                             // of the node that was entered last
  std::vector<std::pair<size_t, Value>> stack_;  // with the lengths of their paths
};

}  // namespace conclave::server
