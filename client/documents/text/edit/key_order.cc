#include "client/documents/text/edit/key_order.h"

#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace conclave::config {
namespace {

// The parts of the texts that were merged into one value, in their order.
using WrittenParts = std::vector<std::pair<const Lines*, std::size_t>>;

nlohmann::ordered_json Ordered(const nlohmann::json& value, const WrittenParts& parts) {
  if (!value.is_structured() || parts.empty()) return value;
  if (value.is_array()) {
    const auto& [lines, part] = parts.back();  // lists are replaced as a whole
    const auto items = lines->Within(part);
    if (items.size() != value.size()) return value;
    nlohmann::ordered_json::array_t list;
    list.reserve(items.size());
    for (const auto& [key, item] : items)
      list.push_back(Ordered(value[list.size()], {{lines, item}}));
    return list;
  }
  std::vector<std::string_view> keys;
  std::map<std::string_view, WrittenParts> members;
  for (const auto& [lines, part] : parts) {
    for (const auto& [key, member] : lines->Within(part)) {
      if (!members.contains(key)) keys.push_back(key);
      members[key].emplace_back(lines, member);
    }
  }
  for (auto member = value.begin(); member != value.end(); ++member) {
    if (!members.contains(member.key())) keys.emplace_back(member.key());
  }
  nlohmann::ordered_json::object_t object;
  object.reserve(value.size());
  for (const std::string_view key : keys) {
    const auto member = value.find(std::string(key));
    // Unlike emplace, this does not search the earlier keys.
    if (member != value.end()) object.emplace_back(key, Ordered(*member, members[key]));
  }
  return object;
}

}  // namespace

nlohmann::ordered_json InWrittenOrder(const nlohmann::json& value,
                                      const std::vector<Lines>& texts) {
  WrittenParts documents;
  for (const Lines& lines : texts) {
    for (const auto& [key, part] : lines.Within(Lines::kWholeText))
      documents.emplace_back(&lines, part);
  }
  return Ordered(value, documents);
}

}  // namespace conclave::config
