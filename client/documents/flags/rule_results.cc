#include "client/documents/flags/rule_results.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "client/documents/flags/json_logic.h"

namespace conclave::flags {

ResultNames::Names ResultNames::Of(const RulePtr& rule) {
  Ids ids;
  Add(rule, ids);
  Names names;
  for (const std::uint32_t id : ids) names.push_back(names_[id]);
  return names;
}

std::uint32_t ResultNames::IdOf(std::string name) {
  const auto [entry, added] =
      ids_.emplace(std::move(name), static_cast<std::uint32_t>(names_.size()));
  if (added) names_.emplace_back(entry->first);
  return entry->second;
}

void ResultNames::Add(const RulePtr& rule, Ids& ids) {
  // Short lists take no more memory than their rules, so they are always remembered.
  constexpr std::size_t kShortListMax = 16;
  constexpr std::size_t kKnownIdsMax = 1 << 20;
  if (const auto found = known_.find(rule); found != known_.end()) {
    ids.insert(ids.end(), found->second.begin(), found->second.end());
    return;
  }
  Ids own;
  const std::size_t count = rule->arguments.size();
  if (rule->op == Operator::kValue) {
    const FlagValue& value = rule->value;
    const bool is_list = value.As<FlagValue::List>() != nullptr;
    if (!value.IsNull()) own.push_back(IdOf(is_list ? value.ToJson() : TextOf(value)));
  } else if (rule->op == Operator::kIf) {
    for (std::size_t i = 1; i < count; i += 2) Add(rule->arguments[i], own);
    if (count % 2 == 1) Add(rule->arguments.back(), own);
  } else if (rule->op == Operator::kFractional) {
    for (std::size_t i = 1; i < count; ++i) Add(rule->arguments[i], own);
  } else if (reach_ == Reach::kAll) {
    AddIndirect(*rule, own);
  }
  std::sort(own.begin(), own.end());
  own.erase(std::unique(own.begin(), own.end()), own.end());
  ids.insert(ids.end(), own.begin(), own.end());
  if (own.size() > kShortListMax && known_ids_ + own.size() > kKnownIdsMax) return;
  known_ids_ += own.size();
  known_.emplace(rule, own);  // a copy has no spare capacity
}

void ResultNames::AddIndirect(const Rule& rule, Ids& ids) {
  switch (rule.op) {
    case Operator::kVar:
      if (rule.arguments.size() == 2) Add(rule.arguments.back(), ids);
      return;
    case Operator::kAnd:
    case Operator::kOr: {
      // An argument before the last is returned only if it decides.
      Ids earlier;
      for (std::size_t i = 0; i + 1 < rule.arguments.size(); ++i) Add(rule.arguments[i], earlier);
      for (const std::uint32_t id : earlier) {
        const std::string_view name = names_[id];
        const bool truthy = name != "false" && name != "0" && name != "[]" && !name.empty();
        if (truthy == (rule.op == Operator::kOr)) ids.push_back(id);
      }
      return Add(rule.arguments.back(), ids);
    }
    default:
      if (!IsCondition(rule.op)) return;
      ids.push_back(IdOf("false"));
      ids.push_back(IdOf("true"));
  }
}

}  // namespace conclave::flags
