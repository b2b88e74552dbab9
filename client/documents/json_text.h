// JSON as the store and files hold it, for records of a configuration and its last good file. A
// pure function, any thread.
#pragma once

#include <string>

#include "nlohmann/json.hpp"

namespace conclave::config {

// Texts that are not UTF-8 lose the bytes that JSON cannot hold.
inline std::string JsonText(const nlohmann::json& value, int indent = -1) {
  return value.dump(indent, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace);
}

}  // namespace conclave::config
