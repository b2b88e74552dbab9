#include "server/config/config_file.h"

#include <cctype>

#include "base/edit_distance.h"
#include "fmt/format.h"
#include "server/config/config_text.h"

namespace conclave::server {
namespace {

constexpr std::string_view kExperimentalKey = "experimental-";

std::string_view SectionOf(std::string_view key) {
  const size_t dot = key.rfind('.');
  return dot == std::string_view::npos ? std::string_view() : key.substr(0, dot);
}

// As other programs spell it: "dataDir", "data_dir" and "DATA-DIR" are "data-dir".
std::string UsualSpelling(std::string_view key) {
  std::string usual;
  bool after_small = false;
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (after_small && std::isupper(byte) != 0) usual += '-';
    usual += c == '_' ? '-' : static_cast<char>(std::tolower(byte));
    after_small = std::islower(byte) != 0;
  }
  return usual;
}

// The key of a flag by that name, which is in another section or in none.
std::string_view KeyOfMisplaced(std::string_view name) {
  for (const Flag& flag : AllFlags()) {
    if (flag.name == name) return flag.YamlKey();
  }
  return "";
}

std::string_view NearestYamlKey(std::string_view key) {
  std::string_view nearest;
  size_t least = DistanceOfTypos(key.substr(SectionOf(key).size())) + 1;
  for (const Flag& flag : AllFlags()) {
    const std::string_view known = flag.YamlKey();
    if (known.empty() || flag.group == FlagGroup::kRetired) continue;
    if (SectionOf(known) != SectionOf(key)) continue;
    if (const size_t distance = EditDistance(key, known); distance < least) {
      least = distance;
      nearest = known;
    }
  }
  return nearest;
}

}  // namespace

const Flag* FindYamlKey(std::string_view key) {
  if (key.empty()) return nullptr;
  for (const Flag& flag : AllFlags()) {
    if (flag.YamlKey() == key) return &flag;
    if (flag.was_experimental && key.starts_with(kExperimentalKey) &&
        key.substr(kExperimentalKey.size()) == flag.name) {
      return &flag;
    }
  }
  return nullptr;
}

bool IsYamlSection(std::string_view key) {
  for (const Flag& flag : AllFlags()) {
    if (flag.yaml_key.size() > key.size() && flag.yaml_key.starts_with(key) &&
        flag.yaml_key[key.size()] == '.') {
      return true;
    }
  }
  return false;
}

std::string HintForYamlKey(std::string_view key) {
  if (const std::string lookalike = FindLookalike(key); !lookalike.empty()) {
    return fmt::format(": it has {}: expected plain ASCII; retype the character", lookalike);
  }
  const std::string usual = UsualSpelling(key);
  if (const Flag* flag = FindFlag(usual); flag != nullptr && flag->YamlKey().empty()) {
    return ": it can only be given as a flag";
  }
  std::string_view meant = KeyOfMisplaced(usual);
  if (meant.empty()) meant = NearestYamlKey(usual);
  return meant.empty() ? "" : fmt::format(": perhaps you meant {}", meant);
}

}  // namespace conclave::server
