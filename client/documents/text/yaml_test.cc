// YAML: its types, its aliases, and what is refused because readers would differ about it.
#include <gtest/gtest.h>

#include <ctime>
#include <string>

#include "base/text.h"
#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// The value as JSON, or the fault.
std::string Read(std::string_view text) {
  const absl::StatusOr<Document> document = ParseDocument("a.yaml", text);
  return document.ok() ? document->value.dump() : std::string(MessageOf(document.status()));
}

TEST(YamlTest, ScalarsHaveTheTypesOfTheCoreSchema) {
  const std::pair<const char*, const char*> scalars[] = {
      {"no", "\"no\""},
      {"on", "\"on\""},
      {"yes", "\"yes\""},
      {"Off", "\"Off\""},
      {"true", "true"},
      {"FALSE", "false"},
      {"tRUE", "\"tRUE\""},
      {"~", "null"},
      {"null", "null"},
      {"Null", "null"},
      {"nULL", "\"nULL\""},
      {"", "null"},
      {"12", "12"},
      {"-12", "-12"},
      {"+12", "12"},
      {"0", "0"},
      {"-0", "0"},
      {"0o14", "12"},
      {"0x1F", "31"},
      {"0b11", "\"0b11\""},
      {"1_000", "\"1_000\""},
      {"1e3", "1000.0"},
      {"1.0", "1.0"},
      {"1.", "1.0"},
      {".5", "0.5"},
      {"+.5e1", "5.0"},
      {"-0.25", "-0.25"},
      {".", "\".\""},
      {"1.2.3", "\"1.2.3\""},
      {"1e", "\"1e\""},
      {"2024-01-02", "\"2024-01-02\""},
      {"12:30:45", "\"12:30:45\""},
      {"10.0.0.1:2379", "\"10.0.0.1:2379\""},
      {"http://a/b#c", "\"http://a/b#c\""},
      {"'12'", "\"12\""},
      {"\"a\\tb\\u00e9\"", "\"a\\tbé\""},
      {"\"\\N\\_\\L\\x85\"", "\"\u0085\u00a0\u2028\u0085\""},
      {"!!str 12", "\"12\""},
      {"!!str", "\"\""},
      {"! 12", "\"12\""},
      {"!!int \"12\"", "12"},
      {"!!float 12", "12.0"},
      {"!!null ''", "null"},
      {"18446744073709551615", "18446744073709551615"},
      {"-9223372036854775808", "-9223372036854775808"},
      {"“a”", "\"“a”\""},
  };
  for (const auto& [scalar, value] : scalars) {
    EXPECT_EQ(Read(std::string("a: ") + scalar), std::string("{\"a\":") + value + "}") << scalar;
  }
}

TEST(YamlTest, DocumentsAreReadAsPeopleWriteThem) {
  const std::pair<const char*, const char*> documents[] = {
      {"# limits\nworkers: 4   # each\nhosts:\n- a\n- b\n", R"({"hosts":["a","b"],"workers":4})"},
      {"---\na: {b: [1, 2,], c: }\n...\n", R"({"a":{"b":[1,2],"c":null}})"},
      {"%YAML 1.2\n---\na: 1\n", R"({"a":1})"},
      {"text: |\n  one\n  \ttwo\n\nfolded: >-\n  a\n  b\n",
       R"({"folded":"a b","text":"one\n\ttwo\n"})"},
      {"no: 1\n80: http\n1.10: x\ntrue: y\n", R"({"1.10":"x","80":"http","no":1,"true":"y"})"},
      {"{\n\t\"a\": 1,\n\t\"b\": [\n\t\t2\n\t]\n}\n", R"({"a":1,"b":[2]})"},
      {"a:\t1\nb: 2\t# why\n", R"({"a":1,"b":2})"},
      {"a:\nb: {c: , \"d\":, e: # why\n}\nf: [~, null,]\n? g\nh:",
       R"({"a":null,"b":{"c":null,"d":null,"e":null},"f":[null,null],"g":null,"h":null})"},
      {"null", "null"},
      {"a: 'it''s'\n\"b c\": \"d\\\n  e\"\n", R"({"a":"it's","b c":"de"})"},
      {"größe: 5\n", "{\"größe\":5}"},
      {"{\"a\": \"\\ud834\\udd1e\\/\"}", "{\"a\":\"𝄞/\"}"},  // JSON under a name of YAML
  };
  for (const auto& [text, value] : documents) EXPECT_EQ(Read(text), value) << text;
}

TEST(YamlTest, AliasesAndMergeKeysAreWrittenOut) {
  EXPECT_EQ(Read("a: &x {b: 1}\nc: *x\nd: [*x, *x]\n"),
            R"({"a":{"b":1},"c":{"b":1},"d":[{"b":1},{"b":1}]})");
  EXPECT_EQ(Read("base: &b {w: 1, r: 2}\neu:\n  w: 5\n  <<: *b\n"),
            R"({"base":{"r":2,"w":1},"eu":{"r":2,"w":5}})");
  EXPECT_EQ(Read("x: &x {a: 1, b: 1}\ny: &y {b: 2, c: 2}\nz: {<<: [*x, *y], c: 3}\n"),
            R"({"x":{"a":1,"b":1},"y":{"b":2,"c":2},"z":{"a":1,"b":1,"c":3}})");
  EXPECT_EQ(Read("x: &x {a: 1}\ny: &y {<<: *x, b: 2}\nz: {<<: *y}\n"),
            R"({"x":{"a":1},"y":{"a":1,"b":2},"z":{"a":1,"b":2}})");
  EXPECT_EQ(Read("'<<': 1"), R"({"<<":1})");
  EXPECT_EQ(Read("- &k a\n- {*k : 1}\n"), R"(["a",{"a":1}])");
}

TEST(YamlTest, EachPartHasItsLine) {
  const absl::StatusOr<Document> document =
      ParseDocument("a.yaml",
                    "# why\nbase: &b\n  w: 1\n  r: 2\neu:\n  <<: *b\n  w: 5\nus: *b\nlist:\n- a\n- "
                    "b: 1\n  c: 2\n");
  ASSERT_TRUE(document.ok()) << document.status();
  const std::pair<const char*, std::size_t> lines[] = {
      {"/base/r", 4}, {"/eu/w", 7},    {"/eu/r", 4},      {"/us", 8},
      {"/us/w", 3},   {"/list/0", 10}, {"/list/1/c", 12}, {"/nothing", 2},
  };
  for (const auto& [pointer, line] : lines) EXPECT_EQ(document->LineOf(pointer), line) << pointer;
}

TEST(YamlTest, FaultsSayWhatAndWhere) {
  const std::pair<const char*, const char*> faults[] = {
      {"", "the document is empty: write {} for one without settings"},
      {"# nothing\n", "the document is empty: write {} for one without settings"},
      {"a: 1\nb: 2\na: 3\n", "line 3, column 1: the key \"a\" appears twice in one map"},
      {"1: a\n'1': b\n", "line 2, column 1: the key \"1\" appears twice in one map"},
      {"a:\n\tb: 1\n", "line 2, column 1: the line is indented with a tab: use spaces"},
      {"a:\n  b: 1\n\tc: 2\n", "line 3, column 1: the line is indented with a tab: use spaces"},
      {"a:\n\t- 1\n", "line 2, column 1: the line is indented with a tab: use spaces"},
      {"a:\n  b: 1\n c: 2\n",
       "line 3, column 2: the line does not fit the lines above it: check its indentation, its "
       "colon and its quotes"},
      {"a: b: c\n",
       "line 1, column 5: \": \" is not allowed here: put the string in quotes, or check the "
       "indentation"},
      {"a: .inf",
       "line 1, column 4: \".inf\" is not a valid JSON number: put it in quotes if it is a string"},
      {"a: -.INF",
       "line 1, column 4: \"-.INF\" is not a valid JSON number: put it in quotes if it is a "
       "string"},
      {"a: .nan",
       "line 1, column 4: \".nan\" is not a valid JSON number: put it in quotes if it is a string"},
      {"a: 0644",
       "line 1, column 4: \"0644\" begins with a 0, which YAML parsers interpret differently: put "
       "it in quotes, write it without the 0, or with 0o if it is octal"},
      {"a: 18446744073709551616",
       "line 1, column 4: \"18446744073709551616\" does not fit into 64 bits: put it in quotes as "
       "a string"},
      {"a: 1e999", "line 1, column 4: \"1e999\" is too large or too small for a number"},
      {"a: 1e-999", "line 1, column 4: \"1e-999\" is too large or too small for a number"},
      {"a: !!int b", "line 1, column 4: \"b\" does not match the tag \"!!int\""},
      {"a: !new b", "line 1, column 4: \"b\" does not match the tag \"!new\""},
      {"a: !!set {b}", "line 1, column 4: the tag \"!!set\" is not supported here"},
      {"[a]: 1", "line 1, column 1: a key must be a string"},
      {"~: 1", "line 1, column 1: a key is missing; in quotes it may be empty or \"null\""},
      {"a: *b", "line 1, column 4: the alias refers to an undefined anchor (&)"},
      {"a: &a [*a]", "line 1, column 8: the alias refers to a value that contains it"},
      {"&a a: {<<: *b}", "line 1, column 12: the alias refers to an undefined anchor (&)"},
      {"a: &a {<<: *a}", "line 1, column 12: the alias refers to a value that contains it"},
      {"a: {<<: 1}",
       "line 1, column 9: << merges a map or a list of maps; in quotes it is a key like others"},
      {"a:\n \u00a0b: 1",
       "line 2, column 2: the key \"\u00a0b\" has a special space character around it: use plain "
       "spaces"},
      {"a: \u00a01", "line 1, column 4: \"\u00a01\" has \"\u00a0\" around it: use plain spaces"},
      {"a: \x04\nb: 2",
       "line 1, column 4: unexpected control character \"\\u0004\": write it as \\x04 in double "
       "quotes"},
      {"%YAML 1.1\n---\na: no",
       "line 1, column 1: only YAML 1.2 is supported, in which `no` is a string"},
      {"a: \"b\nc: 1", "line 2, column 5: the string has no closing quote"},
      {"a: \"b\\\"\nc: 1\n", "line 1, column 4: the string has no closing quote"},
      {"a: 1\n'b: 2\n", "line 2, column 1: the string has no closing quote"},
      {"a: 1\nb\n", "line 2, column 1: the key \"b\" has no colon with a space after it"},
      {"a:\nb\n", "line 2, column 1: the key \"b\" has no colon with a space after it"},
      {"a: {b:1}\n", "line 1, column 5: the key \"b:1\" has no colon with a space after it"},
      {"a: {b, c: 1}\n", "line 1, column 5: the key \"b\" has no colon with a space after it"},
      {"a: [,1]\n", "line 1, column 5: a value is missing before this comma"},
      {"a: [1,,2]\n", "line 1, column 7: a value is missing before this comma"},
      {"a: &x !!str 'b''\n", "line 1, column 13: the string has no closing quote"},
      {"a: [1, 2\nb: 3", "line 2, column 2: the [ is not closed with a ], or a comma is missing"},
      {"```yaml\na: 1\n```\n",
       "line 1, column 1: unexpected Markdown code fence: keep only its content"},
      {"a:\u00a01\nb: 2\n", "line 1, column 3: \"\u00a0\" is not a plain space"},
      {"a: `b`", "line 1, column 4: a string that begins with this character needs quotes"},
  };
  for (const auto& [text, fault] : faults) EXPECT_EQ(Read(text), fault) << text;
}

TEST(YamlTest, SeveralDocumentsNeedTheRecordedFormat) {
  EXPECT_EQ(Read("a: 1\n---\nb: 2\n"),
            "line 2, column 1: a second document begins, but only one is read; publish with "
            "--format yaml to merge them");
}

// Each must end soon, as refused or as a value, whatever the parser does with it.
TEST(YamlTest, TimeGrowsNoFasterThanTheText) {
  constexpr std::size_t kSize = kTextMax / 2;
  const auto repeated = [](std::string_view part, std::size_t size) {
    std::string text;
    while (text.size() + part.size() <= size) text += part;
    return text;
  };
  std::string laughs = "a0: &a0 [ha, ha, ha, ha, ha, ha, ha, ha, ha]\n";
  for (int i = 1; i < 30; ++i) {
    const std::string alias = "*a" + std::to_string(i - 1);
    const std::string name = "a" + std::to_string(i);
    laughs += name + ": &" + name + " [" + alias + repeated(", " + alias, 64) + "]\n";
  }
  EXPECT_EQ(
      Read(laughs),
      "line 1, column 26: with its aliases expanded, the document has more than 1048576 bytes");
  std::string chain = "a0: &a0 {k: 1}\n";
  for (int i = 1; i < 20'000; ++i) {
    const std::string name = "a" + std::to_string(i);
    chain += name + ": &" + name + " {<<: *a" + std::to_string(i - 1) + "}\n";
  }
  const std::string texts[] = {
      laughs,
      chain,
      repeated("[", kSize),
      repeated("{", kSize),
      repeated("- ", kSize),
      repeated("? ", kSize),
      repeated("a: ", kSize),
      repeated("[a, ", kSize),
      repeated("{a: ", kSize),
      repeated("&a ", kSize),
      repeated("!a ", kSize),
      repeated("- a\n", kSize),
      repeated("- [a, {b: c}]\n", kSize),
      repeated("-\n", kSize),
      repeated("\n", kSize),
      repeated(" ", kSize),
      repeated("#\n", kSize),
      repeated("a\n", kSize),
      repeated("a ", kSize),
      repeated("\"", kSize),
      repeated("'", kSize),
      "[" + repeated("a, ", kSize - 2) + "]",
      "[" + repeated("a: b, ", kSize - 2) + "]",
      "[" + repeated("\"a\", ", kSize - 2) + "]",
      "\"" + repeated("\\n", kSize - 2) + "\"",
      "|\n" + repeated(" a\n\n", kSize - 2),
      ">\n" + repeated(" a\n", kSize - 2),
      repeated("---\n", kSize),
      repeated("%a\n", kSize),
      repeated("- &a b\n", kSize),
      "- &a b\n" + repeated("- *a\n", kSize - 7),
  };
  for (const std::string& text : texts) {
    const std::clock_t begun = std::clock();  // CPU time, which other processes do not affect
    const std::string read = Read(text);
    EXPECT_LT((std::clock() - begun) / CLOCKS_PER_SEC, 10)
        << text.substr(0, 40) << " gave " << read.substr(0, 100);
  }
}

}  // namespace
}  // namespace conclave::config
