#include "client/documents/check/candidate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::config {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr char kBaseYaml[] = "port: 1\ndb:\n  host: a\nlist: [1]\n";

Findings CheckYamlLayer(const std::string& layer, const ConfigTexts& stored = {}) {
  return CheckCandidate({.name = "app.yaml",
                         .documents = {{"app.yaml", kBaseYaml}, {"app.yaml@eu", layer}},
                         .stored = stored,
                         .format = "yaml"});
}

constexpr char kSecretPin[] = R"({"properties": {"pin": {"writeOnly": true, "pattern": "^x"}}})";

TEST(CandidateTest, QuotesSecretsOnlyOnRequest) {
  for (const char* text : {"pin: a4711\n", "pin: 04711\n"}) {
    for (const char* document : {"app", "app@eu"}) {
      Candidate candidate{
          .name = "app", .documents = {{"app", "{}"}}, .format = "yaml", .schema = kSecretPin};
      candidate.documents[document] = text;
      EXPECT_THAT(TextOf(CheckCandidate(candidate).faults),
                  AllOf(StartsWith(document), ::testing::Not(HasSubstr("4711"))));
      candidate.show_secrets = true;
      EXPECT_THAT(TextOf(CheckCandidate(candidate).faults), HasSubstr("4711"));
    }
  }
}

TEST(CandidateTest, RejectsACopiedMask) {
  Candidate candidate{.name = "app",
                      .documents = {{"app", "a=1\npin=x<masked secret, changed>\n"}},
                      .format = "env",
                      .schema = kSecretPin};
  EXPECT_THAT(TextOf(CheckCandidate(candidate).faults),
              StartsWith("app: line 2, column 6: this is the mask of a secret"));
  candidate.stored = candidate.documents;
  EXPECT_THAT(CheckCandidate(candidate).faults, IsEmpty());
}

TEST(CandidateTest, RejectsACopiedMaskWithoutASchemaUnlessItIsMeant) {
  Candidate candidate{.name = "copy", .documents = {{"copy", R"({"pin": "<masked secret>"})"}}};
  EXPECT_THAT(TextOf(CheckCandidate(candidate).faults),
              AllOf(HasSubstr("this is the mask of a secret"), HasSubstr("--show-secrets")));
  candidate.show_secrets = true;
  EXPECT_THAT(CheckCandidate(candidate).faults, IsEmpty());
  candidate.schema = kSecretPin;
  EXPECT_THAT(TextOf(CheckCandidate(candidate).faults), HasSubstr("this is the mask of a secret"));
}

TEST(CandidateTest, MasksOnlyTheQuotationsInAYamlError) {
  const Candidate candidate{.name = "app",
                            .documents = {{"app", "pin: !a4711 'b\" 4711\\'\n"}},
                            .format = "yaml",
                            .schema = kSecretPin};
  EXPECT_EQ(TextOf(CheckCandidate(candidate).faults),
            "app: line 1, column 6: <masked secret> does not match the tag <masked secret>");
}

TEST(CandidateTest, RejectsAnEmptyYamlLayer) {
  EXPECT_THAT(TextOf(CheckYamlLayer("---\n# nothing yet\n").faults),
              AllOf(StartsWith("app.yaml@eu:"), HasSubstr("write {}")));
  EXPECT_THAT(CheckYamlLayer("{}\n").faults, IsEmpty());
}

TEST(CandidateTest, RejectsAnEmptySectionThatDeletesValues) {
  EXPECT_THAT(TextOf(CheckYamlLayer("port: 2\ndb:\n  # host: b\n").faults),
              AllOf(StartsWith("app.yaml@eu:2: /db: "), HasSubstr("write null to delete")));
  for (const char* meant : {"db: null\n", "db: ~\n", "list:\n- \n- a:\n"}) {
    const Findings findings = CheckYamlLayer(meant);
    EXPECT_EQ(TextOf(findings.faults) + TextOf(findings.warnings), "") << meant;
  }
}

TEST(CandidateTest, WarnsOfAnEmptySectionThatTheDocumentLacks) {
  const Findings findings = CheckYamlLayer("cache:\n");
  EXPECT_THAT(findings.faults, IsEmpty());
  EXPECT_THAT(TextOf(findings.warnings), StartsWith("app.yaml@eu:1: /cache: "));
}

TEST(CandidateTest, AStoredLayerKeepsItsEmptySections) {
  const ConfigTexts stored{{"app.yaml@eu", "db:\n"}};
  const Findings same = CheckYamlLayer("db:\n", stored);
  EXPECT_EQ(TextOf(same.faults) + TextOf(same.warnings), "");
  const Findings changed = CheckYamlLayer("db:\nport: 2\n", stored);
  EXPECT_THAT(changed.faults, IsEmpty());
  EXPECT_EQ(changed.warnings.size(), 1U);
  EXPECT_EQ(CheckYamlLayer("db:\nport:\n", stored).faults.size(), 1U);
}

TEST(CandidateTest, WarnsOfALayerThatReplacesTheWholeDocument) {
  EXPECT_THAT(TextOf(CheckYamlLayer("port 2\n").warnings), HasSubstr("replaces the whole"));
}

TEST(CandidateTest, NamesTheLayerThatRemovesARequiredKey) {
  const Findings findings =
      CheckCandidate({.name = "app",
                      .documents = {{"app", R"({"n": 1})"}, {"app@eu", R"({"n": null})"}},
                      .schema = R"({"required": ["n"]})"});
  EXPECT_THAT(TextOf(findings.faults), HasSubstr("(with the layer eu)"));
}

TEST(CandidateTest, LimitsTheNumberOfErrors) {
  Candidate candidate{.name = "app",
                      .documents = {{"app", "{}"}},
                      .schema = R"({"properties": {"n": {"maximum": 1}}})"};
  for (int i = 0; i < 2000; ++i) candidate.documents["app@" + std::to_string(i)] = R"({"n": 2})";
  const std::vector<Fault> faults = CheckCandidate(candidate).faults;
  ASSERT_EQ(faults.size(), kFindingsMax + 1);
  EXPECT_EQ(faults.back().message, "further messages are omitted");
}

TEST(CandidateTest, LimitsTheWorkForLayersOnlyIfTheyMustBeMerged) {
  Candidate candidate{.name = "app", .documents = {{"app", "{}" + std::string(400'000, ' ')}}};
  for (int i = 0; i < 1000; ++i) candidate.documents["app@" + std::to_string(i)] = "{}";
  EXPECT_THAT(CheckCandidate(candidate).faults, IsEmpty());
  candidate.schema = "{}";
  EXPECT_THAT(TextOf(CheckCandidate(candidate).faults), HasSubstr("each of its 1000 layers"));
}

TEST(CandidateTest, FindsLayersThatAreInvalidOnlyTogether) {
  const Candidate candidate{.name = "app",
                            .documents = {{"app", R"({"a": 1, "b": 2})"},
                                          {"app@x", R"({"a": null})"},
                                          {"app@y", R"({"b": null})"}},
                            .schema = R"({"minProperties": 1})"};
  EXPECT_THAT(CheckCandidate(candidate).faults, IsEmpty());
  const std::vector<Fault> faults = CheckCombinations(candidate, {{"x", "y", "absent"}, {"x"}});
  ASSERT_EQ(faults.size(), 1U);
  EXPECT_THAT(faults[0].message, HasSubstr("(with the layers x,y)"));
}

}  // namespace
}  // namespace conclave::config
