#include "client/documents/schema/secrets.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>

#include "client/documents/schema/schema.h"
#include "client/documents/text/document.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr char kSecretsSchema[] = R"({
  "$defs": {"secret": {"writeOnly": true}},
  "properties": {
    "pin": {"$ref": "#/$defs/secret"},
    "vault": {"writeOnly": true},
    "db": {"properties": {"password": {"writeOnly": true}}},
    "users": {"items": {"properties": {"key": {"writeOnly": true}}}}}})";

Secrets SecretsOf(const char* schema) { return Secrets(std::string(schema)); }

// Returns the text with short masks: X, and C for a changed secret.
std::string Abbreviated(std::string text) {
  for (const auto& [mask, letter] : {std::pair{kSecretMask, "X"}, {kChangedSecretMask, "C"}}) {
    for (std::size_t at = 0; (at = text.find(mask)) != std::string::npos;) {
      text.replace(at, mask.size(), letter);
    }
  }
  return text;
}

std::string MaskedIn(const char* format, const std::string& text) {
  return Abbreviated(SecretsOf(kSecretsSchema).MaskText("app", text, format));
}

std::string MaskedAfter(const char* format, const std::string& old_text, const std::string& text) {
  std::map<std::string, std::string> before = {{"app", old_text}};
  std::map<std::string, std::string> after = {{"app", text}};
  SecretsOf(kSecretsSchema).MaskChange(before, format, after, format);
  EXPECT_EQ(Abbreviated(before["app"]), MaskedIn(format, old_text));
  EXPECT_EQ(before == after, old_text == text) << text;
  return Abbreviated(after["app"]);
}

std::string FaultsWithSecrets(const char* schema, const char* value) {
  std::string text;
  for (const SchemaFault& fault : Schema::Compile(json::parse(schema))->Check(json::parse(value))) {
    text += fmt::format("{}: {}\n", fault.pointer, fault.message);
  }
  return Abbreviated(text);
}

TEST(SecretsTest, FollowsEveryKeywordThatAppliesASchema) {
  for (
      const char* schema : {
          R"({"allOf": [{}, {"properties": {"a": {"writeOnly": true}}}]})",
          R"({"properties": {"a": {"anyOf": [{"type": "null"}, {"writeOnly": true}]}}})",
          R"({"oneOf": [{"properties": {"a": {"writeOnly": true}}}, {}]})",
          R"({"if": false, "then": {"properties": {"a": {"writeOnly": true}}}})",
          R"({"dependentSchemas": {"c": {"properties": {"a": {"writeOnly": true}}}}})",
          R"({"patternProperties": {"^a": {"writeOnly": true}}})",
          R"({"properties": {"b": {}}, "additionalProperties": {"writeOnly": true}})",
          R"({"allOf": [{"properties": {"b": {}}}], "unevaluatedProperties": {"writeOnly": true}})",
          R"({"properties": {"a": {"$dynamicRef": "#s"}},
               "$defs": {"s": {"$dynamicAnchor": "s", "writeOnly": true}}})",
          R"({"$schema": "http://json-schema.org/draft-04/schema#", "definitions": {"s": {}},
               "properties": {"a": {"$ref": "#/definitions/s", "writeOnly": true}}})",
          R"({"properties": {"a": {"write\u004fnly": true}, "b": {"writeOnly": false}}})",
      }) {
    EXPECT_EQ(Abbreviated(SecretsOf(schema).MaskValue({{"a", 1}, {"b", 2}}).dump()),
              R"({"a":"X","b":2})")
        << schema;
  }
  const Secrets tuple = SecretsOf(R"({"prefixItems": [{}], "items": {"writeOnly": true}})");
  EXPECT_EQ(Abbreviated(tuple.MaskValue({1, 2, 3}).dump()), R"([1,"X","X"])");
}

TEST(SecretsTest, FindsOnlySecretsThatAreSet) {
  const Secrets secrets = SecretsOf(kSecretsSchema);
  EXPECT_TRUE(secrets.FoundIn(json::parse(R"({"users": [{}, {"key": 0}]})")));
  EXPECT_FALSE(secrets.FoundIn(json::parse(R"({"pin": "", "vault": null, "db": {"user": "a"}})")));
  EXPECT_TRUE(secrets.Covers("/users/-/key") && secrets.Covers("/vault/a/b"));
  EXPECT_FALSE(secrets.Covers("/users/0") || secrets.Covers(""));
  EXPECT_TRUE(SecretsOf(R"({"properties": {"writeOnly": {"type": "boolean"}}})").empty());
  EXPECT_EQ(Secrets().MaskText("app", "{ not JSON", ""), "{ not JSON");
}

TEST(SecretsTest, MasksJson) {
  EXPECT_EQ(
      MaskedIn("json", R"({"p\u0069n": "a\"}", "users": [{"key": 1, "n": 2}], "vault": null})"),
      R"({"p\u0069n": X, "users": [{"key": X, "n": 2}], "vault": null})");
  EXPECT_EQ(MaskedIn("jsonc", "// a\n{\"vault\": {\n  \"k\": [1], // b\n}, \"n\": 1,}"),
            "// a\n{\"vault\": X\n  X\nX, \"n\": 1,}");
  EXPECT_EQ(MaskedIn("", "\xef\xbb\xbf{\r\n\"pin\": 1\r\n}"), "{\r\n\"pin\": X\r\n}");
}

TEST(SecretsTest, MasksYaml) {
  EXPECT_EQ(MaskedIn("yaml", "é: 1\npin: |\n  one\n\n  two\nn: 1\ndb: {password: 'é', u: a} # c\n"),
            "é: 1\npin: X\n  X\n\n  X\nn: 1\ndb: {password: X, u: a} # c\n");
  EXPECT_EQ(MaskedIn("yaml", "vault:\n  a: 1\n  # b\n  c:\n  - d\nusers:\n- key: a\n    b\n"),
            "vault:\n  X\n  X\n  X\n  X\nusers:\n- key: X\n    X\n");
  EXPECT_EQ(MaskedIn("yaml", "pin: 1\n---\nspring.profiles: prod\ndb.password: !!str 2\n"),
            "pin: X\n---\nspring.profiles: prod\ndb.password: X\n");
}

TEST(SecretsTest, MasksTheAnchorsOfYamlAliases) {
  EXPECT_EQ(MaskedIn("yaml", "a: &a one\nb: &b two\nc: &c 3\npin: *a\nvault: {k: *b}\nd: *c\n"),
            "a: &a X\nb: &b X\nc: &c 3\npin: *a\nvault: X\nd: *c\n");
  EXPECT_EQ(MaskedIn("yaml", "a: &a {password: one, u: v}\ndb:\n  <<: [*a]\n  password: two\n"),
            "a: &a {password: X, u: v}\ndb:\n  <<: [*a]\n  password: X\n");
  const json base = {{"a", "one"}, {"pin", "one"}};
  const json merged = {{"a", "one"}, {"b", "two"}, {"c", "three"}, {"pin", "two"}};
  EXPECT_EQ(Abbreviated(SecretsOf(kSecretsSchema).MaskValue(merged, {base}).dump()),
            R"({"a":"X","b":"X","c":"three","pin":"X"})");
}

TEST(SecretsTest, BoundsTheAliasesThatAMergeOverrides) {
  const Secrets secrets = SecretsOf(
      R"({"properties": {"pin": {"writeOnly": true}}, "additionalProperties": {"$ref": "#"}})");
  EXPECT_THAT(secrets.MaskText("app", "pin: 1\na: 1\n<<: {a: &a {b: *a}}\n", "yaml"),
              ::testing::StartsWith(std::string(kSecretMask)));
}

TEST(SecretsTest, MasksToml) {
  EXPECT_EQ(MaskedIn("toml",
                     "\"p\\u0069n\" = \"\"\"\na\n\"\"\" # c\ndb = {password = 1979-05-27 "
                     "07:32:00 , u = 'a'}\nvault.a = 1\n"),
            "\"p\\u0069n\" = X\nX\nX # c\ndb = {password = X , u = 'a'}\nvault.X\n");
  EXPECT_EQ(MaskedIn("toml",
                     "[[users]]\nkey = 1\n[[ users ]]\nn = [2, # c\n]\n[users.key]\na = 1\n"
                     "[vault.b]\n# d\nc = 2\n[db]\nu = 1"),
            "[[users]]\nkey = X\n[[ users ]]\nn = [2, # c\n]\n[users.key]\nX\n"
            "[vault.X]\nX\nX\n[db]\nu = 1");
}

TEST(SecretsTest, MasksPropertiesAndEnv) {
  EXPECT_EQ(
      MaskedIn("properties", "pin=a\\\n  b\npin : c\ndb.password d\nusers[0].key=e\ndb.u=f\n"),
      "pin=X\n  X\npin : X\ndb.password X\nusers[0].key=X\ndb.u=f\n");
  EXPECT_EQ(MaskedIn("env", "export pin=\"a\nb\" # c\nvault=d#e\nn=1\n"),
            "export pin=X\nX # c\nvault=X\nn=1\n");
}

TEST(SecretsTest, MasksAllOfWhatCannotBeExamined) {
  const std::string all = "X (the text cannot be parsed, so all of it is masked)\n";
  for (const char* format : {"json", "jsonc", "yaml", "toml", "env", "text", "future"}) {
    EXPECT_EQ(MaskedIn(format, "pin = \"a\n[: b: c"), all) << format;
  }
  EXPECT_EQ(MaskedIn("properties", "pin=\\uz"), all);
  for (const char* schema : {R"({"writeOnly": true})", R"({"items": {"writeOnly": true)"}) {
    EXPECT_EQ(Abbreviated(SecretsOf(schema).MaskText("app", "a\nb\n", "text")), "X\nX\n");
  }
}

TEST(SecretsTest, MarksTheSecretsThatHaveChanged) {
  EXPECT_EQ(MaskedAfter("json", R"({"pin":1,"vault":2,"n":3})", R"({"pin":1,"vault":5,"n":4})"),
            R"({"pin":X,"vault":C,"n":4})");
  EXPECT_EQ(MaskedAfter("yaml", "users: [key: a, key: b]", "users: [key: b, key: a]"),
            "users: [key: C, key: C]");
  EXPECT_EQ(MaskedAfter("yaml", "pin: |\n a\n b\n", "pin: |\n a\n c\n"), "pin: C\n X\n X\n");
  EXPECT_EQ(MaskedAfter("toml", "[vault]\na=1\nb=1\n", "[vault]\na=1\nc=1\n"), "[vault]\nX\nC\n");
  EXPECT_EQ(MaskedAfter("env", "pin=a\npin=b\n", "pin=c\npin=b\n"), "pin=C\npin=X\n");
  EXPECT_THAT(MaskedAfter("json", "{a", "{b"), ::testing::StartsWith("C ("));
  EXPECT_THAT(MaskedAfter("env", "pin=a\r", "pin=a\n"), ::testing::HasSubstr("line endings"));
}

TEST(SecretsTest, ValidationErrorsQuoteNoSecret) {
  constexpr char kSchema[] = R"({"properties": {
      "a": {"allOf": [{"pattern": "^x"}, {"writeOnly": true}]}, "b": {"enum": [1]},
      "c": {"writeOnly": true, "minLength": 9}, "d": {"writeOnly": true, "type": "string"},
      "e": {"writeOnly": true, "properties": {"k": {"maximum": 1}}, "additionalProperties": false},
      "f": {"type": "object"}, "g": {"maximum": 1}}})";
  EXPECT_EQ(FaultsWithSecrets(kSchema, R"({"a": "one", "b": "one", "c": "two", "d": 3, "g": 2,
                                           "e": {"k": 4, "token": 1}, "f": "password:five"})"),
            "/a: must match the pattern \"^x\", but is X\n"
            "/b: must be 1, but is X\n"
            "/c: must have at least 9 characters, but has fewer\n"
            "/d: must be a string, but is an integer\n"
            "/e/k: must be at most 1, but is X\n"
            "/e/X: the key X is not known here\n"
            "/f: must be an object, but is a string\n"
            "/g: must be at most 1, but is 2\n");
  const auto shown = Schema::Compile(json::parse(kSchema))->ShowingSecrets().Check({{"d", 3}});
  EXPECT_EQ(shown.at(0).message, "must be a string, but is 3");
}

TEST(SecretsTest, MasksCopiesInOtherMessages) {
  const json value = {{"pin", "ab"}, {"vault", {"line one\nline two", 123456}}, {"n", "public"}};
  EXPECT_EQ(
      Abbreviated(
          SecretsOf(kSecretsSchema).MaskCopies("about \"ab\": public, line two, 123456", value)),
      "about X: public, X, X");
}

TEST(SecretsTest, WarnsOfAMarkWithoutEffect) {
  EXPECT_THAT(WarningsOfSchema({{"writeOnly", "true"}}).at(0).message,
              ::testing::HasSubstr("masks nothing"));
  EXPECT_THAT(WarningsOfSchema({{"writeonly", true}}).at(0).message,
              ::testing::HasSubstr("do you mean \"writeOnly\"?"));
}

// A random typo either breaks the syntax, or moves the secret, or leaves it where it is masked.
TEST(SecretsTest, NoTypoRevealsASecretInItsPlace) {
  const std::map<std::string, std::string> samples = {
      {"jsonc", "{\"db\": {\"password\": \"QZaQZ\"}, // c\n\"vault\": [\"QZbQZ\", {}], \"n\": 1}"},
      {"yaml", "a: &a QZcQZ\ndb:\n  password: *a\npin: >\n  QZdQZ\nusers:\n- {key: \"QZaQZ\"}\n"},
      {"toml", "pin = '''\nQZbQZ'''\ndb = {password = \"QZcQZ\"}\n[[users]]\nkey = ['QZdQZ']\n"},
      {"properties", "pin = a\\\n QZaQZ\nvault:QZbQZ\\u0041\n"},
      {"env", "pin=\"a\nQZcQZ\"\nexport vault=QZdQZ # c\n"}};
  constexpr std::string_view kTypos = "\"'\\\n\t {}[]:,=#&*!|>-.0u";
  const Secrets secrets = SecretsOf(kSecretsSchema);
  const auto reveals = [](std::string_view text) {
    return text.find("QZ") != std::string_view::npos;
  };
  std::mt19937 random(1);
  for (const auto& [format, sample] : samples) {
    int examined = 0;
    for (int round = 0; round < 600; ++round) {
      std::string text = sample;
      const std::size_t at = random() % text.size();
      const std::size_t removed = random() % 2;
      text.replace(at, removed, 1, kTypos[random() % kTypos.size()]);
      const std::string masked = secrets.MaskText("app", text, format);
      const absl::StatusOr<Document> document = ParseDocument("app", text, format);
      if (!document.ok()) {
        const std::string error = secrets.MaskSyntaxError(std::string(document.status().message()));
        EXPECT_FALSE(reveals(masked + error)) << text << "\n" << error;
        continue;
      }
      const std::string value = document->value.dump();
      const std::string masked_value = secrets.MaskValue(document->value).dump();
      for (const char* secret : {"QZaQZ", "QZbQZ", "QZcQZ", "QZdQZ"}) {
        if (value.find(secret) == std::string::npos) continue;
        if (masked_value.find(secret) != std::string::npos) continue;
        EXPECT_EQ(masked.find(secret), std::string::npos) << text << "\n" << masked;
        ++examined;
      }
    }
    EXPECT_GT(examined, 50) << format;
  }
}

}  // namespace
}  // namespace conclave::config
