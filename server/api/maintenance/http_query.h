// The query of a plain HTTP request, taken apart for the routes of this folder. A pure function,
// any lane.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::server {

// "a=1&b" is {a, 1} and {b, ""}. Nothing is unescaped: no name or value of etcd needs it.
std::vector<std::pair<std::string, std::string>> ParseQuery(std::string_view query);

}  // namespace conclave::server
