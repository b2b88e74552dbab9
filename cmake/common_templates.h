// Uses the templates that most sources use. Clang instantiates them once, in the precompiled header
// (cmake/precompiled.cmake). No code calls these functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "fmt/format.h"
#include "nlohmann/json.hpp"

namespace conclave::common_templates {

inline absl::StatusOr<std::string> UseStrings(const std::string& text, std::string_view view) {
  std::vector<std::string> list = {text};
  list.push_back(text);
  list.push_back(fmt::format("{}{}{}{}{}{}{}", text, view, 1, int64_t{1}, uint64_t{1}, 1.0, ""));
  std::map<std::string, std::string> map;
  map[text] = std::optional(text).value_or("");
  std::set<std::string> set;
  set.insert(text);
  return text;
}

inline std::string UseJson(const std::string& text, std::string_view view) {
  nlohmann::json json = nlohmann::json::parse(view);
  json[text] = {text, view, true, int64_t{1}, uint64_t{1}, nlohmann::json::parse(text)};
  json.push_back(json == json.at(text) || json.get<bool>() || json.get<int64_t>() > 0);
  for (const auto& item : json.items()) json.erase(item.value().get<std::string>());
  return json.dump();
}

}  // namespace conclave::common_templates
