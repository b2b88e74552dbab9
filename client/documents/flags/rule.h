// A flag's targeting, compiled: a tree of operators, in which several flags may share parts.
// Immutable, any thread. An operator that cannot use its arguments returns null, which an `if`
// takes for false and a flag for its default variant.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/flags.h"

namespace conclave::flags {

enum class Operator {
  kValue,  // `value`
  kList,   // of what the arguments are
  kVar,    // the name, which `path` holds too if it is a literal, and perhaps a default
  kMissing,
  kMissingSome,
  kIf,
  kAnd,
  kOr,
  kLog,
  kCat,
  kSubstr,
  kAdd,
  kSubtract,
  kMultiply,
  kDivide,
  kRemainder,
  kMin,
  kMax,
  kMerge,
  kMap,
  kFilter,
  kReduce,
  kFractional,  // the first argument is what is hashed, or null; the others are the variants
  // The rest are conditions.
  kNot,
  kTruthy,
  kEqual,
  kNotEqual,
  kStrictlyEqual,
  kNotStrictlyEqual,
  kLess,
  kLessOrEqual,
  kGreater,
  kGreaterOrEqual,
  kIn,
  kAll,
  kSome,
  kNone,
  kStartsWith,
  kEndsWith,
  kSemVer,
};

// Returns true for the operators whose result is a boolean, if they have one.
constexpr bool IsCondition(Operator op) { return op >= Operator::kNot; }

struct Rule {
  Operator op = Operator::kValue;
  std::vector<std::shared_ptr<const Rule>> arguments = {};
  FlagValue value = {};
  std::vector<std::string> path = {};
  // `fractional` has one of these: the running sums of literal weights, or a rule for each weight.
  std::vector<std::uint32_t> shares = {};
  std::vector<std::shared_ptr<const Rule>> weights = {};

  // The size of the tree with all references written out. The compiler limits both.
  std::size_t steps = 1;
  std::size_t depth = 1;
};
using RulePtr = std::shared_ptr<const Rule>;

// Splits the name of an attribute at its dots. The empty name has no parts.
std::vector<std::string> PathOf(std::string_view name);

// A step is one operator, or 16 bytes that an operator compares, converts or copies. So this limits
// the memory of an evaluation too.
inline constexpr std::size_t kEvaluationStepsMax = 1'000'000;

struct Subject {
  std::string_view flag;
  const EvaluationContext& context;
  // Called once, and only by rules that read the time, unless `time` has it.
  std::int64_t (*unix_seconds)() = [] { return std::int64_t{0}; };
  std::optional<std::int64_t> time = {};
  // If set, a further limit that several evaluations share. Each subtracts its steps.
  std::size_t* shared_steps = nullptr;
};

// Returns nullopt if the evaluation needs more steps than it may take.
std::optional<FlagValue> Evaluate(const Rule& rule, const Subject& subject);

}  // namespace conclave::flags
