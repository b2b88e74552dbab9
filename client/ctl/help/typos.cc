#include "client/ctl/help/typos.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "absl/strings/ascii.h"

namespace conclave::ctl {
namespace {

// Counts insertions, deletions, replacements and swaps of adjacent characters.
std::size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::vector<std::size_t>> cost(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        cost[i][j] = i + j;
        continue;
      }
      const std::size_t replace = cost[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      cost[i][j] = std::min({cost[i - 1][j] + 1, cost[i][j - 1] + 1, replace});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
      }
    }
  }
  return cost[a.size()][b.size()];
}

}  // namespace

std::vector<std::string> ClosestNames(std::string_view word,
                                      const std::vector<std::string>& names) {
  const std::string lower = absl::AsciiStrToLower(std::string(word));
  std::size_t limit = word.size() < 3 ? 0 : word.size() < 5 ? 1 : 2;
  std::vector<std::string> closest;
  for (const std::string& name : names) {
    if (lower.size() > name.size() + limit) continue;
    const std::size_t distance = EditDistance(lower, name);
    if (distance > limit) continue;
    if (distance < limit) closest.clear();
    limit = distance;
    closest.push_back(name);
  }
  return closest;
}

std::string DidYouMean(const std::vector<std::string>& names) {
  return names.empty() ? "" : fmt::format("\nDid you mean \"{}\"?", fmt::join(names, "\" or \""));
}

}  // namespace conclave::ctl
