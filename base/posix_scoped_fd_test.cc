#include "base/posix_scoped_fd.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

namespace conclave {
namespace {

TEST(ScopedFdTest, ClosesOnAssignmentAndDestruction) {
  const int first = memfd_create("first", MFD_CLOEXEC);
  const int second = memfd_create("second", MFD_CLOEXEC);
  {
    ScopedFd owner(first);
    ASSERT_TRUE(owner.valid());
    owner = ScopedFd(second);
    EXPECT_EQ(fcntl(first, F_GETFD), -1);
    const ScopedFd next(std::move(owner));
    owner = ScopedFd();
    EXPECT_EQ(next.get(), second);
    EXPECT_EQ(fcntl(second, F_GETFD), FD_CLOEXEC);
  }
  EXPECT_EQ(fcntl(second, F_GETFD), -1);
}

TEST(ScopedFdTest, WritesAtAnOffsetOrSetsErrno) {
  ScopedFd file(memfd_create("file", MFD_CLOEXEC));
  ASSERT_TRUE(file.WriteAt(0, "abcd"));
  ASSERT_TRUE(file.WriteAt(3, "XY"));
  std::string content(5, '\0');
  ASSERT_EQ(read(file.get(), content.data(), content.size()), 5);
  EXPECT_EQ(content, "abcXY");
  file.Reset();
  EXPECT_FALSE(file.WriteAt(0, "a"));
  EXPECT_EQ(errno, EBADF);
}

}  // namespace
}  // namespace conclave
