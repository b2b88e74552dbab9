// What the kernel answers to reads where a disk or an old kernel has its ways. This program's own
// preadv2 takes the place of the system's, and passes on what no test wants to be answered.
#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/uio.h>

#include <atomic>
#include <cerrno>
#include <memory>
#include <string>

#include "base/posix_file_system.h"
#include "base/text.h"

namespace conclave {
namespace {

// Of the whole program, whose tests run one after another.
std::atomic<bool> nowait_reads_nothing =
    false;                                // Linux 5.9 and 5.10, at a page marked for readahead
std::atomic<int> reading_fails_with = 0;  // an errno

using Preadv2 = ssize_t (*)(int, const iovec*, int, off_t, int);

}  // namespace
}  // namespace conclave

extern "C" ssize_t preadv2(int fd, const iovec* pieces, int count, off_t offset, int flags) {
  static const auto system = reinterpret_cast<conclave::Preadv2>(dlsym(RTLD_NEXT, "preadv2"));
  if (conclave::nowait_reads_nothing && (flags & RWF_NOWAIT) != 0) return 0;
  if (const int error = conclave::reading_fails_with; error != 0) {
    errno = error;
    return -1;
  }
  return system(fd, pieces, count, offset, flags);
}

namespace conclave {
namespace {

class PosixReadsTest : public ::testing::Test {
 protected:
  PosixReadsTest() { EXPECT_TRUE(file_->WriteAt(0, "0123456789").ok()); }
  ~PosixReadsTest() override {
    nowait_reads_nothing = false;
    reading_fails_with = 0;
    EXPECT_TRUE(fs_.Remove(path_).ok());
  }

  PosixFileSystem fs_;
  const std::string path_ = ::testing::TempDir() + "/conclave_reads";
  const std::unique_ptr<File> file_ = *fs_.Open(path_, OpenMode::kCreateOrKeep);
  char out_[10];
};

TEST_F(PosixReadsTest, NothingBeforeTheEndOfTheFileMeansThatOneWouldWait) {
  nowait_reads_nothing = true;
  EXPECT_TRUE(absl::IsUnavailable(file_->ReadIfCached(0, 10, out_).status()));
  EXPECT_TRUE(absl::IsUnavailable(file_->ReadIfCached(8, 10, out_).status()));
  EXPECT_EQ(*file_->ReadIfCached(10, 10, out_), 0u) << "there is the end";
  EXPECT_EQ(*file_->ReadInto(0, 10, out_), 10u);
}

TEST_F(PosixReadsTest, WhatTheDiskCannotReadIsLost) {
  for (const int error : {EIO, EBADMSG, EUCLEAN}) {
    reading_fails_with = error;
    const absl::Status status = file_->ReadAt(0, 10).status();
    EXPECT_TRUE(absl::IsDataLoss(status)) << status;
    EXPECT_THAT(std::string(MessageOf(status)), ::testing::HasSubstr(path_));
    EXPECT_TRUE(absl::IsDataLoss(file_->ReadIfCached(0, 10, out_).status()));
  }
  reading_fails_with = ENOMEM;
  EXPECT_FALSE(absl::IsDataLoss(file_->ReadAt(0, 10).status())) << "the disk has no part in it";
}

}  // namespace
}  // namespace conclave
