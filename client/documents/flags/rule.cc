#include "client/documents/flags/rule.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "client/documents/flags/json_logic.h"
#include "client/documents/flags/sem_ver.h"
#include "client/documents/murmur3.h"

namespace conclave::flags {
namespace {

// A user's attribute may be long, and a rule may repeat it often.
constexpr size_t kCatBytesMax = 64 << 10;

constexpr size_t kBytesPerStep = 16;
// For the memory that a value and a structure's member take beside their strings.
constexpr size_t kStepsPerValue = 4;
constexpr size_t kStepsPerMember = 4;

constexpr std::string_view kTargetingKey = "targetingKey";

const FlagValue* Find(const FlagValue::Structure& members, std::string_view name) {
  const auto found = members.find(name);
  return found != members.end() ? &found->second : nullptr;
}

// Elements of a list have numbers for names.
const FlagValue* MemberOf(const FlagValue& value, std::string_view name) {
  if (const auto* members = value.As<FlagValue::Structure>()) return Find(*members, name);
  const auto* const list = value.As<FlagValue::List>();
  size_t index = 0;
  const char* const end = name.data() + name.size();
  const auto [last, error] = std::from_chars(name.data(), end, index);
  const bool is_there =
      list != nullptr && error == std::errc() && last == end && index < list->size();
  return is_there ? &(*list)[index] : nullptr;
}

size_t StepsToCopy(const FlagValue& value);

size_t StepsToCopyMembers(const FlagValue::Structure& members) {
  size_t steps = 0;
  for (const auto& [name, member] : members) {
    steps += kStepsPerMember + name.size() / kBytesPerStep + StepsToCopy(member);
  }
  return steps;
}

size_t StepsToCopy(const FlagValue& value) {
  size_t steps = kStepsPerValue;
  if (const auto* text = value.As<std::string>()) {
    steps += text->size() / kBytesPerStep;
  } else if (const auto* list = value.As<FlagValue::List>()) {
    for (const FlagValue& one : *list) steps += StepsToCopy(one);
  } else if (const auto* members = value.As<FlagValue::Structure>()) {
    steps += StepsToCopyMembers(*members);
  }
  return steps;
}

// What an argument is, without a copy if it stands in the rule, the context or the scope.
class Result {
 public:
  Result() = default;  // null
  explicit Result(const FlagValue* found) : found_(found) {}
  explicit Result(FlagValue made) : made_(std::move(made)) {}

  const FlagValue& operator*() const { return found_ != nullptr ? *found_ : made_; }
  const FlagValue* operator->() const { return &**this; }

 private:
  const FlagValue* found_ = nullptr;
  FlagValue made_;
};

// Once the steps are used up, every rule and operand is null, so that all loops end quickly.
class Evaluation {
 public:
  Evaluation(const Subject& subject, size_t steps)
      : subject_(subject), time_(subject.time), steps_left_(steps) {}

  Result Of(const Rule& rule);
  // Returns a copy, and pays for it.
  FlagValue Copy(const FlagValue& value) { return Spend(StepsToCopy(value)) ? value : FlagValue(); }

  size_t steps_left() const { return steps_left_; }
  bool exhausted() const { return exhausted_; }

 private:
  // What `var` reads inside `map`, `reduce` and their like, in place of the context.
  struct Scope {
    const FlagValue* element = nullptr;
    const FlagValue* accumulator = nullptr;  // only in `reduce`
  };

  bool Spend(size_t steps);
  Result Argument(const Rule& rule, size_t i) { return Of(*rule.arguments[i]); }
  // Returns an argument that the operator reads as a whole, and pays for that.
  Result Operand(const Rule& rule, size_t i);
  bool IsTrue(const RulePtr& rule) { return IsTruthy(*Of(*rule)); }
  // Evaluates the second argument in a scope. The result may point into the scope.
  Result Body(const Rule& rule, Scope scope);

  Result Condition(const Rule& rule);
  Result Var(const Rule& rule);
  std::optional<Result> LookUp(const std::vector<std::string>& path);
  std::optional<Result> LookUpNamed(const FlagValue& name);
  Result WholeScope();
  FlagValue::List MissingOf(const FlagValue::List& names);
  Result Missing(const Rule& rule);
  Result MissingSome(const Rule& rule);
  Result If(const Rule& rule);
  Result FirstThatIs(bool truthy, const Rule& rule);
  FlagValue::List List(const Rule& rule);
  Result Merge(const Rule& rule);
  Result MapOrFilter(const Rule& rule);
  Result Reduce(const Rule& rule);
  bool Quantify(const Rule& rule);
  bool IsAscending(const Rule& rule, bool or_equal);
  bool IsIn(const Rule& rule);
  Result Arithmetic(const Rule& rule);
  Result Cat(const Rule& rule);
  Result Substr(const Rule& rule);
  Result Affix(const Rule& rule);
  Result SemVer(const Rule& rule);
  Result Fractional(const Rule& rule);
  std::vector<std::uint32_t> ComputeShares(const Rule& rule);
  std::optional<std::string> BucketingValue(const Rule& rule);

  const Subject& subject_;
  std::optional<std::int64_t> time_;
  Scope scope_;
  size_t steps_left_;
  bool exhausted_ = false;
};

bool Evaluation::Spend(size_t steps) {
  if (steps > steps_left_) exhausted_ = true;
  steps_left_ -= std::min(steps, steps_left_);
  return !exhausted_;
}

Result Evaluation::Operand(const Rule& rule, size_t i) {
  Result result = Argument(rule, i);
  if (!Spend(StepsToCopy(*result) - kStepsPerValue)) return Result();
  return result;
}

Result Evaluation::Body(const Rule& rule, Scope scope) {
  const Scope outer = std::exchange(scope_, scope);
  Result result = Argument(rule, 1);
  scope_ = outer;
  return result;
}

Result Evaluation::Of(const Rule& rule) {
  if (!Spend(1)) return Result();
  switch (rule.op) {
    case Operator::kValue:
      return Result(&rule.value);
    case Operator::kList:
      return Result(FlagValue(List(rule)));
    case Operator::kVar:
      return Var(rule);
    case Operator::kMissing:
      return Missing(rule);
    case Operator::kMissingSome:
      return MissingSome(rule);
    case Operator::kIf:
      return If(rule);
    case Operator::kAnd:
      return FirstThatIs(false, rule);
    case Operator::kOr:
      return FirstThatIs(true, rule);
    case Operator::kLog:
      return Argument(rule, 0);
    case Operator::kCat:
      return Cat(rule);
    case Operator::kSubstr:
      return Substr(rule);
    case Operator::kAdd:
    case Operator::kSubtract:
    case Operator::kMultiply:
    case Operator::kDivide:
    case Operator::kRemainder:
    case Operator::kMin:
    case Operator::kMax:
      return Arithmetic(rule);
    case Operator::kMerge:
      return Merge(rule);
    case Operator::kMap:
    case Operator::kFilter:
      return MapOrFilter(rule);
    case Operator::kReduce:
      return Reduce(rule);
    case Operator::kFractional:
      return Fractional(rule);
    default:
      return Condition(rule);
  }
}

Result Evaluation::Condition(const Rule& rule) {
  const auto is = [](bool boolean) { return Result(FlagValue(boolean)); };
  const auto compare = [&](auto how) {
    const Result left = Operand(rule, 0);
    return how(*left, *Operand(rule, 1));
  };
  switch (rule.op) {
    case Operator::kNot:
      return is(!IsTrue(rule.arguments[0]));
    case Operator::kTruthy:
      return is(IsTrue(rule.arguments[0]));
    case Operator::kEqual:
      return is(compare(AreLooselyEqual));
    case Operator::kNotEqual:
      return is(!compare(AreLooselyEqual));
    case Operator::kStrictlyEqual:
      return is(compare(AreStrictlyEqual));
    case Operator::kNotStrictlyEqual:
      return is(!compare(AreStrictlyEqual));
    case Operator::kLess:
      return is(IsAscending(rule, /*or_equal=*/false));
    case Operator::kLessOrEqual:
      return is(IsAscending(rule, /*or_equal=*/true));
    case Operator::kGreater:
      return is(compare([](const auto& a, const auto& b) { return Compare(a, b) > 0; }));
    case Operator::kGreaterOrEqual:
      return is(compare([](const auto& a, const auto& b) { return Compare(a, b) >= 0; }));
    case Operator::kIn:
      return is(IsIn(rule));
    case Operator::kStartsWith:
    case Operator::kEndsWith:
      return Affix(rule);
    case Operator::kSemVer:
      return SemVer(rule);
    default:
      return is(Quantify(rule));
  }
}

// ---- Reading the context. ----

Result Evaluation::Var(const Rule& rule) {
  const bool is_computed = rule.path.empty() && !rule.arguments.empty();
  std::optional<Result> found = is_computed ? LookUpNamed(*Argument(rule, 0)) : LookUp(rule.path);
  if (found.has_value()) return *std::move(found);
  return rule.arguments.size() == 2 ? Argument(rule, 1) : Result();
}

std::optional<Result> Evaluation::LookUpNamed(const FlagValue& name) {
  if (!Spend(StepsToCopy(name))) return std::nullopt;
  const std::string text = TextOf(name);
  const auto parts = static_cast<size_t>(std::ranges::count(text, '.'));
  if (!Spend(parts * kStepsPerValue)) return std::nullopt;
  return LookUp(PathOf(text));
}

std::optional<Result> Evaluation::LookUp(const std::vector<std::string>& path) {
  if (path.empty()) return WholeScope();
  const std::string& name = path.front();
  if (!Spend(name.size() / kBytesPerStep)) return std::nullopt;
  const FlagValue* found = nullptr;
  if (scope_.accumulator != nullptr) {
    if (name == "current") found = scope_.element;
    if (name == "accumulator") found = scope_.accumulator;
  } else if (scope_.element != nullptr) {
    found = MemberOf(*scope_.element, name);
  } else if (name == "$flagd") {
    if (path.size() != 2) return std::nullopt;
    if (path.back() == "flagKey") return Result(Copy(subject_.flag));
    if (path.back() != "timestamp") return std::nullopt;
    if (!time_.has_value()) time_ = subject_.unix_seconds();
    return Result(FlagValue(*time_));
  } else if (name == kTargetingKey && path.size() == 1 && !subject_.context.targeting_key.empty()) {
    Spend(subject_.context.targeting_key.size() / kBytesPerStep);
    return Result(FlagValue(subject_.context.targeting_key));
  } else {
    found = Find(subject_.context.attributes, name);
  }
  for (size_t i = 1; i < path.size() && found != nullptr; ++i) {
    found = Spend(1 + path[i].size() / kBytesPerStep) ? MemberOf(*found, path[i]) : nullptr;
  }
  if (found == nullptr) return std::nullopt;
  return Result(found);
}

Result Evaluation::WholeScope() {
  FlagValue::Structure all;
  if (scope_.accumulator != nullptr) {
    all.emplace("current", Copy(*scope_.element));
    all.emplace("accumulator", Copy(*scope_.accumulator));
  } else if (scope_.element != nullptr) {
    return Result(scope_.element);
  } else if (Spend(StepsToCopyMembers(subject_.context.attributes))) {
    all = subject_.context.attributes;
    const std::string& key = subject_.context.targeting_key;
    if (!key.empty()) all.insert_or_assign(std::string(kTargetingKey), Copy(key));
  }
  return Result(FlagValue(std::move(all)));
}

// An attribute that is null or the empty string counts as missing.
FlagValue::List Evaluation::MissingOf(const FlagValue::List& names) {
  FlagValue::List missing;
  for (const FlagValue& name : names) {
    const Result found = LookUpNamed(name).value_or(Result());
    if (exhausted_) break;
    const auto* const text = found->As<std::string>();
    if (found->IsNull() || (text != nullptr && text->empty())) missing.push_back(name);
  }
  return missing;
}

Result Evaluation::Missing(const Rule& rule) {
  const FlagValue::List names = List(rule);
  const auto* const inner = names.empty() ? nullptr : names.front().As<FlagValue::List>();
  return Result(FlagValue(MissingOf(inner != nullptr ? *inner : names)));
}

Result Evaluation::MissingSome(const Rule& rule) {
  const double needed = NumberOf(*Operand(rule, 0));
  const Result given = Argument(rule, 1);
  const auto* const names = given->As<FlagValue::List>();
  if (names == nullptr) return Result();
  FlagValue::List missing = MissingOf(*names);
  if (static_cast<double>(names->size() - missing.size()) >= needed) missing.clear();
  return Result(FlagValue(std::move(missing)));
}

// ---- Logic. ----

// Conditions and results take turns; a last one without a partner is for `else`.
Result Evaluation::If(const Rule& rule) {
  const size_t count = rule.arguments.size();
  for (size_t i = 0; i + 1 < count; i += 2) {
    if (IsTrue(rule.arguments[i])) return Argument(rule, i + 1);
  }
  return count % 2 == 1 ? Argument(rule, count - 1) : Result();
}

Result Evaluation::FirstThatIs(bool truthy, const Rule& rule) {
  for (size_t i = 0; i + 1 < rule.arguments.size(); ++i) {
    Result result = Argument(rule, i);
    if (IsTruthy(*result) == truthy) return result;
  }
  return Argument(rule, rule.arguments.size() - 1);
}

bool Evaluation::IsAscending(const Rule& rule, bool or_equal) {
  Result left = Operand(rule, 0);
  for (size_t i = 1; i < rule.arguments.size(); ++i) {
    Result right = Operand(rule, i);
    const auto order = Compare(*left, *right);
    if (!(order < 0 || (or_equal && order == 0))) return false;
    left = std::move(right);
  }
  return true;
}

// ---- Lists. ----

FlagValue::List Evaluation::List(const Rule& rule) {
  FlagValue::List list;
  for (size_t i = 0; i < rule.arguments.size() && !exhausted_; ++i) {
    list.push_back(Copy(*Argument(rule, i)));
  }
  return list;
}

Result Evaluation::Merge(const Rule& rule) {
  FlagValue::List all;
  for (size_t i = 0; i < rule.arguments.size(); ++i) {
    const Result part = Argument(rule, i);
    if (!Spend(StepsToCopy(*part))) return Result();
    if (const auto* list = part->As<FlagValue::List>()) {
      all.insert(all.end(), list->begin(), list->end());
    } else {
      all.push_back(*part);
    }
  }
  return Result(FlagValue(std::move(all)));
}

Result Evaluation::MapOrFilter(const Rule& rule) {
  const Result given = Argument(rule, 0);
  const auto* const list = given->As<FlagValue::List>();
  FlagValue::List made;
  for (size_t i = 0; list != nullptr && i < list->size() && !exhausted_; ++i) {
    const FlagValue& element = (*list)[i];
    const Result result = Body(rule, {.element = &element});
    if (rule.op == Operator::kMap) {
      made.push_back(Copy(*result));
    } else if (IsTruthy(*result)) {
      made.push_back(Copy(element));
    }
  }
  return Result(FlagValue(std::move(made)));
}

// Each round pays for the whole accumulator, which also limits how deeply it can nest.
Result Evaluation::Reduce(const Rule& rule) {
  const Result given = Argument(rule, 0);
  const auto* const list = given->As<FlagValue::List>();
  FlagValue accumulator = rule.arguments.size() == 3 ? Copy(*Argument(rule, 2)) : FlagValue();
  for (size_t i = 0; list != nullptr && i < list->size() && !exhausted_; ++i) {
    accumulator = Copy(*Body(rule, {.element = &(*list)[i], .accumulator = &accumulator}));
  }
  return Result(std::move(accumulator));
}

// In JsonLogic `all` is false for the empty list.
bool Evaluation::Quantify(const Rule& rule) {
  const Result given = Argument(rule, 0);
  const auto* const list = given->As<FlagValue::List>();
  if (list == nullptr || list->empty()) return rule.op == Operator::kNone;
  const bool decisive = rule.op != Operator::kAll;
  const bool found = std::ranges::any_of(*list, [&](const FlagValue& element) {
    return exhausted_ || IsTruthy(*Body(rule, {.element = &element})) == decisive;
  });
  return found == (rule.op == Operator::kSome);
}

bool Evaluation::IsIn(const Rule& rule) {
  const Result wanted = Operand(rule, 0);
  const Result all = Argument(rule, 1);
  if (const auto* list = all->As<FlagValue::List>()) {
    return std::ranges::any_of(*list, [&](const FlagValue& one) {
      const auto* const text = one.As<std::string>();
      const size_t bytes = text != nullptr ? text->size() : 0;
      return !Spend(1 + bytes / kBytesPerStep) || AreStrictlyEqual(one, *wanted);
    });
  }
  const auto* const text = all->As<std::string>();
  if (text == nullptr || wanted->IsNull() || !Spend(text->size() / kBytesPerStep)) return false;
  const std::string part = TextOf(*wanted);
  // std::string::find can take quadratic time.
  return memmem(text->data(), text->size(), part.data(), part.size()) != nullptr;
}

// ---- Numbers and strings. ----

double Combine(Operator op, double a, double b) {
  if (std::isnan(a) || std::isnan(b)) return std::numeric_limits<double>::quiet_NaN();
  switch (op) {
    case Operator::kAdd:
      return a + b;
    case Operator::kSubtract:
      return a - b;
    case Operator::kMultiply:
      return a * b;
    case Operator::kDivide:
      return a / b;
    case Operator::kRemainder:
      return std::fmod(a, b);
    case Operator::kMin:
      return std::min(a, b);
    default:
      return std::max(a, b);
  }
}

Result Evaluation::Arithmetic(const Rule& rule) {
  // JsonLogic converts the operands of these two with parseFloat, and the others with Number.
  const bool parses = rule.op == Operator::kAdd || rule.op == Operator::kMultiply;
  double result = 0;
  for (size_t i = 0; i < rule.arguments.size(); ++i) {
    const Result operand = Operand(rule, i);
    const double number = parses ? LeadingNumberOf(*operand) : NumberOf(*operand);
    result = i == 0 ? number : Combine(rule.op, result, number);
  }
  if (rule.op == Operator::kSubtract && rule.arguments.size() == 1) result = -result;
  return Result(NumberValue(result));
}

Result Evaluation::Cat(const Rule& rule) {
  std::string all;
  for (size_t i = 0; i < rule.arguments.size(); ++i) {
    all += TextOf(*Operand(rule, i));
    if (all.size() > kCatBytesMax) return Result();
  }
  return Result(FlagValue(std::move(all)));
}

Result Evaluation::Substr(const Rule& rule) {
  const std::string text = TextOf(*Operand(rule, 0));
  const double start = NumberOf(*Operand(rule, 1));
  const double length = rule.arguments.size() == 3 ? NumberOf(*Operand(rule, 2))
                                                   : std::numeric_limits<double>::infinity();
  return Result(FlagValue(Substring(text, start, length)));
}

Result Evaluation::Affix(const Rule& rule) {
  const Result whole = Argument(rule, 0);
  const Result part = Operand(rule, 1);
  const auto* const text = whole->As<std::string>();
  const auto* const affix = part->As<std::string>();
  if (text == nullptr || affix == nullptr) return Result();
  return Result(FlagValue(rule.op == Operator::kStartsWith ? text->starts_with(*affix)
                                                           : text->ends_with(*affix)));
}

Result Evaluation::SemVer(const Rule& rule) {
  const std::string text = TextOf(*Operand(rule, 0));  // 1.2 may be a number
  const std::string target_text = TextOf(*Operand(rule, 2));
  const std::optional<Version> version = ParseVersion(text);
  const std::optional<Version> target = ParseVersion(target_text);
  if (!version.has_value() || !target.has_value()) return Result();
  return Result(FlagValue(Matches(*version, *rule.arguments[1]->value.As<std::string>(), *target)));
}

// ---- Splits. ----

// One that is no text counts as missing.
std::optional<std::string> Evaluation::BucketingValue(const Rule& rule) {
  if (rule.arguments[0] != nullptr) {
    const Result given = Argument(rule, 0);
    if (const auto* text = given->As<std::string>()) return *text;
  }
  std::string key(subject_.flag);
  Spend(key.size() / kBytesPerStep);
  if (!subject_.context.targeting_key.empty()) return key + subject_.context.targeting_key;
  const FlagValue* const attribute = Find(subject_.context.attributes, kTargetingKey);
  const auto* const text = attribute != nullptr ? attribute->As<std::string>() : nullptr;
  if (text == nullptr) return std::nullopt;
  return key + *text;
}

// Returns nothing unless all weights are whole numbers and their sum is in range. As in flagd, a
// negative weight counts as 0, so that a share can follow the time.
std::vector<std::uint32_t> Evaluation::ComputeShares(const Rule& rule) {
  std::vector<std::uint32_t> shares;
  double sum = 0;
  for (const RulePtr& each : rule.weights) {
    const Result given = Of(*each);
    if (!IsNumber(*given)) return {};
    const double weight = NumberOf(*given);
    if (weight != std::trunc(weight)) return {};
    sum += std::max(weight, 0.0);
    if (sum > std::numeric_limits<std::int32_t>::max()) return {};
    shares.push_back(static_cast<std::uint32_t>(sum));
  }
  return shares;
}

Result Evaluation::Fractional(const Rule& rule) {
  const std::optional<std::string> hashed = BucketingValue(rule);
  if (!hashed.has_value() || !Spend(hashed->size() / kBytesPerStep)) return Result();
  const std::vector<std::uint32_t> computed = ComputeShares(rule);
  const std::vector<std::uint32_t>& shares = rule.weights.empty() ? rule.shares : computed;
  if (shares.empty() || shares.back() == 0) return Result();
  const std::uint32_t place = config::PlaceOf(*hashed, shares.back());
  const auto share = std::ranges::upper_bound(shares, place);
  return Argument(rule, 1 + static_cast<size_t>(share - shares.begin()));
}

}  // namespace

std::vector<std::string> PathOf(std::string_view name) {
  std::vector<std::string> path;
  for (size_t begin = 0, end = 0; !name.empty() && end != std::string::npos; begin = end + 1) {
    end = name.find('.', begin);
    path.emplace_back(name.substr(begin, end - begin));
  }
  return path;
}

std::optional<FlagValue> Evaluate(const Rule& rule, const Subject& subject) {
  size_t steps = kEvaluationStepsMax;
  if (subject.shared_steps != nullptr) steps = std::min(steps, *subject.shared_steps);
  Evaluation evaluation(subject, steps);
  FlagValue result = evaluation.Copy(*evaluation.Of(rule));
  if (subject.shared_steps != nullptr) *subject.shared_steps -= steps - evaluation.steps_left();
  if (evaluation.exhausted()) return std::nullopt;
  return result;
}

}  // namespace conclave::flags
