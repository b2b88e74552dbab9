#include "client/documents/text/edit/profile_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/profiles.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;
using Use = PlannedDocument::Use;
using Names = std::set<std::string>;

constexpr std::size_t kSpringWarningsMax = 10;
// A map with a longer key is not examined, because each of its members would copy that key.
constexpr std::size_t kDottedKeyMax = 512;

// Returns the name by which Spring overrides a key, with a dot after each part. A list is one
// property. Case, dashes and underscores count only in brackets.
std::string PropertyName(std::string_view key) {
  std::string name;
  bool in_brackets = false;
  for (const char c : WithoutListIndex(key)) {
    if (c == '[' || c == ']') {
      in_brackets = c == '[';
      if (in_brackets && !name.ends_with('.')) name += '.';
    } else if (in_brackets) {
      name += c;
    } else if (c != '-' && c != '_') {
      name += absl::ascii_tolower(static_cast<unsigned char>(c));
    }
  }
  return name + '.';
}

// The values of a document, by property name and then by dotted key.
using Properties = std::map<std::string, std::map<std::string, const json*>>;

void AddProperties(const json& map, const std::string& prefix, Properties& properties) {
  if (!map.is_object() || prefix.size() > kDottedKeyMax) return;
  for (auto member = map.begin(); member != map.end(); ++member) {
    const std::string key = prefix + member.key();
    if (member->is_object()) {
      AddProperties(*member, key + '.', properties);
    } else {
      properties[PropertyName(key)][key] = &*member;
    }
  }
}

Properties PropertiesOf(const PlannedDocument& document) {
  Properties properties;
  AddProperties(document.value, "", properties);
  return properties;
}

// The properties that merged documents set or delete.
class PropertyOverrides {
 public:
  void Add(const PlannedDocument& document) {
    for (const auto& [name, keys] : PropertiesOf(document)) {
      assigned_.insert(name);
      if (document.text > 0 && keys.begin()->second->is_null()) deleted_.insert(name);
    }
  }

  void RemoveFrom(json& map, const std::string& prefix) const {
    if (prefix.size() > kDottedKeyMax) return;
    for (auto member = map.begin(); member != map.end();) {
      const std::string key = prefix + member.key();
      const bool has_members = member->is_object() && !member->empty();
      if (has_members) RemoveFrom(*member, key + '.');
      const bool removes = has_members ? member->empty() : Contains(PropertyName(key));
      member = removes ? map.erase(member) : std::next(member);
    }
  }

 private:
  bool Contains(const std::string& name) const {
    // Each document has its own conditions and imports.
    if (name.starts_with("spring.config.") || name == "spring.profiles.") return false;
    for (std::size_t dot = name.find('.'); dot < kDottedKeyMax; dot = name.find('.', dot + 1)) {
      if (deleted_.contains(name.substr(0, dot + 1))) return true;
    }
    return assigned_.contains(name);
  }

  Names assigned_;
  Names deleted_;  // with all properties below them
};

struct ProfileSelection {
  Document document = {};  // without its conditions
  bool applies = true;
  bool names_layer = false;
};

ProfileSelection Select(const json& value, const std::vector<std::string>& layers) {
  ProfileSelection selection{.document = {.value = value}};
  if (!value.is_object()) return selection;
  selection.applies = TakeConditions(selection.document, layers).value_or(false);
  const std::vector<std::string>& named = selection.document.profiles;
  selection.names_layer = std::ranges::find_first_of(named, layers) != named.end();
  return selection;
}

// Returns the profiles that `spring.profiles.SETTING` can activate.
Names ProfilesIn(const Properties& properties, const std::string& setting) {
  Names profiles;
  const auto found = properties.find(PropertyName("spring.profiles." + setting));
  if (found == properties.end()) return profiles;
  for (const auto& [key, value] : found->second) {
    // The value is a list, has commas, or is a placeholder such as ${PROFILE:dev}.
    Names words = absl::StrSplit(value->dump(), absl::ByAnyChar("[]\", :}"), absl::SkipEmpty());
    profiles.merge(words);
  }
  return profiles;
}

// Returns the profiles that the configuration's document activates unless the service chooses one.
// Returns none if a layer is among them, or sets them itself.
std::vector<std::string> FallbackProfiles(const std::vector<PlannedDocument>& documents,
                                          const std::vector<std::string>& layers) {
  const Properties first = PropertiesOf(documents.front());
  Names profiles = ProfilesIn(first, "active");
  if (profiles.empty()) profiles = ProfilesIn(first, "default");
  for (const std::string& profile : Names(profiles))
    profiles.merge(ProfilesIn(first, "group." + profile));
  for (const std::string& layer : layers) {
    if (profiles.contains(layer)) return {};
  }
  for (const PlannedDocument& document : documents) {
    if (document.text > 0 && !ProfilesIn(PropertiesOf(document), "active").empty()) return {};
  }
  return {profiles.begin(), profiles.end()};
}

// Returns the use of a document whose condition names a layer. Spring does not know the layers, so
// a document that it would activate by mistake, such as `!prod`, is dropped.
Use UseWithLayer(const json& value, const ProfileSelection& selection,
                 const std::vector<std::string>& layers, Names& warnings) {
  std::vector<std::string> others = selection.document.profiles;
  if (Select(value, others).applies != selection.applies) {
    warnings.emplace(
        "a condition names both a layer and another profile, so it does not follow the service's "
        "profiles; use layers for both, or for neither");
  }
  if (selection.applies) return Use::kMerge;
  for (const std::string& layer : layers) std::erase(others, layer);
  return Select(value, {}).applies || Select(value, others).applies ? Use::kDrop : Use::kKeep;
}

// Sets the uses, and returns the profiles that are left to Spring.
Names ChooseUses(std::vector<PlannedDocument>& documents, const std::vector<std::string>& layers,
                 Names& warnings) {
  const bool layer_is_profile = std::ranges::any_of(documents, [&](const PlannedDocument& each) {
    return Select(each.value, layers).names_layer;
  });
  std::vector<std::string> fallback;
  if (layer_is_profile) fallback = FallbackProfiles(documents, layers);
  Names unselected;
  for (PlannedDocument& document : documents) {
    if (!IsConditional(document.value)) continue;
    ProfileSelection selection = Select(document.value, layers);
    const bool differs = selection.applies != Select(document.value, fallback).applies;
    document.use = Use::kKeep;
    if (selection.names_layer) {
      document.use = UseWithLayer(document.value, selection, layers, warnings);
    } else if (differs && layer_is_profile) {
      // Otherwise production would get the profile `default`, or `spring.profiles.active: dev`.
      document.use = selection.applies ? Use::kMerge : Use::kDrop;
      if (!fallback.empty()) {
        warnings.emplace(
            "a layer selects a profile, so the file leaves out the profiles that the document "
            "activates; to keep them, set spring.profiles.active in the layer");
      }
    } else if (differs) {
      warnings.emplace(
          "the profile \"default\" is inactive in the merged value of a reader with layers, but "
          "Spring activates it unless the service has another profile");
    }
    if (document.use == Use::kKeep) {
      unselected.insert(selection.document.profiles.begin(), selection.document.profiles.end());
    } else {
      document.value = std::move(selection.document.value);
    }
  }
  for (const std::string& layer : layers) unselected.erase(layer);
  return unselected;
}

std::string LeftoverWarning(std::string_view earlier, std::string_view later) {
  if (WithoutListIndex(earlier) != WithoutListIndex(later)) {
    return fmt::format(
        "{} and {} are one property for Spring, but the merged value has both, so the later one "
        "may not win; write the key in the same way in the document, its profiles and its layers",
        Quoted(WithoutListIndex(earlier)), Quoted(WithoutListIndex(later)));
  }
  return fmt::format(
      "the merged value keeps {} although a layer or profile sets {}, where Spring would replace "
      "the whole list; set every item, or write the list as one value everywhere",
      Quoted(earlier), Quoted(later));
}

// Warns about the keys of the merged value that Spring would have replaced.
void WarnAboutLeftovers(const std::vector<PlannedDocument>& documents, const Properties& merged,
                        Names& warnings) {
  Names seen;
  for (std::size_t i = documents.size(); i-- > 0;) {
    const PlannedDocument& document = documents[i];
    if (document.use != Use::kMerge) continue;
    for (const auto& [name, keys] : PropertiesOf(document)) {
      if (name == "spring.config.import." && seen.contains(name)) {
        warnings.emplace(
            "the merged value has only the last spring.config.import, where Spring would load "
            "each; list all imports there");
      }
      const auto found = merged.find(name);
      if (found == merged.end() || !found->second.contains(keys.begin()->first)) continue;
      if (!seen.insert(name).second) continue;
      for (const auto& [key, value] : found->second) {
        if (keys.contains(key) || warnings.size() >= kSpringWarningsMax) continue;
        warnings.insert(LeftoverWarning(key, keys.begin()->first));
        break;
      }
    }
  }
}

// Warns about the unselected profiles that the file itself activates.
void WarnAboutActivations(const Properties& merged, const std::vector<std::string>& layers,
                          const Names& unselected, Names& warnings) {
  std::vector<std::string> settings = {"active", "include", "default"};
  for (const std::string& layer : layers) settings.push_back("group." + layer);
  for (const std::string& setting : settings) {
    for (const std::string& profile : ProfilesIn(merged, setting)) {
      if (!unselected.contains(profile) || warnings.size() >= kSpringWarningsMax) continue;
      warnings.insert(
          fmt::format("{} can activate the profile {} in Spring, but not in the merged value; "
                      "use a layer of that name, or change this key",
                      Quoted("spring.profiles." + setting), Quoted(profile)));
    }
  }
}

}  // namespace

std::vector<std::string> PlanProfiles(std::vector<PlannedDocument>& documents,
                                      const std::vector<std::string>& layers) {
  Names warnings;
  const Names unselected = ChooseUses(documents, layers, warnings);
  PropertyOverrides later;
  for (std::size_t i = documents.size(); i-- > 0;) {
    PlannedDocument& document = documents[i];
    if (document.use == Use::kMerge) later.Add(document);
    if (document.use == Use::kKeep) later.RemoveFrom(document.value, "");
  }
  const PlannedDocument merged{.value = MergedValueOf(documents)};
  const Properties properties = PropertiesOf(merged);
  WarnAboutActivations(properties, layers, unselected, warnings);
  WarnAboutLeftovers(documents, properties, warnings);
  return {warnings.begin(), warnings.end()};
}

json MergedValueOf(const std::vector<PlannedDocument>& documents) {
  std::map<std::size_t, std::vector<Document>> texts;
  for (const PlannedDocument& document : documents) {
    std::vector<Document>& parts = texts[document.text];
    if (document.use == Use::kMerge) parts.push_back({.value = document.value});
  }
  json merged;
  for (auto& [text, parts] : texts) {
    json value = MergeDocuments(std::move(parts), {}).value_or(Document{}).value;
    if (text == 0) {
      merged = std::move(value);
    } else {
      merged.merge_patch(value);
    }
  }
  return merged;
}

std::string_view WithoutListIndex(std::string_view key) {
  for (std::size_t at = key.find('['); at != std::string_view::npos; at = key.find('[', at + 1)) {
    const std::size_t end = key.find_first_not_of("0123456789", at + 1);
    if (end != std::string_view::npos && key[end] == ']') return key.substr(0, at);
  }
  return key;
}

}  // namespace conclave::config
