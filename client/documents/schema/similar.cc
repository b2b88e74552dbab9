#include "client/documents/schema/similar.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "base/edit_distance.h"
#include "base/text.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kNameMax = 40;  // bytes
constexpr std::size_t kNamesMax = 1000;

}  // namespace

std::string SuggestionFor(std::string_view name, const std::vector<std::string_view>& names) {
  if (name.size() > kNameMax || names.size() > kNamesMax) return "";
  // A short name is like too many others.
  std::size_t least = std::min<std::size_t>(name.size() / 3, 2) + 1;
  const std::string lower = absl::AsciiStrToLower(ToAbsl(name));
  std::string_view nearest;
  for (const std::string_view each : names) {
    if (each.size() > kNameMax) continue;
    const std::size_t distance = EditDistance(lower, absl::AsciiStrToLower(ToAbsl(each)));
    if (distance < least) {
      least = distance;
      nearest = each;
    }
  }
  return nearest.empty() ? "" : fmt::format("; do you mean {}?", Quoted(nearest));
}

}  // namespace conclave::config
