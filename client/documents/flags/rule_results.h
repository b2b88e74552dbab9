// Finds the variant names that a rule can return, as far as they do not depend on the context.
// It remembers the names of rules that several flags share, within a bound. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/flags/rule.h"

namespace conclave::flags {

class ResultNames {
 public:
  using Names = std::vector<std::string_view>;

  enum class Reach : std::uint8_t {
    // The branches of `if` and `fractional`. Readers reject a document if one names no variant, so
    // this must not grow: stored documents would stop working.
    kBranches,
    // Also `and`, `or`, the default of `var`, and the true and false of a condition.
    kAll,
  };

  explicit ResultNames(Reach reach) : reach_(reach) {}

  // Returns distinct names that stay valid as long as this object.
  Names Of(const RulePtr& rule);

 private:
  using Ids = std::vector<std::uint32_t>;  // indexes of names_

  std::uint32_t IdOf(std::string name);
  void Add(const RulePtr& rule, Ids& ids);
  void AddIndirect(const Rule& rule, Ids& ids);

  const Reach reach_;
  std::map<std::string, std::uint32_t> ids_;
  Names names_;                   // the keys of ids_
  std::map<RulePtr, Ids> known_;  // never iterated
  std::size_t known_ids_ = 0;
};

}  // namespace conclave::flags
