#include "client/documents/flags/rule.h"

#include <optional>
#include <string>
#include <vector>

#include "client/documents/flags/rule_compiler.h"
#include "gtest/gtest.h"
#include "nlohmann/json.hpp"

namespace conclave::flags {
namespace {

using Json = nlohmann::json;

// What the rule gives for the flag "color" and these attributes, at second 1766390400.
std::string Result(const std::string& rule, const std::string& attributes = "{}",
                   const std::string& targeting_key = "") {
  const Json evaluators = {{"is_admin", {{"==", {{{"var", "role"}}, "admin"}}}}};
  RuleCompiler compiler(evaluators);
  const absl::StatusOr<RulePtr> compiled = compiler.Compile(Json::parse(rule), Place());
  if (!compiled.ok()) return std::string(compiled.status().message());
  const absl::StatusOr<FlagValue> context = ValueOf(Json::parse(attributes), Place());
  const EvaluationContext whom{.targeting_key = targeting_key,
                               .attributes = *context->As<FlagValue::Structure>()};
  const std::optional<FlagValue> result = Evaluate(
      **compiled,
      {.flag = "color", .context = whom, .unix_seconds = [] { return std::int64_t{1766390400}; }});
  return result.has_value() ? result->ToJson() : "too many steps";
}

struct Case {
  std::string rule, result;
  std::string attributes = "{}";
};

void ExpectResults(const std::vector<Case>& cases) {
  for (const Case& one : cases) {
    EXPECT_EQ(Result(one.rule, one.attributes), one.result) << one.rule << " " << one.attributes;
  }
}

TEST(RuleTest, ValuesAreThemselves) {
  ExpectResults({{"1", "1"},
                 {"\"a\"", "\"a\""},
                 {"null", "null"},
                 {"[1, \"a\", []]", "[1,\"a\",[]]"},
                 {R"([1, {"var": "n"}])", "[1,2]", R"({"n": 2})"}});
}

TEST(RuleTest, IfTakesTheFirstResultWhoseConditionIsTrue) {
  ExpectResults({{R"({"if": [true, "a", "b"]})", "\"a\""},
                 {R"({"if": [false, "a", "b"]})", "\"b\""},
                 {R"({"if": [false, "a"]})", "null"},
                 {R"({"if": ["a"]})", "\"a\""},
                 {R"({"if": [false, "a", true, "b", "c"]})", "\"b\""},
                 {R"({"if": [false, "a", false, "b", "c"]})", "\"c\""},
                 {R"({"if": [false, "a", false, "b"]})", "null"}});
}

TEST(RuleTest, TruthIsThatOfJsonLogic) {
  for (const char* const one : {"0", "0.0", "\"\"", "[]", "null", "false"}) {
    EXPECT_EQ(Result(std::string(R"({"!!": [)") + one + "]}"), "false") << one;
    EXPECT_EQ(Result(std::string(R"({"!": [)") + one + "]}"), "true") << one;
  }
  for (const char* const one : {"1", "-1", "0.5", "\"0\"", "\"false\"", "[0]", "true"}) {
    EXPECT_EQ(Result(std::string(R"({"!!": [)") + one + "]}"), "true") << one;
  }
  EXPECT_EQ(Result(R"({"!": {"var": "user"}})", R"({"user": {}})"), "false");
}

TEST(RuleTest, AndOrReturnTheArgumentThatDecides) {
  ExpectResults({{R"({"and": [1, "a"]})", "\"a\""},
                 {R"({"and": [1, 0, "a"]})", "0"},
                 {R"({"or": [0, "", "a", "b"]})", "\"a\""},
                 {R"({"or": [0, ""]})", "\"\""}});
}

TEST(RuleTest, LooseEqualityConverts) {
  for (const char* const pair :
       {"1, 1", "1, 1.0", "1, \"1\"", "\" 1.0 \", 1", "1, true", "0, \"\"", "0, false",
        "null, null", "[1], 1", "\"1,2\", [1, 2]", "9007199254740993, 9007199254740993"}) {
    EXPECT_EQ(Result(std::string(R"({"==": [)") + pair + "]}"), "true") << pair;
    EXPECT_EQ(Result(std::string(R"({"!=": [)") + pair + "]}"), "false") << pair;
  }
  for (const char* const pair :
       {"1, 2", "1, \"one\"", "null, 0", "null, false", "\"1\", \"1.0\"", "\"a\", true", "[1], [1]",
        "1, \"1 2\"", "1, \"nan\"", "9007199254740993, 9007199254740992"}) {
    EXPECT_EQ(Result(std::string(R"({"==": [)") + pair + "]}"), "false") << pair;
  }
}

TEST(RuleTest, StrictEqualityDoesNot) {
  ExpectResults({{R"({"===": [1, 1.0]})", "true"},
                 {R"({"===": ["a", "a"]})", "true"},
                 {R"({"===": [1, "1"]})", "false"},
                 {R"({"===": [0, false]})", "false"},
                 {R"({"!==": [1, "1"]})", "true"},
                 {R"({"!==": [null, null]})", "false"}});
}

TEST(RuleTest, OrderIsThatOfTextsOrNumbers) {
  ExpectResults({{R"({"<": [1, 2]})", "true"},
                 {R"({"<": [2, 10]})", "true"},
                 {R"({"<": ["2", "10"]})", "false"},
                 {R"({"<": ["2", 10]})", "true"},
                 {R"({"<": [1, 1]})", "false"},
                 {R"({"<=": [1, 1]})", "true"},
                 {R"({">": [2, 1.5]})", "true"},
                 {R"({">=": [1, "x"]})", "false"},
                 {R"({"<": [1, "x"]})", "false"},
                 {R"({"<": [1, 5, 10]})", "true"},
                 {R"({"<": [1, 11, 10]})", "false"},
                 {R"({"<=": [1, 1, 10]})", "true"},
                 // As in JavaScript, what is missing is 0.
                 {R"({"<": [{"var": "age"}, 18]})", "true"}});
}

TEST(RuleTest, InLooksIntoTextsAndLists) {
  ExpectResults({{R"({"in": ["Spring", "Springfield"]})", "true"},
                 {R"({"in": ["Illinois", "Springfield"]})", "false"},
                 {R"({"in": [1, "v1"]})", "true"},
                 {R"({"in": [{"var": "team"}, "a null team"]})", "false"},
                 {R"({"in": ["b", ["a", "b"]]})", "true"},
                 {R"({"in": ["1", [1]]})", "false"},
                 {R"({"in": ["dev", {"var": "roles"}]})", "true", R"({"roles": ["dev"]})"},
                 {R"({"in": ["b", ["a", {"var": "x"}]]})", "true", R"({"x": "b"})"},
                 {R"({"in": ["a", 1]})", "false"}});
}

TEST(RuleTest, VarReadsTheContext) {
  const std::string attributes = R"({"user": {"name": "ada", "none": null}, "roles": ["a", "b"]})";
  ExpectResults({{R"({"var": "user.name"})", "\"ada\"", attributes},
                 {R"({"var": ["user.name"]})", "\"ada\"", attributes},
                 {R"({"var": "roles.1"})", "\"b\"", attributes},
                 {R"({"var": "roles.2"})", "null", attributes},
                 {R"({"var": "roles.b"})", "null", attributes},
                 {R"({"var": "user.name.first"})", "null", attributes},
                 {R"({"var": ["user.age", 18]})", "18", attributes},
                 {R"({"var": ["user.none", 18]})", "null", attributes},
                 {R"({"var": ["x", {"var": "user.name"}]})", "\"ada\"", attributes},
                 {R"({"var": "$flagd.flagKey"})", "\"color\""},
                 {R"({"var": "$flagd.flagKey"})", "\"color\"", R"({"$flagd": {"flagKey": "x"}})"},
                 {R"({"var": "$flagd.timestamp"})", "1766390400"},
                 {R"({"var": "targetingKey"})", "null"},
                 {R"({"var": "targetingKey"})", "\"k\"", R"({"targetingKey": "k"})"}});
  EXPECT_EQ(Result(R"({"var": "targetingKey"})", R"({"targetingKey": "k"})", "u7"), "\"u7\"");
}

TEST(RuleTest, CatWritesNumbersAsPeopleDo) {
  ExpectResults({{R"({"cat": ["a", 1, 1.0, 0.5, true, null, [1, [2, 3]]]})", "\"a110.5true1,2,3\""},
                 {R"({"cat": [100000.0, " ", 1e20, " ", -0.0, " ", 1e21]})",
                  "\"100000 100000000000000000000 0 1e+21\""},
                 {R"({"cat": "a"})", "\"a\""}});
}

TEST(RuleTest, CatGivesUpOnEndlessTexts) {
  const std::string text = Json({{"t", std::string(40'000, 'x')}}).dump();
  EXPECT_EQ(Result(R"({"cat": [{"var": "t"}, {"var": "t"}]})", text), "null");
}

TEST(RuleTest, AffixesAreOfTextsOnly) {
  ExpectResults({{R"({"starts_with": ["192.168.0.1", "192.168"]})", "true"},
                 {R"({"starts_with": ["10.0.0.1", "192.168"]})", "false"},
                 {R"({"ends_with": ["noreply@example.com", "@example.com"]})", "true"},
                 {R"({"ends_with": ["noreply@example.com", "@test.com"]})", "false"},
                 {R"({"starts_with": [{"var": "id"}, "1"]})", "null", R"({"id": 123})"},
                 {R"({"ends_with": ["a", {"var": "id"}]})", "null"}});
}

TEST(RuleTest, SemVerComparesVersions) {
  // From the least to the greatest, as semver.org orders them.
  const std::vector<std::string> versions = {"0.9.10",
                                             "1.0.0-alpha",
                                             "1.0.0-alpha.1",
                                             "1.0.0-alpha.beta",
                                             "1.0.0-beta",
                                             "1.0.0-beta.2",
                                             "1.0.0-beta.11",
                                             "1.0.0-rc.1",
                                             "1.0.0",
                                             "1.0.10",
                                             "1.2.0",
                                             "10.0.0",
                                             "99999999999999999999.0.0"};
  for (size_t a = 0; a < versions.size(); ++a) {
    for (size_t b = 0; b < versions.size(); ++b) {
      const auto holds = [&](const char* name) {
        return Result(Json({{"sem_ver", {versions[a], name, versions[b]}}}).dump()) == "true";
      };
      EXPECT_EQ(holds("<"), a < b) << versions[a] << " " << versions[b];
      EXPECT_EQ(holds("<="), a <= b);
      EXPECT_EQ(holds("="), a == b);
      EXPECT_EQ(holds("!="), a != b);
      EXPECT_EQ(holds(">="), a >= b);
      EXPECT_EQ(holds(">"), a > b);
    }
  }
  const std::string same_major = R"({"sem_ver": [{"var": "v"}, "^", "1.2"]})";
  const std::string same_minor = R"({"sem_ver": [{"var": "v"}, "~", "v1.2.3"]})";
  ExpectResults({{same_major, "true", R"({"v": "1.0.0"})"},
                 {same_major, "true", R"({"v": 1})"},
                 {same_major, "false", R"({"v": "2.2.0"})"},
                 {same_minor, "true", R"({"v": "1.2.0+build.007"})"},
                 {same_minor, "true", R"({"v": 1.2})"},
                 {same_minor, "false", R"({"v": "V1.3.3"})"}});
  for (const char* const wrong : {"", "1.2.3.4", "01.2.3", "1..3", "1.2.", "1.2.3-", "1.2.3-01",
                                  "x", "1.2.3-a..b", "1.2.3+", "1.2.3-a.", "-1.2.3", "1.2.3 "}) {
    EXPECT_EQ(Result(same_major, Json({{"v", wrong}}).dump()), "null") << wrong;
  }
  EXPECT_EQ(Result(same_major), "null");
}

TEST(RuleTest, ReferencesAreSharedRules) {
  ExpectResults({{R"({"if": [{"$ref": "is_admin"}, "a", "b"]})", "\"a\"", R"({"role": "admin"})"},
                 {R"({"$ref": "is_admin"})", "false", R"({"role": "guest"})"}});
}

TEST(RuleTest, FractionalHashesWhatItIsToldTo) {
  const std::string by_key = R"({"fractional": [["a", 1], ["b", 1]]})";
  const std::string by_email = R"({"fractional": [{"var": "email"}, ["a", 1], ["b", 1]]})";
  EXPECT_EQ(Result(by_key), "null");
  EXPECT_EQ(Result(by_email), "null");
  bool seen[2] = {};
  for (int i = 0; i < 20; ++i) {
    const std::string key = "u" + std::to_string(i);
    const std::string result = Result(by_key, "{}", key);
    seen[result == "\"a\"" ? 0 : 1] = true;
    EXPECT_EQ(result, Result(by_key, Json({{"targetingKey", key}}).dump()));
    EXPECT_EQ(result, Result(by_email, Json({{"email", "color" + key}}).dump()));
    // No text to hash: as without a rule for it.
    EXPECT_EQ(result, Result(by_email, R"({"email": 7})", key));
  }
  EXPECT_TRUE(seen[0] && seen[1]);
  ExpectResults({{R"({"fractional": [{"cat": "x"}, ["a", 0], [{"cat": ["b", 1]}]]})", "\"b1\""}});
}

TEST(RuleTest, VarTakesEmptyNumericAndComputedNames) {
  const std::string attributes = R"({"7": "x", "plan": "pro", "quota": {"pro": 9}})";
  ExpectResults({{R"({"var": 7})", "\"x\"", attributes},
                 {R"({"var": {"cat": ["quota.", {"var": "plan"}]}})", "9", attributes},
                 {R"({"var": [{"cat": ["quota.", "free"]}, 1]})", "1", attributes},
                 {R"({"var": {"cat": ["$flagd", ".other"]}})", "null"},
                 {R"({"var": ""})", R"({"a":1})", R"({"a": 1})"},
                 {R"({"var": null})", R"({"a":1})", R"({"a": 1})"},
                 {R"({"var": []})", R"({"a":1})", R"({"a": 1})"}});
  EXPECT_EQ(Result(R"({"var": ""})", "{}", "u7"), R"({"targetingKey":"u7"})");
}

TEST(RuleTest, MissingListsAbsentNullAndEmptyAttributes) {
  const std::string attributes = R"({"zero": 0, "none": null, "empty": "", "user": {"id": 1}})";
  ExpectResults(
      {{R"({"missing": ["zero", "none", "empty", "user.id", "user.age"]})",
        R"(["none","empty","user.age"])", attributes},
       {R"({"missing": "plan"})", R"(["plan"])"},
       {R"({"missing": []})", "[]"},
       {R"({"missing": {"merge": ["zero", ["plan"]]}})", R"(["plan"])", attributes},
       {R"({"missing_some": [1, ["plan", "zero"]]})", "[]", attributes},
       {R"({"missing_some": [2, ["plan", "zero", "none"]]})", R"(["plan","none"])", attributes}});
  EXPECT_EQ(Result(R"({"missing": "targetingKey"})", "{}", "u7"), "[]");
}

TEST(RuleTest, ArithmeticIsThatOfJavaScript) {
  ExpectResults({{R"({"+": [1, 2.5, "0.5"]})", "4"},
                 {R"({"+": " 12 kg"})", "12"},
                 {R"({"-": [7, "9"]})", "-2"},
                 {R"({"-": 7})", "-7"},
                 {R"({"-": [7, null]})", "7"},
                 {R"({"*": [2, 3, 0.25]})", "1.5"},
                 {R"({"/": [7, 2]})", "3.5"},
                 {R"({"%": [-7, 4]})", "-3"},
                 {R"({"min": [4, "-1", 2]})", "-1"},
                 {R"({"max": [4, 9.5, true]})", "9.5"},
                 {R"({"*": [1e300, 10]})", "1e+301"},
                 {R"({"cat": {"/": [-1, 0]}})", "\"-Infinity\""},
                 {R"({"cat": {"%": [1, 0]}})", "\"NaN\""},
                 {R"({"cat": {"+": [1, {"var": "absent"}]}})", "\"NaN\""},
                 {R"({"cat": {"max": [1, "x"]}})", "\"NaN\""}});
}

TEST(RuleTest, SubstrCountsCharacters) {
  ExpectResults({{R"({"substr": ["Zürich", 2]})", "\"rich\""},
                 {R"({"substr": ["Zürich", 1, 2]})", "\"ür\""},
                 {R"({"substr": ["Zürich", -5, -3]})", "\"ür\""},
                 {R"({"substr": ["Zürich", -99, 1]})", "\"Z\""},
                 {R"({"substr": ["Zürich", 1e300]})", "\"\""},
                 {R"({"substr": ["Zürich", 4, -9]})", "\"\""},
                 {R"({"substr": [2026, "x", 2]})", "\"20\""}});
}

TEST(RuleTest, ListOperatorsReadTheirElements) {
  const std::string attributes =
      R"({"n": [3, 4, 5], "cart": [{"price": 2}, {"price": 30}], "rows": [[1], [2, 3]]})";
  const auto with = [&](const char* rule) { return Result(rule, attributes); };
  EXPECT_EQ(with(R"({"merge": [0, {"var": "n"}, [[6]]]})"), "[0,3,4,5,[6]]");
  EXPECT_EQ(with(R"({"map": [{"var": "cart"}, {"var": "price"}]})"), "[2,30]");
  EXPECT_EQ(with(R"({"map": [[1], {"var": "n"}]})"), "[null]");
  EXPECT_EQ(with(R"({"map": [{"var": "absent"}, 1]})"), "[]");
  EXPECT_EQ(with(R"({"map": [{"var": "rows"}, [{"map": [{"var": ""}, 0]}, {"var": 0}]]})"),
            "[[[0],1],[[0,0],2]]");
  EXPECT_EQ(with(R"({"filter": [{"var": "n"}, {"%": [{"var": ""}, 2]}]})"), "[3,5]");
  EXPECT_EQ(
      with(
          R"({"reduce": [{"var": "cart"}, {"+": [{"var": "accumulator"}, {"var": "current.price"}]}, {"var": "n.0"}]})"),
      "35");
  EXPECT_EQ(with(R"({"reduce": [[1, 2], {"var": "accumulator.0"}, [[["x"]]]]})"), R"(["x"])");
  EXPECT_EQ(with(R"({"reduce": [[1], {"var": ""}]})"), R"({"accumulator":null,"current":1})");
  EXPECT_EQ(with(R"({"reduce": [null, 1, "start"]})"), "\"start\"");
  EXPECT_EQ(with(R"({"?:": [{"log": 0}, "a", "b"]})"), "\"b\"");
}

TEST(RuleTest, QuantifiersFollowJsonLogic) {
  const auto all_some_none = [](const std::string& list) {
    const std::string arguments = "[" + list + R"(, {">": [{"var": ""}, 3]}]})";
    return Result(R"([{"all": )" + arguments + R"(, {"some": )" + arguments + R"(, {"none": )" +
                  arguments + "]");
  };
  EXPECT_EQ(all_some_none("[4, 5]"), "[true,true,false]");
  EXPECT_EQ(all_some_none("[3, 4]"), "[false,true,false]");
  EXPECT_EQ(all_some_none("[2, 3]"), "[false,false,true]");
  EXPECT_EQ(all_some_none("[]"), "[false,false,true]");
  EXPECT_EQ(all_some_none("null"), "[false,false,true]");
}

TEST(RuleTest, ComputedWeightsSplitLikeLiteralOnes) {
  const std::string computed = R"({"fractional": [["a", {"var": "w"}], ["b", 50], ["c"]]})";
  for (int i = 0; i < 50; ++i) {
    const std::string key = "u" + std::to_string(i);
    EXPECT_EQ(Result(computed, R"({"w": 30.0})", key),
              Result(R"({"fractional": [["a", 30], ["b", 50], ["c"]]})", "{}", key));
    EXPECT_EQ(Result(computed, R"({"w": -9})", key),
              Result(R"({"fractional": [["b", 50], ["c"]]})", "{}", key));
  }
  for (const char* const weight : {"0.5", "\"5\"", "null", "true", "2147483647", "1e300"}) {
    EXPECT_EQ(Result(computed, std::string(R"({"w": )") + weight + "}", "u"), "null") << weight;
  }
  EXPECT_EQ(Result(R"({"fractional": [["a", {"-": 1}]]})", "{}", "u"), "null");
  EXPECT_EQ(Result(R"({"fractional": [["a", {"/": [0, 0]}]]})", "{}", "u"), "null");
}

TEST(RuleTest, StopsRulesThatGrowWithoutBound) {
  const std::string attributes =
      Json({{"n", std::vector<int>(2000, 1)}, {"text", std::string(60'000, '.')}}).dump();
  const auto reduce = [&](const std::string& body, const std::string& first) {
    return Result(R"({"!!": {"reduce": [{"var": "n"}, )" + body + ", " + first + "]}}", attributes);
  };
  const std::string so_far = R"({"var": "accumulator"})";
  EXPECT_EQ(reduce(R"({"+": [1, )" + so_far + "]}", "0"), "true");
  EXPECT_EQ(reduce(R"({"merge": [)" + so_far + ", " + so_far + "]}", "1"), "too many steps");
  EXPECT_EQ(reduce("[" + so_far + "]", "1"), "too many steps");
  EXPECT_EQ(reduce(R"({"var": ""})", "1"), "too many steps");
  EXPECT_EQ(reduce(R"({"cat": )" + so_far + "}", R"({"var": "text"})"), "too many steps");
  std::string loops = "true";
  for (int i = 0; i < 20; ++i) loops = R"({"all": [[1, 2, 3, 4], )" + loops + "]}";
  EXPECT_EQ(Result(loops), "too many steps");
}

}  // namespace
}  // namespace conclave::flags
