// The masks in the diff of a dry run, and the timing of the debounce.
#include "client/ctl/render/outputs.h"

#include <gtest/gtest.h>

#include "client/ctl/render/debounce.h"
#include "client/documents/text/diff.h"

namespace conclave::ctl {
namespace {

TEST(RenderedDiffTest, MasksOldNewAndUnchangedSecrets) {
  const std::string diff = config::DiffLines("user ada\npass=adamant;\nkey k1\nk2\ngone old\n",
                                             "user ada\npass=new;\nkey k1\nk2\nport 1", "a", "b");
  EXPECT_EQ(
      MaskRenderedDiff(diff, "user ada\npass=<masked secret>;\nkey <masked secret>\nport 1"),
      "--- a\n+++ b\n@@ -1,5 +1,5 @@\n user ada\n-pass=<masked secret>\n+pass=<masked secret>\n"
      " key <masked secret>\n <masked secret>\n-<masked secret>\n+port 1\n"
      "\\ No newline at end of file\n");
}

TEST(DebounceTest, WaitsForQuietButNotBeyondTheLimit) {
  const auto at = [](int seconds) { return Debounce::Time(std::chrono::seconds(seconds)); };
  Debounce debounce(std::chrono::seconds(2), std::chrono::seconds(5));
  EXPECT_EQ(debounce.OnChange(at(10)), at(12));
  EXPECT_EQ(debounce.OnChange(at(11)), at(13));
  EXPECT_EQ(debounce.OnChange(at(14)), at(15));
  EXPECT_FALSE(debounce.IsOverdue(at(14)));
  EXPECT_TRUE(debounce.IsOverdue(at(15)));
  debounce.Reset();
  EXPECT_EQ(debounce.OnChange(at(15)), at(17));
}

}  // namespace
}  // namespace conclave::ctl
