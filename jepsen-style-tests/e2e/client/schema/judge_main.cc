// For compare_test.py: reads cases from the standard input, one a line, {"schema": ..., "values":
// [...]}, and answers each with a line: the fault of the schema in quotes, or a list that says
// which values fit it.
#include <cstddef>
#include <iostream>
#include <string>

#include "base/text.h"
#include "client/documents/schema/schema.h"
#include "nlohmann/json.hpp"

int main() {
  using conclave::config::Schema;
  for (std::string line; std::getline(std::cin, line);) {
    const nlohmann::json request = nlohmann::json::parse(line);
    const absl::StatusOr<Schema> schema = Schema::Compile(request["schema"]);
    nlohmann::json answer = nlohmann::json::array();
    if (schema.ok()) {
      for (const nlohmann::json& value : request["values"]) {
        answer.push_back(schema->Check(value).empty());
      }
    } else {
      answer = conclave::MessageOf(schema.status());
    }
    std::cout << answer << '\n';
  }
  return 0;
}
