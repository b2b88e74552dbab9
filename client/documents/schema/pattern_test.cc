// Patterns mean what they mean in JavaScript, where schemas come from.
#include "client/documents/schema/pattern.h"

#include <gtest/gtest.h>

#include <span>
#include <string>
#include <vector>

#include "base/text.h"

namespace conclave::config {
namespace {

struct Case {
  const char* pattern;
  std::vector<const char*> matching;
  std::vector<const char*> others;
};

void ExpectMatches(std::span<const Case> cases) {
  for (const Case& each : cases) {
    const absl::StatusOr<Pattern> pattern = Pattern::Compile(each.pattern);
    ASSERT_TRUE(pattern.ok()) << each.pattern << ' ' << pattern.status();
    Steps steps(1'000'000);
    PatternMatcher matcher;
    for (const char* text : each.matching) {
      // The one with \0 in it.
      const std::string whole =
          std::string_view(text) == "äA𝄞𝄞\x01" ? std::string(text) + std::string("\0/-", 3) : text;
      EXPECT_TRUE(matcher.Matches(*pattern, whole, &steps)) << each.pattern << ' ' << text;
    }
    for (const char* text : each.others) {
      EXPECT_FALSE(matcher.Matches(*pattern, text, &steps)) << each.pattern << ' ' << text;
    }
  }
}

TEST(PatternTest, MatchesAsInJavaScript) {
  const Case cases[] = {
      {"a+", {"a", "baa"}, {"", "b"}},
      {"^a$", {"a"}, {"a\n", "\na", "aa"}},
      {"^.$", {"a", "ä", "𝄞"}, {"", "\n", "\r", "\u2028", "ab"}},
      {R"(^\s$)", {" ", "\t", "\v", "\u00a0", "\ufeff", "\u2003"}, {"a", "\u200b"}},
      {R"(^\S$)", {"a", "\u200b", "ä"}, {" ", "\v", "\u00a0"}},
      {R"(^[\sa]$)", {"\u3000", "a"}, {"b"}},
      {R"(^[\S ]$)", {"b", " "}, {"\t"}},
      {R"(^\d\w\D\W$)", {"1aa-", "7_--"}, {"\u0663aa-", "1äa-"}},
      {R"(^[\w.-]+$)", {"a-b.c_1"}, {"a b"}},
      {R"(^\u00e4\x41\u{1d11e}\ud834\udd1e\cA\0\/\-$)", {"äA𝄞𝄞\x01"}, {}},
      {R"(\bfoo\b)", {"a foo b"}, {"afoo"}},
      {R"(^[\b]$)", {"\b"}, {"b"}},
      {R"(^\p{Letter}\P{L}\p{Script=Greek}\p{gc=Decimal_Number}$)", {"ä-α5"}, {"5-α5"}},
      {"^(?:a|b){2,3}$", {"ab", "aba"}, {"a", "abab"}},
      {"^a{,2}$", {"a{,2}"}, {"aa"}},
      {"^{a}]$", {"{a}]"}, {}},
      {"^[]$", {}, {"", "]", "a"}},
      {"^[^]$", {"a", "\n"}, {""}},
      {"^[^a]$", {"b", "\n"}, {"a"}},
      {"^[[:alpha:]]$", {":]", "a]", "[]"}, {"a", "b"}},
      {"^(?<year>[0-9]{4})$", {"2024"}, {"20"}},
      {"^a*?$", {"", "aa"}, {"b"}},
      {"^.{1,1000}$", {"a"}, {""}},
      {"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", {"a", "a-b"}, {"-a", "A"}},
  };
  ExpectMatches(cases);
}

TEST(PatternTest, AcceptsEverydayPatterns) {
  const Case cases[] = {
      {R"(^\p{L}{1,128}$)", {"abc", "äß"}, {"", "a1"}},
      {R"(^[\p{L}\p{N}. ]{1,255}$)", {"ab.de 5"}, {"a-b"}},
      {R"(^([a-z0-9-]{1,63}\.){1,20}[a-z]+$)", {"ab.de"}, {"ab", "ab..de"}},
      {"^.{1,2048}$", {"a"}, {""}},
      {R"(^(?!bundle::)(?=.*\d).{3,}$)", {"ab1"}, {"abc", "bundle::1", "a1"}},
      {R"((?<!\.|--)b(?<=ab)$)", {"ab"}, {".b", "cb"}},
      {R"(^(['"]).*\1$)", {"'a'", "\"\""}, {"'a\""}},
      {R"(^(x)?\k<$n>(?<$n>a|b)\k<$n>\1$)", {"aa", "xbbx"}, {"ab", "xaa"}},
      {R"(^[\w-.]+[+-\d][\s-a]$)", {"a-.+ ", "a--", "a5a"}, {"a,a"}},
      {R"(^[^\W\d]\v[\1\D]$)", {"a\vα"}, {"α\va", "a\na", "a\v1"}},
      {R"(^[^\ud800-\udfff]\p{Emoji}\p{Lu}\p{ASCII}\p{LC}$)", {"a😀Ä-b"}, {"aaÄ-b", "a😀ä-b"}},
      {R"(^\p{Script=Greek}$)", {"α"}, {"\u0342"}},
      {R"((?i)\Aab(?-i:c)\z)", {"ABc"}, {"ABC", "abc\n"}},
      {"^(?:[a-c][d-f][g-i]){1000}$|^*x", {"x"}, {"adg"}},  // only RE2 accepts it
  };
  ExpectMatches(cases);
}

// Returns "yes", "no" or "spent", and the steps that are left.
std::pair<std::string, std::size_t> MatchWithin(std::size_t budget, std::string_view source,
                                                const std::string& text) {
  const absl::StatusOr<Pattern> pattern = Pattern::Compile(source);
  if (!pattern.ok()) return {std::string(MessageOf(pattern.status())), 0};
  Steps steps(budget);
  const bool found = PatternMatcher().Matches(*pattern, text, &steps);
  return {steps.spent() ? "spent" : found ? "yes" : "no", steps.left()};
}

TEST(PatternTest, LongTextsNeedLinearWork) {
  const std::string text(400'000, 'a');
  const std::pair<const char*, const char*> cases[] = {
      {"^(a|b)*$", "yes"},   {R"(^\p{L}+$)", "yes"}, {"^(?!b)[a-z]*$", "yes"},
      {"(a+a+)+[bc]", "no"}, {"[a-z]+[0-9]", "no"},  {R"(^(\w+\s?)*[.!]$)", "no"},
  };
  for (const auto& [pattern, result] : cases) {
    EXPECT_EQ(MatchWithin(2'000'000, pattern, text).first, result) << pattern;
  }
}

TEST(PatternTest, BacktrackingIsChargedExactly) {
  const std::string text(20'000, 'a');
  for (const char* pattern : {"^(?=a)(a+)+[bc]", "(?!b)a*[bc]", R"((a*)\1\1[bc])",
                              "(?=a{10000}[bc])", "(?<=[bc]a{10000})a"}) {
    EXPECT_EQ(MatchWithin(100'000, pattern, text).first, "spent") << pattern;
  }
  // This one exceeds the limit of memory, not that of steps.
  EXPECT_EQ(MatchWithin(10'000'000, "^(?=a)(a|b)*$", std::string(1'000'000, 'a')).first, "spent");
  const auto first = MatchWithin(100'000, "^(?=a)(a+)+[bc]", "aaaaaaaaaaaa");
  EXPECT_EQ(first.first, "no");
  EXPECT_LT(first.second, 99'000U);
  EXPECT_EQ(MatchWithin(100'000, "^(?=a)(a+)+[bc]", "aaaaaaaaaaaa"), first);
}

TEST(PatternTest, NamesSyntaxErrors) {
  const std::pair<const char*, const char*> cases[] = {
      {R"((a)\2)", "a backreference names a group that does not exist"},
      {R"((?<n>a)\k<m>)", "a backreference names a group that does not exist"},
      {"(?R)a", "unknown group type after (?"},
      {"(*ACCEPT)", "a quantifier has nothing to repeat"},
      {R"(\Qa)", R"(\Q is not a valid escape)"},
      {"a\\", "it ends with a backslash"},
      {"[a", "a [ is not closed"},
      {"a)", "a ) closes no group"},
      {R"(\u12)", R"(\u needs hexadecimal digits after it)"},
      {R"(\u{110000})", R"(an escape with \u names no character)"},
      {"^.{1,70000}$", "it repeats something more than 65535 times: see minLength and maxLength"},
      {"a**", "a quantifier has nothing to repeat"},
  };
  for (const auto& [text, fault] : cases) {
    const absl::StatusOr<Pattern> pattern = Pattern::Compile(text);
    EXPECT_EQ(pattern.ok() ? "is taken" : std::string(MessageOf(pattern.status())), fault) << text;
  }
}

}  // namespace
}  // namespace conclave::config
