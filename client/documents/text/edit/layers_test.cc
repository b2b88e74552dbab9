// Layers change a document's text only where they change its value. The end-to-end test
// config_layers gives random results to other parsers.
#include "client/documents/text/edit/layers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/text.h"
#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

struct LayerExample {
  std::string document;
  std::string layer;
  std::string result;
  std::string warning = {};  // a part of the only one
};

void ExpectLayered(const std::string& format, const std::vector<LayerExample>& examples) {
  for (const LayerExample& example : examples) {
    SCOPED_TRACE(example.document.substr(0, 200) + "\nwith\n" + example.layer.substr(0, 200));
    const absl::StatusOr<LayeredText> result =
        ApplyLayers("a.yaml", example.document, format, {{"prod", example.layer}});
    EXPECT_TRUE(result.ok()) << result.status();
    if (!result.ok()) continue;
    EXPECT_EQ(result->text, example.result);
    if (example.warning.empty()) {
      EXPECT_THAT(result->warnings, testing::IsEmpty());
    } else {
      EXPECT_THAT(result->warnings, testing::ElementsAre(testing::HasSubstr(example.warning)));
    }
  }
}

TEST(LayersTest, YamlKeepsUntouchedText) {
  ExpectLayered(
      "yaml",
      {{"# a\nport: 80 # b\ndebug: no\n\n404:   0.00001\n", "port: 81",
        "# a\nport: 81 # b\ndebug: no\n\n404:   0.00001\n"},
       {"---\na:   'x'\n...\n", "{}", "---\na:   'x'\n...\n"},
       {"\xef\xbb\xbfz: 1\r\nb: 2\r\n", "c: 3\n", "\xef\xbb\xbfz: 1\r\nb: 2\r\nc: 3\r\n"},
       {"m:\n    z: 1\n# end\n", "m: {b: 2}", "m:\n    z: 1\n    b: 2\n# end\n"},
       {"a: 1\n# b\nb:\n- 2\nc: 3\n", "{a: null, b: null}", "# b\nc: 3\n"},
       {"m: # c\n  a: 1\n", "m: {a: null}", "m: {} # c\n"},
       {"m: {a: 1,  b: no, c: 3}\n", "m:\n  a: ~\n  d: x, y\n", "m: {b: no, c: 3, d: \"x, y\"}\n"},
       {"{\"b\": 1, \"a\": 2}", "{\"a\": \"\\ud834\\udd1e\"}", "{\"b\": 1, \"a\": \"𝄞\"}"},
       {"a: |\n  x", "b: 1", "a: \"x\"\nb: 1\n"},
       {"a: 1\n? b\n: no\n", "c: on", "a: 1\nb: no\nc: on\n", "no comments"}});
}

TEST(LayersTest, YamlKeepsTheSpellingOfLayers) {
  ExpectLayered("yaml",
                {{"a: 'x'\nb: 1\n", "a: no\nb: 'no'\n404: 1e3", "a: no\nb: 'no'\n404: 1e3\n"},
                 {"a: 1 # c\n", "a: |\n    x\n    y\n", "a: | # c\n  x\n  y\n"},
                 {"a: 1\n", "a:\n  z: [on]\n  n: null\n  b:\n  - k: 1\n    j: null\n",
                  "a:\n  z: [on]\n  b:\n    - k: 1\n      j: null\n"},
                 {"a: &x 1\nb: *x\n", "c: &x 2\nd: *x", "a: &x 1\nb: *x\nc: 2\nd: 2\n"},
                 {"a: 1\n", "- no", "- no\n"}});
}

TEST(LayersTest, YamlAliasesKeepTheirValue) {
  const std::string shared = "a: &a\n  x: no\n  y: 2\n";
  ExpectLayered(
      "yaml",
      {{shared + "b: *a\n", "a: {y: 3}", "a: &a\n  x: no\n  y: 3\nb:\n  x: no\n  y: 2\n"},
       {shared + "b: *a\n", "b: {y: 3}", shared + "b:\n  x: no\n  y: 3\n"},
       {shared + "b: [*a]\n", "a: null", "b: [{x: no, y: 2}]\n"},
       {shared + "b:\n  <<: *a\n", "b: {y: 3}", shared + "b:\n  <<: *a\n  y: 3\n"},
       {shared + "b:\n  <<: *a\n  y: 3\n", "b: {y: null}", shared + "b:\n  <<:\n    x: no\n"}});
}

TEST(LayersTest, ProfilesAndLayersWinOverDottedKeys) {
  const std::string prod = "---\nspring.config.activate.on-profile: prod\n";
  ExpectLayered(
      "yaml",
      {{"a: no # c\n---\nspring.profiles: dev\na: 2\n" + prod + "b: on\n", "{}",
        "a: no # c\nb: on\n---\nspring.profiles: dev\na: 2\n"},
       {"spring.profiles: dev\n" + prod + "b: on\n", "{}",
        "---\nb: on\n---\nspring.profiles: dev\n"},
       {"s.port: 1\n" + prod + "s:\n  port: 2\n", "{}", "s.port: 1\ns:\n  port: 2\n", "has both"},
       {"s:\n  host: h # c\ns.port: 1\n", "s: {port: 2}",
        "s.port: 1\ns:\n  host: h # c\n  port: 2\n", "\"/s.port\" and \"/s/port\""},
       {"s.list: [1, 2]\nb: 1\n", "s: {list: [3]}", "b: 1\ns: {list: [3]}\n", "leaves out"},
       {"s.port: 1\ns: {port: 2}\n", "b: 1", "s.port: 1\ns: {port: 2}\nb: 1\n"}});
}

std::string On(const std::string& condition) {
  return "---\nspring.config.activate.on-profile: '" + condition + "'\n";
}

TEST(LayersTest, KeepsTheProfilesThatNoLayerSelects) {
  for (const char* condition : {"dev", "!dev", "dev & eu"}) {
    const std::string kept = On(condition) + "b:  no # c\n";
    ExpectLayered("yaml",
                  {{"a: 1\n" + kept, "a: 2", "a: 2\n" + kept},
                   {"a: 1", "a: 2\n" + kept, "a: 2\n" + kept},
                   {"%YAML 1.2\n" + kept + "---\na: |\n x", "{}", "---\na: \"x\"\n" + kept}});
  }
  ExpectLayered("yaml",
                {{"a: 1\n" + On("!prod") + "b: 2\n" + On("default") + "c: 3\n", "{}", "a: 1\n"},
                 {"a: 1\n" + On("default, prod") + "a: 2\n", "{}", "a: 2\n"},
                 {"a: 1\n" + On("default"), "{}", "a: 1\n" + On("default"), "\"default\""}});
  ExpectLayered("properties", {{"a=1\n# c\n!---\nspring.profiles=dev\n# d\nb=2", "a=2",
                                "a=2\n# c\n!---\nspring.profiles=dev\n# d\nb=2"},
                               {"spring.profiles=dev\na=1\\", "#---\nspring.profiles=eu\n",
                                "#---\nspring.profiles=dev\na=1\\\n\n#---\nspring.profiles=eu\n"}});
}

TEST(LayersTest, ALayerThatSelectsAProfileReplacesTheActiveOnes) {
  const std::string active = "spring.profiles.active: dev\n";
  const std::string dev = On("dev") + "drop: true\n";
  const std::string document = active + dev + On("prod") + "a: 1\n";
  ExpectLayered("yaml", {{document, "{}", active + "a: 1\n", "leaves out the profiles"},
                         {document, active, active + "a: 1\n" + dev, "the profile \"dev\""}});
}

TEST(LayersTest, WarnsAboutMixedConditionsAndImports) {
  const std::string both = "a: 1\n" + On("prod & eu") + "a: 2\n";
  ExpectLayered("yaml", {{both, "{}", both, "names both"},
                         {"a: 1\n" + On("prod & !eu") + "a: 2\n", "{}", "a: 2\n", "names both"},
                         {"a: 1\n" + On("eu & !prod") + "a: 2\n", "{}", "a: 1\n"},
                         {"spring.config.import: a\n", "spring.config.import: b",
                          "spring.config.import: b\n", "only the last"}});
}

TEST(LayersTest, LayersWinOverKeptProfiles) {
  const std::string dev = On("dev");
  ExpectLayered(
      "yaml", {{"a: 1\n" + dev + "s:\n  max-size: &x 2\nb: *x\n", "s.maxSize: 3",
                "a: 1\ns.maxSize: 3\n" + dev + "b: 2\n"},
               {"a: 1\n" + dev + "spring.b: 2\nc: 3\n", "spring: null", "a: 1\n" + dev + "c: 3\n"},
               {"a: 1\n" + dev + "a.b: 2\n", "a: 3", "a: 3\n" + dev + "a.b: 2\n"}});
  ExpectLayered("properties",
                {{"#---\nspring.profiles=dev\nl[0]=1\nl[1]=2\nm[a]=3\n", "l=4\nm[b]=5",
                  "l=4\nm[b]=5\n#---\nspring.profiles=dev\nm[a]=3\n"}});
}

TEST(LayersTest, WarnsWhereSpringMergesInAnotherWay) {
  const std::string group = "spring.profiles.group.prod: [db, other]\n" + On("db");
  const std::string active = "spring.profiles.active: ${PROFILE:dev}\n" + On("dev");
  ExpectLayered(
      "yaml", {{"a-b: 1\n" + On("prod") + "aB: 2\n", "{}", "a-b: 1\naB: 2\n", R"("a-b" and "aB")"},
               {"a-b: 1\nc: 1\n", "{a-b: null, aB: 2}", "c: 1\naB: 2\n"},
               {"a: 1\nA: 2\n", "b: 3", "a: 1\nA: 2\nb: 3\n"},
               {group, "{}", group, "the profile \"db\""},
               {active, "{}", active, "the profile \"dev\""}});
  ExpectLayered("properties",
                {{"l[0]=1\nl[1]=2\n", "l[0]=3", "l[0]=3\nl[1]=2\n", "keeps \"l[1]\""},
                 {"l=1,2\n", "l[0]=3", "l=1,2\nl[0]=3\n", "whole list"},
                 {"l[0]=1\nl[1]=2\n#---\nl[0]=3\n", "l[0]=4\nl[1]=5",
                  "l[0]=1\nl[1]=2\n#---\nl[0]=4\nl[1]=5\n"},
                 {"l[0]=1\n#---\na=1\n", "l[0]=2\nl[1]=3", "l[0]=2\nl[1]=3\n#---\na=1\n"}});
}

TEST(LayersTest, EnvVariablesFollowThoseThatTheyUse) {
  const std::string uses = "export URL=${HOST}\nPING=$URL/ping\n";
  const std::string layer = "DOMAIN=eu\nHOST=db.${DOMAIN}\n";
  ExpectLayered("env", {{"HOST=a\n" + uses, layer, "HOST=a\n" + uses + layer + uses},
                        {"A=1\nB=$A\n", "A=$B/x", "A=1\nB=$A\nA=$B/x\n", "\"B\" uses"},
                        {"P=$P:$A\n", "A=1", "P=$P:$A\nA=1\n", "\"P\" uses"},
                        {"T=1\nB=$T$A\nT=2\n", "A=1", "T=1\nB=$T$A\nT=2\nA=1\n", "\"B\" uses"}});
}

TEST(LayersTest, UnrecordedYamlKeepsItsValue) {
  ExpectLayered("",
                {{"spring.profiles: dev\na: no\n", "b: 1", "spring.profiles: dev\na: no\nb: 1\n"},
                 {"a: &x.y 0.00001\n", "{}", "{\n  \"a\": 1.0e-05\n}\n", "is JSON"}});
}

TEST(LayersTest, TomlKeepsUntouchedText) {
  ExpectLayered("toml",
                {{"z = 0x1F\n\n[db] # a\nport = 1 # b\n\n[log]\n",
                  "n = 1_0\n[db]\nport = 2\nday = 2026-01-02",
                  "z = 0x1F\nn = 1_0\n\n[db] # a\nport = 2 # b\nday = 2026-01-02\n\n[log]\n"},
                 {"a.b = 1\nc = {d = 1e3}\n", "[a]\ne = 2\n[c]\nf = 3\n[g]\nh = 4\n",
                  "a.b = 1\nc = { d = 1e3, f = 3 }\na.e = 2\n\n[g]\nh = 4\n"},
                 {"[a.b]\nc = 1\n", "a.d = 2", "[a.b]\nc = 1\n\n[a]\nd = 2\n"},
                 {"[[s]]\na = 1\n[[s]]\na = 2\n[t]\n", "[[s]]\na = 3", "[[s]]\na = 3\n[t]\n"},
                 {"[a]\nb = 1\n[c]\n", "a = 2", "a = 2\n[c]\n"}});
}

TEST(LayersTest, PropertiesAndEnvKeepUntouchedText) {
  ExpectLayered("properties",
                {{"# c\nz : 1\nb\nc x\n", "c==3\nb=2\nz=M\\u00fc\nn = 4",
                  "# c\nz : M\\u00fc\nb=2\nc \\=3\nn = 4\n"},
                 {"a=1\\", "b=2\\", "a=1\\\n\nb=2\\\n\n"},
                 {"a=1\n#---\nspring.profiles=dev\na=2\n#---\nspring.profiles=prod\na=3\n", "b=4",
                  "a=1\n#---\na=3\nb=4\n#---\nspring.profiles=dev\n"}});
  ExpectLayered("env", {{"export A=\"1\" # c\nB=2", "A='$x'\nC=\"a\\$\"",
                         "export A='$x' # c\nB=2\nC=\"a\\$\"\n"},
                        {"A= 1\nB=\"2\"# c\nC=3 # d\n", "A=#\nB=x\nC=", "A=#\nB=x # c\nC='' # d\n"},
                        {"URL=a\n", "HOST=h\nURL=${HOST}/b", "URL=a\nHOST=h\nURL=${HOST}/b\n"}});
}

// Parsing the text again for each key would take hours here.
TEST(LayersTest, AppliesLargeLayersToLargeDocuments) {
  for (const std::string format : {"yaml", "toml", "properties", "env"}) {
    const std::string separator = format == "yaml" ? ": " : "=";
    LayerExample example;
    for (int i = 0; i < 10'000; ++i) {
      const std::string key = "k" + std::to_string(i) + separator;
      example.document += key + "1\n";
      example.layer += key + "2\n";
    }
    example.result = example.layer;
    ExpectLayered(format, {example});
  }
}

TEST(LayersTest, BoundsTheResult) {
  const std::string name(100'000, 'n');
  std::string layer = "[" + name + "]\n";
  for (int i = 0; i < 1'000; ++i) layer += "k" + std::to_string(i) + "=1\n";
  EXPECT_THAT(
      std::string(MessageOf(ApplyLayers("a", name + ".a=1", "toml", {{"eu", layer}}).status())),
      testing::HasSubstr("more than 16777216 bytes"));
  // The reader never expands the overridden x, which contains itself.
  ExpectLayered("yaml", {{"a: &a {x: 1, <<: {x: [*a, *a]}}\nb: *a\n", "a: 2",
                          "{\n  \"a\": 2,\n  \"b\": {\n    \"x\": 1\n  }\n}\n", "is JSON"}});
}

TEST(LayersTest, JsonForYamlReadersKeepsNumbersAndCharacters) {
  EXPECT_EQ(
      JsonForYamlReaders({{"1e-05", 1e-5}, {"b", {true, "\u0085 \"é", -1e30}}}),
      "{\n  \"1e-05\": 1.0e-05,\n  \"b\": [\n    true,\n    \"\\u0085 \\\"é\",\n    -1.0e+30\n"
      "  ]\n}\n");
}

TEST(LayersTest, Latin1PropertiesNeedNoEncoding) {
  const std::string text = TextOfFile("# \xfc\n\xfc=\\\xfc\\\\\xfc\n", "properties").value_or("");
  EXPECT_EQ(text, "# ü\n\\u00fc=\\u00fc\\\\\\u00fc\n");
  EXPECT_EQ(PropertiesEncodingWarning(text), "");
  EXPECT_THAT(PropertiesEncodingWarning("a=ü"), testing::HasSubstr("Latin-1"));
}

}  // namespace
}  // namespace conclave::config
