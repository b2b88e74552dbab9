// Compiles flagd's targeting (JsonLogic). It rejects rules that cannot be evaluated, and rules that
// are too large. One thread.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "client/documents/flags/place.h"
#include "client/documents/flags/rule.h"
#include "nlohmann/json.hpp"

namespace conclave::flags {

inline constexpr std::size_t kDepthMax = 64;
inline constexpr std::size_t kStepsMax = 100'000;  // of Rule::steps

// InvalidArgument: too deep.
absl::StatusOr<FlagValue> ValueOf(const nlohmann::json& json, const Place& place,
                                  std::size_t depth = 1);

class RuleCompiler {
 public:
  // An object of rules that others name with "$ref". It must outlive the compiler.
  explicit RuleCompiler(const nlohmann::json& evaluators) : evaluators_(evaluators) {}

  absl::StatusOr<RulePtr> Compile(const nlohmann::json& logic, const Place& place,
                                  std::size_t depth = 1);
  // Those that no flag uses have to be right, too.
  absl::Status CompileEvaluators();
  // Returns the JSON pointer to the first constant bucketing value of a `fractional` that was
  // compiled since the last call, or an empty string.
  std::string TakeConstantBucketing() { return std::exchange(constant_bucketing_, {}); }

 private:
  struct Syntax;
  // InvalidArgument: there is no such operator.
  static absl::StatusOr<const Syntax*> SyntaxOf(std::string_view name, const Place& place);

  absl::StatusOr<RulePtr> CompileReference(const nlohmann::json& name, const Place& place,
                                           std::size_t depth);
  absl::StatusOr<RulePtr> CompileList(const nlohmann::json& list, const Place& place,
                                      std::size_t depth);
  absl::Status CompileArguments(const nlohmann::json& arguments, const Place& place,
                                std::size_t depth, Rule* rule);
  absl::Status CompileVar(const nlohmann::json& arguments, const Place& place, std::size_t depth,
                          Rule* rule);
  absl::Status CompileFractional(const nlohmann::json& arguments, const Place& place,
                                 std::size_t depth, Rule* rule);

  absl::Status CompileWeights(const nlohmann::json& arguments, const Place& place,
                              std::size_t depth, Rule* rule);

  const nlohmann::json& evaluators_;
  std::map<std::string, RulePtr, std::less<>> compiled_;  // null: under way
  std::string constant_bucketing_;
};

}  // namespace conclave::flags
