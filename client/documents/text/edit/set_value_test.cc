// `config set` changes one value and nothing else: examples, and random edits with fixed seeds.
#include "client/documents/text/edit/set_value.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

using nlohmann::json;

struct SetExample {
  std::string before;
  std::string pointer;
  std::string word;
  std::string after;  // or "error: " and a part of the message
  std::string type = {};
};

void ExpectEdits(const std::string& format, const std::vector<SetExample>& examples,
                 const std::string& base = "") {
  for (const SetExample& example : examples) {
    const std::string document = base.empty() ? "a" : "a@eu";
    std::map<std::string, std::string> texts = {{"a", base}};
    texts[document] = example.before;
    const absl::StatusOr<std::string> after =
        SetWord(texts, {document, format, example.pointer, example.word, example.type});
    const std::string got =
        after.ok() ? *after : "error: " + std::string(MessageOf(after.status()));
    if (!after.ok() && example.after.starts_with("error: ") &&
        got.find(example.after.substr(7)) != std::string::npos)
      continue;
    EXPECT_EQ(got, example.after) << example.before << " at " << example.pointer;
  }
}

TEST(SetValueTest, KeepsTheTypeOfTheCurrentValue) {
  ExpectEdits("json", {{R"(["1.9"])", "/0", "1.10", R"(["1.10"])"},
                       {R"(["a"])", "/0", "\"b\"", R"(["b"])"},
                       {R"(["a"])", "/0", "\"b\"", R"(["\"b\""])", "string"},
                       {R"(["a"])", "/-", "1", R"(["a", "1"])"},
                       {R"(["a"])", "/0", "1", "[1]", "number"},
                       {R"(["a"])", "/0", "null", "error: --type null"},
                       {"[1]", "/0", "ten", "error: add --type string"},
                       {"[true]", "/0", "1", "error: type boolean"},
                       {"[[1]]", "/0", "1", "error: type list"},
                       {"[1.5]", "/0", "2", "[2.0]"},
                       {"[null]", "/0", "2", "[2]"},
                       {"{}", "/a", "[b]", "error: not JSON"},
                       {"{}", "/a", "x", "error: type number", "number"},
                       {"{}", "/a", "1", "error: unknown type", "int"},
                       {"{}", "/a", "\xff", "error: not UTF-8"}});
}

TEST(SetValueTest, NeverPadsLists) {
  ExpectEdits("json", {{"[1]", "/3", "2", "error: /- appends"},
                       {"[1]", "/01", "2", "error: no item"},
                       {"[1]", "/1", "2", "[1, 2]"},
                       {"[1]", "/0/a", "2", "error: not an object"},
                       {"{}", "/a~1b/c/-", "2", R"({"a/b": {"c": [2]}})"},
                       {"{}", "a", "2", "error: a pointer looks like"}});
}

TEST(SetValueTest, KeepsTheLayoutOfJson) {
  ExpectEdits("jsonc",
              {{"{\n\t\"b\": 1.50, // b\n\t\"a\" : 1 /* a */\n}\n", "/a", "2",
                "{\n\t\"b\": 1.50, // b\n\t\"a\" : 2 /* a */\n}\n"},
               {"{\n  \"b\": 1 // b\n}", "/a", "2", "{\n  \"b\": 1, // b\n  \"a\": 2\n}"},
               {"\xef\xbb\xbf[\r\n 1,\r\n]", "/-", "2", "\xef\xbb\xbf[\r\n 1,\r\n 2,\r\n]"}});
}

TEST(SetValueTest, KeepsTheLayoutOfYaml) {
  ExpectEdits("yaml", {{"# é\nü: 1   # a\nb: 2\n", "/ü", "3", "# é\nü: 3   # a\nb: 2\n"},
                       {"a: b", "/a", "no", "a: \"no\""},
                       {"a: 'b'", "/a", "it's", "a: 'it''s'"},
                       {"a: # b\nc: 1", "/a", "2", "a: 2 # b\nc: 1"},
                       {"a:\n    b: 1 # b\n\n# c\nc: 1\n", "/a/d/e", "x",
                        "a:\n    b: 1 # b\n    d:\n      e: x\n\n# c\nc: 1\n"},
                       {"a:\n- b\nc: [d]\n", "/a/-", "e", "a:\n- b\n- e\nc: [d]\n"},
                       {"a:\n- b\nc: 1\n", "/a", "[]", "a: []\nc: 1\n"},
                       {"a: > # b\n  c\n\nd: 1\n", "/a", "e\nf\n", "a: | # b\n  e\n  f\n\nd: 1\n"},
                       {"a: 1\n---\na: 2\n---\nspring.profiles: p\na: 3\n", "/a", "4",
                        "a: 1\n---\na: 4\n---\nspring.profiles: p\na: 3\n"}});
}

TEST(SetValueTest, DoesNotChangeOtherValuesThroughAliases) {
  const std::string base = "a: &a {b: 1, c: 2}\n";
  ExpectEdits("yaml", {{base + "d: *a", "/a/b", "3", "error: also affect /d/b"},
                       {base + "d: *a", "/d/b", "3", base + "d: {<<: *a, b: 3}"},
                       {base + "d:\n  <<: *a\n", "/d/b", "3", base + "d:\n  <<: *a\n  b: 3\n"},
                       {"a: &a [1]\nb: *a", "/b/-", "2", "a: &a [1]\nb: [1, 2]"},
                       {"a: &a 1", "/a", "2", "a: &a 2"}});
}

TEST(SetValueTest, KeepsTheLayoutOfToml) {
  ExpectEdits("toml", {{"'é' = 1 # a\n", "/é", "2", "'é' = 2 # a\n"},
                       {"[a]\n  b = 1\n\n# c\n[c]\n", "/a/d", "x",
                        "[a]\n  b = 1\n  d = \"x\"\n\n# c\n[c]\n"},
                       {"[a.b]\n", "/a/c", "1", "a.c = 1\n[a.b]\n"},
                       {"[[a]]\nb = 1\n", "/a/-", R"({"b": 2})", "[[a]]\nb = 1\n\n[[a]]\nb = 2\n"},
                       {"a = 2026-01-02", "/a", "2027-03-04", "a = 2027-03-04"},
                       {"a = 2026-01-02", "/a", "soon", "error: a date"},
                       {"a = 1", "/a", "1.5", "error: an integer"},
                       {"", "/a", "null", "error: no null"},
                       {"[a]", "/a", R"({"b": 1})", "error: as a whole"}});
}

TEST(SetValueTest, KeepsTheLayoutOfFlatFormats) {
  ExpectEdits("properties", {{"a=1\n# b\na : 2\\\n 3\n", "/a", "é", "a=1\n# b\na : \\u00e9\n"},
                             {"a", "/a", "1", "a=1"},
                             {"a=1", "/b c", "2", "a=1\nb\\ c=2\n"},
                             {"a=1", "/b/c", "2", "error: flat keys"},
                             {"#---\nspring.profiles=p\na=1\n", "/a", "2",
                              "a=2\n#---\nspring.profiles=p\na=1\n"}});
  ExpectEdits("env", {{"export A=1 # a\n", "/A", "$b c", "export A='$b c' # a\n"},
                      {"A=\"1\"", "/A", "$2", "A='$2'"},
                      {"A=\"1\"", "/A", "b c", "A=\"b c\""},
                      {"A=1", "/A", "it's $2", "A=\"it's \\$2\""},
                      {"A=1\n", "/B C", "2", "error: would be invalid"}});
  ExpectEdits("text", {{"a", "", "1", "1"}, {"a", "/b", "1", "error: not an object"}});
}

TEST(SetValueTest, LayersUseTheMergedValue) {
  ExpectEdits("yaml",
              {{"", "/v", "1.10", "v: \"1.10\"\n"},
               {"", "/l/1", "c", "l:\n  - a\n  - c\n"},
               {"l: [x] # y", "/l/-", "z", "l: [x, z] # y"},
               {"", "/l/5", "c", "error: no item"},
               {"", "/v", "null", "v: null\n"},
               {"", "/m/a", "x", "error: type number"},
               {"m: null", "/m/a", "2", "error: other keys would return"}},
              "v: '1.9'\nl: [a, b]\nm: {a: 1, b: 1}\n");
}

std::string RandomString(Random& random) {
  const std::vector<std::string> parts = {"a", "no", "1",  ".",   " ", "\n", "\t",     "\r", ": ",
                                          "'", "\"", "\\", " #x", "é", "𝄞",  "\u2028", "-",  "=",
                                          "$", ",",  "]",  "}",   "*", "~",  "/",      "<<"};
  std::string text;
  for (auto count = random.Below(4); count > 0; --count) text += parts[random.Below(parts.size())];
  return text;
}

json RandomValue(Random& random, bool with_null, int depth = 0) {
  switch (random.Below(depth < 2 ? 8 : 6)) {
    case 0:
      return static_cast<int>(random.Below(100)) - 50;
    case 1:
      return static_cast<double>(random.Below(100)) / 4;
    case 2:
      return with_null && random.OneIn(2) ? json() : json(random.OneIn(2));
    case 6:
    case 7: {
      json value = random.OneIn(2) ? json::array() : json::object();
      for (auto count = random.Below(3); count > 0; --count) {
        const std::string key = RandomString(random);
        const json item = RandomValue(random, with_null, depth + 1);
        (value.is_array() ? value.emplace_back() : value[key]) = item;
      }
      return value;
    }
    default:
      return RandomString(random);
  }
}

// Returns a pointer to a scalar, or to a new item of a list or map.
json::json_pointer RandomPointer(Random& random, const json& value, bool simple_keys) {
  json::json_pointer pointer;
  for (const json* part = &value; part->is_structured();) {
    const auto index = random.Below(part->size() + 1);
    if (index == part->size()) {
      if (part->is_array()) return pointer / "-";
      return pointer / ((simple_keys ? "K" : RandomString(random)) + "_" + std::to_string(index));
    }
    const auto item = std::next(part->begin(), static_cast<std::ptrdiff_t>(index));
    pointer /= part->is_array() ? std::to_string(index) : item.key();
    part = &*item;
  }
  return pointer;
}

TEST(SetValueTest, RandomEditsChangeOneValueAndKeepAllComments) {
  const std::pair<std::string, std::string> documents[] = {
      {"jsonc",
       "// c1\n{\n  \"a\": [1, /* c2 */ {}], // c3\n  \"é\": {\n    \"b\": \"}\" /* c4 */\n  "
       "},\n}\n"},
      {"yaml",
       "# c1\né: 1 # c2\nb:\n- x\n- k: 'v'\n  l:\n-\n  - \"y\"\nc: |- # c3\n  text\n\nd: {e: [1, "
       "2], f: {}}\ng: [\n  1,\n  2\n  ]\nh:\n    i: plain\n      more\n    j: >\n      z\n# c4\n"},
      {"toml",
       "# c1\n'é' = 1 # c2\nb.c = [\n  1, # c3\n]\n[d.e]\nf = {g.h = 'i', j = []}\nk = "
       "\"\"\"\nl\"\"\"\n[d]\n[m.n] # c4\n"},
      {"properties", "# c1\na=1\n! c2\nb : 2\\\n  3\n# c3\nc\nd 4\n# c4"},
      {"env", "# c1\nexport A=1 # c2\nB=\"2\n3\" # c3\nC= # c4\nD='5'"}};
  for (const auto& [format, original] : documents) {
    const bool flat = format == "properties" || format == "env";
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
      Random random(seed);
      std::string text = original;
      json expected = ParseDocument("a", text, format)->value;
      for (int step = 0; step < 8; ++step) {
        const json::json_pointer pointer = RandomPointer(random, expected, format == "env");
        const json value =
            flat ? json(RandomString(random)) : RandomValue(random, format != "toml");
        const absl::StatusOr<std::string> after =
            SetValue("a", text, format, pointer.to_string(), value);
        ASSERT_TRUE(after.ok()) << after.status() << "\nseed " << seed << ": "
                                << pointer.to_string() << " = " << value << " in\n"
                                << text;
        text = *after;
        expected[pointer] = value;
        ASSERT_EQ(ParseDocument("a", text, format)->value, expected) << text;
      }
      std::size_t at = 0;
      for (const char* comment : {" c1", " c2", " c3", " c4"}) at = text.find(comment, at);
      ASSERT_NE(at, std::string::npos) << text;
    }
  }
}

}  // namespace
}  // namespace conclave::config
