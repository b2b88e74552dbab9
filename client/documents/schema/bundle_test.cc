// A bundle needs no other file, and means what its files meant.
#include "client/documents/schema/bundle.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "client/documents/schema/schema.h"
#include "client/documents/schema/uri.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// `files` has paths below `folder`, or remote URIs. The root is app/main.json.
absl::StatusOr<json> BundleOf(const std::map<std::string, std::string>& files,
                              const std::string& folder = "/a/") {
  const auto load = [&](const WantedSchema& wanted) -> std::optional<SchemaFile> {
    for (const auto& [name, text] : files) {
      if (wanted.uri != name && wanted.uri != UriOfFile(folder + name)) continue;
      return SchemaFile{.path = folder + name, .value = json::parse(text)};
    }
    return std::nullopt;
  };
  return BundleSchema(
      {.path = folder + "app/main.json", .value = json::parse(files.at("app/main.json"))}, load);
}

TEST(SchemaBundleTest, FilesKeepTheirDraftsAndReferences) {
  const std::map<std::string, std::string> files = {
      {"app/main.json", R"({"$schema": "http://json-schema.org/draft-07/schema#",
          "$ref": "#/definitions/common.json", "definitions": {"common.json": {"properties": {
            "a": {"$ref": "common.json#/parts/port"}, "b": {"$ref": "../common.json"},
            "c": {"$ref": "https://x/new#list"}, "d": {"$ref": "no.json"}}}}})"},
      {"app/common.json", R"({"parts": {"port": {"$ref": "https://x/old", "maximum": 0}}})"},
      {"app/no.json", "false"},
      {"common.json", R"({"type": "object", "allOf": [{"$ref": "app/main.json"}]})"},
      {"https://x/old", R"({"$schema": "http://json-schema.org/draft-04/schema#",
          "id": "https://y/moved", "minimum": 1, "exclusiveMinimum": true})"},
      {"https://x/new", R"({"$schema": "https://json-schema.org/draft/2020-12/schema",
          "$id": "https://y/moved", "$defs": {"a": {"$anchor": "list", "prefixItems": [false]}}})"},
  };
  const absl::StatusOr<json> bundle = BundleOf(files);
  ASSERT_TRUE(bundle.ok()) << bundle.status();
  EXPECT_EQ(*bundle, *BundleOf(files, "/some where/else#/"));
  const absl::StatusOr<Schema> schema = Schema::Compile(*bundle);
  ASSERT_TRUE(schema.ok()) << schema.status() << *bundle;
  EXPECT_TRUE(schema->Check(json::parse(R"({"a": 2, "b": {"a": 3}, "c": []})")).empty());
  for (const char* value :
       {R"({"a": 1})", R"({"b": 1})", R"({"b": {"a": 1}})", R"({"c": [1]})", R"({"d": 1})"}) {
    EXPECT_FALSE(schema->Check(json::parse(value)).empty()) << value;
  }
}

TEST(SchemaBundleTest, ErrorNamesTheReferringFile) {
  const auto bundle = BundleOf({{"app/main.json", R"({"$ref": "b.json"})"},
                                {"app/b.json", R"({"not": {"$ref": "main.json#/c"}})"}});
  EXPECT_EQ(bundle.status().message(),
            R"(/a/app/b.json: /not/$ref: $ref names "main.json#/c", which does not exist)");
}

TEST(SchemaBundleTest, ResolvesRelativeUris) {
  const char* const cases[][3] = {
      {"http://h/a/b?q", "c#f", "http://h/a/c"}, {"http://h/a/b?q", "#f", "http://h/a/b?q"},
      {"http://h/a/b", "../../c", "http://h/c"}, {"http://h/a/b", "./c/..", "http://h/a/"},
      {"http://h/a/b", "//i/c", "http://i/c"},   {"http://h", "c", "http://h/c"},
      {"http://h/a/b", "urn:x:y", "urn:x:y"},    {"", "a/./b", "a/b"},
  };
  for (const auto& [base, reference, uri] : cases) EXPECT_EQ(ResolveUri(base, reference), uri);
}

}  // namespace
}  // namespace conclave::config
