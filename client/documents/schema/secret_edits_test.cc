#include "client/documents/schema/secret_edits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"

namespace conclave::config {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

Secrets EditedSecrets() {
  return Secrets(std::string(R"({"properties": {"pin": {"writeOnly": true},
    "vault": {"writeOnly": true},
    "users": {"items": {"properties": {"key": {"writeOnly": true}}}}}})"));
}

// Replaces `from` in the masked text, and returns the result or the error.
std::string AfterEdit(const char* format, const std::string& text, const std::string& from,
                      const std::string& to) {
  const SecretText original{"app", format, text};
  const std::string masked = MaskForEditing(EditedSecrets(), original);
  EXPECT_THAT(masked, Not(HasSubstr("hunter")));
  EXPECT_THAT(masked, HasSubstr(from));
  const auto result =
      UnmaskEdited(EditedSecrets(), original, absl::StrReplaceAll(masked, {{from, to}}));
  if (result.ok()) return *result;
  std::string error(result.status().message());
  EXPECT_THAT(error, Not(HasSubstr("hunter")));
  return error;
}

TEST(SecretEditsTest, ChangesOnlyTheEditedValueInEveryFormat) {
  const std::vector<std::pair<const char*, std::string>> samples = {
      {"json", R"({"pin": "hunter\"1", "port": 80, "vault": {"a": ["hunter2"]}})"},
      {"jsonc", "{\n// c\n\"vault\": {\n  \"a\": \"hunter1\" // hunter2\n},\n\"port\": 80,}"},
      {"yaml", "pin: |\n  hunter1\n\n   hunter2  \nport: 80 # c\nvault: &v 'hunter3'\n"},
      {"yaml", "\xEF\xBB\xBFpin: hunter1\r\nport: 80\r\n"},
      {"toml", "port = 80\npin = '''\nhunter1\n'''\n[vault]\n# hunter2\na = \"hunter3\"\n"},
      {"properties", "pin = hunter1\\\n  hunter2\nport = 80\n"},
      {"env", "pin=\"hunter1\nhunter2\"\nport=80"}};
  for (const auto& [format, text] : samples) {
    EXPECT_EQ(AfterEdit(format, text, "80", "8080"), absl::StrReplaceAll(text, {{"80", "8080"}}));
  }
}

TEST(SecretEditsTest, ASecretStaysWithItsItemWhenOthersComeAndGo) {
  const std::string text = "users:\n- {id: a, key: hunter1}\n- {id: b, key: hunter2}\n";
  EXPECT_EQ(AfterEdit("yaml", text, "- {id: a, key: <masked secret 1>}\n", ""),
            "users:\n- {id: b, key: hunter2}\n");
  EXPECT_EQ(AfterEdit("yaml", text, "users:\n", "users:\n- {id: c, key: new}\n"),
            "users:\n- {id: c, key: new}\n- {id: a, key: hunter1}\n- {id: b, key: hunter2}\n");
}

TEST(SecretEditsTest, RejectsEveryDamageToAMask) {
  const std::string mask = "<masked secret 1>";
  for (const auto& [format, text] : {std::pair{"yaml", "port: 80\npin: hunter1\n"},
                                     std::pair{"env", "port=80\npin=hunter1\n"}}) {
    for (std::size_t at = 0; at <= mask.size(); ++at) {
      const std::string inserted = mask.substr(0, at) + "x" + mask.substr(at);
      EXPECT_THAT(AfterEdit(format, text, mask, inserted), StartsWith("line 2")) << inserted;
      if (at == 0 || at == mask.size()) continue;
      for (const std::string& rest : {mask.substr(0, at), mask.substr(at)}) {
        EXPECT_THAT(AfterEdit(format, text, mask, rest), StartsWith("line 2")) << rest;
      }
    }
    for (const char* other : {"<masked secret 2>", "<masked secret 0>", "<masked secret>"}) {
      EXPECT_THAT(AfterEdit(format, text, mask, other), HasSubstr("stands for no secret"));
    }
  }
}

TEST(SecretEditsTest, RejectsTheLossOfOneLineOfASecret) {
  EXPECT_THAT(AfterEdit("yaml", "pin: |\n  hunter1\n  hunter2\n", "  <masked secret 3>\n", ""),
              HasSubstr("changes a secret"));
}

TEST(SecretEditsTest, RejectsAMaskInAPlaceThatIsNotSecret) {
  const std::string text = "port: 80\npin: hunter1\nvault: hunter2\n";
  for (const char* key : {"pim:", "# pin:"}) {
    EXPECT_THAT(AfterEdit("yaml", text, "pin:", key), StartsWith("line 2: the schema marks no"));
  }
  EXPECT_THAT(AfterEdit("yaml", text, "vault:", "safe:"), StartsWith("line 3: the schema marks"));
  EXPECT_THAT(AfterEdit("yaml", text, "80", "<masked secret 2>"), StartsWith("line 1: the schema"));
}

TEST(SecretEditsTest, ErrorsOfInvalidTextsQuoteNoSecret) {
  EXPECT_THAT(AfterEdit("json", R"({"pin": "hunter1"})", ":", ""), StartsWith("line 1"));
  EXPECT_THAT(AfterEdit("json", R"({"pin": "hunter1")", "masked", "masked"),
              HasSubstr("before the edit is invalid"));
}

}  // namespace
}  // namespace conclave::config
