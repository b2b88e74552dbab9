#include "base/help.h"

#include <gtest/gtest.h>

#include <string>

namespace conclave {
namespace {

TEST(WrapHelpTest, KeepsLinesThatFit) {
  const std::string text = "first\n\n  " + std::string(49, 'a') + " " + std::string(48, 'b') + "\n";
  EXPECT_EQ(WrapHelp(text), text);
  EXPECT_EQ(WrapHelp(""), "");
}

TEST(WrapHelpTest, ContinuesBelowTheLastColumn) {
  const std::string word(60, 'w');
  EXPECT_EQ(WrapHelp(word + " " + word), word + "\n" + word + "\n");
  EXPECT_EQ(WrapHelp("  --x  " + word + " " + word + " " + word + "\n"),
            "  --x  " + word + "\n       " + word + "\n       " + word + "\n");
}

TEST(WrapHelpTest, DoesNotSplitALongWord) {
  const std::string word(120, 'w');
  EXPECT_EQ(WrapHelp("    " + word + " end\n"), "    " + word + "\n    end\n");
  EXPECT_EQ(WrapHelp(word + "\n"), word + "\n");
}

}  // namespace
}  // namespace conclave
