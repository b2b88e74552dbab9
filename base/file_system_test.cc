// What the FileSystem seam promises, of both its forms: whatever is proved in memory must hold on a
// disk.
#include "base/file_system.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "base/memory_file_system.h"
#include "base/posix_executor.h"
#include "base/posix_file_system.h"
#include "base/test_latch.h"
#include "base/text.h"

namespace conclave {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <typename Fs>
class FileSystemTest : public ::testing::Test {
 protected:
  void SetUp() override {
    root_ = ::testing::TempDir() + "/conclave_" +
            ::testing::UnitTest::GetInstance()->current_test_info()->name();
    ASSERT_TRUE(fs_.RemoveTree(root_).ok());
    ASSERT_TRUE(fs_.CreateDirectory(root_).ok());
  }
  void TearDown() override { ASSERT_TRUE(fs_.RemoveTree(root_).ok()); }

  std::string Path(const std::string& name) const { return root_ + "/" + name; }
  std::unique_ptr<File> Open(const std::string& name, OpenMode mode = OpenMode::kCreateOrKeep) {
    absl::StatusOr<std::unique_ptr<File>> file = fs_.Open(Path(name), mode);
    EXPECT_TRUE(file.ok()) << file.status();
    return *std::move(file);
  }

  PosixExecutor lane_{"lane"};  // outlives the file system: the last completions come to it
  Fs fs_;
  std::string root_;
};

using Forms = ::testing::Types<PosixFileSystem, MemoryFileSystem>;
TYPED_TEST_SUITE(FileSystemTest, Forms);

TYPED_TEST(FileSystemTest, ModesOfOpen) {
  auto& fs = this->fs_;
  const std::string path = this->Path("file");
  EXPECT_TRUE(absl::IsNotFound(fs.Open(path, OpenMode::kMustExist).status()));
  EXPECT_TRUE(absl::IsNotFound(fs.Open(path, OpenMode::kReadOnly).status()));
  EXPECT_TRUE(fs.Open(path, OpenMode::kMustNotExist).ok());
  EXPECT_EQ(*(*fs.Open(path, OpenMode::kReadOnly))->Size(), 0u);
  EXPECT_TRUE(absl::IsAlreadyExists(fs.Open(path, OpenMode::kMustNotExist).status()));
  EXPECT_TRUE(fs.Open(path, OpenMode::kMustExist).ok());
  EXPECT_TRUE(fs.Open(path, OpenMode::kCreateOrKeep).ok());
  const absl::Status absent = fs.Open(this->Path("no/file"), OpenMode::kCreateOrKeep).status();
  EXPECT_TRUE(absl::IsNotFound(absent));
  EXPECT_THAT(std::string(MessageOf(absent)), HasSubstr("no/file: "));
}

TYPED_TEST(FileSystemTest, BytesStandWhereTheyWereWritten) {
  std::unique_ptr<File> file = this->Open("file");
  ASSERT_TRUE(file->WriteAt(3, "def").ok());
  ASSERT_TRUE(file->WriteAt(0, "ab").ok());
  EXPECT_EQ(*file->Size(), 6u);
  EXPECT_EQ(*file->ReadAt(0, 100), std::string("ab\0def", 6));
  EXPECT_EQ(*file->ReadAt(4, 1), "e");
  EXPECT_EQ(*file->ReadAt(6, 1), "");
  EXPECT_EQ(*file->ReadAt(100, 1), "");
  ASSERT_TRUE(file->Truncate(4).ok());
  ASSERT_TRUE(file->Truncate(6).ok());
  ASSERT_TRUE(file->Sync().ok());
  EXPECT_EQ(*file->ReadAt(0, 100), std::string("ab\0d\0\0", 6));
  EXPECT_EQ(*ReadFile(this->fs_, this->Path("file")), std::string("ab\0d\0\0", 6));
}

TYPED_TEST(FileSystemTest, WhatWasJustWrittenNeedNotBeWaitedFor) {
  const std::unique_ptr<File> file = this->Open("file");
  ASSERT_TRUE(file->WriteAt(0, "0123456789").ok());
  char out[10];
  EXPECT_EQ(*file->ReadIfCached(0, 10, out), 10u);
  EXPECT_EQ(std::string_view(out, 10), "0123456789");
  EXPECT_EQ(*file->ReadIfCached(8, 10, out), 2u) << "up to the end";
  EXPECT_EQ(*file->ReadIfCached(20, 10, out), 0u);
}

// As readers of one table on several lanes do.
TYPED_TEST(FileSystemTest, EachHandleReadsWhatAnotherHasWritten) {
  const std::unique_ptr<File> writer = this->Open("file");
  const std::unique_ptr<File> reader = this->Open("file");
  ASSERT_TRUE(writer->WriteAt(0, "0123456789").ok());
  EXPECT_EQ(*reader->ReadAt(0, 100), "0123456789");
  ASSERT_TRUE(writer->WriteAt(8, "abcd").ok());
  EXPECT_EQ(*reader->ReadAt(5, 100), "567abcd");
  EXPECT_EQ(*writer->ReadAt(10, 100), "cd");
}

TYPED_TEST(FileSystemTest, WritingBackChangesNothingThatIsRead) {
  const std::unique_ptr<File> file = this->Open("file");
  ASSERT_TRUE(file->WriteAt(0, "0123456789").ok());
  EXPECT_TRUE(file->WriteBack(2, 5).ok());
  EXPECT_TRUE(file->WriteBack(0, 1000).ok()) << "beyond the end there is nothing to do";
  EXPECT_EQ(*file->ReadAt(0, 100), "0123456789");
  EXPECT_EQ(*file->Size(), 10u);
}

TYPED_TEST(FileSystemTest, FreeBytesAreOfTheDiskOfADirectory) {
  EXPECT_GT(*this->fs_.FreeBytes(this->root_), 0u);
  EXPECT_TRUE(absl::IsNotFound(this->fs_.FreeBytes(this->Path("absent")).status()));
}

thread_local bool on_lane = false;  // set by a task of the lane, so on its thread alone

TYPED_TEST(FileSystemTest, WriteAndSyncAnswersOnTheLane) {
  std::unique_ptr<File> file = this->Open("file");
  TestLatch finished(1);
  absl::Status result = absl::UnknownError("not yet");
  bool answered_on_lane = false;
  this->lane_.Post([&] {
    on_lane = true;
    file->WriteAndSync(2, "durable", &this->lane_, [&](absl::Status status) {
      result = status;
      answered_on_lane = on_lane;
      finished.count_down();
    });
  });
  finished.wait();
  EXPECT_TRUE(result.ok()) << result;
  EXPECT_TRUE(answered_on_lane);
  EXPECT_EQ(*file->ReadAt(2, 100), "durable");
}

TYPED_TEST(FileSystemTest, AFileMayBeLetGoWhileItsSyncIsUnderWay) {
  TestLatch finished(1);
  this->lane_.Post([&] {
    this->Open("file")->WriteAndSync(0, "kept", &this->lane_, [&](absl::Status status) {
      EXPECT_TRUE(status.ok()) << status;
      finished.count_down();
    });
  });
  finished.wait();
  EXPECT_EQ(*ReadFile(this->fs_, this->Path("file")), "kept");
}

TYPED_TEST(FileSystemTest, BytesMayBeWrittenTwice) {
  const auto bytes = std::make_shared<const std::string>("shared");
  const std::unique_ptr<File> file = this->Open("file");
  TestLatch finished(1);
  this->lane_.Post([&] {
    file->WriteAndSync(0, bytes, &this->lane_, [&](absl::Status) {
      file->WriteAndSync(6, bytes, &this->lane_, [&](absl::Status) { finished.count_down(); });
    });
  });
  finished.wait();
  EXPECT_EQ(*ReadFile(this->fs_, this->Path("file")), "sharedshared");
}

TYPED_TEST(FileSystemTest, BackgroundWorkRunsInOrderAndItsResultComesToTheLane) {
  TestLatch finished(1);
  std::vector<int> order;
  absl::Status result;
  this->lane_.Post([&] {
    this->fs_.RunInBackground(
        [&] {
          order.push_back(1);
          return absl::OkStatus();
        },
        &this->lane_, [](absl::Status) {});
    this->fs_.RunInBackground(
        [&] {
          order.push_back(2);
          return absl::AbortedError("so it ended");
        },
        &this->lane_,
        [&](absl::Status status) {
          result = status;
          finished.count_down();
        });
  });
  finished.wait();
  EXPECT_THAT(order, ElementsAre(1, 2));
  EXPECT_EQ(result.message(), "so it ended");
}

TYPED_TEST(FileSystemTest, ADirectoryIsRenamedWithItsContents) {
  auto& fs = this->fs_;
  ASSERT_TRUE(fs.CreateDirectory(this->Path("d/e")).ok());
  ASSERT_TRUE(this->Open("d2")->WriteAt(0, "was d2").ok());
  ASSERT_TRUE(fs.Rename(this->Path("d2"), this->Path("d/e/f")).ok());
  this->Open("d3");
  ASSERT_TRUE(fs.Rename(this->Path("d"), this->Path("g")).ok());
  EXPECT_THAT(*fs.List(this->root_), ElementsAre("d3", "g"));
  EXPECT_EQ(*ReadFile(fs, this->Path("g/e/f")), "was d2");
}

TYPED_TEST(FileSystemTest, NamesAreListedSortedRenamedAndRemoved) {
  auto& fs = this->fs_;
  for (const char* name : {"b", "a", "c"}) this->Open(name);
  ASSERT_TRUE(fs.CreateDirectory(this->Path("d/e")).ok());
  ASSERT_TRUE(fs.CreateDirectory(this->Path("d/e")).ok());
  EXPECT_THAT(*fs.List(this->root_), ElementsAre("a", "b", "c", "d"));
  EXPECT_THAT(*fs.List(this->Path("d")), ElementsAre("e"));
  ASSERT_TRUE(this->Open("a")->WriteAt(0, "was a").ok());
  ASSERT_TRUE(fs.Rename(this->Path("a"), this->Path("c")).ok());
  ASSERT_TRUE(fs.Remove(this->Path("b")).ok());
  ASSERT_TRUE(fs.SyncDirectory(this->root_).ok());
  EXPECT_THAT(*fs.List(this->root_), ElementsAre("c", "d"));
  EXPECT_EQ(*ReadFile(fs, this->Path("c")), "was a");
  EXPECT_TRUE(fs.Exists(this->Path("c")));
  EXPECT_TRUE(fs.Exists(this->Path("d")));
  EXPECT_FALSE(fs.Exists(this->Path("a")));
  EXPECT_TRUE(absl::IsNotFound(fs.Remove(this->Path("a"))));
  EXPECT_TRUE(absl::IsNotFound(fs.Rename(this->Path("a"), this->Path("b"))));
  EXPECT_TRUE(absl::IsNotFound(fs.List(this->Path("none")).status()));
  EXPECT_TRUE(absl::IsNotFound(fs.SyncDirectory(this->Path("none"))));
  ASSERT_TRUE(fs.RemoveTree(this->Path("d")).ok());
  EXPECT_FALSE(fs.Exists(this->Path("d/e")));
}

TYPED_TEST(FileSystemTest, WhatIsRemovedGraduallyIsGoneAtOnce) {
  for (const size_t bytes : {0u, 1u, 5u << 20}) {
    ASSERT_TRUE(this->Open("file")->WriteAt(0, std::string(bytes, 'x')).ok());
    ASSERT_TRUE(this->fs_.RemoveGradually(this->Path("file")).ok());
    EXPECT_FALSE(this->fs_.Exists(this->Path("file")));
    EXPECT_EQ(*this->Open("file")->Size(), 0u) << "another file of the same name";
  }
  ASSERT_TRUE(this->fs_.Remove(this->Path("file")).ok());
  EXPECT_TRUE(absl::IsNotFound(this->fs_.RemoveGradually(this->Path("file"))));
}

TYPED_TEST(FileSystemTest, ADirectoryHasOneHolder) {
  auto& fs = this->fs_;
  absl::StatusOr<std::unique_ptr<DirectoryLock>> held = fs.Lock(this->root_);
  ASSERT_TRUE(held.ok()) << held.status();
  EXPECT_TRUE(absl::IsFailedPrecondition(fs.Lock(this->root_).status()));
  held->reset();
  EXPECT_TRUE(fs.Lock(this->root_).ok());
  EXPECT_TRUE(absl::IsNotFound(fs.Lock(this->Path("none")).status()));
}

TYPED_TEST(FileSystemTest, ReplaceFileLeavesOnlyTheNewBytes) {
  auto& fs = this->fs_;
  ASSERT_TRUE(this->Open("file.tmp")->WriteAt(0, "left by a crash, and longer").ok());
  ASSERT_TRUE(ReplaceFile(fs, this->Path("file"), "first").ok());
  ASSERT_TRUE(ReplaceFile(fs, this->Path("file"), "2nd").ok());
  EXPECT_EQ(*ReadFile(fs, this->Path("file")), "2nd");
  EXPECT_THAT(*fs.List(this->root_), ElementsAre("file"));
  EXPECT_TRUE(absl::IsNotFound(ReadFile(fs, this->Path("none")).status()));
}

TEST(PosixFileSystemTest, DirectoriesAndFilesAreTheOwnersAlone) {
  PosixFileSystem fs;
  const std::string root = ::testing::TempDir() + "/conclave_modes";
  ASSERT_TRUE(fs.RemoveTree(root).ok());
  ASSERT_TRUE(fs.CreateDirectory(root + "/inner").ok());
  ASSERT_TRUE(fs.Open(root + "/inner/file", OpenMode::kMustNotExist).ok());
  struct stat stat;
  ASSERT_EQ(::stat((root + "/inner").c_str(), &stat), 0);
  EXPECT_EQ(stat.st_mode & 0777, 0700u);
  ASSERT_EQ(::stat((root + "/inner/file").c_str(), &stat), 0);
  EXPECT_EQ(stat.st_mode & 0777, 0600u);
  EXPECT_FALSE(fs.CreateDirectory(root + "/inner/file").ok());
  ASSERT_TRUE(fs.RemoveTree(root).ok());
}

TEST(PosixFileSystemTest, ConcurrentCreationsOfOneDirectoryAllSucceed) {
  const std::string root = ::testing::TempDir() + "/conclave_racing";
  ASSERT_TRUE(PosixFileSystem().RemoveTree(root).ok());
  constexpr int kThreads = 4;
  TestLatch ready(kThreads);
  TestLatch done(kThreads);
  std::unique_ptr<PosixExecutor> threads[kThreads];
  for (std::unique_ptr<PosixExecutor>& thread : threads) {
    thread = std::make_unique<PosixExecutor>("creator");
    thread->Post([&] {
      PosixFileSystem fs({.sync = false});
      ready.arrive_and_wait();
      for (int i = 0; i < 1000; ++i) {
        EXPECT_EQ(fs.CreateDirectory(root + "/" + std::to_string(i) + "/inner"), absl::OkStatus());
      }
      done.count_down();
    });
  }
  done.wait();
  EXPECT_TRUE(PosixFileSystem().RemoveTree(root).ok());
}

// /dev/null cannot be synced and says so, which shows whether the system was asked at all.
TEST(PosixFileSystemTest, WhatTheKernelHasLetGoWouldBeWaitedFor) {
  PosixFileSystem fs;
  const std::string path = ::testing::TempDir() + "/conclave_cold";
  const std::unique_ptr<File> file = *fs.Open(path, OpenMode::kCreateOrKeep);
  const std::string bytes(8 << 20, 'x');  // more than the kernel reads ahead for a look
  ASSERT_TRUE(file->WriteAt(0, bytes).ok() && file->Sync().ok());
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  std::string out(bytes.size(), '\0');
  const iovec all{.iov_base = out.data(), .iov_len = out.size()};
  // Each look has the kernel read ahead, and with a slow process it may keep up: so several times.
  bool told = false;
  for (int attempt = 0; attempt < 20 && !told; ++attempt) {
    ASSERT_EQ(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    told = absl::IsUnavailable(file->ReadIfCached(0, out.size(), out.data()).status());
    // Not every file system lets go of what is asked, or can tell.
    ASSERT_EQ(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    told = told || preadv2(fd, &all, 1, 0, RWF_NOWAIT) >= 0 || errno != EAGAIN;
  }
  EXPECT_TRUE(told);
  EXPECT_EQ(*file->ReadInto(0, out.size(), out.data()), out.size());
  EXPECT_EQ(out, bytes);
  EXPECT_EQ(*file->ReadIfCached(0, out.size(), out.data()), out.size()) << "it has come back";
  close(fd);
  EXPECT_TRUE(fs.Remove(path).ok());
}

TEST(PosixFileSystemTest, WhatFindsNoRoomIsToldFromAFailedSync) {
  PosixExecutor lane("lane");
  PosixFileSystem fs;
  for (const bool full : {true, false}) {
    const auto file = *fs.Open(full ? "/dev/full" : "/dev/null", OpenMode::kMustExist);
    TestLatch done(1);
    file->WriteAndSync(0, "x", &lane, [&](const absl::Status& status) {
      EXPECT_FALSE(status.ok());
      EXPECT_EQ(absl::IsResourceExhausted(status), full) << status;
      done.count_down();
    });
    done.wait();
  }
}

// As a tmpfs without a limit does: that is no full disk.
TEST(PosixFileSystemTest, ADiskThatHasNoSizeIsNotFull) {
  PosixFileSystem fs;
  struct statvfs disk;
  ASSERT_EQ(::statvfs("/proc", &disk), 0);
  ASSERT_EQ(disk.f_blocks, 0u);
  EXPECT_EQ(*fs.FreeBytes("/proc"), UINT64_MAX);
}

// The front of a process's own memory is mapped nowhere, and reading it is EIO.
TEST(PosixFileSystemTest, WhatTheDiskCannotGiveBackIsDamage) {
  PosixFileSystem fs;
  const std::unique_ptr<File> file = *fs.Open("/proc/self/mem", OpenMode::kReadOnly);
  const absl::Status status = file->ReadAt(0, 1).status();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
}

TEST(MemoryFileSystemColdTest, WhileColdNothingIsInMemory) {
  MemoryFileSystem fs;
  const std::unique_ptr<File> file = *fs.Open("file", OpenMode::kCreateOrKeep);
  ASSERT_TRUE(file->WriteAt(0, "x").ok());
  char out;
  fs.SetCold(true);
  EXPECT_TRUE(absl::IsUnavailable(file->ReadIfCached(0, 1, &out).status()));
  EXPECT_EQ(*file->ReadInto(0, 1, &out), 1u);
  fs.SetCold(false);
  EXPECT_EQ(*file->ReadIfCached(0, 1, &out), 1u);
}

TEST(PosixFileSystemTest, WithoutSyncNothingIsSynced) {
  PosixExecutor lane("lane");
  const auto sync_both_ways = [&](bool sync) {
    PosixFileSystem fs({.sync = sync});
    auto file = *fs.Open("/dev/null", OpenMode::kMustExist);
    absl::Status later;
    TestLatch done(1);
    file->WriteAndSync(0, "x", &lane, [&](absl::Status status) {
      later = std::move(status);
      done.count_down();
    });
    done.wait();
    EXPECT_EQ(file->Sync().ok(), later.ok());
    EXPECT_EQ(file->WriteBack(0, 1).ok(), later.ok());
    return later.ok();
  };
  EXPECT_FALSE(sync_both_ways(true));
  EXPECT_TRUE(sync_both_ways(false));
}

// Makes each later access(2) of this thread fail with EIO. Returns false without seccomp.
bool FailAccess() {
#ifdef SYS_access
  constexpr unsigned kAccess = SYS_access;
#else
  constexpr unsigned kAccess = SYS_faccessat;
#endif
  sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kAccess, 0, 1),
                        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EIO),
                        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
  const sock_fprog program{std::size(code), code};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

TEST(PosixFileSystemDeathTest, AnIoErrorDoesNotMeanThatAFileIsAbsent) {
  if (::prctl(PR_GET_SECCOMP) < 0) GTEST_SKIP() << "no seccomp";
  const auto exists = [] { return FailAccess() && PosixFileSystem().Exists("/"); };
  EXPECT_EXIT(exists(), ::testing::ExitedWithCode(1), "cannot tell whether the file exists");
}

TEST(FileSystemPathTest, DirectoryOf) {
  EXPECT_EQ(DirectoryOf("a/b/c"), "a/b");
  EXPECT_EQ(DirectoryOf("/a"), "/");
  EXPECT_EQ(DirectoryOf("a"), ".");
}

}  // namespace
}  // namespace conclave
