// The part of yaml_tree.h that knows how Spring flattens nested and dotted keys.
#include <algorithm>
#include <utility>

#include "client/documents/text/edit/yaml_tree.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kDottedWarningsMax = 10;

// A member at one place in the tree.
struct KeyPlace {
  YamlValue* map = nullptr;
  YamlMember* member = nullptr;
  std::size_t parent = 0;    // the place of the map; 0 for the root
  std::size_t position = 0;  // members of one map are written in this order
};

class DottedKeyResolver {
 public:
  DottedKeyResolver(YamlValue& root, nlohmann::json& value) : value_(value) { Collect(root, 0, 0); }

  std::vector<std::string> Resolve() {
    std::vector<std::pair<std::size_t, std::size_t>> clashes;  // winners and losers
    for (const auto& [property, places] : leaves_) {
      std::size_t winner = places.front();
      for (const std::size_t place : places) {
        if (RankOf(place) >= RankOf(winner)) winner = place;
      }
      for (const std::size_t place : places) {
        if (place != winner) clashes.emplace_back(winner, place);
      }
    }
    std::size_t last = places_.size();
    for (const auto& [winner, loser] : clashes) {
      const auto [first, second] = Siblings(winner, loser);
      if (places_[first].position > places_[second].position) continue;
      places_[first].position = ++last;
      MarkChanged(first);
    }
    for (const auto& [winner, loser] : clashes) Settle(winner, loser);
    if (last > places_.size()) Reorder();
    return std::move(warnings_);
  }

 private:
  void Collect(YamlValue& map, std::size_t parent, std::size_t property) {
    OpenMap(map);
    for (const std::unique_ptr<YamlMember>& member : map.members) {
      const std::size_t place = places_.size();
      places_.push_back({&map, member.get(), parent, place});
      if (member->removed || member->key.IsMergeKey()) continue;
      const std::size_t inner = PropertyOf(property, member->key.Name());
      if (member->value.is_map()) {
        Collect(member->value, place, inner);
      } else {
        leaves_[inner].push_back(place);
      }
    }
  }

  // Properties have numbers, because their names could repeat one long key many times.
  std::size_t PropertyOf(std::size_t property, std::string_view key) {
    while (true) {
      const std::string_view part = key.substr(0, key.find('.'));
      property = numbers_.emplace(std::pair(property, part), numbers_.size() + 1).first->second;
      if (part.size() == key.size()) return property;
      key.remove_prefix(part.size() + 1);
    }
  }

  std::size_t RankOf(std::size_t place) const { return places_[place].member->value.rank; }

  // Returns the places from the root down to this one.
  std::vector<std::size_t> PathTo(std::size_t place) const {
    std::vector<std::size_t> path;
    for (; place != 0; place = places_[place].parent) path.push_back(place);
    std::ranges::reverse(path);
    return path;
  }

  // Returns the two members of one map that contain the two places.
  std::pair<std::size_t, std::size_t> Siblings(std::size_t a, std::size_t b) const {
    const std::vector<std::size_t> to_a = PathTo(a);
    const std::vector<std::size_t> to_b = PathTo(b);
    const auto [in_a, in_b] = std::ranges::mismatch(to_a, to_b);
    return {*in_a, *in_b};
  }

  void MarkChanged(std::size_t place) {
    for (; place != 0; place = places_[place].parent) places_[place].map->changed = true;
  }

  // Removes the loser if Spring would still read it. Spring merges two lists item by item.
  void Settle(std::size_t winner, std::size_t loser) {
    const auto [first, second] = Siblings(winner, loser);
    const KeyPlace& place = places_[loser];
    const bool is_list = place.member->value.ref.Resolved().node().kind == YamlNode::Kind::kList;
    const bool overridden = RankOf(winner) > RankOf(loser);
    // The position of an inherited key depends on the reader.
    const bool is_last = places_[first].position > places_[second].position &&
                         !(overridden && places_[first].member->inherits);
    const bool removes = !is_last || (overridden && is_list);
    if (removes) {
      nlohmann::json* map = &value_;
      for (const std::size_t step : PathTo(place.parent)) map = &(*map)[NameAt(step)];
      map->erase(NameAt(loser));
      RemoveMember(*place.map, place.member->key.Name());
      MarkChanged(loser);
    }
    if ((removes || overridden) && warnings_.size() < kDottedWarningsMax) {
      warnings_.push_back(fmt::format(
          "{} and {} are one property for Spring, but two keys for other readers; {}; write the "
          "key in the same way in the document, its profiles and its layers",
          PointerTo(loser), PointerTo(winner),
          removes ? "the file leaves out the first, so that the second wins"
                  : "the file has both, in the order in which the second wins"));
    }
  }

  std::string NameAt(std::size_t place) const {
    return std::string(places_[place].member->key.Name());
  }

  std::string PointerTo(std::size_t place) const {
    nlohmann::json::json_pointer pointer;
    for (const std::size_t step : PathTo(place)) pointer.push_back(NameAt(step));
    return Quoted(pointer.to_string());
  }

  void Reorder() {
    std::map<const YamlMember*, std::size_t> positions;
    for (const KeyPlace& place : places_) positions[place.member] = place.position;
    std::set<YamlValue*> sorted;
    for (const KeyPlace& place : places_) {
      if (place.map == nullptr || !sorted.insert(place.map).second) continue;
      std::ranges::sort(place.map->members, {}, [&](const std::unique_ptr<YamlMember>& member) {
        return positions.at(member.get());
      });
    }
  }

  nlohmann::json& value_;
  std::vector<KeyPlace> places_ = {KeyPlace{}};
  std::map<std::pair<std::size_t, std::string_view>, std::size_t> numbers_;
  std::map<std::size_t, std::vector<std::size_t>> leaves_;  // the places of each property
  std::vector<std::string> warnings_;
};

}  // namespace

std::vector<std::string> ResolveDottedKeys(YamlValue& root, nlohmann::json& value) {
  if (!root.is_map()) return {};
  return DottedKeyResolver(root, value).Resolve();
}

}  // namespace conclave::config
