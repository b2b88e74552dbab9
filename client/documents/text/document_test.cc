// JSON as people write it, and what they hear about what is none.
#include "client/documents/text/document.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "base/text.h"

namespace conclave::config {
namespace {

using nlohmann::json;

std::string FaultOf(std::string_view text) {
  const absl::StatusOr<Document> document = ParseDocument("a", text);
  if (document.ok()) return "is read as " + document->value.dump();
  return std::string(MessageOf(document.status()));
}

TEST(DocumentTest, NamesTellTheFormat) {
  for (const char* name : {"a.yaml", "a.yml", "A.YAML", "b/a.yaml@eu", ".yml@x.json"}) {
    EXPECT_TRUE(IsYaml(name)) << name;
  }
  for (const char* name : {"a", "a.json", "yaml", "a.yaml.json", "a@b.yaml", ""}) {
    EXPECT_FALSE(IsYaml(name)) << name;
  }
}

TEST(DocumentTest, EachPartHasItsLine) {
  const absl::StatusOr<Document> document = ParseDocument("a", R"({
  "workers": 4,
  "eu/west": {
    "~rate":
      1.5,
    "list": [
      1, {"": null},
      3
    ]
  }
})");
  ASSERT_TRUE(document.ok()) << document.status();
  EXPECT_EQ(document->value["eu/west"]["list"][1], json::parse(R"({"": null})"));
  const std::pair<const char*, std::size_t> lines[] = {
      {"", 1},
      {"/workers", 2},
      {"/eu~1west", 3},
      {"/eu~1west/~0rate", 4},
      {"/eu~1west/list", 6},
      {"/eu~1west/list/1", 7},
      {"/eu~1west/list/1/", 7},
      {"/eu~1west/list/2", 8},
      {"/eu~1west/list/3", 6},  // the nearest part around what is not there
      {"/eu~1west/missing/too", 3},
      {"/missing", 1},
  };
  for (const auto& [pointer, line] : lines) EXPECT_EQ(document->LineOf(pointer), line) << pointer;
  EXPECT_TRUE(document->lines.contains("/eu~1west/list/2"));
  EXPECT_FALSE(document->lines.contains("/eu~1west/list/3"));
  EXPECT_FALSE(Document().lines.contains(""));
  EXPECT_EQ(Document().LineOf("/a"), 1);
}

TEST(DocumentTest, NumbersKeepTheirValue) {
  const absl::StatusOr<Document> document =
      ParseDocument("a",
                    "[9223372036854775807, 18446744073709551615, -9223372036854775808, 1, "
                    "1.0, 1e2, 0.1, 0e9, -0.0]");
  ASSERT_TRUE(document.ok()) << document.status();
  const json& value = document->value;
  EXPECT_EQ(value[0].get<std::int64_t>(), INT64_MAX);
  EXPECT_EQ(value[1].get<std::uint64_t>(), UINT64_MAX);
  EXPECT_EQ(value[2].get<std::int64_t>(), INT64_MIN);
  EXPECT_TRUE(value[3].is_number_integer());
  EXPECT_TRUE(value[4].is_number_float());
  EXPECT_EQ(value[3], value[4]);
  EXPECT_EQ(
      FaultOf("{\"a\": 18446744073709551616}"),
      "line 1, column 7: \"18446744073709551616\" does not fit into 64 bits: write it as a string");
  EXPECT_EQ(
      FaultOf("[1,\n -9223372036854775809 ]"),
      "line 2, column 2: \"-9223372036854775809\" does not fit into 64 bits: write it as a string");
  EXPECT_EQ(FaultOf("1e999"), "line 1, column 1: \"1e999\" is too large for a number");
  EXPECT_EQ(FaultOf("[1e-999]"), "line 1, column 2: \"1e-999\" is too small for a number");
}

TEST(DocumentTest, FaultsSayWhatAndWhere) {
  const std::pair<const char*, const char*> faults[] = {
      {"", "the document is empty"},
      {" \n", "the document is empty"},
      {"{\n  \"a\": 1,\n  \"b\": 2,\n}",
       "line 3, column 9: a trailing comma is not allowed before }; to allow comments and trailing "
       "commas, publish with --format jsonc"},
      {"[1, ]",
       "line 1, column 3: a trailing comma is not allowed before ]; to allow comments and trailing "
       "commas, publish with --format jsonc"},
      {"[,1]", "line 1, column 2: expected a value, but found \",\""},
      {"{\"a\": 1\n \"b\": 2}", "line 2, column 2: expected a comma or }, but found \"\\\"\""},
      {"{\"a\" 1}", "line 1, column 6: expected a colon after the key, but found \"1\""},
      {"{\"a\": }", "line 1, column 7: expected a value, but found \"}\""},
      {"{a: 1}", "line 1, column 2: expected a key in double quotes, but found \"a\""},
      {"{'a': 1}", "line 1, column 2: strings need straight double quotes, as in \"a\""},
      {"{\"a\": “b”}", "line 1, column 7: strings need straight double quotes, as in \"a\""},
      {"{\"a\": [1, 2}", "line 1, column 12: expected a comma or ], but found \"}\""},
      {"{\"a\": {\n\"b\": [1, 2]\n",
       "line 3, column 1: the document ends, but the { of line 1 is not closed"},
      {"{\"a\": 1}\n{\"b\": 2}",
       "line 2, column 1: expected the end of the document, but found \"{\""},
      {"{\"a\": 1, \"b\": 2,\n  \"a\": 3}",
       "line 2, column 3: the key \"a\" appears twice in one object"},
      {"{\"a\": NaN}", "line 1, column 7: \"NaN\" is not a valid JSON number"},
      {"[-Infinity]", "line 1, column 2: \"-Infinity\" is not a valid JSON number"},
      {"{\"a\": True}", "line 1, column 7: \"True\" is written true in JSON"},
      {"[None]", "line 1, column 2: \"None\" is written null in JSON"},
      {"[no]", "line 1, column 2: expected a value, but found \"no\""},
      {"[01]",
       "line 1, column 2: \"01\" is not a valid JSON number: write numbers like -1, 0.5 or 1e6"},
      {"[+1]",
       "line 1, column 2: \"+1\" is not a valid JSON number: write numbers like -1, 0.5 or 1e6"},
      {"[.5]",
       "line 1, column 2: \".5\" is not a valid JSON number: write numbers like -1, 0.5 or 1e6"},
      {"[1, 5.]",
       "line 1, column 5: \"5.\" is not a valid JSON number: write numbers like -1, 0.5 or 1e6"},
      {"[0x1F]",
       "line 1, column 2: \"0x1F\" is not a valid JSON number: write numbers like -1, 0.5 or 1e6"},
      {"[1] // why",
       "line 1, column 5: expected the end of the document, but found \"/\"; to allow comments and "
       "trailing commas, publish with --format jsonc"},
      {"{ // why\n}",
       "line 1, column 3: JSON has no comments; to allow comments and trailing commas, publish "
       "with --format jsonc"},
      {"[1, # why\n2]", "line 1, column 5: JSON has no comments after #"},
      {"[\"a]", "line 1, column 2: the string has no closing quote in its line"},
      {"[\"a\n\"]", "line 1, column 2: the string has no closing quote in its line"},
      {"[\"a\tb\"]",
       "line 1, column 4: a string contains a control character: write it as \\u0009"},
      {"[\"C:\\dir\"]",
       "line 1, column 5: a backslash before \"d\" is not a valid escape: write \\\\ for a "
       "backslash"},
      {"[\"\\u12\"]", "line 1, column 3: \\u needs four hexadecimal digits after it"},
      {"[\"\\ud83d\"]", "line 1, column 3: this \\u escape is half of a surrogate pair"},
      {"[\"\\ud83dabc\"]", "line 1, column 3: this \\u escape is half of a surrogate pair"},
      {"[\"\\ude00\"]", "line 1, column 3: this \\u escape is half of a surrogate pair"},
      {"[\"\\ud83d\\u0041\"]", "line 1, column 3: this \\u escape is half of a surrogate pair"},
      {"{\"\\q\": 1}",
       "line 1, column 3: a backslash before \"q\" is not a valid escape: write \\\\ for a "
       "backslash"},
      {"{\u00a0\"a\": 1}",
       "line 1, column 2: expected a key in double quotes, but found \"\u00a0\""},
      {"{\"ä\": \x1b[31m}", "line 1, column 7: expected a value, but found \"\\u001b\""},
      {"```json\n{}", "line 1, column 1: unexpected Markdown code fence: keep only its content"},
  };
  for (const auto& [text, fault] : faults) EXPECT_EQ(FaultOf(text), fault) << text;
}

TEST(DocumentTest, YamlUnderAnotherNameGetsAHint) {
  EXPECT_EQ(FaultOf("workers: 4\nrate: 1\n"),
            "the document is YAML, but is read as JSON: publish it with --format yaml, or under a "
            "name that ends in .yaml");
}

TEST(DocumentTest, DepthAndSizeHaveBounds) {
  const auto nested = [](std::size_t levels) {
    return std::string(levels, '[') + std::string(levels, ']');
  };
  EXPECT_TRUE(ParseDocument("a", nested(kLevelsMax)).ok());
  EXPECT_TRUE(ParseDocument("a.yaml", nested(kLevelsMax)).ok());
  EXPECT_EQ(FaultOf(nested(kLevelsMax + 1)),
            "line 1, column 65: lists and objects are nested in more than 64 levels");
  const std::string longest = '"' + std::string(kTextMax - 2, 'a') + '"';
  EXPECT_TRUE(ParseDocument("a", longest).ok());
  EXPECT_TRUE(ParseDocument("a.yaml", longest).ok());
  EXPECT_EQ(FaultOf(longest + ' '), "the document has 1048577 bytes; at most 1048576 are read");
}

// A pointer for each part would take a thousand times as much memory as the text.
TEST(DocumentTest, LongKeysAreHeldOnce) {
  std::string text = "{\"" + std::string(kTextMax / 2, 'k') + "\": [0";
  while (text.size() < kTextMax - 4) text += ",0";
  const absl::StatusOr<Document> document = ParseDocument("a", text + "]}");
  ASSERT_TRUE(document.ok()) << document.status();
  EXPECT_EQ(document->LineOf("/" + std::string(kTextMax / 2, 'k') + "/7"), 1);
}

// The table at the end of RFC 7396.
TEST(MergePatchTest, DoesWhatItsStandardShows) {
  const char* const cases[][3] = {
      {R"({"a":"b"})", R"({"a":"c"})", R"({"a":"c"})"},
      {R"({"a":"b"})", R"({"b":"c"})", R"({"a":"b","b":"c"})"},
      {R"({"a":"b"})", R"({"a":null})", R"({})"},
      {R"({"a":"b","b":"c"})", R"({"a":null})", R"({"b":"c"})"},
      {R"({"a":["b"]})", R"({"a":"c"})", R"({"a":"c"})"},
      {R"({"a":"c"})", R"({"a":["b"]})", R"({"a":["b"]})"},
      {R"({"a":{"b":"c"}})", R"({"a":{"b":"d","c":null}})", R"({"a":{"b":"d"}})"},
      {R"({"a":[{"b":"c"}]})", R"({"a":[1]})", R"({"a":[1]})"},
      {R"(["a","b"])", R"(["c","d"])", R"(["c","d"])"},
      {R"({"a":"b"})", R"(["c"])", R"(["c"])"},
      {R"({"a":"foo"})", R"(null)", R"(null)"},
      {R"({"a":"foo"})", R"("bar")", R"("bar")"},
      {R"({"e":null})", R"({"a":1})", R"({"e":null,"a":1})"},
      {R"([1,2])", R"({"a":"b","c":null})", R"({"a":"b"})"},
      {R"({})", R"({"a":{"bb":{"ccc":null}}})", R"({"a":{"bb":{}}})"},
  };
  for (const auto& [target, patch, result] : cases) {
    json value = json::parse(target);
    MergePatch(&value, json::parse(patch));
    EXPECT_EQ(value, json::parse(result)) << target << ' ' << patch;
  }
}

}  // namespace
}  // namespace conclave::config
