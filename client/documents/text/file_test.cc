// Files as people save them: editors, shells and spreadsheets choose encodings and line ends.
#include <gtest/gtest.h>

#include <string>

#include "base/text.h"
#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

using std::string_literals::operator""s;

// "größe: 𝄞\nb: 2\n" in UTF-16 or UTF-32.
constexpr std::u32string_view kText = U"größe: 𝄞\nb: 2\n";
constexpr std::string_view kTextInUtf8 = "größe: 𝄞\nb: 2\n";

std::string InUnits(std::u32string_view text, std::size_t unit, bool big_endian) {
  std::string bytes;
  const auto add = [&](char32_t value) {
    for (std::size_t i = 0; i < unit; ++i) {
      bytes += static_cast<char>(value >> 8 * (big_endian ? unit - 1 - i : i));
    }
  };
  for (const char32_t character : text) {
    if (unit == 2 && character >= 0x10000) {
      add(0xd800 + ((character - 0x10000) >> 10));
      add(0xdc00 + ((character - 0x10000) & 0x3ff));
    } else {
      add(character);
    }
  }
  return bytes;
}

std::string TextOrFault(std::string_view bytes) {
  const absl::StatusOr<std::string> text = TextOfFile(bytes);
  return text.ok() ? *text : "refused: " + std::string(MessageOf(text.status()));
}

std::string FaultOfDocument(std::string_view bytes) {
  const absl::StatusOr<Document> document = ParseDocument("a.yaml", bytes);
  return document.ok() ? "is read as " + document->value.dump()
                       : std::string(MessageOf(document.status()));
}

TEST(TextOfFileTest, ReadsEachUnicodeEncoding) {
  EXPECT_EQ(TextOrFault(kTextInUtf8), kTextInUtf8);
  EXPECT_EQ(TextOrFault("\xef\xbb\xbf" + std::string(kTextInUtf8)), kTextInUtf8);
  EXPECT_EQ(TextOrFault("\xef\xbb\xbf\xef\xbb\xbf" + std::string(kTextInUtf8)), kTextInUtf8);
  for (const std::size_t unit : {2, 4}) {
    for (const bool big_endian : {false, true}) {
      EXPECT_EQ(TextOrFault(InUnits(kText, unit, big_endian)), kTextInUtf8) << unit << big_endian;
      const std::string marked = InUnits(U"\ufeff" + std::u32string(kText), unit, big_endian);
      EXPECT_EQ(TextOrFault(marked), kTextInUtf8) << unit << big_endian;
    }
  }
  EXPECT_EQ(TextOrFault(""), "");
  EXPECT_EQ(TextOrFault("\xff\xfe"), "");
  EXPECT_EQ(TextOrFault("1"), "1");
}

TEST(TextOfFileTest, EndsLinesInOneWay) {
  for (const char* text :
       {"a: 1\nb: 2\n", "a: 1\r\nb: 2\r\n", "a: 1\rb: 2\r", "a: 1\r\r\nb: 2\r\r\n"}) {
    EXPECT_EQ(TextOrFault(text), "a: 1\nb: 2\n");
    EXPECT_EQ(FaultOfDocument(text), R"(is read as {"a":1,"b":2})");
  }
  EXPECT_EQ(FaultOfDocument("t: |\r\n  a\r\n  b\r\n"), R"(is read as {"t":"a\nb\n"})");
}

TEST(TextOfFileTest, RefusesWhatItWouldHaveToGuess) {
  constexpr std::string_view kFix = ": save it as UTF-8";
  const std::pair<std::string, std::string> faults[] = {
      {"a: 1\nb: Gr\xf6\xdf"
       "e\n",
       "line 2, column 6: the byte 0xF6 is not UTF-8; perhaps the text is in another encoding, "
       "such "
       "as Windows-1252"},
      {"a: \x80 5",
       "line 1, column 4: the byte 0x80 is not UTF-8; perhaps the text is in another encoding, "
       "such "
       "as Windows-1252"},
      {"a: b\n\0\0"s, "line 2, column 1: here is a NUL byte, which no text has"},
      {"\xff\xfe"
       "a\0\n\0b"s,
       "line 2, column 1: the file looks like UTF-16, but ends within a character"},
      {"\xff\xfe"
       "a\0\0\xd8z\0"s,
       "line 1, column 2: the file looks like UTF-16, but half of a character stands alone here"},
      {"\0\0\0a\0\x11\0\0"s,
       "line 1, column 2: the file looks like UTF-32, but there is no character here"},
  };
  for (const auto& [bytes, fault] : faults) {
    EXPECT_EQ(TextOrFault(bytes), "refused: " + fault + std::string(kFix));
  }
}

TEST(ParseDocumentTest, NamesOtherEncodings) {
  EXPECT_EQ(FaultOfDocument(InUnits(kText, 2, false)),
            "the document is UTF-16, not UTF-8: save it as UTF-8");
  EXPECT_EQ(FaultOfDocument(InUnits(U"\ufeff{}", 2, true)),
            "the document is UTF-16, not UTF-8: save it as UTF-8");
  EXPECT_EQ(FaultOfDocument(InUnits(kText, 4, false)),
            "the document is UTF-32, not UTF-8: save it as UTF-8");
  EXPECT_EQ(
      FaultOfDocument("a: \xe9"),
      "line 1, column 4: the byte 0xE9 is not UTF-8; perhaps the text is in another encoding, "
      "such as Windows-1252: save it as UTF-8");
  // What an editor on Windows has put before UTF-8 changes nothing.
  EXPECT_EQ(FaultOfDocument("\xef\xbb\xbf{\"a\": 1}"), R"(is read as {"a":1})");
  EXPECT_EQ(FaultOfDocument("\xef\xbb\xbf\xef\xbb\xbf{\"a\": 1}"), R"(is read as {"a":1})");
  // Neither overlong forms nor halves of pairs are UTF-8.
  for (const char* bytes :
       {"\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xc3"}) {
    EXPECT_NE(FaultOfDocument(bytes).find("is not UTF-8"), std::string::npos);
  }
}

}  // namespace
}  // namespace conclave::config
