// The folder store with several agents, and with folders that an operator has moved or deleted.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <barrier>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/posix_file_system.h"
#include "server/backup/agent/object_store.h"
#include "server/backup/agent/workspace.h"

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

TEST(FolderStoreTest, FollowsALinkAndReportsADanglingOne) {
  const auto folder = *ScratchFolder::Create(::testing::TempDir());
  const auto store = *OpenFolderStore(folder->PathOf("."), /*create=*/false);
  ASSERT_TRUE(store->Put("timeline-1/segments/a", "bytes").ok());
  std::filesystem::rename(folder->PathOf("timeline-1/segments"), folder->PathOf("moved"));
  std::filesystem::create_directory_symlink("../moved", folder->PathOf("timeline-1/segments"));
  std::string keys;
  const auto visit = [&keys](std::string_view key, uint64_t) { keys += key; };
  EXPECT_TRUE(store->List(visit).ok());
  EXPECT_EQ(keys, "timeline-1/segments/a");
  std::filesystem::remove_all(folder->PathOf("moved"));
  EXPECT_FALSE((*OpenFolderStore(folder->PathOf("."), false, {.sleeps = false}))->List(visit).ok());
}

TEST(FolderStoreTest, ReportsADeletedArchiveOnceAndCreatesItAgain) {
  const auto folder = *ScratchFolder::Create(::testing::TempDir());
  const auto store = *OpenFolderStore(folder->PathOf("archive"), /*create=*/true);
  ASSERT_TRUE(store->Put("timeline-1/segments/a", "bytes").ok());
  std::filesystem::remove_all(folder->PathOf("archive"));
  EXPECT_FALSE(store->Put("timeline-1/segments/b", "bytes").ok());
  EXPECT_TRUE(store->Put("timeline-1/segments/b", "bytes").ok());
}

}  // namespace
}  // namespace conclave::backup
