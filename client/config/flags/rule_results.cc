#include "client/config/flags/rule_results.h"

#include <cstddef>
#include <utility>

#include "client/config/flags/json_logic.h"

namespace conclave::flags {

const ResultNames::Names& ResultNames::Of(const RulePtr& rule) {
  if (const auto found = known_.find(rule); found != known_.end()) return found->second;
  Names names;
  const std::size_t count = rule->arguments.size();
  if (rule->op == Operator::kValue) {
    const bool is_list = rule->value.As<FlagValue::List>() != nullptr;
    if (!rule->value.IsNull()) names.insert(is_list ? rule->value.ToJson() : TextOf(rule->value));
  } else if (rule->op == Operator::kIf) {
    for (std::size_t i = 1; i < count; i += 2) Add(rule->arguments[i], names);
    if (count % 2 == 1) Add(rule->arguments.back(), names);
  } else if (rule->op == Operator::kFractional) {
    for (std::size_t i = 1; i < count; ++i) Add(rule->arguments[i], names);
  } else if (reach_ == Reach::kAll) {
    AddIndirect(*rule, names);
  }
  return known_.emplace(rule, std::move(names)).first->second;
}

void ResultNames::Add(const RulePtr& rule, Names& names) {
  const Names& more = Of(rule);
  names.insert(more.begin(), more.end());
}

void ResultNames::AddIndirect(const Rule& rule, Names& names) {
  switch (rule.op) {
    case Operator::kVar:
      if (rule.arguments.size() == 2) Add(rule.arguments.back(), names);
      return;
    case Operator::kAnd:
    case Operator::kOr: {
      // An argument before the last is returned only if it decides.
      const bool is_or = rule.op == Operator::kOr;
      for (std::size_t i = 0; i + 1 < rule.arguments.size(); ++i) {
        for (const std::string& name : Of(rule.arguments[i])) {
          const bool truthy = name != "false" && name != "0" && name != "[]" && !name.empty();
          if (truthy == is_or) names.insert(name);
        }
      }
      return Add(rule.arguments.back(), names);
    }
    default:
      if (IsCondition(rule.op)) names.insert({"true", "false"});
  }
}

}  // namespace conclave::flags
