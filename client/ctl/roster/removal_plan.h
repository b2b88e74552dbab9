// Chooses the voters that `conclavectl cluster resize` removes, and their order.
// Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::ctl {

struct ListedVoter {
  std::uint64_t id = 0;
  std::string name = {};  // empty if the member has never started
  bool up = true;
  bool leads = false;
  bool connected = false;  // the command talks to this member
};

// Compares names with their numbers as numbers, so that "db9" comes before "db10".
bool NaturalLess(std::string_view left, std::string_view right);

// Returns at most `count` candidates: those that are down, and then those with the last names. They
// are in the order of removal, in which the leader and the connected member come last.
std::vector<ListedVoter> PlanRemovals(std::vector<ListedVoter> candidates, std::size_t count);

}  // namespace conclave::ctl
