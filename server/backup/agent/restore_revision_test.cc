#include "server/backup/agent/restore_revision.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/backup/agent/test_cluster.h"

namespace conclave::backup {
namespace {

// Restores members of a cluster of three in this order. A capital letter restores other data.
// Returns the number of each member's restore, with "!" after a warning, or "?" for an error.
std::string RestoresOf(std::string_view members) {
  MemoryStore store;
  std::string results;
  for (const char member : members) {
    const RestoreSubject subject{.timeline = "timeline-1-c1",
                                 .revision = member < 'a' ? 6 : 5,
                                 .member = std::string(1, member),
                                 .cluster_size = 3};
    const auto raised = ChooseRestoredRevision(store, {}, subject, {});
    if (!raised.ok()) {
      EXPECT_THAT(raised.status().ToString(), ::testing::HasSubstr("--bump-revision="));
      results += "?";
      continue;
    }
    EXPECT_TRUE(RecordRestore(store, subject, raised->revision).ok());
    results += std::to_string(raised->revision / (2 * kv::kRestoreRevisionStep));
    if (!raised->warning.empty()) results += "!";
  }
  return results;
}

TEST(RestoreRevisionTest, MembersAgreeOrAreToldWhyNot) {
  EXPECT_EQ(RestoresOf("abccba"), "1112!22");
  EXPECT_EQ(RestoresOf("aabc"), "1111");
  EXPECT_EQ(RestoresOf("aba"), "11?");
  EXPECT_EQ(RestoresOf("abcbabcabcabc"), "1112!2?23!334!44");
  EXPECT_EQ(RestoresOf("aBC"), "12!2");
}

}  // namespace
}  // namespace conclave::backup
