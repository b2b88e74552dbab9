#include "server/api/maintenance/http_routes.h"

#include <algorithm>

namespace conclave::server {

std::vector<std::pair<std::string, std::string>> ParseQuery(std::string_view query) {
  std::vector<std::pair<std::string, std::string>> pairs;
  while (!query.empty()) {
    const std::string_view pair = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(query.size(), pair.size() + 1));
    const size_t equals = std::min(pair.find('='), pair.size());
    const std::string_view value = pair.substr(std::min(equals + 1, pair.size()));
    if (!pair.empty()) pairs.emplace_back(pair.substr(0, equals), value);
  }
  return pairs;
}

}  // namespace conclave::server
