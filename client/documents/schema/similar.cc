#include "client/documents/schema/similar.h"

#include <algorithm>
#include <cstddef>
#include <numeric>

#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kNameMax = 40;  // bytes
constexpr std::size_t kNamesMax = 1000;

char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 'a' - 'A') : c; }

// How many characters must come, go, change or swap places to make one name of the other.
std::size_t Distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> older, last(b.size() + 1), row(b.size() + 1);
  std::iota(last.begin(), last.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t change = Lower(a[i - 1]) == Lower(b[j - 1]) ? 0 : 1;
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + change});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], older[j - 2] + 1);
    }
    older = last;
    last = row;
  }
  return last[b.size()];
}

}  // namespace

std::string SuggestionFor(std::string_view name, const std::vector<std::string_view>& names) {
  if (name.size() > kNameMax || names.size() > kNamesMax) return "";
  // A short name is like too many others.
  std::size_t least = std::min<std::size_t>(name.size() / 3, 2) + 1;
  std::string_view nearest;
  for (const std::string_view each : names) {
    if (each.size() > kNameMax) continue;
    const std::size_t distance = Distance(name, each);
    if (distance < least) {
      least = distance;
      nearest = each;
    }
  }
  return nearest.empty() ? "" : fmt::format("; do you mean {}?", Quoted(nearest));
}

}  // namespace conclave::config
