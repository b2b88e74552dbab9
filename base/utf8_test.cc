#include "base/utf8.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(Utf8Test, AcceptsOnlyWellFormedText) {
  for (const char* good :
       {"", "m1", "\u00e9", "\u0800", "\uffff", "\U00010000", "\U0010ffff", "\ud7ff"}) {
    EXPECT_TRUE(IsUtf8(good)) << good;
  }
  for (const char* bad : {"\xe9", "\x80", "\xc0\x80", "\xc1\xbf", "\xc3", "\xc3(", "\xe0\x9f\xbf",
                          "\xed\xa0\x80", "\xe2\x82", "\xe2\x82(", "\xf0\x8f\xbf\xbf",
                          "\xf4\x90\x80\x80", "\xf5\x80\x80\x80", "a\xff"}) {
    EXPECT_FALSE(IsUtf8(bad)) << bad;
  }
}

TEST(Utf8Test, MeasuresWholeCharacters) {
  EXPECT_EQ(FirstCharacterSize("\u20acx"), 3u);
  EXPECT_EQ(Utf8PrefixSize("a\u00e9\xe2\x82"), 3u);
}

}  // namespace
}  // namespace conclave
