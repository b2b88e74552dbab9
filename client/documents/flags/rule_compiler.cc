#include "client/documents/flags/rule_compiler.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/flags/json_logic.h"
#include "client/documents/flags/sem_ver.h"
#include "client/documents/schema/similar.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::flags {

using Json = nlohmann::json;

struct RuleCompiler::Syntax {
  std::string_view name;
  Operator op;
  size_t least = 1;  // arguments
  size_t most = std::numeric_limits<size_t>::max();
};

absl::StatusOr<const RuleCompiler::Syntax*> RuleCompiler::SyntaxOf(std::string_view name,
                                                                   const Place& place) {
  static constexpr Syntax kSyntaxes[] = {
      {"if", Operator::kIf, 0},
      {"?:", Operator::kIf, 0},
      {"and", Operator::kAnd},
      {"or", Operator::kOr},
      {"!", Operator::kNot, 1, 1},
      {"!!", Operator::kTruthy, 1, 1},
      {"==", Operator::kEqual, 2, 2},
      {"!=", Operator::kNotEqual, 2, 2},
      {"===", Operator::kStrictlyEqual, 2, 2},
      {"!==", Operator::kNotStrictlyEqual, 2, 2},
      {"<", Operator::kLess, 2, 3},
      {"<=", Operator::kLessOrEqual, 2, 3},
      {">", Operator::kGreater, 2, 2},
      {">=", Operator::kGreaterOrEqual, 2, 2},
      {"in", Operator::kIn, 2, 2},
      {"var", Operator::kVar, 0, 2},
      {"missing", Operator::kMissing, 0},
      {"missing_some", Operator::kMissingSome, 2, 2},
      {"log", Operator::kLog, 1, 1},
      {"cat", Operator::kCat, 0},
      {"substr", Operator::kSubstr, 2, 3},
      {"+", Operator::kAdd, 0},
      {"-", Operator::kSubtract, 1, 2},
      {"*", Operator::kMultiply},
      {"/", Operator::kDivide, 2, 2},
      {"%", Operator::kRemainder, 2, 2},
      {"min", Operator::kMin},
      {"max", Operator::kMax},
      {"merge", Operator::kMerge, 0},
      {"map", Operator::kMap, 2, 2},
      {"filter", Operator::kFilter, 2, 2},
      {"reduce", Operator::kReduce, 2, 3},
      {"all", Operator::kAll, 2, 2},
      {"some", Operator::kSome, 2, 2},
      {"none", Operator::kNone, 2, 2},
      {"starts_with", Operator::kStartsWith, 2, 2},
      {"ends_with", Operator::kEndsWith, 2, 2},
      {"sem_ver", Operator::kSemVer, 3, 3},
      {"fractional", Operator::kFractional},
  };
  const auto* const found = std::ranges::find(kSyntaxes, name, &Syntax::name);
  if (found != std::end(kSyntaxes)) return found;
  std::vector<std::string_view> names{"$ref"};
  for (const Syntax& syntax : kSyntaxes) names.push_back(syntax.name);
  return place.Fault(fmt::format("unknown operator {}{}", config::Quoted(name),
                                 config::SuggestionFor(name, names)));
}

namespace {

constexpr std::uint64_t kWeightsMax = std::numeric_limits<std::int32_t>::max();  // flagd's, too

absl::Status TooDeep(const Place& place) {
  return place.Fault(fmt::format("nested deeper than {} levels", kDepthMax));
}

// Lists are looked through element by element.
size_t SizeOf(const FlagValue& value) {
  size_t size = 1;
  if (const auto* list = value.As<FlagValue::List>()) {
    for (const FlagValue& one : *list) size += SizeOf(one);
  }
  return size;
}

absl::StatusOr<RulePtr> Finish(Rule rule, const Place& place) {
  rule.steps = SizeOf(rule.value);
  for (const auto* parts : {&rule.arguments, &rule.weights}) {
    for (const RulePtr& part : *parts) {
      // The name of an attribute does not count.
      const bool is_name = !rule.path.empty() && &part == &parts->front();
      if (part == nullptr || is_name) continue;
      rule.steps += part->steps;
      rule.depth = std::max(rule.depth, part->depth + 1);
    }
  }
  if (rule.depth > kDepthMax) return TooDeep(place);
  if (rule.steps > kStepsMax) {
    return place.Fault(
        fmt::format("too long: with all that it refers to, it has more than {} parts", kStepsMax));
  }
  return std::make_shared<const Rule>(std::move(rule));
}

// What the rules of the context cannot change must be right from the beginning.
absl::Status CheckTexts(const Rule& rule, const Place& place) {
  for (size_t i = 0; i < rule.arguments.size(); ++i) {
    const Rule& argument = *rule.arguments[i];
    const Place at(place, i);
    const auto* const text = argument.value.As<std::string>();
    const bool is_operator = rule.op == Operator::kSemVer && i == 1;
    if (is_operator && (text == nullptr || !IsVersionOperator(*text))) {
      return at.Fault("must be one of = != < <= > >= ^ ~");
    }
    if (is_operator || argument.op != Operator::kValue) continue;
    if (text == nullptr) return at.Fault("must be a string, or a rule");
    if (rule.op == Operator::kSemVer && !ParseVersion(*text).has_value()) {
      return at.Fault("must be a version, such as 1.2.3");
    }
  }
  return absl::OkStatus();
}

// As JSON has it, 25.0 is as whole as 25.
absl::StatusOr<std::uint64_t> WeightOf(const Json& bucket, const Place& place) {
  if (bucket.size() == 1) return 1;
  const double weight = bucket[1].is_number() ? bucket[1].get<double>() : -1;
  if (weight < 0 || weight != std::trunc(weight)) {
    return Place(place, 1).Fault("must be a non-negative integer, or a rule");
  }
  return static_cast<std::uint64_t>(std::min<double>(weight, kWeightsMax + 1.0));
}

}  // namespace

absl::StatusOr<FlagValue> ValueOf(const Json& json, const Place& place, size_t depth) {
  if (depth > kDepthMax) return TooDeep(place);
  if (json.is_boolean()) return json.get<bool>();
  if (json.is_string()) return json.get<std::string>();
  if (json.is_number_unsigned()) return json.get<std::uint64_t>();
  if (json.is_number_integer()) return json.get<std::int64_t>();
  if (json.is_number()) return json.get<double>();
  if (json.is_array()) {
    FlagValue::List list;
    for (const Json& one : json) {
      absl::StatusOr<FlagValue> value = ValueOf(one, Place(place, list.size()), depth + 1);
      if (!value.ok()) return value.status();
      list.push_back(*std::move(value));
    }
    return list;
  }
  if (!json.is_object()) return FlagValue();
  FlagValue::Structure members;
  for (const auto& [name, member] : json.items()) {
    absl::StatusOr<FlagValue> value = ValueOf(member, Place(place, name), depth + 1);
    if (!value.ok()) return value.status();
    members.emplace(name, *std::move(value));
  }
  return members;
}

absl::StatusOr<RulePtr> RuleCompiler::Compile(const Json& logic, const Place& place, size_t depth) {
  if (depth > kDepthMax) return TooDeep(place);
  if (logic.is_array()) return CompileList(logic, place, depth);
  if (!logic.is_object()) {
    absl::StatusOr<FlagValue> value = ValueOf(logic, place, depth);
    if (!value.ok()) return value.status();
    return Finish({.value = *std::move(value)}, place);
  }
  if (logic.size() != 1) {
    return place.Fault(fmt::format("a rule has one operator, but this has {}", logic.size()));
  }
  const auto member = logic.begin();
  const std::string& name = member.key();
  const Json& argument = member.value();
  const Place within(place, name);
  if (name == "$ref") return CompileReference(argument, within, depth);
  const absl::StatusOr<const Syntax*> known = SyntaxOf(name, place);
  if (!known.ok()) return known.status();
  const Syntax* const syntax = *known;

  // {"!": x} is short for {"!": [x]}.
  const Json list = argument.is_array() ? Json() : Json::array({argument});
  const Json& arguments = argument.is_array() ? argument : list;
  if (arguments.size() < syntax->least || arguments.size() > syntax->most) {
    return within.Fault(fmt::format("{} does not take {} arguments", name, arguments.size()));
  }
  Rule rule{.op = syntax->op};
  const absl::Status compiled =
      rule.op == Operator::kVar          ? CompileVar(arguments, within, depth, &rule)
      : rule.op == Operator::kFractional ? CompileFractional(arguments, within, depth, &rule)
                                         : CompileArguments(arguments, within, depth, &rule);
  if (!compiled.ok()) return compiled;
  return Finish(std::move(rule), place);
}

absl::Status RuleCompiler::CompileEvaluators() {
  const Place root;
  const Place all(root, "$evaluators");
  for (const auto& [name, logic] : evaluators_.items()) {
    const absl::Status compiled = CompileReference(name, Place(all, name), 1).status();
    if (!compiled.ok()) return compiled;
  }
  return absl::OkStatus();
}

absl::StatusOr<RulePtr> RuleCompiler::CompileReference(const Json& name, const Place& place,
                                                       size_t depth) {
  if (!name.is_string()) return place.Fault("must be the name of an evaluator");
  const auto& text = name.get_ref<const std::string&>();
  const auto known = compiled_.find(text);
  if (known != compiled_.end()) {
    if (known->second == nullptr) return place.Fault("the evaluator refers to itself");
    return known->second;
  }
  const auto evaluator = evaluators_.find(text);
  if (evaluator == evaluators_.end()) {
    return place.Fault("there is no evaluator " + config::Quoted(text));
  }
  compiled_.emplace(text, nullptr);
  const Place root;
  const Place all(root, "$evaluators");
  absl::StatusOr<RulePtr> rule = Compile(*evaluator, Place(all, text), depth + 1);
  if (rule.ok()) compiled_[text] = *rule;
  return rule;
}

absl::StatusOr<RulePtr> RuleCompiler::CompileList(const Json& list, const Place& place,
                                                  size_t depth) {
  Rule rule{.op = Operator::kList};
  const absl::Status compiled = CompileArguments(list, place, depth, &rule);
  if (!compiled.ok()) return compiled;
  const auto is_value = [](const RulePtr& one) { return one->op == Operator::kValue; };
  // A reference to a long list stays a reference, or each use would copy the list.
  const bool has_rule =
      std::any_of(list.begin(), list.end(), [](const Json& one) { return one.is_object(); });
  if (has_rule || !std::ranges::all_of(rule.arguments, is_value))
    return Finish(std::move(rule), place);
  FlagValue::List values;
  for (const RulePtr& one : rule.arguments) values.push_back(one->value);
  return Finish({.value = std::move(values)}, place);
}

absl::Status RuleCompiler::CompileArguments(const Json& arguments, const Place& place, size_t depth,
                                            Rule* rule) {
  for (const Json& argument : arguments) {
    const Place at(place, rule->arguments.size());
    absl::StatusOr<RulePtr> compiled = Compile(argument, at, depth + 1);
    if (!compiled.ok()) return compiled.status();
    rule->arguments.push_back(*std::move(compiled));
  }
  const bool takes_texts = rule->op == Operator::kStartsWith || rule->op == Operator::kEndsWith ||
                           rule->op == Operator::kSemVer;
  return takes_texts ? CheckTexts(*rule, place) : absl::OkStatus();
}

absl::Status RuleCompiler::CompileVar(const Json& arguments, const Place& place, size_t depth,
                                      Rule* rule) {
  if (arguments.empty()) return absl::OkStatus();
  if (arguments[0].is_boolean() || arguments[0].is_array()) {
    return place.Fault("must be the name of an attribute, such as \"user.country\"");
  }
  // A literal name adds no level.
  absl::StatusOr<RulePtr> name =
      Compile(arguments[0], Place(place, size_t{0}), depth + (arguments[0].is_object() ? 1 : 0));
  if (!name.ok()) return name.status();
  if (!arguments[0].is_object()) {
    const std::string text = TextOf((*name)->value);
    rule->path = PathOf(text);
    const bool is_reserved = !rule->path.empty() && rule->path.front() == "$flagd";
    if (is_reserved && text != "$flagd.flagKey" && text != "$flagd.timestamp") {
      return place.Fault("$flagd has only $flagd.flagKey and $flagd.timestamp");
    }
  }
  rule->arguments.push_back(*std::move(name));
  if (arguments.size() == 1) return absl::OkStatus();
  absl::StatusOr<RulePtr> instead = Compile(arguments[1], Place(place, 1), depth + 1);
  if (!instead.ok()) return instead.status();
  rule->arguments.push_back(*std::move(instead));
  return absl::OkStatus();
}

absl::Status RuleCompiler::CompileFractional(const Json& arguments, const Place& place,
                                             size_t depth, Rule* rule) {
  rule->arguments.push_back(nullptr);
  const bool has_key = !arguments[0].is_array();
  if (has_key) {
    const Place at(place, 0);
    if (arguments[0].is_string()) {
      if (constant_bucketing_.empty()) constant_bucketing_ = at.Pointer();
    } else if (!arguments[0].is_object()) {
      return at.Fault(R"(must be a rule, such as {"var": "email"}, or [variant, weight])");
    }
    absl::StatusOr<RulePtr> key = Compile(arguments[0], at, depth + 1);
    if (!key.ok()) return key.status();
    rule->arguments[0] = *std::move(key);
  }
  for (size_t i = has_key ? 1 : 0; i < arguments.size(); ++i) {
    const Json& bucket = arguments[i];
    const Place at(place, i);
    if (!bucket.is_array() || bucket.empty() || bucket.size() > 2) {
      return at.Fault("must be [variant, weight]");
    }
    absl::StatusOr<RulePtr> variant = Compile(bucket[0], Place(at, size_t{0}), depth + 1);
    if (!variant.ok()) return variant.status();
    rule->arguments.push_back(*std::move(variant));
  }
  return CompileWeights(arguments, place, depth, rule);
}

absl::Status RuleCompiler::CompileWeights(const Json& arguments, const Place& place, size_t depth,
                                          Rule* rule) {
  std::uint64_t sum = 0;
  bool computed = false;
  for (size_t i = arguments[0].is_array() ? 0 : 1; i < arguments.size(); ++i) {
    const Json& bucket = arguments[i];
    const Place at(place, i);
    if (bucket.size() == 2 && bucket[1].is_object()) {
      absl::StatusOr<RulePtr> weight = Compile(bucket[1], Place(at, 1), depth + 1);
      if (!weight.ok()) return weight.status();
      rule->weights.push_back(*std::move(weight));
      computed = true;
      continue;
    }
    const absl::StatusOr<std::uint64_t> weight = WeightOf(bucket, at);
    if (!weight.ok()) return weight.status();
    sum += *weight;
    if (sum > kWeightsMax) {
      return place.Fault(fmt::format("the weights must add up to {} at most", kWeightsMax));
    }
    rule->weights.push_back(std::make_shared<const Rule>(Rule{.value = *weight}));
    rule->shares.push_back(static_cast<std::uint32_t>(sum));
  }
  if (computed) {
    rule->shares.clear();
    return absl::OkStatus();
  }
  rule->weights.clear();
  return sum > 0 ? absl::OkStatus() : place.Fault("the weights must add up to more than 0");
}

}  // namespace conclave::flags
