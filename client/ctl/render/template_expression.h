// The expressions of templates: a value with filters, as in {{name | trim | shell}}, and the
// condition of {{#if}}. Pure functions, which any thread may call. Their errors complete a sentence
// that starts with the tag.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/render/template_filters.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

struct TemplateOperand {
  struct Call {
    const TemplateFilter* filter = nullptr;
    nlohmann::json argument = {};
  };

  std::string name = {};  // empty for a literal
  nlohmann::json literal = {};
  std::vector<Call> calls = {};
};

// `[not] LEFT [RELATION RIGHT]`
struct TemplateComparison {
  bool negated = false;
  TemplateOperand left = {};
  std::string relation = {};  // such as "<="; empty if `left` stands alone
  TemplateOperand right = {};
};

// The alternatives of `or`, each with its parts between `and`.
using TemplateCondition = std::vector<std::vector<TemplateComparison>>;

// Parse the whole of `text`, or return InvalidArgument.
absl::StatusOr<TemplateOperand> ParseTemplateOperand(std::string_view text);
absl::StatusOr<TemplateCondition> ParseTemplateCondition(std::string_view text);

// Returns false for null, false, 0, an empty string, list or object, and a string that spells
// false. Returns true for all other values.
bool IsTruthy(const nlohmann::json& value);

// Returns the result of `left relation right`. A string that is compared with a number or a boolean
// is read as one. InvalidArgument: the values cannot be compared.
absl::StatusOr<bool> CompareValues(const nlohmann::json& left, std::string_view relation,
                                   const nlohmann::json& right);

}  // namespace conclave::ctl
