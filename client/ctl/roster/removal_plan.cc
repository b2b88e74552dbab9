#include "client/ctl/roster/removal_plan.h"

#include <algorithm>
#include <tuple>

namespace conclave::ctl {
namespace {

// Longer than any number that fits into a host name's label.
constexpr std::size_t kPaddedDigits = 64;

// Returns the name with each number padded with zeros, so that it sorts as a string.
std::string NaturalKey(std::string_view name) {
  std::string key;
  while (!name.empty()) {
    const std::size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
    if (digits > 0) key.append(kPaddedDigits - std::min(digits, kPaddedDigits), '0');
    const std::size_t taken = std::max<std::size_t>(digits, 1);
    key += name.substr(0, taken);
    name.remove_prefix(taken);
  }
  return key;
}

}  // namespace

bool NaturalLess(std::string_view left, std::string_view right) {
  return NaturalKey(left) < NaturalKey(right);
}

std::vector<ListedVoter> PlanRemovals(std::vector<ListedVoter> candidates, std::size_t count) {
  std::ranges::stable_sort(candidates, [](const ListedVoter& left, const ListedVoter& right) {
    return left.up != right.up ? right.up : NaturalLess(right.name, left.name);
  });
  candidates.resize(std::min(count, candidates.size()));
  std::ranges::stable_sort(candidates, {}, [](const ListedVoter& voter) {
    return std::tuple(voter.up, voter.connected, voter.leads);
  });
  return candidates;
}

}  // namespace conclave::ctl
