#include "client/documents/flags/flag_set.h"

#include <cmath>
#include <optional>
#include <utility>

#include "client/documents/flags/json_logic.h"
#include "client/documents/flags/place.h"
#include "client/documents/flags/rule_compiler.h"
#include "client/documents/flags/rule_results.h"
#include "client/documents/schema/similar.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::flags {

using Json = nlohmann::json;

namespace {

using Variants = std::map<std::string, FlagValue, std::less<>>;

// Above, other readers of the same document would round.
constexpr double kWholeMax = 9007199254740991;  // 2^53 - 1

// The member, an empty object if there is none, or null if it is no object.
const Json* ObjectIn(const Json& json, std::string_view name) {
  static const Json* const kEmpty = new Json(Json::object());
  const auto found = json.find(name);
  if (found == json.end()) return kEmpty;
  return found->is_object() ? &*found : nullptr;
}

std::string_view TypeOf(const FlagValue& value) {
  if (value.As<bool>() != nullptr) return "boolean";
  if (value.As<std::string>() != nullptr) return "string";
  if (value.As<FlagValue::Structure>() != nullptr) return "object";
  const bool is_number = value.As<std::int64_t>() != nullptr || value.As<double>() != nullptr;
  return is_number ? "number" : "";
}

absl::Status CheckVariant(const Json& json, const FlagValue& value, std::string_view type,
                          const Place& place) {
  if (TypeOf(value).empty()) {
    return place.Fault("must be a boolean, a string, a number or an object");
  }
  if (TypeOf(value) != type) {
    return place.Fault(fmt::format("is a {}, but the first variant is a {}", TypeOf(value), type));
  }
  if (type == "number" && std::abs(json.get<double>()) > kWholeMax) {
    return place.Fault("must be between -9007199254740991 and 9007199254740991");
  }
  return absl::OkStatus();
}

absl::StatusOr<FlagValue::Structure> ParseMetadata(const Json& parent, const Place& place) {
  const Place within(place, "metadata");
  const Json* const json = ObjectIn(parent, "metadata");
  if (json == nullptr) return within.Fault("must be an object");
  FlagValue::Structure metadata;
  for (const auto& [name, member] : json->items()) {
    if (!member.is_boolean() && !member.is_string() && !member.is_number()) {
      return Place(within, name).Fault("must be a boolean, a string or a number");
    }
    metadata.emplace(name, *ValueOf(member, within));
  }
  return metadata;
}

// Names a key of `object` that may be a misspelling of the missing one.
std::string MisspellingOf(std::string_view missing, const Json& object) {
  if (object.contains(missing)) return "";
  for (const auto& member : object.items()) {
    const std::string suggestion = config::SuggestionFor(member.key(), {missing});
    if (!suggestion.empty())
      return fmt::format(", but the key is {}{}", config::Quoted(member.key()), suggestion);
  }
  return "";
}

absl::StatusOr<Variants> ParseVariants(const Json& flag, const Place& place) {
  const Place within(place, "variants");
  const Json* const json = ObjectIn(flag, "variants");
  if (json == nullptr || json->empty()) {
    return within.Fault("must be an object with variants" + MisspellingOf("variants", flag));
  }
  Variants variants;
  std::string_view type;
  for (const auto& [name, variant] : json->items()) {
    const Place at(within, name);
    if (name.empty()) return at.Fault("a variant must have a name");
    absl::StatusOr<FlagValue> value = ValueOf(variant, at);
    if (!value.ok()) return value.status();
    if (type.empty()) type = TypeOf(*value);
    const absl::Status checked = CheckVariant(variant, *value, type, at);
    if (!checked.ok()) return checked;
    variants.emplace(name, *std::move(value));
  }
  return variants;
}

absl::Status NoVariant(std::string_view name, const Variants& variants, const Place& place) {
  std::vector<std::string_view> names;
  for (const auto& variant : variants) names.emplace_back(variant.first);
  return place.Fault(fmt::format("there is no variant {}{}", config::Quoted(name),
                                 config::SuggestionFor(name, names)));
}

// Returns true for the format of AWS AppConfig, which has the state of each flag under "values".
bool IsAppConfig(const Json& document, const Json& flag) {
  return flag.is_object() && !flag.contains("variants") && document.contains("values") &&
         document.contains("version");
}

// The text by which a result names a variant: true names "true".
std::optional<std::string> VariantOf(const FlagValue& result) {
  const bool is_name = result.As<FlagValue::List>() == nullptr && TypeOf(result) != "object";
  return is_name ? std::optional(TextOf(result)) : std::nullopt;
}

}  // namespace

absl::StatusOr<FlagSet> FlagSet::Parse(const Json& document) {
  const Place root;
  if (!document.is_object()) return root.Fault("must be an object");
  const Place all(root, "flags");
  const auto flags = document.find("flags");
  if (flags == document.end() || !flags->is_object()) {
    return all.Fault("must be an object" + MisspellingOf("flags", document));
  }
  const Json* const evaluators = ObjectIn(document, "$evaluators");
  if (evaluators == nullptr) return Place(root, "$evaluators").Fault("must be an object");
  const absl::StatusOr<FlagValue::Structure> metadata = ParseMetadata(document, root);
  if (!metadata.ok()) return metadata.status();

  RuleCompiler compiler(*evaluators);
  const absl::Status compiled = compiler.CompileEvaluators();
  if (!compiled.ok()) return compiled;
  const size_t shared = std::hash<Json>()({*evaluators, *ObjectIn(document, "metadata")});
  FlagSet set;
  set.metadata_ = *metadata;
  ResultNames results(ResultNames::Reach::kBranches);
  for (const auto& [name, json] : flags->items()) {
    const Place place(all, name);
    if (name.empty()) return place.Fault("a flag must have a name");
    if (IsAppConfig(document, json)) {
      return place.Fault(
          "the document is in AWS AppConfig's format, but flags must be in flagd's; write each as "
          R"({"state": "ENABLED", "variants": {"on": true, "off": false}, "defaultVariant": "on"})");
    }
    absl::StatusOr<Flag> flag = ParseFlag(json, place, &compiler, &results);
    if (!flag.ok()) return flag.status();
    flag->definition = std::hash<Json>()({shared, json});
    set.flags_.emplace(name, *std::move(flag));
  }
  return set;
}

absl::StatusOr<FlagSet::Flag> FlagSet::ParseFlag(const Json& json, const Place& place,
                                                 RuleCompiler* compiler, ResultNames* results) {
  if (!json.is_object()) return place.Fault("must be an object");
  Flag flag;
  const Json state = json.value("state", Json("ENABLED"));
  if (state != "ENABLED" && state != "DISABLED") {
    return Place(place, "state").Fault("must be \"ENABLED\" or \"DISABLED\"");
  }
  flag.enabled = state == "ENABLED";

  absl::StatusOr<Variants> variants = ParseVariants(json, place);
  if (!variants.ok()) return variants.status();
  flag.variants = *std::move(variants);
  const Json chosen = json.value("defaultVariant", Json());
  if (!chosen.is_null()) {
    const Place at(place, "defaultVariant");
    if (!chosen.is_string()) return at.Fault("must be the name of a variant");
    flag.default_variant = chosen.get<std::string>();
    if (!flag.variants.contains(flag.default_variant)) {
      return NoVariant(flag.default_variant, flag.variants, at);
    }
  }

  absl::StatusOr<FlagValue::Structure> metadata = ParseMetadata(json, place);
  if (!metadata.ok()) return metadata.status();
  flag.metadata = *std::move(metadata);

  const Place at(place, "targeting");
  const Json* const targeting = ObjectIn(json, "targeting");
  if (targeting == nullptr) return at.Fault("must be a rule");
  if (targeting->empty()) return flag;
  absl::StatusOr<RulePtr> rule = compiler->Compile(*targeting, at);
  if (!rule.ok()) return rule.status();
  for (const std::string_view name : results->Of(*rule)) {
    if (!flag.variants.contains(name)) return NoVariant(name, flag.variants, at);
  }
  flag.targeting = *std::move(rule);
  return flag;
}

Resolution FlagSet::Evaluate(const Subject& subject) const {
  const auto found = flags_.find(subject.flag);
  if (found == flags_.end()) {
    return {.reason = "ERROR",
            .error_code = "FLAG_NOT_FOUND",
            .error_message = fmt::format("there is no flag \"{}\"", subject.flag)};
  }
  const Flag& flag = found->second;
  Resolution resolution{.metadata = &flag.metadata};
  if (!flag.enabled) {
    resolution.reason = "DISABLED";
    return resolution;
  }
  const auto choose = [&](std::string_view variant, std::string_view reason) {
    const auto chosen = flag.variants.find(variant);
    if (chosen == flag.variants.end()) return false;
    resolution.value = &chosen->second;
    resolution.variant = chosen->first;
    resolution.reason = reason;
    return true;
  };
  const auto fail = [&](std::string message) {
    resolution.reason = "ERROR";
    resolution.error_code = "GENERAL";
    resolution.error_message = std::move(message);
    return resolution;
  };
  std::optional<FlagValue> result = FlagValue();
  if (flag.targeting != nullptr) result = flags::Evaluate(*flag.targeting, subject);
  if (!result.has_value()) {
    const bool shared = subject.shared_steps != nullptr && *subject.shared_steps == 0;
    return fail(shared ? "the flags need too many steps together; evaluate them one by one"
                       : fmt::format("targeting needs more than {} steps for this context",
                                     kEvaluationStepsMax));
  }
  if (result->IsNull()) {
    const std::string_view reason = flag.targeting != nullptr ? "DEFAULT" : "STATIC";
    if (!choose(flag.default_variant, reason)) resolution.reason = "DEFAULT";
    return resolution;
  }
  const std::optional<std::string> variant = VariantOf(*result);
  if (variant.has_value() && choose(*variant, "TARGETING_MATCH")) return resolution;
  return fail(fmt::format("targeting chose {}, but there is no such variant",
                          config::Quoted(TextOf(*result))));
}

FlagValue::Structure FlagSet::MetadataOf(const Resolution& resolution) const {
  if (resolution.metadata == nullptr) return {};
  FlagValue::Structure all = *resolution.metadata;
  all.insert(metadata_.begin(), metadata_.end());  // the flag's own stay
  return all;
}

std::vector<std::string_view> FlagSet::Names() const {
  std::vector<std::string_view> names;
  names.reserve(flags_.size());
  for (const auto& flag : flags_) names.emplace_back(flag.first);
  return names;
}

std::vector<std::string> FlagSet::Changes(const FlagSet& before, const FlagSet& now) {
  std::vector<std::string> changes;
  auto old = before.flags_.begin();
  for (const auto& [name, flag] : now.flags_) {
    while (old != before.flags_.end() && old->first < name) changes.push_back(old++->first);
    const bool was_there = old != before.flags_.end() && old->first == name;
    if (!was_there || old->second.definition != flag.definition) changes.push_back(name);
    if (was_there) ++old;
  }
  for (; old != before.flags_.end(); ++old) changes.push_back(old->first);
  return changes;
}

}  // namespace conclave::flags
