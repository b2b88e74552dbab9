// Conditions, filters, warnings and limits of templates.
#include "client/ctl/render/template.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

namespace conclave::ctl {
namespace {

using nlohmann::json;
using testing::HasSubstr;

std::string Expand(const std::string& text, std::vector<std::string>* warnings = nullptr) {
  json value = json::parse(R"({"debug": "false", "tls": "Yes", "port": "8080", "n": 3, "on": true,
      "env": "prod", "none": null, "empty": "", "list": [1, "b"], "no": [], "else": "E",
      "if x": true, "a|b": "pipe", "odd": "it's \"a\" <b>&\n/", "price": "$5", "doc": "{\"w\": [2]}",
      "flat": {"x/port": "1", "x/host": "h", "y/port": "2"}, "clash": {"x": "1", "x/y": "2"}})");
  value["binary"] = "\xff";
  const absl::StatusOr<Template> parsed = Template::Parse("t", text);
  const absl::StatusOr<std::string> result =
      parsed.ok() ? parsed->Render(value, {{"web", {{{"id", "w1"}}}}}, warnings) : parsed.status();
  return result.ok() ? *result : "error " + std::string(result.status().message());
}

std::string Repeated(const std::string& text, int count) {
  std::string result;
  for (int i = 0; i < count; ++i) result += text;
  return result;
}

TEST(TemplateConditionTest, DecidesByValue) {
  for (const std::string condition : {"tls",
                                      "on",
                                      "n",
                                      "list",
                                      "env",
                                      "not debug",
                                      "not gone",
                                      R"(env == "prod")",
                                      R"(env!="dev")",
                                      "port == 8080",
                                      "port > 900",
                                      "n <= 3",
                                      "n >= 2.5",
                                      "debug == false",
                                      "list | length == 2",
                                      "gone or on",
                                      "on or gone and gone",
                                      "gone | default 1 < n",
                                      "not n == 4",
                                      "none != 0",
                                      "web"}) {
    EXPECT_EQ(Expand("{{#if " + condition + "}}y{{else}}n{{/if}}"), "y") << condition;
  }
  for (const std::string condition : {"debug", "gone", "none", "empty", "no", "0", "n < 3",
                                      "env == 1", "env == true", "gone and gone == 1"}) {
    EXPECT_EQ(Expand("{{#if " + condition + "}}y{{else}}n{{/if}}"), "n") << condition;
  }
}

TEST(TemplateConditionTest, TakesOneBranchAndDropsTheLinesOfItsTags) {
  EXPECT_EQ(Expand("a\n{{#if n == 1}}\nb\n  {{else if n == 3}}\n{{#if gone}}\nc\n{{else}}\n{{n}}\n"
                   "{{/if}}\n{{else}}\nd\n{{/if}}\ne\n"),
            "a\n3\ne\n");
  EXPECT_EQ(Expand("{{#list}}{{#if @index > 0}},{{/if}}{{@index}}={{.}}{{/list}}"), "0=1,1=b");
}

TEST(TemplateConditionTest, ReportsMistakes) {
  const std::pair<std::string, std::string> cases[] = {
      {"{{#if gone == 1}}{{/if}}", "compares gone, which is missing"},
      {"{{#if env > 1}}{{/if}}", "needs a number"},
      {"{{#if list == 1}}{{/if}}", "cannot compare a list"},
      {"{{#if n = 1}}{{/if}}", "has = in place of the end"},
      {"{{#if env == 'prod'}}{{/if}}", "double quotes"},
      {"{{#if env == \"prod}}{{/if}}", "double quotes"},
      {"{{#if n and}}{{/if}}", "lacks a name"},
      {"{{#if n}}{{else}}{{else}}{{/if}}", "follows the last"},
      {"{{#if n}}{{else n}}{{/if}}", "lacks the word if"},
      {"{{#if n}}", "Unclosed section"}};
  for (const auto& [text, message] : cases) {
    EXPECT_THAT(Expand(text), testing::AllOf(HasSubstr("error t:1: "), HasSubstr(message))) << text;
  }
}

TEST(TemplateConditionTest, KeysThatLookLikeTheNewSyntaxKeepTheirMeaning) {
  EXPECT_EQ(Expand("{{else}} {{a|b}} {{#if x}}{{else}}{{/if x}}{{#if}}no{{/if}}"), "E pipe E");
}

TEST(TemplateConditionTest, WarnsOnceOfASectionOnAStringThatSpellsFalse) {
  std::vector<std::string> warnings;
  EXPECT_EQ(Expand("{{#tls}}a{{/tls}}\n{{#list}}{{#debug}}b{{/debug}}{{/list}}", &warnings),
            "a\nbb");
  EXPECT_THAT(warnings, testing::ElementsAre(HasSubstr("t:2: {{debug}} is a string that spells")));
}

TEST(TemplateFilterTest, EscapesAndConverts) {
  const std::pair<std::string, std::string> cases[] = {
      {"{{odd | shell}}", "'it'\\''s \"a\" <b>&\n/'"},
      {"{{odd | json}}", R"("it's \"a\" <b>&\n/")"},
      {"{{odd | nginx}}", R"("it's \"a\" <b>&\n/")"},
      {"{{odd | xml}}", "it&#39;s &quot;a&quot; &lt;b&gt;&amp;\n/"},
      {"{{odd | url}}", "it%27s%20%22a%22%20%3Cb%3E%26%0A%2F"},
      {"{{env|base64}} {{n | shell}} {{\" a \" | trim}}", "cHJvZA== '3' a"},
      {R"({{gone | default "a|b"}} {{none | default 5}} {{n | default 5}})", "a|b 5 3"},
      {R"({{list | join ", " | json}})", R"("1, b")"},
      {R"({{#env | split "r"}}<{{.}}>{{/env}})", "<p><od>"},
      {"{{#doc | fromjson}}{{#w}}{{.}}{{/w}}{{/doc}}", "2"},
      {"{{#flat | tree}}{{#@entries}}{{@key}}:{{port}} {{/@entries}}{{/flat}}", "x:1 y:2 "},
      {"{{flat.x/host}} {{#web}}{{id}}{{/web}}", "h w1"}};
  for (const auto& [text, result] : cases) EXPECT_EQ(Expand(text), result) << text;
}

TEST(TemplateFilterTest, ReportsMistakes) {
  const std::pair<std::string, std::string> cases[] = {
      {"{{env | shel}}", "unknown filter \"shel\""},
      {"{{#doc | form}}x{{/doc}}", "unknown filter"},
      {"{{^doc|form}}x{{/doc}}", "unknown filter"},
      {"{{#gone | split}}x{{/gone}}", "lacks the argument"},
      {"{{gone | shell}}", "is not in the"},
      {"{{list | shell}}", "needs a string"},
      {"{{price | nginx}}", "cannot quote a $"},
      {"{{list | join}}", "lacks the argument"},
      {"{{env | fromjson}}", "needs valid JSON"},
      {"{{binary | json}}", "not UTF-8"},
      {"{{binary.@json}}", "not UTF-8"},
      {"{{#clash | tree}}{{/clash}}", "x/y"}};
  for (const auto& [text, message] : cases) {
    EXPECT_THAT(Expand(text), testing::AllOf(HasSubstr("error t:1: "), HasSubstr(message))) << text;
  }
  for (const char* text : {"{{#x|y}}x{{/x|y}}", "{{#no}}{{. | shel}}{{/no}}"}) {
    std::vector<std::string> warnings;
    EXPECT_EQ(Expand(text, &warnings), "");
    EXPECT_THAT(warnings, testing::ElementsAre(HasSubstr("unknown filter")));
  }
}

TEST(TemplateConditionTest, HandlesTheNewlineOfEcho) {
  EXPECT_EQ(Expand(R"({{#if not "false\n" and "on\r\n" == true and "80\n" == 80}}y{{/if}})"), "y");
  std::vector<std::string> warnings;
  EXPECT_EQ(Expand(R"({{#if env == "prod\n"}}y{{/if}})", &warnings), "");
  EXPECT_THAT(warnings, testing::ElementsAre(HasSubstr("use | trim")));
}

TEST(TemplateSyntaxTest, NamesGoSyntax) {
  for (const char* text :
       {R"({{getv "/a"}})", R"({{ key "a" | toUpper }})", "{{range services}}{{end}}",
        R"({{if exists "/a"}}{{else}}{{end}})", "{{- end}}", "{{$a := 1}}", "{{.Key}}",
        "{{base .Key}}", "{{/* a */}}"}) {
    EXPECT_THAT(Expand(text), testing::AllOf(HasSubstr("error t:1: "), HasSubstr("Go template")))
        << text;
  }
  for (const char* text : {"{{end}}", "{{first name}}", R"({{. | splt ","}})"}) {
    EXPECT_THAT(Expand(text), testing::Not(HasSubstr("Go template"))) << text;
  }
}

TEST(TemplateLimitTest, KeepsLineEndings) {
  EXPECT_EQ(Expand("a\r\n\r\n {{#on}}\r\n{{n}}\r\n{{/on}} \r\nb\rc\n"), "a\r\n\r\n3\r\nb\rc\n");
}

TEST(TemplateLimitTest, RefusesSizeDepthAndWork) {
  const auto nested = [](const std::string& name, int depth, const std::string& content) {
    return Repeated("{{#" + name + "}}", depth) + content + Repeated("{{/" + name + "}}", depth);
  };
  const std::string largest = Repeated("a b c d\n", 1 << 20);
  EXPECT_TRUE(Expand(largest) == largest);
  EXPECT_THAT(Expand(largest + "x"), HasSubstr("larger than 8 MiB"));
  EXPECT_EQ(Expand(nested("on", 100, "x")), "x");
  EXPECT_THAT(Expand(nested("on", 50'000, "x")), HasSubstr("more than 100 deep"));
  EXPECT_THAT(Expand(Repeated("{{n | json}}", 40'000)), HasSubstr("256 KiB"));
  // A long name takes many steps in little time.
  const std::string name(100'000, 'x');
  EXPECT_THAT(Expand(nested("list", 60, nested(name, 1, ""))), HasSubstr("20 million steps"));
  EXPECT_THAT(Expand(nested("list", 60, std::string(1 << 20, 'x'))), HasSubstr("64 MiB"));
}

}  // namespace
}  // namespace conclave::ctl
