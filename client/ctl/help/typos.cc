#include "client/ctl/help/typos.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "absl/strings/ascii.h"
#include "base/edit_distance.h"

namespace conclave::ctl {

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
