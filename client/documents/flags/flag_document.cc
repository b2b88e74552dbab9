#include "client/documents/flags/flag_document.h"

#include <algorithm>
#include <cstddef>

#include "client/documents/flags/place.h"
#include "client/documents/flags/rule_compiler.h"
#include "client/documents/flags/rule_results.h"
#include "client/documents/schema/similar.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"
#include "fmt/format.h"

namespace conclave::flags {

using Json = nlohmann::json;

namespace {

constexpr std::size_t kWarningsMax = 20;

// Returns null if `json` is no object or lacks the member.
const Json& MemberOrNull(const Json& json, std::string_view name) {
  static const Json* const kNull = new Json();
  const auto found = json.find(name);
  return found != json.end() ? *found : *kNull;
}

bool HasNameOfFlags(std::string_view name) {
  name = name.substr(0, name.find('@'));
  if (!config::FormatOfExtension(name).empty()) name = name.substr(0, name.rfind('.'));
  return name == "flags" || name.ends_with(".flagd");
}

// One misspelt key must not hide a definition, so there are three signs.
bool IsDefinition(const Json& json) {
  if (MemberOrNull(json, "variants").is_object() || json.contains("defaultVariant")) return true;
  const Json& state = MemberOrNull(json, "state");
  return (state == "ENABLED" || state == "DISABLED") &&
         (json.contains("variants") || json.contains("variant") || json.contains("targeting"));
}

bool HoldsDefinition(const Json& json) {
  return json.is_object() && std::any_of(json.begin(), json.end(), IsDefinition);
}

// Definitions outside "flags" mean that this key was forgotten or misspelt.
bool IsOrdinarySettings(const Json& value) {
  return value.is_object() && !value.empty() && !value.contains("flags") &&
         !HoldsDefinition(value) && std::none_of(value.begin(), value.end(), HoldsDefinition);
}

void WarnOfUnknownKeys(const Json& object, const std::vector<std::string_view>& known,
                       const Place& place, std::vector<Warning>& warnings) {
  if (!object.is_object()) return;
  for (const auto& member : object.items()) {
    if (warnings.size() == kWarningsMax) return;
    const std::string& key = member.key();
    if (key == "description" || key == "$comment") continue;
    if (std::ranges::find(known, key) != known.end()) continue;
    warnings.push_back({.pointer = Place(place, key).Pointer(),
                        .message = fmt::format("unknown key {} is ignored{}", config::Quoted(key),
                                               config::SuggestionFor(key, known))});
  }
}

void WarnOfMissingVariants(const ResultNames::Names& results, const Json& variants,
                           const Place& place, std::vector<Warning>& warnings) {
  for (const std::string_view result : results) {
    if (warnings.size() == kWarningsMax) return;
    if (variants.contains(result)) continue;
    std::vector<std::string_view> names;
    for (const auto& variant : variants.items()) names.emplace_back(variant.key());
    warnings.push_back(
        {.pointer = place.Pointer(),
         .message = fmt::format("the rule can return {}, but there is no such variant{}",
                                config::Quoted(result), config::SuggestionFor(result, names))});
  }
}

}  // namespace

bool IsFlagDocument(std::string_view name, const Json& value) {
  const Json& schema = MemberOrNull(value, "$schema");
  if (schema.is_string()) {
    const auto& address = schema.get_ref<const std::string&>();
    if (address.find("flagd") != std::string::npos &&
        address.find("/flags.") != std::string::npos) {
      return true;
    }
  }
  if (HoldsDefinition(MemberOrNull(value, "flags"))) return true;
  return HasNameOfFlags(name) && !IsOrdinarySettings(value);
}

std::vector<Warning> Warnings(std::string_view name, const Json& value) {
  std::vector<Warning> warnings;
  if (!IsFlagDocument(name, value)) {
    if (HasNameOfFlags(name)) {
      warnings.push_back({.message = "the document has no key \"flags\", so it cannot be "
                                     "evaluated as feature flags"});
    }
    return warnings;
  }
  const Place root;
  WarnOfUnknownKeys(value, {"$schema", "flags", "$evaluators", "metadata"}, root, warnings);
  const Json& flags = MemberOrNull(value, "flags");
  if (!flags.is_object()) return warnings;

  const Place all(root, "flags");
  RuleCompiler compiler(MemberOrNull(value, "$evaluators"));
  ResultNames results(ResultNames::Reach::kAll);
  bool compiles = true;  // FlagSet::Parse reports the error if not
  for (const auto& member : flags.items()) {
    if (warnings.size() == kWarningsMax) break;
    const Json& flag = member.value();
    const Place place(all, member.key());
    WarnOfUnknownKeys(flag, {"state", "variants", "defaultVariant", "targeting", "metadata"}, place,
                      warnings);
    const Json& targeting = MemberOrNull(flag, "targeting");
    const Json& variants = MemberOrNull(flag, "variants");
    if (!compiles || !targeting.is_object() || targeting.empty() || !variants.is_object()) continue;
    const Place at(place, "targeting");
    const absl::StatusOr<RulePtr> rule = compiler.Compile(targeting, at);
    compiles = rule.ok();
    if (!compiles) continue;
    const std::string constant = compiler.TakeConstantBucketing();
    if (!constant.empty() && warnings.size() < kWarningsMax) {
      warnings.push_back({.pointer = constant,
                          .message = "the bucketing value is constant, so all users get the same "
                                     R"(variant; to split by an attribute, write {"var": NAME})"});
    }
    WarnOfMissingVariants(results.Of(*rule), variants, at, warnings);
  }
  return warnings;
}

}  // namespace conclave::flags
