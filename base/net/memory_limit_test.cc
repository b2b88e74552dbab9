#include "base/net/memory_limit.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace conclave::server {
namespace {

class MemoryLimitTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(root_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << '\n';
  }

  std::string root_ = ::testing::TempDir() + "memory-limit-XXXXXX";
};

TEST_F(MemoryLimitTest, ReadsV2InAContainer) {
  EXPECT_EQ(ReadMemoryLimit(root_), std::nullopt);
  Write("/proc/self/mountinfo", "broken\n30 24 0:26 / /cg rw - cgroup2 cgroup rw");
  Write("/proc/self/cgroup", "0::/");
  for (const char* none : {"max", "", "-1"}) {
    Write("/cg/memory.max", none);
    EXPECT_EQ(ReadMemoryLimit(root_), std::nullopt) << none;
  }
  Write("/cg/memory.max", "536870912");
  EXPECT_EQ(ReadMemoryLimit(root_), 512 << 20);
}

TEST_F(MemoryLimitTest, TakesTheLowestLimitOfAllAncestors) {
  Write("/proc/self/mountinfo", "30 24 0:26 / /c\\040g rw shared:4 - cgroup2 cgroup2 rw");
  Write("/proc/self/cgroup", "0::/system.slice/a:b.service");
  Write("/c g/other.slice/memory.max", "1");
  Write("/c g/system.slice/memory.max", "3000");
  Write("/c g/system.slice/a:b.service/memory.max", "4000");
  EXPECT_EQ(ReadMemoryLimit(root_), 3000);
  Write("/c g/system.slice/a:b.service/memory.high", "2000");
  EXPECT_EQ(ReadMemoryLimit(root_), 2000);
}

TEST_F(MemoryLimitTest, ReadsV1BelowTheRootOfItsMount) {
  Write("/proc/self/mountinfo",
        "30 24 0:26 / /cg/unified rw - cgroup2 cgroup2 rw\n"
        "31 24 0:27 /docker/a /other rw - cgroup cgroup rw,memory\n"
        "32 24 0:27 /docker/ab /cg/memory rw - cgroup cgroup rw,cpu,memory");
  Write("/proc/self/cgroup", "5:pids:/docker/a\n4:cpu,memory:/docker/ab\n0::/");
  Write("/other/memory.limit_in_bytes", "1");
  Write("/cg/memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(ReadMemoryLimit(root_), std::nullopt);
  Write("/cg/memory/memory.limit_in_bytes", "5000");
  EXPECT_EQ(ReadMemoryLimit(root_), 5000);
}

TEST(BufferBytesWithin, OnlyLowersTheDefault) {
  EXPECT_EQ(BufferBytesWithin(std::nullopt, 256 << 20), 256 << 20);
  EXPECT_EQ(BufferBytesWithin(uint64_t{64} << 30, 256 << 20), 256 << 20);
  EXPECT_EQ(BufferBytesWithin(512 << 20, 256 << 20), 64 << 20);
  EXPECT_EQ(BufferBytesWithin(0, 256 << 20), 8 << 20);
}

}  // namespace
}  // namespace conclave::server
