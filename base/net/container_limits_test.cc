#include "base/net/container_limits.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

namespace conclave::server {
namespace {

class ContainerLimitsTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(root_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << '\n';
  }

  std::string root_ = ::testing::TempDir() + "memory-limit-XXXXXX";
};

TEST_F(ContainerLimitsTest, ReadsV2InAContainer) {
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

TEST_F(ContainerLimitsTest, TakesTheLowestLimitOfAllAncestors) {
  Write("/proc/self/mountinfo", "30 24 0:26 / /c\\040g rw shared:4 - cgroup2 cgroup2 rw");
  Write("/proc/self/cgroup", "0::/system.slice/a:b.service");
  Write("/c g/other.slice/memory.max", "1");
  Write("/c g/system.slice/memory.max", "3000");
  Write("/c g/system.slice/a:b.service/memory.max", "4000");
  EXPECT_EQ(ReadMemoryLimit(root_), 3000);
  Write("/c g/system.slice/a:b.service/memory.high", "2000");
  EXPECT_EQ(ReadMemoryLimit(root_), 2000);
}

TEST_F(ContainerLimitsTest, ReadsV1BelowTheRootOfItsMount) {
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
  Write("/cg/memory/memory.stat", "cache 1\nhierarchical_memory_limit 4000\ntotal_cache 2");
  EXPECT_EQ(ReadMemoryLimit(root_), 4000);
}

TEST_F(ContainerLimitsTest, CountsCoresByTheQuotaOfEitherCgroupVersion) {
  const size_t all = UsableCores(root_);
  if (all == 1) GTEST_SKIP() << "needs two cores";
  Write("/proc/self/mountinfo",
        "30 24 0:26 / /v2 rw - cgroup2 cgroup2 rw\n"
        "31 24 0:27 / /v1 rw - cgroup cgroup rw,cpu,cpuacct");
  Write("/proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/pod\n0::/pod/container");
  Write("/v1/pod/cpu.cfs_period_us", "100000");
  Write("/v1/pod/cpu.cfs_quota_us", "-1");
  for (const char* one : {"150000 100000", "1000 100000"}) {
    Write("/v2/pod/cpu.max", one);
    EXPECT_EQ(UsableCores(root_), 1) << one;
  }
  for (const char* none : {"max 100000", "", "5 0", "900000000 1000"}) {
    Write("/v2/pod/cpu.max", none);
    EXPECT_EQ(UsableCores(root_), all) << none;
  }
  Write("/v1/pod/cpu.cfs_quota_us", "100000");
  EXPECT_EQ(UsableCores(root_), 1);
}

TEST_F(ContainerLimitsTest, CountsCoresByAffinity) {
  std::thread([this] {
    cpu_set_t one{};
    CPU_SET(sched_getcpu(), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof(one), &one), 0);
    EXPECT_EQ(UsableCores(root_), 1);
  }).join();
}

TEST(BufferBytesWithin, OnlyLowersTheDefault) {
  EXPECT_EQ(BufferBytesWithin(std::nullopt, 256 << 20), 256 << 20);
  EXPECT_EQ(BufferBytesWithin(uint64_t{64} << 30, 256 << 20), 256 << 20);
  EXPECT_EQ(BufferBytesWithin(512 << 20, 256 << 20), 64 << 20);
  EXPECT_EQ(BufferBytesWithin(0, 256 << 20), 8 << 20);
}

}  // namespace
}  // namespace conclave::server
