#include "client/documents/text/overrides.h"

#include <algorithm>
#include <utility>

#include "client/documents/text/document.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// Returns null if `value` is null, is no object, or lacks the key.
const json* MemberOfPart(const json* value, const std::string& key) {
  if (value == nullptr) return nullptr;
  const auto member = value->find(key);
  return member == value->end() ? nullptr : &*member;
}

// Returns the part of a patch that applies to the pointer, or null. A patch replaces everything but
// objects as a whole.
const json* PatchAt(const json& patch, std::string_view pointer) {
  const json* part = &patch;
  while (part != nullptr && part->is_object() && !pointer.empty()) {
    const std::string_view token = pointer.substr(1, pointer.find('/', 1) - 1);
    pointer.remove_prefix(1 + token.size());
    part = MemberOfPart(part, KeyOfToken(token));
  }
  return part;
}

// The values at one place. Null stands for a missing value.
struct PatchedPlace {
  const json* before = nullptr;
  const json* after = nullptr;
  const json* patch = nullptr;
  json::json_pointer pointer;
};

// Follows the patch, so that the work does not grow with the parts that no layer changes.
void AddOverriddenChanges(const PatchedPlace& place, std::set<std::string>& found) {
  const auto& [before, after, patch, pointer] = place;
  if (before == nullptr && after == nullptr) return;
  if (!patch->is_object()) {
    if (before == nullptr || after == nullptr || *before != *after) {
      found.insert(pointer.to_string());
    }
    return;
  }
  for (const auto& member : patch->items()) {
    const std::string& key = member.key();
    AddOverriddenChanges(
        {MemberOfPart(before, key), MemberOfPart(after, key), &member.value(), pointer / key},
        found);
  }
}

}  // namespace

LayerPatches::LayerPatches(const std::map<std::string, std::string>& texts,
                           std::string_view format) {
  for (const auto& [name, text] : texts) {
    const std::size_t at = name.find('@');
    if (at == std::string::npos) continue;
    absl::StatusOr<Document> layer = ParseDocument(name, text, format);
    if (layer.ok()) patches_.emplace(name.substr(at + 1), std::move(layer->value));
  }
}

std::set<std::string> LayerPatches::Overriding(std::string_view pointer) const {
  std::set<std::string> layers;
  for (const auto& [layer, patch] : patches_) {
    const json* const part = PatchAt(patch, pointer);
    if (part != nullptr && !part->is_object()) layers.insert(layer);
  }
  return layers;
}

std::set<std::string> LayerPatches::Changing(std::string_view pointer) const {
  std::set<std::string> layers;
  for (const auto& [layer, patch] : patches_) {
    const json* const part = PatchAt(patch, pointer);
    if (part != nullptr && !(part->is_object() && part->empty())) layers.insert(layer);
  }
  return layers;
}

std::vector<std::string> LayerPatches::OverriddenChanges(const json& before, const json& after,
                                                         std::size_t limit) const {
  std::set<std::string> found;
  for (const auto& [layer, patch] : patches_) {
    if (found.size() >= limit) break;
    AddOverriddenChanges({&before, &after, &patch, json::json_pointer()}, found);
  }
  std::vector<std::string> pointers(found.begin(), found.end());
  pointers.resize(std::min(pointers.size(), limit));
  return pointers;
}

std::string OverrideWarning(std::string_view pointer, std::string_view layers) {
  return fmt::format("the change does not reach instances with a layer that overrides {}: {}",
                     pointer.empty() ? "the text" : pointer, layers);
}

}  // namespace conclave::config
