#include "client/documents/schema/checker.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "client/documents/schema/secrets.h"
#include "client/documents/schema/similar.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::size_t kFaultsMax = 20;
constexpr std::size_t kReasonsMax = 3;  // why a value fits none of several choices
constexpr int kCallsMax = 1000;         // within each other, for the stack
constexpr int kDepthMax = 128;          // of the value: twice that of a document

unsigned TypeOf(const json& value, Draft draft) {
  switch (value.type()) {
    case json::value_t::null:
      return kNull;
    case json::value_t::boolean:
      return kBoolean;
    case json::value_t::string:
      return kText;
    case json::value_t::array:
      return kList;
    case json::value_t::object:
      return kObject;
    default:
      if (draft == kDraft4 && value.is_number_float()) return kNumber;  // even 1.0
      return IsInteger(value) ? kInteger : kNumber;
  }
}

std::string Joined(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " or " : ", ";
    text += names[i];
  }
  return text;
}

std::string NamesOf(unsigned types) {
  constexpr std::pair<unsigned, const char*> kNames[] = {
      {kNull, "null"},          {kBoolean, "true or false"}, {kNumber, "a number"},
      {kInteger, "an integer"}, {kText, "a string"},         {kList, "a list"},
      {kObject, "an object"},
  };
  if ((types & kNumber) != 0) types &= ~kInteger;
  std::vector<std::string> names;
  for (const auto& [type, name] : kNames) {
    if ((types & type) != 0) names.emplace_back(name);
  }
  return Joined(names);
}

std::string AllowedValues(const json& values) {
  constexpr std::size_t kMost = 8;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(values.size(), kMost); ++i)
    names.push_back(Shown(values[i]));
  if (values.size() > kMost) names.push_back(fmt::format("{} others", values.size() - kMost));
  return Joined(names);
}

std::size_t CharactersIn(const std::string& text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
  }));
}

// Returns the keys that a schema describes, with those of the schemas that it includes if `all`.
std::vector<std::string_view> KnownKeys(const SchemaNode& schema, bool all) {
  constexpr std::size_t kIncludedMax = 100;
  std::vector<std::string_view> names;
  std::vector<const SchemaNode*> nodes = {&schema};
  for (std::size_t i = 0; i < std::min(nodes.size(), kIncludedMax); ++i) {
    const SchemaNode& node = *nodes[i];
    for (const auto& [name, member] : node.members) names.push_back(name);
    if (!all) break;
    if (node.reference != nullptr) nodes.push_back(node.reference);
    nodes.insert(nodes.end(), node.all_of.begin(), node.all_of.end());
  }
  return names;
}

}  // namespace

std::vector<SchemaFault> SchemaChecker::Check(const SchemaGraph& graph, const json& value,
                                              bool show_secrets) {
  // Most values fit, so the faults are looked for only when there are some.
  std::vector<SchemaFault> faults;
  for (std::vector<SchemaFault>* wanted :
       {static_cast<std::vector<SchemaFault>*>(nullptr), &faults}) {
    if (wanted != nullptr && graph.has_secrets && !show_secrets) {
      SecretFinder finder({&graph}, /*marks_all=*/false);
      secrets_.emplace().Add(finder, value);
      used_ += finder.steps_used();
    }
    steps_ = Steps(kSchemaStepsMax);
    const bool fits = Fits({.schema = graph.nodes.front(),
                            .value = value,
                            .path = nullptr,
                            .depth = 0,
                            .nesting = 0,
                            .scope = nullptr,
                            .evaluated = nullptr,
                            .faults = wanted});
    used_ += kSchemaStepsMax - steps_.left();
    if (too_deep_) {
      return {{.pointer = "", .message = "is nested too deeply to be checked by this schema"}};
    }
    if (steps_.spent()) {
      return {{.pointer = "", .message = "takes too many steps to be checked by this schema"}};
    }
    if (fits) return {};
  }
  return faults;
}

bool SchemaChecker::Refuse(const Part& part, const std::string& message) {
  part.faults->push_back({.pointer = ShownPointer(part.path), .message = message});
  // Every failed choice keeps its own copy of the pointer.
  steps_.Spend((part.faults->back().pointer.size() + message.size()) / 8);
  return false;
}

bool SchemaChecker::IsSecret(const Part& part) const {
  if (!secrets_.has_value()) return false;
  // For propertyNames the value is a copy of the key.
  return secrets_->Hides(part.value) ||
         (part.path != nullptr && secrets_->HidesKey(part.path->key));
}

std::string SchemaChecker::ShownValue(const Part& part) const {
  return part.value.is_primitive() && IsSecret(part) ? std::string(kSecretMask) : Shown(part.value);
}

std::string SchemaChecker::ShownMismatch(const Part& part) const {
  // A typo such as "password:abc" turns a YAML map into a string that holds its secrets.
  const bool may_hold_secrets = secrets_.has_value() && part.value.is_string() &&
                                (part.schema.types & (kObject | kList)) != 0;
  if (part.value.is_structured() || (!may_hold_secrets && !IsSecret(part))) {
    return Shown(part.value);
  }
  return NamesOf(TypeOf(part.value, part.schema.draft));
}

std::string SchemaChecker::ShownPointer(const Path* path) const {
  if (!secrets_.has_value() || path == nullptr) return PointerOf(path);
  const Path last = {.key = path->key, .index = path->index};
  return ShownPointer(path->parent) +
         (secrets_->HidesKey(path->key) ? fmt::format("/{}", kSecretMask) : PointerOf(&last));
}

bool SchemaChecker::IsDecided(const Part& part, bool fits) {
  return !fits && (part.faults == nullptr || part.faults->size() >= kFaultsMax);
}

bool SchemaChecker::Fits(const Part& part) {
  steps_.Spend(1);
  if (part.depth > kDepthMax || part.nesting > kCallsMax) {
    too_deep_ = true;
    steps_.SpendAll();  // ends every loop of the check
  }
  if (steps_.spent()) return false;
  if (part.schema.accepts_nothing) {
    return part.faults != nullptr && Refuse(part, "is not allowed");
  }
  // Of a value with the wrong type, or not among those allowed, the rest would say the same again.
  if (!FitsValue(part)) return false;
  Part inner = part;
  const Scope scope = {.anchors = part.schema.anchors, .outer = part.scope};
  if (scope.anchors != nullptr && (part.scope == nullptr || part.scope->anchors != scope.anchors)) {
    inner.scope = &scope;
  }
  const SchemaNode* rest = nullptr;
  if (part.value.is_array()) rest = part.schema.unevaluated_items;
  if (part.value.is_object()) rest = part.schema.unevaluated_members;
  if (rest == nullptr) return FitsKeywords(inner);
  // This schema sees only what its own keywords evaluate, and then evaluates all the rest.
  steps_.Spend(part.value.size() / 8);
  Evaluated evaluated(part.value.size());
  inner.evaluated = &evaluated;
  if (part.evaluated != nullptr) part.evaluated->assign(evaluated.size(), true);
  return FitsKeywords(inner) && FitsUnevaluated(inner, rest);
}

bool SchemaChecker::FitsUnevaluated(const Part& part, const SchemaNode* rest) {
  bool fits = true;
  std::size_t i = 0;
  for (auto each = part.value.begin(); each != part.value.end(); ++each, ++i) {
    if (IsDecided(part, fits) || steps_.spent()) return false;
    if ((*part.evaluated)[i]) continue;
    if (part.value.is_object()) {
      fits = FitsOtherMember(part, rest, each.key(), *each) && fits;
    } else {
      fits = FitsWithin(part, rest, *each, {.parent = part.path, .index = i}) && fits;
    }
  }
  return fits;
}

bool SchemaChecker::FitsKeywords(const Part& part) {
  bool fits = true;
  if (part.value.is_number()) {
    fits = FitsNumber(part);
  } else if (part.value.is_string()) {
    fits = FitsText(part);
  } else if (part.value.is_array()) {
    fits = FitsList(part);
  } else if (part.value.is_object()) {
    fits = FitsObject(part);
  }
  if (IsDecided(part, fits)) return false;
  return FitsOthers(part) && fits;
}

bool SchemaChecker::FitsValue(const Part& part) {
  const SchemaNode& schema = part.schema;
  const json& value = part.value;
  if ((schema.types & TypeOf(value, schema.draft)) == 0) {
    return part.faults != nullptr &&
           Refuse(part,
                  fmt::format("must be {}, but is {}", NamesOf(schema.types), ShownMismatch(part)));
  }
  if (schema.constant != nullptr && !AreEqual(value, *schema.constant, &steps_)) {
    return part.faults != nullptr &&
           Refuse(part,
                  fmt::format("must be {}, but is {}", Shown(*schema.constant), ShownValue(part)));
  }
  if (schema.allowed == nullptr) return true;
  const auto [begin, end] = schema.allowed_set.equal_range(HashOf(value, &steps_));
  const bool allowed = std::any_of(
      begin, end, [&](const auto& entry) { return AreEqual(value, *entry.second, &steps_); });
  if (allowed) return true;
  return part.faults != nullptr &&
         Refuse(part, fmt::format("must be {}, but is {}", AllowedValues(*schema.allowed),
                                  ShownValue(part)));
}

bool SchemaChecker::FitsNumber(const Part& part) {
  const SchemaNode& schema = part.schema;
  const json& value = part.value;
  const auto judge = [&](const json* bound, bool fits, const char* wanted) {
    if (bound == nullptr || fits) return true;
    return part.faults != nullptr && Refuse(part, fmt::format("must be {} {}, but is {}", wanted,
                                                              Shown(*bound), ShownValue(part)));
  };
  const auto compared = [&](const json* bound) {
    return bound == nullptr ? 0 : CompareNumbers(value, *bound);
  };
  return judge(schema.minimum, compared(schema.minimum) >= 0, "at least") &&
         judge(schema.maximum, compared(schema.maximum) <= 0, "at most") &&
         judge(schema.above, compared(schema.above) > 0, "above") &&
         judge(schema.below, compared(schema.below) < 0, "below") &&
         judge(schema.multiple_of,
               schema.multiple_of == nullptr || IsMultipleOf(value, *schema.multiple_of),
               "a multiple of");
}

bool SchemaChecker::FitsSize(const Part& part, std::size_t size, const SizeRange& range,
                             const char* unit) {
  if (size >= range.least && size <= range.most) return true;
  if (part.faults == nullptr) return false;
  const bool few = size < range.least;
  const std::uint64_t bound = few ? range.least : range.most;
  std::string has = std::to_string(size);
  if (IsSecret(part)) has = few ? "fewer" : "more";
  return Refuse(part, fmt::format("must have at {} {} {}{}, but has {}", few ? "least" : "most",
                                  bound, unit, bound == 1 ? "" : "s", has));
}

bool SchemaChecker::FitsText(const Part& part) {
  const auto& text = part.value.get_ref<const std::string&>();
  const SchemaNode& schema = part.schema;
  steps_.Spend(text.size() / 64);
  if (!FitsSize(part, CharactersIn(text), schema.length, "character")) return false;
  if (schema.pattern == nullptr || matcher_.Matches(*schema.pattern, text, &steps_)) return true;
  return part.faults != nullptr &&
         Refuse(part, fmt::format("must match the pattern {}, but is {}",
                                  Quoted(*schema.pattern_text), ShownValue(part)));
}

bool SchemaChecker::FitsWithin(const Part& part, const SchemaNode* schema, const json& value,
                               const Path& path) {
  return Fits({.schema = *schema,
               .value = value,
               .path = &path,
               .depth = part.depth + 1,
               .nesting = part.nesting + 1,
               .scope = part.scope,
               .evaluated = nullptr,
               .faults = part.faults});
}

bool SchemaChecker::FitsList(const Part& part) {
  const SchemaNode& schema = part.schema;
  const json& list = part.value;
  bool fits = FitsSize(part, list.size(), schema.items_count, "item");
  for (std::size_t i = 0; i < list.size() && !IsDecided(part, fits); ++i) {
    const SchemaNode* const item =
        i < schema.first_items.size() ? schema.first_items[i] : schema.items;
    if (item == nullptr) break;
    if (part.evaluated != nullptr) (*part.evaluated)[i] = true;
    const Path path = {.parent = part.path, .index = i};
    fits = FitsWithin(part, item, list[i], path) && fits;
  }
  if (schema.contained != nullptr && !IsDecided(part, fits)) fits = FitsContains(part) && fits;
  if (IsDecided(part, fits)) return false;
  return (!schema.unique_items || FitsUniqueItems(part)) && fits;
}

bool SchemaChecker::FitsContains(const Part& part) {
  const SizeRange& range = part.schema.contained_count;
  const bool evaluates = part.evaluated != nullptr && part.schema.draft >= kDraft2020;
  const bool needs_all = evaluates || range.most < part.value.size();
  Part silent = part;
  silent.faults = nullptr;
  std::size_t count = 0;
  for (std::size_t i = 0; i < part.value.size() && !steps_.spent(); ++i) {
    if (!needs_all && count >= range.least) break;
    const Path path = {.parent = part.path, .index = i};
    if (!FitsWithin(silent, part.schema.contained, part.value[i], path)) continue;
    ++count;
    if (evaluates) (*part.evaluated)[i] = true;
  }
  if (count >= range.least && count <= range.most) return true;
  const bool few = count < range.least;
  return part.faults != nullptr &&
         Refuse(part, fmt::format("must have at {} {} of the items that \"contains\" describes, "
                                  "but has {}",
                                  few ? "least" : "most", few ? range.least : range.most, count));
}

bool SchemaChecker::FitsUniqueItems(const Part& part) {
  const json& list = part.value;
  std::unordered_multimap<std::uint64_t, std::size_t> seen;
  for (std::size_t i = 0; i < list.size() && !steps_.spent(); ++i) {
    const std::uint64_t hash = HashOf(list[i], &steps_);
    const auto [begin, end] = seen.equal_range(hash);
    for (auto other = begin; other != end; ++other) {
      if (!AreEqual(list[i], list[other->second], &steps_)) continue;
      return part.faults != nullptr &&
             Refuse(
                 part,
                 fmt::format("must have unique items, but the items at indexes {} and {} are equal",
                             other->second, i));
    }
    seen.emplace(hash, i);
  }
  return true;
}

bool SchemaChecker::FitsObject(const Part& part) {
  const SchemaNode& schema = part.schema;
  const auto& object = part.value.get_ref<const json::object_t&>();
  bool fits = FitsSize(part, object.size(), schema.members_count, "key");
  for (const std::string* key : schema.required) {
    if (IsDecided(part, fits) || steps_.spent()) return false;
    steps_.Spend(1 + key->size() / 64);
    if (object.contains(*key)) continue;
    fits = part.faults != nullptr && Refuse(part, fmt::format("lacks the key {}", Quoted(*key)));
  }
  if (IsDecided(part, fits)) return false;
  fits = FitsDependencies(part) && fits;
  const bool judges = !schema.members.empty() || !schema.member_patterns.empty() ||
                      schema.other_members != nullptr || schema.keys != nullptr;
  if (!judges) return fits;
  std::size_t position = 0;
  for (const auto& [key, value] : object) {
    if (IsDecided(part, fits) || steps_.spent()) return false;
    if (schema.keys != nullptr) fits = FitsKey(part, key) && fits;
    fits = FitsMember(part, key, value, position++) && fits;
  }
  return fits;
}

bool SchemaChecker::FitsDependencies(const Part& part) {
  bool fits = true;
  for (const Dependency& dependency : part.schema.dependencies) {
    if (IsDecided(part, fits) || steps_.spent()) return false;
    steps_.Spend(1 + dependency.key->size() / 64);
    if (!part.value.contains(*dependency.key)) continue;
    for (const std::string* key : dependency.required) {
      if (IsDecided(part, fits) || steps_.spent()) return false;
      steps_.Spend(1 + key->size() / 64);
      if (part.value.contains(*key)) continue;
      fits = part.faults != nullptr &&
             Refuse(part, fmt::format("lacks the key {}, which {} needs", Quoted(*key),
                                      Quoted(*dependency.key)));
    }
    if (dependency.schema != nullptr) fits = FitsAlso(part, dependency.schema) && fits;
  }
  return fits;
}

bool SchemaChecker::FitsKey(const Part& part, const std::string& key) {
  const std::size_t before = part.faults == nullptr ? 0 : part.faults->size();
  steps_.Spend(key.size() / 64);
  if (FitsWithin(part, part.schema.keys, json(key), {.parent = part.path, .key = &key}))
    return true;
  for (std::size_t i = before; part.faults != nullptr && i < part.faults->size(); ++i) {
    (*part.faults)[i].message.insert(0, "the key ");
  }
  return false;
}

bool SchemaChecker::FitsMember(const Part& part, const std::string& key, const json& value,
                               std::size_t position) {
  const SchemaNode& schema = part.schema;
  const Path path = {.parent = part.path, .key = &key};
  steps_.Spend(1 + key.size() / 64);
  bool known = false;
  bool fits = true;
  if (const auto member = schema.members.find(key); member != schema.members.end()) {
    known = true;
    fits = FitsWithin(part, member->second, value, path);
  }
  for (const auto& [pattern, member] : schema.member_patterns) {
    if (IsDecided(part, fits) || !matcher_.Matches(*pattern, key, &steps_)) continue;
    known = true;
    fits = FitsWithin(part, member, value, path) && fits;
  }
  if (!known && schema.other_members == nullptr) return true;
  if (part.evaluated != nullptr) (*part.evaluated)[position] = true;
  return known ? fits : FitsOtherMember(part, schema.other_members, key, value);
}

bool SchemaChecker::FitsOtherMember(const Part& part, const SchemaNode* schema,
                                    const std::string& key, const json& value) {
  const Path path = {.parent = part.path, .key = &key};
  if (!schema->accepts_nothing) return FitsWithin(part, schema, value, path);
  if (part.faults == nullptr) return false;
  const std::vector<std::string_view> names =
      KnownKeys(part.schema, /*all=*/schema == part.schema.unevaluated_members);
  steps_.Spend(names.size() * (1 + std::min<std::size_t>(key.size(), 40)));  // edit distances
  Part unknown = part;
  unknown.path = &path;
  const bool hidden = secrets_.has_value() && secrets_->HidesKey(&key);
  return Refuse(unknown, fmt::format("the key {} is not known here{}",
                                     hidden ? std::string(kSecretMask) : Quoted(key),
                                     SuggestionFor(key, names)));
}

bool SchemaChecker::FitsAlso(const Part& part, const SchemaNode* schema) {
  return Fits({.schema = *schema,
               .value = part.value,
               .path = part.path,
               .depth = part.depth,
               .nesting = part.nesting + 1,
               .scope = part.scope,
               .evaluated = part.evaluated,
               .faults = part.faults});
}

bool SchemaChecker::FitsBranch(const Part& part, const SchemaNode* schema) {
  if (part.evaluated == nullptr) return FitsAlso(part, schema);
  steps_.Spend(part.evaluated->size() / 64);
  Evaluated before = *part.evaluated;
  if (FitsAlso(part, schema)) return true;
  *part.evaluated = std::move(before);
  return false;
}

const SchemaNode* SchemaChecker::TargetOf(const Part& part, const DynamicReference& reference) {
  const SchemaNode* target = reference.target;
  if (!reference.anchor.has_value()) return target;
  for (const Scope* scope = part.scope; scope != nullptr; scope = scope->outer) {
    steps_.Spend(1 + reference.anchor->size() / 64);
    const auto found = scope->anchors->find(*reference.anchor);
    if (found != scope->anchors->end()) target = found->second;
  }
  return target;
}

bool SchemaChecker::FitsOthers(const Part& part) {
  const SchemaNode& schema = part.schema;
  Part silent = part;
  silent.faults = nullptr;
  bool fits = schema.reference == nullptr || FitsAlso(part, schema.reference);
  for (const DynamicReference& reference : schema.dynamic_references) {
    if (IsDecided(part, fits)) return false;
    fits = FitsAlso(part, TargetOf(part, reference)) && fits;
  }
  for (const SchemaNode* each : schema.all_of) {
    if (IsDecided(part, fits)) return false;
    fits = FitsAlso(part, each) && fits;
  }
  if (!schema.any_of.empty() && !IsDecided(part, fits)) {
    fits = FitsChoice(part, schema.any_of, /*only_one=*/false) && fits;
  }
  if (!schema.one_of.empty() && !IsDecided(part, fits)) {
    fits = FitsChoice(part, schema.one_of, /*only_one=*/true) && fits;
  }
  Part negated = silent;
  negated.evaluated = nullptr;
  if (schema.excluded != nullptr && !IsDecided(part, fits) && FitsAlso(negated, schema.excluded)) {
    fits = part.faults != nullptr &&
           Refuse(part,
                  fmt::format("must not be what \"not\" describes, but is {}", ShownValue(part)));
  }
  if (schema.condition != nullptr && !IsDecided(part, fits)) {
    const SchemaNode* const then =
        FitsBranch(silent, schema.condition) ? schema.when_true : schema.when_false;
    if (then != nullptr) fits = FitsAlso(part, then) && fits;
  }
  return fits;
}

bool SchemaChecker::FitsChoice(const Part& part, const std::vector<const SchemaNode*>& choices,
                               bool only_one) {
  std::vector<std::vector<SchemaFault>> tried(part.faults == nullptr ? 0 : choices.size());
  std::vector<std::size_t> fitting;
  for (std::size_t i = 0; i < choices.size() && !steps_.spent(); ++i) {
    Part choice = part;
    if (part.faults != nullptr) choice.faults = &tried[i];
    if (FitsBranch(choice, choices[i])) fitting.push_back(i);
    // Every choice that fits evaluates parts of the value.
    if (only_one ? fitting.size() == 2 : !fitting.empty() && part.evaluated == nullptr) break;
  }
  if (only_one ? fitting.size() == 1 : !fitting.empty()) return true;
  if (part.faults == nullptr || steps_.spent()) return false;
  if (!fitting.empty()) {
    return Refuse(
        part,
        fmt::format("must match only one of {} choices, but matches those at indexes {} and {}",
                    choices.size(), fitting[0], fitting[1]));
  }
  // The choice that was meant is the one that fits furthest: its fault lies deepest.
  const auto depth = [](const std::vector<SchemaFault>& faults) {
    const std::string& pointer = faults.front().pointer;
    return std::count(pointer.begin(), pointer.end(), '/');
  };
  const auto meant =
      std::max_element(tried.begin(), tried.end(),
                       [&](const auto& a, const auto& b) { return depth(a) < depth(b); });
  const std::string here = ShownPointer(part.path);
  if (meant->front().pointer != here) {
    part.faults->insert(part.faults->end(), meant->begin(), meant->end());
    return false;
  }
  std::vector<std::string> reasons;
  for (const std::vector<SchemaFault>& faults : tried) {
    const std::string& reason = faults.front().message;
    if (std::find(reasons.begin(), reasons.end(), reason) == reasons.end())
      reasons.push_back(reason);
    if (reasons.size() == kReasonsMax) break;
  }
  std::string message;
  for (const std::string& reason : reasons) message += (message.empty() ? "" : "; or ") + reason;
  return Refuse(part, message);
}

}  // namespace conclave::config
