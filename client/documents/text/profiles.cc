#include "client/documents/text/profiles.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::string_view kOnProfile = "spring.config.activate.onprofile";
constexpr std::string_view kOnPlatform = "spring.config.activate.oncloudplatform";
constexpr std::string_view kOldOnProfile = "spring.profiles";

struct Activation {
  std::string property;
  std::string pointer;
  json value;
};

// Spring ignores case, dashes and underscores in property names. An index names an item of a list.
std::string RelaxedName(std::string_view key) {
  std::string name;
  for (const char c : key.substr(0, key.find('['))) {
    if (c != '-' && c != '_') name += absl::ascii_tolower(static_cast<unsigned char>(c));
  }
  return name;
}

// Moves the conditions out of a map. Their names may be nested, dotted, or both.
void TakeActivations(json& map, const std::string& prefix, const json::json_pointer& pointer,
                     std::vector<Activation>& found) {
  for (auto member = map.begin(); member != map.end();) {
    const std::string name = prefix + RelaxedName(member.key());
    bool taken = false;
    if (!member->is_object()) {
      taken = name == kOnProfile || name == kOnPlatform ||
              (name == kOldOnProfile && !member->is_null());
      if (taken) found.push_back({name, (pointer / member.key()).to_string(), std::move(*member)});
    } else if (!member->empty() && kOnProfile.starts_with(name + ".")) {
      TakeActivations(*member, name + ".", pointer / member.key(), found);
      taken = member->empty();
    }
    member = taken ? map.erase(member) : std::next(member);
  }
}

// Evaluates profile expressions: names with ! & | and parentheses. A comma means "or".
class ProfileMatcher {
 public:
  explicit ProfileMatcher(const std::vector<std::string>& active)
      : active_(active.begin(), active.end()) {
    if (active_.empty()) active_.insert("default");
  }

  std::vector<std::string> named() const { return {named_.begin(), named_.end()}; }

  // Returns nullopt if the condition is invalid.
  std::optional<bool> Matches(const json& condition) {
    valid_ = !condition.empty();
    bool matches = false;
    for (const json& item : condition) {  // a scalar is its own only item
      if (!item.is_string() && !item.is_number_integer()) return std::nullopt;
      const std::string text = item.is_string() ? item.get<std::string>() : item.dump();
      rest_ = text;
      do {
        matches = Expression(0) || matches;
      } while (Skip(','));
      valid_ = valid_ && rest_.empty();
    }
    return valid_ ? std::optional(matches) : std::nullopt;
  }

 private:
  bool Skip(char c) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n"), rest_.size()));
    if (!rest_.starts_with(c)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  // As in Spring, & and | do not mix without parentheses.
  bool Expression(std::size_t depth) {
    bool value = Operand(depth);
    if (Skip('&')) {
      do {
        value = Operand(depth) && value;
      } while (Skip('&'));
      return value;
    }
    while (Skip('|')) value = Operand(depth) || value;
    return value;
  }

  bool Operand(std::size_t depth) {
    valid_ = valid_ && depth < kLevelsMax;
    if (!valid_) return false;
    if (Skip('!')) return !Operand(depth + 1);
    if (Skip('(')) {
      const bool value = Expression(depth + 1);
      valid_ = Skip(')') && valid_;
      return value;
    }
    const std::string name(rest_.substr(0, rest_.find_first_of(" \t\n!&|(),")));
    rest_.remove_prefix(name.size());
    valid_ = !name.empty();
    if (name != "default") named_.insert(name);
    return active_.contains(name);
  }

  std::set<std::string> active_;
  std::set<std::string> named_;
  std::string_view rest_;
  bool valid_ = true;
};

absl::Status DocumentError(const Document& document, std::string_view pointer,
                           std::string_view message) {
  return absl::InvalidArgumentError(fmt::format("line {}: {}", document.LineOf(pointer), message));
}

// Removes the conditions from the document, and returns true if they hold.
absl::StatusOr<bool> Applies(Document& document, ProfileMatcher& matcher) {
  std::vector<Activation> activations;
  TakeActivations(document.value, "", json::json_pointer(), activations);
  bool applies = activations.empty();
  for (const Activation& activation : activations) {
    if (activation.property == kOnPlatform) {
      return DocumentError(document, activation.pointer,
                           "on-cloud-platform is not supported: use on-profile");
    }
    const std::optional<bool> matches = matcher.Matches(activation.value);
    if (!matches.has_value()) {
      return DocumentError(
          document, activation.pointer,
          fmt::format("{} is not a profile expression, such as prod or \"prod & !eu\"",
                      Shown(activation.value)));
    }
    applies = applies || *matches;
  }
  return applies;
}

absl::Status CheckRelated(const std::vector<Document>& documents) {
  constexpr std::string_view kRemedy =
      "publish each document under its own name, or the file with --format text";
  std::size_t resources = 0;
  for (const Document& document : documents) {
    if (!document.value.is_object()) {
      return DocumentError(document, "",
                           fmt::format("only maps can be merged, but this document is {}: {}",
                                       Shown(document.value), kRemedy));
    }
    if ((document.value.contains("kind") || document.value.contains("apiVersion")) &&
        ++resources > 1) {
      return DocumentError(document, "",
                           fmt::format("the documents look like separate resources (kind, "
                                       "apiVersion), which cannot be merged: {}",
                                       kRemedy));
    }
  }
  return absl::OkStatus();
}

// Unlike a merge patch this keeps nulls, which a layer needs to remove keys.
void Overlay(json& target, json& later) {
  if (!target.is_object() || !later.is_object()) {
    target = std::move(later);
    return;
  }
  for (auto member = later.begin(); member != later.end(); ++member) {
    Overlay(target[member.key()], *member);
  }
}

bool IsNullAt(const json& root, std::string_view pointer) {
  const json* value = &root;
  while (!pointer.empty()) {
    const std::string_view token = pointer.substr(1, pointer.find('/', 1) - 1);
    pointer.remove_prefix(1 + token.size());
    const auto member = value->find(KeyOfToken(token));
    if (member == value->end()) return false;
    value = &*member;
  }
  return value->is_null();
}

}  // namespace

absl::StatusOr<Document> MergeDocuments(std::vector<Document> documents,
                                        const std::vector<std::string>& profiles) {
  if (documents.size() == 1 && !documents[0].value.is_object()) return std::move(documents[0]);
  if (absl::Status status = CheckRelated(documents); !status.ok()) return status;
  ProfileMatcher matcher(profiles);
  Document merged{.value = json::object()};
  for (Document& document : documents) {
    const absl::StatusOr<bool> applies = Applies(document, matcher);
    if (!applies.ok()) return applies.status();
    if (!*applies) continue;
    Overlay(merged.value, document.value);
    merged.lines.Append(document.lines);
    merged.empty_values.insert(merged.empty_values.end(), document.empty_values.begin(),
                               document.empty_values.end());
  }
  if (documents.size() > 1) {
    std::erase_if(merged.empty_values,
                  [&](const std::string& pointer) { return !IsNullAt(merged.value, pointer); });
  }
  merged.profiles = matcher.named();
  return merged;
}

absl::StatusOr<bool> TakeConditions(Document& document, const std::vector<std::string>& profiles) {
  ProfileMatcher matcher(profiles);
  absl::StatusOr<bool> applies = Applies(document, matcher);
  document.profiles = matcher.named();
  return applies;
}

bool IsConditional(json document) {
  std::vector<Activation> activations;
  if (document.is_object()) TakeActivations(document, "", json::json_pointer(), activations);
  return !activations.empty();
}

}  // namespace conclave::config
