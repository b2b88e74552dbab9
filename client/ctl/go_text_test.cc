#include "client/ctl/go_text.h"

#include <gtest/gtest.h>

#include <functional>
#include <stdexcept>

namespace conclave::ctl {
namespace {

using std::chrono::nanoseconds;

std::string ErrorOf(const std::function<void()>& parse) {
  try {
    parse();
  } catch (const std::invalid_argument& error) {
    return error.what();
  }
  return "none";
}

TEST(GoTextTest, NumbersAreReadAsGoReadsThem) {
  EXPECT_EQ(ParseInt("457ea29c1f3e7b0f", 16), 0x457ea29c1f3e7b0f);
  EXPECT_EQ(ParseInt("-5", 10), -5);
  EXPECT_EQ(ParseInt("+5", 10), 5);
  const std::string invalid = "expected an integer";
  EXPECT_EQ(ErrorOf([] { ParseInt("x", 10); }), invalid);
  EXPECT_NE(ErrorOf([] { ParseInt("", 10); }), "none");
  EXPECT_NE(ErrorOf([] { ParseInt("+-5", 10); }), "none");
  EXPECT_NE(ErrorOf([] { ParseInt("5 ", 10); }), "none");
  EXPECT_EQ(ErrorOf([] { ParseInt("ffffffffffffffff", 16); }), "the number is out of range");
}

TEST(GoTextTest, NumbersWithoutASign) {
  EXPECT_EQ(ParseUint("ffffffffffffffff", 16), 0xffffffffffffffff);
  EXPECT_EQ(ErrorOf([] { ParseUint("-1", 16); }), "expected a hexadecimal number");
  EXPECT_NE(ErrorOf([] { ParseUint("+1", 16); }), "none");
}

TEST(GoTextTest, Unquotes) {
  EXPECT_EQ(Unquoted(R"("a\"\\\t\x41\101\u00e9\U0001f600")"), "a\"\\\tAA\u00e9\U0001f600");
  for (const std::string wrong :
       {R"(")", R"(a)", R"("a"b")", R"("\")", R"("\q")", R"("\x4")", R"("\ud800")", R"("\777")"}) {
    EXPECT_EQ(ErrorOf([&wrong] { Unquoted(wrong); }), "invalid syntax") << wrong;
  }
}

TEST(GoTextTest, WholeSecondsAreNeverRounded) {
  EXPECT_EQ(ParseWholeSeconds("90"), 90);
  EXPECT_EQ(ParseWholeSeconds("-5"), -5);
  EXPECT_EQ(ParseWholeSeconds("9223372036854775807"), 9223372036854775807);
  EXPECT_EQ(ParseWholeSeconds("1m30s"), 90);
  EXPECT_EQ(ParseWholeSeconds("0.1m"), 6);
  EXPECT_EQ(ParseWholeSeconds("2000ms"), 2);
  for (const char* const text : {"1.5", "1500ms", "1m0.5s"}) {
    EXPECT_EQ(ErrorOf([text] { ParseWholeSeconds(text); }), "expected a whole number of seconds");
  }
  for (const char* const text : {"", "s", "nans", "1m30", "9999999999h"}) {
    EXPECT_NE(ErrorOf([text] { ParseWholeSeconds(text); }), "none") << text;
  }
}

TEST(GoTextTest, VisibleJsonUsesOnlyEscapesOfJson) {
  EXPECT_EQ(VisibleJson("[\"\x7f \u009b \U000e0041 \U0001f600 \\\\\"]\n"),
            "[\"\\u007f \\u009b \\udb40\\udc41 \U0001f600 \\\\\"]\n");
}

TEST(GoTextTest, Durations) {
  EXPECT_EQ(ParseDuration("1m30s"), std::chrono::seconds(90));
  EXPECT_EQ(ParseDuration("1.5h"), std::chrono::minutes(90));
  EXPECT_EQ(ParseDuration("250ms"), std::chrono::milliseconds(250));
  EXPECT_EQ(ParseDuration("0"), nanoseconds(0));
  EXPECT_EQ(ErrorOf([] { ParseDuration("x"); }), "expected a duration such as 30s, 5m or 1h30m");
  EXPECT_EQ(ErrorOf([] { ParseDuration("5"); }), "the duration needs a unit, such as s or m");
  EXPECT_EQ(ErrorOf([] { ParseDuration("5d"); }), "unknown unit \"d\"; use ns, us, ms, s, m or h");
  EXPECT_EQ(DurationText(nanoseconds(2'142'097)), "2.142097ms");
  EXPECT_EQ(DurationText(nanoseconds(2'058'660)), "2.05866ms");
  EXPECT_EQ(DurationText(nanoseconds(1'500)), "1.5µs");
  EXPECT_EQ(DurationText(std::chrono::seconds(5)), "5s");
  EXPECT_EQ(DurationText(std::chrono::milliseconds(3'661'500)), "1h1m1.5s");
  EXPECT_EQ(DurationText(nanoseconds(0)), "0s");
}

TEST(GoTextTest, QuotesWhatCannotBeSeen) {
  EXPECT_EQ(Quoted("k<\"&>\n"), R"("k<\"&>\n")");
  EXPECT_EQ(Quoted("\x01\xff\u00e9z\u2028\x7f"), "\"\\x01\\xff\u00e9z\\u2028\\x7f\"");
  EXPECT_EQ(Quoted("a\\b"), R"("a\\b")");
  EXPECT_EQ(Quoted("\xc3"), R"("\xc3")");                  // a character's first byte only
  EXPECT_EQ(Quoted("\xed\xa0\x80"), R"("\xed\xa0\x80")");  // a surrogate
  EXPECT_EQ(Quoted("\U0001f600"), "\"\U0001f600\"");
}

TEST(GoTextTest, Sizes) {
  EXPECT_EQ(SizeText(0), "0 B");
  EXPECT_EQ(SizeText(20'480), "20 kB");
  EXPECT_EQ(SizeText(7'900'000), "7.9 MB");
  EXPECT_EQ(SizeText(2'147'483'648), "2.1 GB");
  EXPECT_EQ(SizeText(999), "999 B");
}

}  // namespace
}  // namespace conclave::ctl
