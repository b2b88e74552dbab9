#include "base/memory_file_content.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace conclave {
namespace {

// Keeps every step's bytes, as the old bytes under a write do in the class itself.
class Steps {
 public:
  void RandomStep(Random& random) {
    before_.push_back(content_.bytes());
    const uint64_t number = before_.size();
    if (random.OneIn(5)) return content_.Truncate(number, random.Below(3000));
    const std::string bytes(random.Below(1500), static_cast<char>('a' + number % 26));
    content_.Write(number, random.Below(3000), bytes);
  }
  void Sync() { content_.Sync(); }

  // As it was before step `number`, counted from 1.
  const std::string& before(uint64_t number) const { return before_.at(number - 1); }
  MemoryFileContent& content() { return content_; }

 private:
  MemoryFileContent content_;
  std::vector<std::string> before_;
};

TEST(MemoryFileContentTest, WritesAreTakenBackToAnyPoint) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    Steps steps;
    for (int i = 0; i < 10; ++i) steps.RandomStep(random);
    const uint64_t kept = random.Below(10);
    steps.content().TakeBackAfter(kept);
    ASSERT_EQ(steps.content().bytes(), steps.before(kept + 1));
    steps.content().KeepNothing();
    ASSERT_EQ(steps.content().bytes(), "");
  }
}

TEST(MemoryFileContentTest, ASyncedStateIsWhatIsLeft) {
  Random random(2);
  for (int round = 0; round < 300; ++round) {
    Steps steps;
    for (int i = 0; i < 5; ++i) steps.RandomStep(random);
    steps.Sync();
    EXPECT_TRUE(steps.content().synced());
    const std::string durable = steps.content().bytes();
    for (int i = 0; i < 5; ++i) steps.RandomStep(random);
    steps.content().KeepNothing();
    ASSERT_EQ(steps.content().bytes(), durable);
  }
}

TEST(MemoryFileContentTest, KeepingEveryChangeIsKeepingTheContent) {
  Random random(3);
  for (int round = 0; round < 300; ++round) {
    Steps steps;
    for (int i = 0; i < 10; ++i) steps.RandomStep(random);
    const std::string written = steps.content().bytes();
    steps.content().KeepFirst(steps.content().unsynced_sizes());
    ASSERT_EQ(steps.content().bytes(), written);
    EXPECT_TRUE(steps.content().synced());
  }
}

TEST(MemoryFileContentTest, WhatAFailedSyncLeavesOutIsReadUntilACrash) {
  MemoryFileContent content;
  content.Write(1, 0, "aaaa");
  content.Sync();
  content.Write(2, 1, "bb");
  content.FailSync(nullptr);
  EXPECT_EQ(content.bytes(), "abba");
  EXPECT_FALSE(content.synced());
  content.Sync();  // proves nothing
  content.Write(3, 2, "cc");
  content.Sync();
  EXPECT_EQ(content.bytes(), "abcc");
  content.KeepNothing();
  EXPECT_EQ(content.bytes(), "aacc") << "only what was written anew is there";
  EXPECT_TRUE(content.synced());
}

TEST(MemoryFileContentTest, AfterAFailedSyncEachSectorIsOldOrNew) {
  Random random(4);
  for (int round = 0; round < 300; ++round) {
    Steps steps;
    for (int i = 0; i < 5; ++i) steps.RandomStep(random);
    steps.Sync();
    const std::string old = steps.content().bytes();
    steps.content().Write(100, 0, std::string(3000, 'N'));
    const std::string written = steps.content().bytes();
    steps.content().FailSync(&random);
    ASSERT_EQ(steps.content().bytes(), written);
    // All that is written anew is there, whatever the first try has left.
    if (random.OneIn(2)) {
      steps.content().Write(101, 0, written);
      steps.content().Sync();
      steps.content().KeepNothing();
      ASSERT_EQ(steps.content().bytes(), written);
      continue;
    }
    steps.content().KeepNothing();
    const std::string& left = steps.content().bytes();
    ASSERT_EQ(left.size(), written.size());
    for (size_t i = 0; i < left.size(); ++i) {
      ASSERT_TRUE(left[i] == written[i] || left[i] == (i < old.size() ? old[i] : '\0'));
    }
  }
}

TEST(MemoryFileContentTest, AnUnreadableBlockIsMendedByWritingAllOfIt) {
  constexpr uint64_t kBlock = MemoryFileContent::kBlockBytes;
  MemoryFileContent content;
  content.Write(1, 0, std::string(3 * kBlock - 100, 'a'));
  content.Sync();
  content.MakeUnreadable(kBlock + 7);
  EXPECT_TRUE(content.IsReadable(0, kBlock));
  EXPECT_FALSE(content.IsReadable(0, kBlock + 1));
  EXPECT_FALSE(content.IsReadable(2 * kBlock - 1, 1));
  EXPECT_TRUE(content.IsReadable(2 * kBlock, kBlock));
  EXPECT_TRUE(content.IsWritable(5, 10));
  EXPECT_FALSE(content.IsWritable(kBlock + 1, kBlock));
  EXPECT_TRUE(content.IsWritable(kBlock, kBlock));
  content.Write(2, kBlock, std::string(kBlock, 'b'));
  EXPECT_TRUE(content.IsReadable(0, 3 * kBlock));
  content.Sync();
  content.MakeUnreadable(2 * kBlock);
  EXPECT_TRUE(content.IsWritable(2 * kBlock, kBlock - 100)) << "all that there is of it";
}

TEST(MemoryFileContentTest, AnEmptyWriteIsNone) {
  MemoryFileContent content;
  content.Write(1, 100, "");
  EXPECT_EQ(content.bytes(), "");
  EXPECT_TRUE(content.synced());
}

TEST(MemoryFileContentTest, DamageIsForGood) {
  MemoryFileContent content;
  content.Write(1, 0, "abcd");
  content.Sync();
  content.Damage(1, "XY");
  content.KeepNothing();
  EXPECT_EQ(content.bytes(), "aXYd");
}

}  // namespace
}  // namespace conclave
