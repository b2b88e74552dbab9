// The folder store under several agents that share one archive.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <barrier>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/backup/object_store.h"
#include "raft/base/posix_file_system.h"

namespace conclave::backup {
namespace {

TEST(FolderStoreTest, ConcurrentWritersOfOneKeyAllSucceedAndReadItWhole) {
  const std::string folder = fmt::format("{}/conclave_archive_{}", ::testing::TempDir(), getpid());
  const std::string bytes(1000, 'm');
  constexpr int kAgents = 4;
  std::barrier round(kAgents);
  std::vector<std::thread> agents(kAgents);
  for (std::thread& agent : agents) {
    agent = std::thread([&] {
      const std::unique_ptr<ObjectStore> store = OpenFolderStore(folder, /*create=*/true).value();
      for (int i = 0; i < 100; ++i) {
        round.arrive_and_wait();
        const std::string key = fmt::format("timeline-{}/verified/marker", i);
        EXPECT_EQ(store->Put(key, bytes), absl::OkStatus());
        EXPECT_EQ(store->Get(key).value_or("missing"), bytes);
      }
    });
  }
  for (std::thread& agent : agents) agent.join();
  EXPECT_TRUE(PosixFileSystem().RemoveTree(folder).ok());
}

}  // namespace
}  // namespace conclave::backup
