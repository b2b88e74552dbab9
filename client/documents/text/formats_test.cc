// The recorded formats: their values, lines, errors and limits.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/text.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"
#include "client/documents/text/toml_reader.h"

namespace conclave::config {
namespace {

using Examples = std::vector<std::pair<std::string, std::string>>;

// Returns the value as JSON, or the error.
std::string ReadAs(std::string_view format, std::string_view text,
                   const std::vector<std::string>& profiles = {}) {
  const absl::StatusOr<Document> document = ParseDocument("a.yaml", text, format, profiles);
  return document.ok() ? document->value.dump() : std::string(MessageOf(document.status()));
}

void ExpectValues(std::string_view format, const Examples& examples) {
  for (const auto& [text, value] : examples) EXPECT_EQ(ReadAs(format, text), value) << text;
}

void ExpectErrors(std::string_view format, const Examples& examples) {
  for (const auto& [text, part] : examples) {
    EXPECT_FALSE(ParseDocument("a.yaml", text, format).ok()) << text.substr(0, 80);
    const std::string error = ReadAs(format, text);
    EXPECT_NE(error.find(part), std::string::npos)
        << text.substr(0, 80) << " gave " << error.substr(0, 200);
  }
}

std::string Times(std::size_t count, std::string_view part) {
  std::string text;
  for (; count > 0; --count) text += part;
  return text;
}

TEST(FormatsTest, NamesImplyFormats) {
  const Examples names = {{"a", "json"},
                          {"a.JSONC", "jsonc"},
                          {"a.yml@eu", "yaml"},
                          {"A.TOML", "toml"},
                          {".env", "env"},
                          {"prod.env", "env"},
                          {"shop/.env.production", "env"},
                          {".env.yaml", "yaml"},
                          {"a.env.old", "json"},
                          {"a.properties", "properties"},
                          {"Caddyfile", "text"},
                          {"nginx.conf", "text"}};
  for (const auto& [name, format] : names) EXPECT_EQ(InferFormat(name, "a=1"), format) << name;
  EXPECT_EQ(InferFormat("a.conf", "[1]"), "json");
  EXPECT_EQ(InferFormat("a.conf", "{ \"a\": 1,"), "json");
  EXPECT_EQ(InferFormat("Caddyfile", "{\n\temail a@b\n}\n"), "text");
}

TEST(FormatsTest, ErrorsNameTheFormatToUse) {
  ExpectErrors("hocon", {{"{}", "the recorded format \"hocon\" is unknown to this release"}});
  ExpectErrors("json", {{"// why\n{}", "--format jsonc"},
                        {"a: 1\n---\nb: 2", "--format yaml"},
                        {"# db\ndb.host=alpha\n", "--format properties, env, toml or text"},
                        {"[db]\nhost = \"a\"\n", "toml"},
                        {"events {\n}\n", "--format text"}});
  ExpectErrors("yaml", {{"# db\ndb.host=alpha\ndb.port=1\n", "line 2, column 1: as YAML the whole"},
                        {"listen 80;\nroot /a;\n", "or text"}});
}

TEST(FormatsTest, JsonMayHaveCommentsAndTrailingCommas) {
  ExpectValues("jsonc", {{"// a\n{\"a\": /* \" */ [1, 2, /**/ ], // b\n}//", R"({"a":[1,2]})"},
                         {R"(["//", "\"/*", ",]"])", R"(["//","\"/*",",]"])"}});
  ExpectErrors("jsonc", {{"[,]", "column 2"},
                         {"[1,,]", "column 4"},
                         {"{\"a\":,}", "line 1"},
                         {"[1/**/2]", "column 7"},
                         {"{}\n/*/", "line 2, column 1: the comment has no closing */"}});
}

TEST(FormatsTest, TomlHasItsTypesAndDatesAreStrings) {
  ExpectValues("toml", {{"", "{}"},
                        {"a = 0x10\nb.c = -1.5\n[[d]]\ne = true\n[[d]]\n",
                         R"({"a":16,"b":{"c":-1.5},"d":[{"e":true},{}]})"},
                        {"a = [2026-01-02, 07:32:00.5, 1979-05-27 07:32:00-08:00]",
                         R"({"a":["2026-01-02","07:32:00.5","1979-05-27T07:32:00-08:00"]})"},
                        {"a = \"\"\"b\\\n  é\"\"\"\"\r\n'é' = '\\'", R"({"a":"bé\"","é":"\\"})"},
                        {"a = '" + Times(99, "[.") + "' #" + Times(99, "{."),
                         "{\"a\":\"" + Times(99, "[.") + "\"}"}});
  ExpectErrors("toml", {{"a = 1\na = 2", "line 2"},
                        {"a = inf", "line 1, column 5: JSON has no inf"},
                        {"a = 9223372036854775808", "line 1"},
                        // These reach assertions or unreachable code in toml++.
                        {"[=", "line 1"},
                        {"[[\n", "line 1"},
                        {"a = [}", "line 1"},
                        {"é = 1", "line 1"},
                        {"a = 1é", "line 1"},
                        {"a = 1979-05-27T", "line 1"},
                        {"a = 1979-05-27T:", "line 1"}});
}

TEST(FormatsTest, TomlIsBounded) {
  EXPECT_TRUE(ParseDocument("a", "a" + Times(63, ".a") + " = 1.5", "toml").ok());
  EXPECT_TRUE(ParseDocument("a", "a = [" + Times(kTomlTablesMax + 1, "1.5,") + "]", "toml").ok());
  constexpr const char* kDeep = "nested in more than 64 levels";
  ExpectErrors("toml", {{"a" + Times(64, ".a") + " = 1", kDeep},
                        {"a" + Times(100'000, ".a") + " = 1", kDeep},
                        {"[a" + Times(100'000, ".\"a\"") + "]", kDeep},
                        {"a = " + Times(100'000, "["), kDeep},
                        {Times(60, "a" + Times(60, ".a") + " = {"), kDeep},
                        {Times(kTomlTablesMax + 1, "[[a]]\n"), "more than 20000 table headers"}});
}

TEST(FormatsTest, PropertiesFollowJava) {
  ExpectValues("properties", {{"", "{}"},
                              {"# a\\\n! b\n a.b = 1 \nc:2\nd  3\ne\nf==g # h",
                               R"({"a.b":"1 ","c":"2","d":"3","e":"","f":"=g # h"})"},
                              {"a=b,\\\r\n   #c\\\\\nd=e\\", R"({"a":"b,#c\\","d":"e"})"},
                              {R"(a\ b\=c=\ \t\q\u00e9\ud834\udd1e)", R"({"a b=c":" \tqé𝄞"})"},
                              {"a=1\na=2\n=3", R"({"":"3","a":"2"})"},
                              {"a=\\\n\nb=1", R"({"a":"","b":"1"})"}});
  ExpectErrors("properties", {{"a=1\nb=C:\\users", "line 2, column 5: \\u needs four"},
                              {"a=\\ud834", "half of a surrogate pair"},
                              {"a=\xe9", "not UTF-8"}});
  EXPECT_EQ(TextOfFile("a=\xe9\r\n", "properties").value_or(""), "a=\\u00e9\n");
  EXPECT_EQ(TextOfFile("a=é\n", "properties").value_or(""), "a=é\n");
  EXPECT_FALSE(TextOfFile("a=\x80", "properties").ok());
}

TEST(FormatsTest, EnvFilesHaveQuotesButNoExpansion) {
  ExpectValues("env", {{"# a\nexport A=1 # b\nB = c d \nC=\nD= # e\nE=#f#g\nexport=1",
                        R"({"A":"1","B":"c d","C":"","D":"","E":"#f#g","export":"1"})"},
                       {"A='$B\\n\n # c'\nB=\"\\\"\\n\\d\\$\" # e\nC=${A}",
                        R"({"A":"$B\\n\n # c","B":"\"\n\\d$","C":"${A}"})"}});
  ExpectErrors("env", {{"A=1\nB\n", "line 2, column 2: expected NAME=value"},
                       {"A=\"b\nC=1", "line 1, column 3: the value has no closing quote"},
                       {"A='b'c", "only a comment"}});
}

TEST(FormatsTest, OpaqueTextKeepsItsLineEndings) {
  ExpectValues("text", {{"", "\"\""}, {"{\"a\": 1}\r\n\n", R"("{\"a\": 1}\r\n\n")"}});
  EXPECT_EQ(TextOfFile("\xef\xbb\xbfx\r\n", "text").value_or(""), "x\r\n");
}

TEST(FormatsTest, EachFormatHasLines) {
  const Examples texts = {{"jsonc", "/*\n*/{\n\"b\": 1}"},
                          {"toml", "a = '''\n'''\nb = 1"},
                          {"properties", "b=\\\n 0\nb=1"},
                          {"env", "a='\n'\nb=1"},
                          {"yaml", "b: é\n---\nb: 1\n---\nc: 1"}};
  for (const auto& [format, text] : texts) {
    const absl::StatusOr<Document> document = ParseDocument("a", text, format);
    ASSERT_TRUE(document.ok()) << document.status();
    EXPECT_EQ(document->LineOf("/b"), 3U) << format;
    EXPECT_FALSE(document->lines.contains("/b/c")) << format;
  }
}

TEST(FormatsTest, OnlyRecordedYamlKeepsTrailingLineBreaks) {
  EXPECT_EQ(ReadAs("yaml", "a: 'bye\n\n\n  '"), R"({"a":"bye\n\n"})");
  EXPECT_NE(ReadAs("", "a: 'bye\n\n\n  '"), R"({"a":"bye\n\n"})");
}

TEST(FormatsTest, RecordedYamlAgreesWithUnrecordedYaml) {
  for (const char* text : {"a: [no, 0x1F, 1e3, ~, '1', ! 2, !!str 3, !!float 4, http://b:80/c]",
                           "%YAML 1.2\n---\né: |\n  ü\n\nb: >-\n  c\n  d\n...\n",
                           "a: &a {b: 1}\nc:\n  <<: *a\n  d: [*a]\n",
                           "a:\nb: {c: , \"d\":, e: # why\n}\nf: [~, null,]\n? g\nh:", "a:\t1",
                           "hello", "---\n", "", "a: 0644", "a: 1\na: 2", "a: *b", "a: &a [*a]",
                           "a: {b:1}", "a:\n\tb: 1", "```yaml\na: 1\n```\n"}) {
    EXPECT_EQ(ReadAs("yaml", text), ReadAs("", text)) << text;
  }
  ExpectErrors("yaml", {{"é: 'b\nc: 1", "line 1, column 4: the string has no closing quote"},
                        {"a: 1\nb\nc: 2", "line 2, column 1: the key has no colon"},
                        {"a:\n  b: 1\n c: 2", "check the indentation"},
                        {"a: \x7f", "column 4"},
                        {"a: b\u2028c", "\\u2028"},
                        {"%TAG ! a\n---\n!b 1", "%TAG"},
                        {"a: &x 1\n---\nb: *x", "undefined anchor"},
                        {"a: &x:y 1\n---\nb: 2", "column 6: the name of an anchor"},
                        {Times(100'000, "["), "64 levels"},
                        {Times(100'000, "- "), "64 levels"}});
}

TEST(FormatsTest, YamlMayHaveSyntaxThatLibyamlLacks) {
  const Examples texts = {{"%NOTE a\n---\nb: 1", R"({"b":1})"},
                          {"%TAG !y! tag:yaml.org,2002:\n---\nb: !y!str 1", R"({"b":"1"})"},
                          {"a: &x.y 1\nb: &p:q 2\nc: *x.y", R"({"a":1,"b":2,"c":1})"},
                          {"a: &p:q 2", R"({"a":2})"},
                          {"hosts: [::1, :80]", R"({"hosts":["::1",":80"]})"},
                          {"-\ta\n", R"(["a"])"},
                          {"make: |\n  \tcc\n", R"({"make":"\tcc\n"})"},
                          {"some\nwords\n", R"("some words")"}};
  ExpectValues("yaml", texts);
  for (const auto& [text, value] : texts) EXPECT_FALSE(MayRecordFormat("yaml", text)) << text;
  EXPECT_TRUE(MayRecordFormat("yaml", "a: 1"));
  ExpectErrors("yaml", {{"port:80\nhost:a\n", "one string"}, {"a:\n\t- 1", "indented with a tab"}});
}

TEST(FormatsTest, YamlKeepsAQuestionMarkAndALastLineOfSpaces) {
  ExpectValues("yaml", {{"{?a: 1, ? b: 2}", R"({"?a":1,"b":2})"},
                        {"a: |+\n  ", R"({"a":"\n"})"},
                        {"a: |\n  b\n    ", R"({"a":"b\n  \n"})"},
                        {"a: |\n  b", R"({"a":"b"})"}});
}

TEST(FormatsTest, AliasLimitsHoldForAllDocumentsTogether) {
  const std::string document =
      "---\na: &a " + Times(1000, "x") + "\nb: [" + Times(600, "*a,") + "]\n";
  EXPECT_TRUE(ParseDocument("a", document, "yaml").ok());
  ExpectErrors("yaml", {{document + document, "with its aliases expanded"},
                        {"a: &a [" + Times(1100, "{},") + "]\nb:\n" + Times(1000, "- <<: *a\n"),
                         "too many maps merge"}});
}

TEST(FormatsTest, OmittedYamlValuesAreListed) {
  const std::pair<const char*, std::vector<std::string>> texts[] = {
      {"---\n", {""}},
      {"--- # a\n...\n", {""}},
      {"null", {}},
      {"a: ~\nb: null # c\nd: [null]\ne: &e null\nf: ''", {}},
      {"a:\n  # b: 1\nnullable: 1\nc/d:\n  e: &e\n  f: {g: }\nh:",
       {"/a", "/c~1d/e", "/c~1d/f/g", "/h"}}};
  for (const char* format : {"", "yaml"}) {
    for (const auto& [text, pointers] : texts) {
      const absl::StatusOr<Document> document = ParseDocument("a.yaml", text, format);
      ASSERT_TRUE(document.ok()) << document.status();
      EXPECT_EQ(document->empty_values, pointers) << format << ": " << text;
    }
  }
  EXPECT_EQ(ParseDocument("a", "a:\nb:\n---\na: 1\n---\n", "yaml")->empty_values,
            std::vector<std::string>{"/b"});
}

TEST(FormatsTest, DocumentsMergeInOrder) {
  ExpectValues("yaml",
               {{"---\na: {b: 1, c: [1, 2]}\n---\n---\na: {c: [3], d: ~}\n---\n",
                 R"({"a":{"b":1,"c":[3],"d":null}})"},
                {"- 1\n---\n", "[1]"},
                {"spring: {profiles: {active: a}}", R"({"spring":{"profiles":{"active":"a"}}})"}});
  ExpectErrors("yaml",
               {{"kind: Service\n---\nkind: Pod\n", "line 3: the documents look like separate"},
                {"a: 1\n---\n- b\n", "line 3: only maps can be merged"}});
}

TEST(FormatsTest, ProfileDocumentsApplyOnlyToTheirProfile) {
  for (const std::string condition :
       {"spring:\n  config:\n    activate:\n      on-profile: prod",
        "spring.config.activate.on-profile: dev, prod",
        "spring.config: {activate.onProfile: [dev, prod]}", "spring: {profiles: prod}",
        "spring.profiles: (prod | dev) & !eu"}) {
    const std::string text = "a: 1\n---\n" + condition + "\na: 2\n";
    EXPECT_EQ(ReadAs("yaml", text), R"({"a":1})") << condition;
    EXPECT_EQ(ReadAs("yaml", text, {"eu"}), R"({"a":1})") << condition;
    EXPECT_EQ(ReadAs("yaml", text, {"us", "prod"}), R"({"a":2})") << condition;
    EXPECT_EQ(ParseDocument("a", text, "yaml")->profiles.back(), "prod");
  }
  EXPECT_EQ(ReadAs("yaml", "spring.profiles: default\na: 1"), R"({"a":1})");
  EXPECT_EQ(ReadAs("yaml", "spring.profiles: default\na: 1", {"eu"}), "{}");
  const char* const properties = "a=1\n#---\nspring.config.activate.on-profile=prod\na=2\n";
  EXPECT_EQ(ReadAs("properties", properties), R"({"a":"1"})");
  EXPECT_EQ(ReadAs("properties", properties, {"prod"}), R"({"a":"2"})");
  ExpectErrors("yaml",
               {{"a: 1\nspring.profiles: a & b | c", "line 2: \"a & b | c\" is not a profile"},
                {"spring.config.activate.on-profile:\na: 1", "null is not a profile"},
                {"spring.profiles: " + Times(100'000, "("), "is not a profile"},
                {"spring.config.activate.on-cloud-platform: kubernetes", "not supported"}});
}

}  // namespace
}  // namespace conclave::config
