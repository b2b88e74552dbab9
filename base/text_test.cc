#include "base/text.h"

#include <string>

#include "gtest/gtest.h"

namespace conclave {
namespace {

TEST(TextTest, ViewsOfBothKindsShowTheSameBytes) {
  const std::string text("a\0b", 3);
  const absl::string_view there = ToAbsl(text);
  EXPECT_EQ(there.data(), text.data());
  EXPECT_EQ(there.size(), 3u);
  EXPECT_EQ(FromAbsl(there), text);
  EXPECT_TRUE(FromAbsl(ToAbsl("")).empty());
}

TEST(TextTest, AStatusHasItsWords) {
  const absl::Status status = absl::NotFoundError("no such key");
  EXPECT_EQ(MessageOf(status), "no such key");
  EXPECT_EQ(MessageOf(absl::OkStatus()), "");
}

// etcdctl finds a member by them.
TEST(TextTest, IdsAreWrittenAsToolsOfEtcdWriteThem) {
  EXPECT_EQ(HexId(0), "0");
  EXPECT_EQ(HexId(0x0a0b), "a0b");
  EXPECT_EQ(HexId(0x8e9e05c52164694d), "8e9e05c52164694d");
  EXPECT_EQ(HexId(UINT64_MAX), "ffffffffffffffff");
  EXPECT_EQ(HexId(raft::NodeId(31)), "1f");
}

}  // namespace
}  // namespace conclave
