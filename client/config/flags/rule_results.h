// Finds the variant names that a rule can return, as far as they do not depend on the context.
// It visits a shared rule once, however many flags refer to it. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "client/config/flags/rule.h"

namespace conclave::flags {

class ResultNames {
 public:
  using Names = std::set<std::string>;

  enum class Reach : std::uint8_t {
    // The branches of `if` and `fractional`. Readers reject a document if one names no variant, so
    // this must not grow: stored documents would stop working.
    kBranches,
    // Also `and`, `or`, the default of `var`, and the true and false of a condition.
    kAll,
  };

  explicit ResultNames(Reach reach) : reach_(reach) {}

  // Returns names that stay valid as long as this object.
  const Names& Of(const RulePtr& rule);

 private:
  void AddIndirect(const Rule& rule, Names& names);
  void Add(const RulePtr& rule, Names& names);

  const Reach reach_;
  std::map<RulePtr, Names> known_;  // never iterated
};

}  // namespace conclave::flags
