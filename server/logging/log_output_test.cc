#include "server/logging/log_output.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <cstdio>
#include <fstream>
#include <iterator>

#include "base/net/address.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {
namespace {

TEST(LogOutputTest, FilesAreAppendedToLineByLine) {
  const std::string path = ::testing::TempDir() + "/log_output_test.log";
  std::remove(path.c_str());
  const auto contents = [&] {
    std::ifstream file(path);
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  for (const char* expected : {"one\n", "one\none\n"}) {
    absl::StatusOr<std::unique_ptr<LogOutput>> output = OpenLogOutput(path);
    ASSERT_TRUE(output.ok()) << output.status();
    (*output)->Write(LogLevel::kInfo, "one\n");
    EXPECT_EQ(contents(), expected);
  }
  std::remove(path.c_str());
}

TEST(LogOutputTest, StandardStreamsGoByName) {
  ::testing::internal::CaptureStdout();
  (*OpenLogOutput("stdout"))->Write(LogLevel::kInfo, "to stdout\n");
  EXPECT_EQ(::testing::internal::GetCapturedStdout(), "to stdout\n");
  for (const char* name : {"stderr", "default"}) {
    ::testing::internal::CaptureStderr();
    (*OpenLogOutput(name))->Write(LogLevel::kInfo, "to stderr\n");
    EXPECT_EQ(::testing::internal::GetCapturedStderr(), "to stderr\n");
  }
}

TEST(LogOutputTest, APathThatCannotBeOpenedIsAnErrorOfTheFlag) {
  const absl::Status status = OpenLogOutput("/nowhere/at/all").status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(status.message()),
              ::testing::AllOf(::testing::StartsWith("--log-outputs: "),
                               ::testing::HasSubstr("/nowhere/at/all: no such file")));
}

TEST(LogOutputTest, TheJournalGetsTheLevelAsAPriority) {
  const std::string path = ::testing::TempDir() + "/log_output_test.journal";
  std::remove(path.c_str());
  const SocketAddress address = *SocketAddress::FromUnixPath(path);
  const ScopedFd journal(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::bind(journal.get(), address.kernel(), address.kernel_size()), 0);
  const auto output = *OpenLogOutput("systemd/journal", {.journal_socket = path});
  output->Write(LogLevel::kWarn, "careful\n");
  char bytes[256];
  const ssize_t size = ::recv(journal.get(), bytes, sizeof(bytes), 0);
  ASSERT_GT(size, 0);
  EXPECT_EQ(std::string(bytes, size), "PRIORITY=4\nSYSLOG_IDENTIFIER=conclave\nMESSAGE=careful\n");
  std::remove(path.c_str());

  ::testing::internal::CaptureStderr();
  output->Write(LogLevel::kInfo, "it is gone\n");
  (*OpenLogOutput("systemd/journal", {.journal_socket = path}))->Write(LogLevel::kInfo, "none\n");
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "it is gone\nnone\n");
}

}  // namespace
}  // namespace conclave::server
