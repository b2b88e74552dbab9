// The content of rendered files, with and without a template.
#include "client/ctl/render/content.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/ctl/render/template.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;
using testing::HasSubstr;

std::string TextOrError(const absl::StatusOr<std::string>& result) {
  return result.ok() ? *result : "error " + std::string(result.status().message());
}

std::string Rendered(const std::string& text) {
  const json value = json::parse(R"({"s": "<a&b> $(x) {{s}}", "n": 8080, "f": 0.5, "on": true,
      "off": false, "none": null, "empty": "", "list": [1, 2], "no": [], "a.b": {"c": 1},
      "pools": {"x": {"port": 1, "tags": ["t"]}, "y": {"port": 2, "tags": []}}})");
  const absl::StatusOr<Template> parsed = Template::Parse("t", text);
  if (!parsed.ok()) return TextOrError(parsed.status());
  return TextOrError(parsed->Render(value));
}

TEST(TemplateTest, PrintsValuesWithoutEscapes) {
  EXPECT_EQ(Rendered("{{s}}|{{{s}}}"), "<a&b> $(x) {{s}}|<a&b> $(x) {{s}}");
  EXPECT_EQ(Rendered("{{n}} {{f}} {{on}} {{off}} {{pools.x.port}} {{a.b.c}}"),
            "8080 0.5 true false 1 1");
  EXPECT_EQ(Rendered("{{list.@json}} {{empty.@json}} {{#a.b}}{{@json}}{{/a.b}}"),
            R"([1,2] "" {"c":1})");
  EXPECT_EQ(Rendered("{{=<% %>=}}\n{{<%n%>}}"), "{{8080}}");
}

TEST(TemplateTest, LoopsOverListsAndEntries) {
  EXPECT_EQ(Rendered("{{#list}}{{.}}{{^@last}},{{/@last}}{{/list}}"), "1,2");
  EXPECT_EQ(Rendered("{{#pools.@entries}}{{@key}}={{port}}/{{n}}{{#tags}} {{@key}}:{{.}}{{/tags}};"
                     "{{/pools.@entries}}"),
            "x=1/8080 x:t;y=2/8080;");
  EXPECT_EQ(Rendered("{{#off}}a{{/off}}{{#gone}}b{{/gone}}{{^no}}c{{/no}}{{^on}}d{{/on}}"), "c");
}

TEST(TemplateTest, DropsLinesThatHoldOnlyASectionOrAComment) {
  EXPECT_EQ(
      Rendered(
          "a\n  {{#list}}\n  {{.}}\n  {{/list}}\n{{! c }}\n{{#no}}\nx\n{{/no}}\n\n{{empty}}\nb\n"),
      "a\n  1\n  2\n\n\nb\n");
}

TEST(TemplateTest, ReportsErrorsWithTheirLine) {
  EXPECT_EQ(Rendered("\n{{prot}}"), "error t:2: {{prot}} is not in the configuration");
  for (const char* text : {"{{none}}", "{{list}}", "{{pools}}", "{{pools.z}}", "{{>other}}", "{{}}",
                           "{{#gone.@entries}}{{/gone.@entries}}", "{{#n.@entries}}{{/n.@entries}}",
                           "{{#list}}", "{{/list}}", "{{n", "{{"}) {
    EXPECT_THAT(Rendered(text), HasSubstr("error t:1: ")) << text;
  }
}

TEST(TemplateTest, LimitsTheOutput) {
  const json value{{"list", std::vector<int>(100)}, {"s", std::string(1 << 20, 'x')}};
  EXPECT_THAT(TextOrError(Template::Parse("t", "{{#list}}{{s}}{{/list}}")->Render(value)),
              HasSubstr("exceeds 64 MiB"));
}

TEST(ContentTest, SuitsTheTarget) {
  const std::string as_json = "{\n  \"a\": 1\n}\n";
  config::Texts texts{.name = "app", .document = "a = 1 # one\n", .format = "toml"};
  const auto content = [&](const char* path) {
    return TextOrError(ContentFor(path, texts, {{"a", 1}}));
  };
  for (const char* path : {"app.toml", "app", "app.conf", "a.json/b"}) {
    EXPECT_EQ(content(path), texts.document) << path;
  }
  EXPECT_EQ(content("a@b/app.JSON"), as_json);
  EXPECT_THAT(content(".env"), HasSubstr("error cannot write a toml document as env"));
  texts.layers = {{"eu", "a = 0x1"}};
  EXPECT_EQ(content("app.yaml"), as_json);
  EXPECT_EQ(content("app.toml"), "a = 0x1 # one\n");
  EXPECT_EQ(content("app"), "a = 0x1 # one\n");
  texts.format = "";
  EXPECT_EQ(content("app"), as_json);
  texts.format = "text";
  EXPECT_EQ(TextOrError(ContentFor("app.json", texts, "x\r\n")), "x\r\n");
}

TEST(ContentTest, JsonKeepsTheOrderOfKeys) {
  const auto expect = [](const char* format, const char* document, const char* layer,
                         const char* result) {
    const config::Texts texts{.document = document, .layers = {{"eu", layer}}, .format = format};
    EXPECT_EQ(TextOrError(ContentFor("a.json", texts, json::parse(result))),
              nlohmann::ordered_json::parse(result).dump(2) + "\n");
  };
  expect("json", R"({"z": {"y": 1, "x": 2, "": 3}, "l": [{"a": 1, "b": 2}]})",
         R"({"c": {}, "l": [{"b": 1, "a": 2}, []], "z": {"a": 4, "x": null}})",
         R"({"z": {"y": 1, "": 3, "a": 4}, "l": [{"b": 1, "a": 2}, []], "c": {}})");
  expect("yaml", "z: 1\n---\nspring.profiles: eu\ny: 2\n", "a: 3", R"({"z": 1, "y": 2, "a": 3})");
  expect("toml", "z = {y = 1, x = 2}\n[c.d]\n[b]", "a = 3",
         R"({"z": {"y": 1, "x": 2}, "c": {"d": {}}, "b": {}, "a": 3})");
  expect("env", "Z=1\nY=2\nZ=3", "A=4", R"({"Z": "3", "Y": "2", "A": "4"})");
}

TEST(ContentTest, WarnsIfALayerLosesTheSettingsOfAnIniFile) {
  const auto warnings = [](const char* document, const char* layer) {
    const config::Texts texts{.document = document, .layers = {{"eu", layer}}, .format = "text"};
    std::vector<std::string> found;
    EXPECT_EQ(TextOrError(ContentFor("my.cnf", texts, layer, &found)), layer);
    return found;
  };
  const char* const ini = "; c\r\n[db]\r\nhost = a\r\nport = 1\r\n";
  EXPECT_THAT(warnings(ini, "[db]\nport=2"), testing::ElementsAre(HasSubstr("the whole file")));
  EXPECT_THAT(warnings(ini, "[db]\nport=2\nhost=b"), testing::IsEmpty());
  EXPECT_THAT(warnings("listen 80;", "listen 81;"), testing::IsEmpty());
}

}  // namespace
}  // namespace conclave::ctl
