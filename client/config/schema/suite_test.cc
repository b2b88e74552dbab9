// The public cases of the JSON Schema Test Suite for draft 2020-12. They are not a part of the
// project: CONCLAVE_JSON_SCHEMA_TESTS names their folder, or they lie beside the checkout.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <string_view>

#include "client/config/schema/schema.h"
#include "raft/base/text.h"

namespace conclave::config {
namespace {

using nlohmann::json;
namespace fs = std::filesystem;

fs::path FolderOfCases() {
  const char* const named = std::getenv("CONCLAVE_JSON_SCHEMA_TESTS");
  if (named != nullptr) return named;
  return fs::path(CONCLAVE_SOURCE_DIR) / "../shared/json-schema-tests";
}

// Keywords in the schema that must be refused.
void FindForeign(const json& schema, std::set<std::string>* found) {
  static const std::set<std::string_view> foreign = {"$id", "$anchor", "propertyNames"};
  if (!schema.is_structured()) return;
  for (const auto& [key, value] : schema.items()) {
    const std::string* const text = value.get_ptr<const std::string*>();
    const bool remote = key == "$ref" && text != nullptr && !text->starts_with('#');
    // What properties are called does not count.
    const bool keyword =
        schema.is_object() && foreign.contains(key) && (text != nullptr || key == "propertyNames");
    if (remote || keyword) found->insert(key);
    if (key != "const" && key != "enum") FindForeign(value, found);
  }
}

TEST(SchemaSuiteFull, EachGroupPassesOrIsRefusedByName) {
  const fs::path folder = FolderOfCases();
  if (!fs::is_directory(folder)) {
    GTEST_SKIP() << "there are no cases in " << folder << "; set CONCLAVE_JSON_SCHEMA_TESTS";
  }
  std::size_t passed = 0, refused = 0;
  for (const fs::directory_entry& file : fs::directory_iterator(folder)) {
    if (file.path().extension() != ".json") continue;
    std::ifstream stream(file.path());
    for (const json& group : json::parse(stream)) {
      const std::string name = file.path().stem().string() + ": " + group["description"].dump();
      const absl::StatusOr<Schema> schema = Schema::Compile(group["schema"]);
      std::set<std::string> foreign;
      FindForeign(group["schema"], &foreign);
      EXPECT_EQ(schema.ok(), foreign.empty()) << name << ' ' << schema.status();
      if (!schema.ok()) {
        const std::string_view message = MessageOf(schema.status());
        EXPECT_TRUE(std::any_of(foreign.begin(), foreign.end(),
                                [&](const std::string& keyword) {
                                  return message.find(keyword) != std::string_view::npos;
                                }))
            << name << ' ' << message;
        ++refused;
        continue;
      }
      for (const json& test : group["tests"]) {
        EXPECT_EQ(schema->Check(test["data"]).empty(), test["valid"].get<bool>())
            << name << ' ' << test["description"];
      }
      ++passed;
    }
  }
  RecordProperty("passed", std::to_string(passed));
  RecordProperty("refused", std::to_string(refused));
  EXPECT_GT(passed, 5 * refused);
}

}  // namespace
}  // namespace conclave::config
