#include "base/net/followed_file.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "fmt/format.h"

namespace conclave::server {
namespace {

std::string TextOf(const std::string& path) {
  std::ifstream file(path);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

class FollowedFileTest : public ::testing::Test {
 protected:
  FollowedFileTest() { std::filesystem::create_directory(directory_); }
  ~FollowedFileTest() override { std::filesystem::remove_all(directory_); }

  const std::string directory_ =
      fmt::format("{}/followed_file_test.{}", ::testing::TempDir(), getpid());
  const std::string path_ = directory_ + "/a.log";
};

TEST_F(FollowedFileTest, ANewFileHasTheModeOfTheMovedOne) {
  const auto file = *FollowedFile::Open(path_, 0640);
  ASSERT_EQ(*file->Write("one\n"), 4u);
  ASSERT_EQ(::chmod(path_.c_str(), 0600), 0);
  const auto again = *FollowedFile::Open(path_, 0640);
  EXPECT_EQ(again->size(), 4u);
  std::filesystem::rename(path_, path_ + ".1");
  ASSERT_EQ(*again->Write("two\n"), 4u);
  EXPECT_EQ(TextOf(path_ + ".1"), "one\n");
  EXPECT_EQ(TextOf(path_), "two\n");
  struct stat stat = {};
  ASSERT_EQ(::stat(path_.c_str(), &stat), 0);
  EXPECT_EQ(stat.st_mode & 0777, 0600u);
}

TEST_F(FollowedFileTest, ALineEndsWhereItBegan) {
  const auto file = *FollowedFile::Open(path_, 0600);
  ASSERT_TRUE(file->Write("begun ").ok());
  std::filesystem::rename(path_, path_ + ".1");
  ASSERT_TRUE(file->Write("and ended\n").ok());
  ASSERT_TRUE(file->Write("next\n").ok());
  EXPECT_EQ(TextOf(path_ + ".1"), "begun and ended\n");
  EXPECT_EQ(TextOf(path_), "next\n");
  EXPECT_EQ(file->size(), 5u);
}

}  // namespace
}  // namespace conclave::server
