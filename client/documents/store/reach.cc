#include "client/documents/store/reach.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <string_view>

#include "base/seeded_bug.h"
#include "client/documents/json_text.h"
#include "client/documents/keys.h"
#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// Merges one version for many readers. A text without profiles is parsed only once.
class VersionValues {
 public:
  VersionValues(const VersionChange& change, const ConfigTexts& texts) : change_(change) {
    for (const auto& [document, text] : texts) {
      texts_[SplitLayer(document).layer] = {.text = text, .parsed = Parsed(text, {})};
    }
  }

  // These take the name of a layer, or an empty string for the document.
  bool Has(const std::string& layer) const { return texts_.contains(layer); }
  const LayerList& Profiles(const std::string& layer) const {
    return texts_.at(layer).parsed.profiles;
  }
  json ValueOf(const std::string& layer, const LayerList& profiles) const {
    if (!Has(layer)) return nullptr;
    const Text& found = texts_.at(layer);
    return found.parsed.profiles.empty() ? found.parsed.value : Parsed(found.text, profiles).value;
  }

  json MergedWith(LayerList layers) const {
    std::erase_if(layers, [this](const std::string& layer) { return !Has(layer); });
    json value = ValueOf("", layers);
    for (const std::string& layer : layers) value.merge_patch(ValueOf(layer, layers));
    return value;
  }

 private:
  struct Text {
    std::string_view text;
    Document parsed;
  };

  // A text that was put by hand may be invalid. It is then compared as a whole.
  Document Parsed(std::string_view text, const LayerList& profiles) const {
    return ParseDocument(change_.name, text, change_.format, profiles)
        .value_or(Document{.value = std::string(text)});
  }

  const VersionChange& change_;
  std::map<std::string, Text> texts_;
};

// Appends the path and the new value of each difference. A list is one value, as in a merge patch.
void AddDifferences(const json& before, const json& after, const std::string& path,
                    std::vector<std::string>& found) {
  if (!before.is_object() || !after.is_object()) {
    const std::string text = JsonText(after);  // 1 and 1.0 differ for some readers
    if (JsonText(before) != text) found.push_back(path + "=" + text);
    return;
  }
  // A hash keeps the paths below a long key short.
  const auto below = [&](const std::string& key) {
    return std::to_string(std::hash<std::string>()(path + "/" + key));
  };
  for (const auto& [key, value] : before.items()) {
    if (!after.contains(key)) found.push_back(below(key));
  }
  for (const auto& [key, value] : after.items()) {
    const auto old = before.find(key);
    if (old == before.end()) {
      found.push_back(below(key) + "=" + JsonText(value));
    } else {
      AddDifferences(*old, value, below(key), found);
    }
  }
}

// Returns the texts that differ, or the document if none does.
ChangeParts ChangedTexts(const VersionChange& change) {
  ConfigTexts different;
  std::ranges::set_symmetric_difference(change.before, change.after,
                                        std::inserter(different, different.end()));
  ChangeParts changed;
  for (const auto& [document, text] : different) changed.insert(SplitLayer(document).layer);
  return changed.empty() ? ChangeParts{""} : changed;
}

// Returns true if the text keeps its value without profiles, with each one and with all of them.
bool KeepsValue(const VersionValues& before, const VersionValues& after, const std::string& layer) {
  constexpr std::size_t kProfilesMax = 32;
  if (!before.Has(layer) || !after.Has(layer)) return false;
  const LayerList& named = after.Profiles(layer);
  const auto same = [&](const LayerList& active) {
    return JsonText(before.ValueOf(layer, active)) == JsonText(after.ValueOf(layer, active));
  };
  return named == before.Profiles(layer) && named.size() <= kProfilesMax && same({}) &&
         same(named) && std::ranges::all_of(named, [&](const auto& one) { return same({one}); });
}

// Records which readers get each of some items. Readers are numbered.
class Receivers {
 public:
  explicit Receivers(std::size_t readers) : readers_(readers) {}

  void Add(const std::string& item, std::size_t reader) {
    by_item_.try_emplace(item, readers_).first->second[reader] = true;
  }
  // Returns the distinct sets of readers.
  std::set<std::vector<bool>> Sets() const {
    std::set<std::vector<bool>> sets;
    for (const auto& [item, readers] : by_item_) sets.insert(readers);
    return sets;
  }

 private:
  const std::size_t readers_;
  std::map<std::string, std::vector<bool>> by_item_;
};

}  // namespace

Reach ReachOf(const VersionChange& change, const std::set<LayerList>& readers) {
  const VersionValues before(change, change.before);
  const VersionValues after(change, change.after);
  const ChangeParts changed = ChangedTexts(change);
  Reach reach{.all = changed};
  if (changed.contains("")) reach.of_unknown_layers = {""};
  reach.is_layout_only = std::ranges::all_of(
      changed, [&](const std::string& layer) { return KeepsValue(before, after, layer); });

  // In a large fleet, most hosts ask for a layer of their own that does not exist.
  std::map<LayerList, std::vector<LayerList>> kinds;
  for (const LayerList& asked : readers) {
    LayerList layers = asked;
    std::erase_if(layers, [&](const std::string& layer) {
      return layer.empty() || (!before.Has(layer) && !after.Has(layer));
    });
    for (const std::string& layer : layers) reach.all.erase(layer);
    kinds[layers].push_back(asked);
  }

  std::vector<ChangeParts> parts;
  Receivers of_values(kinds.size());
  Receivers of_texts(kinds.size());
  for (const auto& [layers, asked] : kinds) {
    const std::size_t kind = parts.size();
    ChangeParts& texts = parts.emplace_back();
    std::vector<std::string> differences;
    AddDifferences(before.MergedWith(layers), after.MergedWith(layers), "", differences);
    if (differences.empty() && !reach.is_layout_only && !SEEDED_BUG(kUnaffectedIsEvidence))
      continue;
    texts = reach.of_unknown_layers;
    for (const std::string& layer : layers) {
      if (changed.contains(layer)) texts.insert(layer);
    }
    for (const std::string& text : texts) of_texts.Add(text, kind);
    for (const std::string& difference : differences) of_values.Add(difference, kind);
  }

  // Values that reach the same readers are one part. They need none if a text has those readers.
  std::set<std::vector<bool>> sets = of_texts.Sets();
  for (const std::vector<bool>& receivers : of_values.Sets()) {
    if (!sets.insert(receivers).second) continue;
    for (std::size_t kind = 0; kind < parts.size(); ++kind) {
      if (receivers[kind]) parts[kind].insert("@" + std::to_string(sets.size()));
    }
  }
  auto own = parts.begin();
  for (const auto& [layers, asked] : kinds) {
    for (const LayerList& list : asked) reach.by_layers[list] = *own;
    reach.all.merge(*own++);
  }
  if (reach.all.empty()) reach.all = {""};
  return reach;
}

}  // namespace conclave::config
