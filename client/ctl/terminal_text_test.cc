// Users' texts on a terminal, and how wide they are. Here the standard output is none.
#include "client/ctl/terminal_text.h"

#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

TEST(TerminalTextTest, WhatSteersTheTerminalIsShownInstead) {
  EXPECT_EQ(Visible("plain text, \"quoted\" and C:\\new"), "plain text, \"quoted\" and C:\\new");
  EXPECT_EQ(Visible("\x1b[2J\a\r\n\t"), "\\x1b[2J\\a\\r\\n\\t");
  EXPECT_EQ(Visible("Grüße, 世界"), "Grüße, 世界");
  EXPECT_EQ(Visible("\xff\xc2"), "\\xff\\xc2");
  EXPECT_EQ(Visible("\u202e\u009b"), "\\u202e\\u009b");  // written from the right; CSI in one byte
  EXPECT_EQ(Visible(""), "");
  EXPECT_EQ(Visible("\\"), "\\");
  EXPECT_EQ(VisibleLines("a\x1b\n\nb"), "a\\x1b\n\nb");
  EXPECT_EQ(VisibleLines("\ta\r\n\x9b\t"), "\ta\\r\n\\x9b\t");
}

TEST(TerminalTextTest, WidthCountsCharacters) {
  EXPECT_EQ(WidthOf("Grüße"), 5U);
  EXPECT_EQ(WidthOf("\x1b[31mred\x1b[0m"), 3U);
  EXPECT_EQ(Fitted("ab", 4), "ab  ");
  EXPECT_EQ(Fitted("größer", 4), "grö…");
  EXPECT_EQ(Fitted("größer", 6), "größer");
  EXPECT_EQ(Fitted("\x1b[31mred\x1b[0m", 5), "\x1b[31mred\x1b[0m  ");
}

TEST(TerminalTextTest, NoColourWithoutATerminal) {
  EXPECT_EQ(Coloured(-1, Colour::kRed, "text"), "text");
  EXPECT_FALSE(IsLive(-1));
}

}  // namespace
}  // namespace conclave::ctl
