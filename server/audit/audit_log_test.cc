#include "server/audit/audit_log.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <mutex>
#include <thread>
#include <vector>

#include "base/manual_executor.h"
#include "base/net/address.h"
#include "base/posix_scoped_fd.h"
#include "base/test_latch.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "nlohmann/json.hpp"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr Duration kPatience = Seconds(60);
constexpr CallSource kSource{.method = "/etcdserverpb.KV/Put"};

// What was written. It may refuse for a while, and take less than it is given, as a full disk does.
class TestOutput : public AuditOutput {
 public:
  struct State {
    std::mutex mutex;
    std::condition_variable written;
    std::string text;
    int failures = 0;
    size_t bytes_per_write = SIZE_MAX;
    TestLatch reached{1};
    TestLatch* released = nullptr;  // the first write waits for it
  };
  explicit TestOutput(State* state) : state_(state) {}

  absl::StatusOr<size_t> Write(std::string_view lines) override {
    if (std::exchange(first_, false) && state_->released != nullptr) {
      state_->reached.count_down();
      state_->released->wait();
    }
    const std::lock_guard lock(state_->mutex);
    if (state_->failures > 0) {
      --state_->failures;
      return absl::UnavailableError("audit.log: no space left on device");
    }
    const size_t size = std::min(lines.size(), state_->bytes_per_write);
    state_->text += lines.substr(0, size);
    state_->written.notify_all();
    return size;
  }

 private:
  State* const state_;
  bool first_ = true;
};

std::vector<nlohmann::json> Parse(const std::string& text) {
  std::vector<nlohmann::json> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(nlohmann::json::parse(line));
  return lines;
}

std::string ReadAll(const std::string& path) {
  std::ifstream file(path);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

void WritePut(AuditLog& log, const std::string& key) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  log.Write(kSource, &request, absl::OkStatus(), Duration::zero());
}

class AuditFileTest : public ::testing::Test {
 protected:
  AuditFileTest() { std::filesystem::create_directory(directory_); }
  ~AuditFileTest() override { std::filesystem::remove_all(directory_); }

  const std::string directory_ =
      fmt::format("{}/audit_log_test.{}", ::testing::TempDir(), getpid());
  const std::string path_ = directory_ + "/audit.log";
  ManualExecutor clock_;
};

TEST_F(AuditFileTest, AFileIsPrivateAndAppendedTo) {
  for (const size_t lines : {1, 2}) {
    const auto log = *AuditLog::Start({.output = path_}, &clock_);
    WritePut(*log, "a");
    ASSERT_TRUE(log->Flush(kPatience));
    EXPECT_EQ(Parse(ReadAll(path_)).size(), lines);
  }
  struct stat stat = {};
  ASSERT_EQ(::stat(path_.c_str(), &stat), 0);
  EXPECT_EQ(stat.st_mode & 0777, 0600u);
}

TEST_F(AuditFileTest, AMovedFileIsFollowedByANewOne) {
  const auto log = *AuditLog::Start({.output = path_}, &clock_);
  WritePut(*log, "before");
  ASSERT_TRUE(log->Flush(kPatience));
  std::filesystem::rename(path_, path_ + ".1");
  WritePut(*log, "after");
  ASSERT_TRUE(log->Flush(kPatience));
  EXPECT_THAT(ReadAll(path_ + ".1"), AllOf(HasSubstr("before"), Not(HasSubstr("after"))));
  EXPECT_THAT(ReadAll(path_), AllOf(HasSubstr("after"), Not(HasSubstr("before"))));

  // So it is when something else has made the new one.
  std::filesystem::rename(path_, path_ + ".2");
  std::ofstream(path_) << "";
  WritePut(*log, "last");
  ASSERT_TRUE(log->Flush(kPatience));
  EXPECT_THAT(ReadAll(path_), HasSubstr("last"));
}

TEST_F(AuditFileTest, WhatCannotBeOpenedIsAnErrorOfTheFlag) {
  const absl::Status status =
      AuditLog::Start({.output = directory_ + "/no/file"}, &clock_).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(
      std::string(status.message()),
      AllOf(StartsWith("--audit-log: expected journal, stderr or the path of a writable file"),
            HasSubstr("/no/file: no such file")));
  EXPECT_FALSE(AuditLog::Start({.output = directory_}, &clock_).ok());
  EXPECT_FALSE(OpenAuditOutput("journal", directory_ + "/none").ok());
}

TEST_F(AuditFileTest, TheJournalGetsADatagramForEachLine) {
  const std::string path = directory_ + "/journal";
  const SocketAddress address = *SocketAddress::FromUnixPath(path);
  const ScopedFd journal(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::bind(journal.get(), address.kernel(), address.kernel_size()), 0);
  AuditLog log({}, &clock_, *OpenAuditOutput("journal", path));
  WritePut(log, "a");
  WritePut(log, "b");
  ASSERT_TRUE(log.Flush(kPatience));
  for (const char* key : {"a", "b"}) {
    char bytes[4096];
    const ssize_t size = ::recv(journal.get(), bytes, sizeof(bytes), 0);
    ASSERT_GT(size, 0);
    EXPECT_THAT(
        std::string(bytes, size),
        AllOf(StartsWith("PRIORITY=6\nSYSLOG_IDENTIFIER=conclave-audit\nMESSAGE={\"time\":"),
              HasSubstr(fmt::format("\"key\":\"{}\"", key))));
  }
}

TEST_F(AuditFileTest, TheJournalGetsALongLineAsASealedFile) {
  const std::string path = directory_ + "/journal";
  const SocketAddress address = *SocketAddress::FromUnixPath(path);
  const ScopedFd journal(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::bind(journal.get(), address.kernel(), address.kernel_size()), 0);
  const std::string line = std::string(3 << 20, 'x') + "\n";
  ASSERT_EQ((*OpenAuditOutput("journal", path))->Write(line).value(), line.size());

  int descriptor = -1;
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(descriptor))] = {};
  msghdr message = {};
  message.msg_control = control;
  message.msg_controllen = sizeof(control);
  ASSERT_EQ(::recvmsg(journal.get(), &message, MSG_DONTWAIT), 0);
  ASSERT_NE(CMSG_FIRSTHDR(&message), nullptr);
  std::memcpy(&descriptor, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof(descriptor));
  const ScopedFd file(descriptor);
  EXPECT_NE(::fcntl(file.get(), F_GET_SEALS) & F_SEAL_WRITE, 0);
  std::string entry(4 << 20, '\0');
  entry.resize(::pread(file.get(), entry.data(), entry.size(), 0));
  EXPECT_TRUE(entry == "PRIORITY=6\nSYSLOG_IDENTIFIER=conclave-audit\nMESSAGE=" + line);
}

TEST_F(AuditFileTest, StandardErrorGoesByName) {
  ::testing::internal::CaptureStderr();
  {
    const auto log = *AuditLog::Start({.output = "stderr"}, &clock_);
    WritePut(*log, "a");
    ASSERT_TRUE(log->Flush(kPatience));
  }
  EXPECT_EQ(Parse(::testing::internal::GetCapturedStderr()).size(), 1u);
}

TEST(AuditLogTest, AFullQueueDropsTheOldestLinesAndSaysSo) {
  ManualExecutor clock;
  TestLatch released(1);
  TestOutput::State state;
  state.released = &released;
  AuditLog log({.queue_bytes_max = 16 << 10}, &clock, std::make_unique<TestOutput>(&state));
  WritePut(log, "first");
  state.reached.wait();  // the output hangs, and nobody waits for it
  constexpr int kLines = 5000;
  for (int i = 0; i < kLines; ++i) WritePut(log, fmt::format("{}", i));
  released.count_down();
  ASSERT_TRUE(log.Flush(kPatience));

  const std::vector<nlohmann::json> lines = Parse(state.text);
  ASSERT_GT(lines.size(), 20u);
  EXPECT_EQ(lines[0]["keys"][0]["key"], "first");
  EXPECT_THAT(lines[1].dump(), StartsWith("{\"dropped\":"));
  EXPECT_TRUE(lines[1].contains("time"));
  int next = lines[1]["dropped"];
  for (size_t i = 2; i < lines.size(); ++i) {
    ASSERT_EQ(lines[i]["keys"][0]["key"], fmt::format("{}", next++));
  }
  EXPECT_EQ(next, kLines);
}

TEST(AuditLogTest, AFullDiskIsToldOfOnceAndLinesStayWhole) {
  ManualExecutor clock;
  TestOutput::State state;
  state.failures = 3;
  state.bytes_per_write = 7;
  std::vector<std::string> told;
  {
    AuditLog log({.retry_after = Milliseconds(1),
                  .log = [&](std::string_view line) { told.emplace_back(line); }},
                 &clock, std::make_unique<TestOutput>(&state));
    for (const char* key : {"a", "b", "c"}) WritePut(log, key);
    ASSERT_TRUE(log.Flush(kPatience));
  }
  EXPECT_EQ(Parse(state.text).size(), 3u);
  EXPECT_THAT(
      told,
      ElementsAre(
          HasSubstr(
              "audit log, so its oldest buffered lines will be dropped: audit.log: no space left"),
          "writing the audit log has resumed"));
}

TEST(AuditLogTest, AnEndWritesWhatIsQueued) {
  ManualExecutor clock;
  TestOutput::State state;
  const auto begun = std::chrono::steady_clock::now();
  {
    AuditLog log({}, &clock, std::make_unique<TestOutput>(&state));
    for (int i = 0; i < 10; ++i) WritePut(log, "a");
  }
  // The destructor stops waiting for the writer thread after 2 s, and not before.
  const bool left_behind = std::chrono::steady_clock::now() - begun >= Seconds(2);
  std::unique_lock lock(state.mutex);
  if (left_behind) {
    state.written.wait_for(lock, kPatience, [&] { return Parse(state.text).size() == 10; });
  }
  EXPECT_EQ(Parse(state.text).size(), 10u);
}

TEST(AuditLogTest, ThreadsMayWriteAtOnce) {
  ManualExecutor clock;
  TestOutput::State state;
  AuditLog log({}, &clock, std::make_unique<TestOutput>(&state));
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&] {
      for (int j = 0; j < 500; ++j) WritePut(log, "a");
    });
  }
  for (std::thread& thread : threads) thread.join();
  ASSERT_TRUE(log.Flush(kPatience));
  EXPECT_EQ(Parse(state.text).size(), 2000u);
}

TEST(AuditLogTest, NoPasswordTokenOrHashIsEverWritten) {
  constexpr char kSecret[] = "hunter2-secret";
  ManualExecutor clock;
  TestOutput::State state;
  {
    AuditLog log({.values = true}, &clock, std::make_unique<TestOutput>(&state));
    const auto write = [&](std::string_view method, const google::protobuf::Message& request) {
      const CallSource source{.user = "root", .method = method};
      for (const absl::Status& status :
           {absl::OkStatus(), kv::ErrAuthFailed(),
            absl::InvalidArgumentError(fmt::format("bad password \"{}\"", kSecret)),
            absl::InvalidArgumentError("nothing of it")}) {
        log.Write(source, &request, status, Duration::zero());
      }
    };
    etcdserverpb::AuthenticateRequest authenticate;
    authenticate.set_name("alice");
    authenticate.set_password(kSecret);
    write("/etcdserverpb.Auth/Authenticate", authenticate);
    etcdserverpb::AuthUserAddRequest add;
    add.set_name("alice");
    add.set_password(kSecret);
    add.set_hashedpassword(kSecret);
    write("/etcdserverpb.Auth/UserAdd", add);
    etcdserverpb::AuthUserChangePasswordRequest change;
    change.set_name("alice");
    change.set_password(kSecret);
    change.set_hashedpassword(kSecret);
    write("/etcdserverpb.Auth/UserChangePassword", change);
    for (const char* text :
         {"bad token eyJhbGciOiJIUzI1NiJ9.hunter2-secret.x", "no IaZDoQnPPgQrNkNi.17",
          "token=eyJh.hunter2-secret", "hash $2a$10$hunter2-secret./x differs"}) {
      log.Write(kSource, nullptr, absl::UnauthenticatedError(text), Duration::zero());
    }
    ASSERT_TRUE(log.Flush(kPatience));
  }
  EXPECT_THAT(state.text, Not(HasSubstr("hunter2")));
  EXPECT_THAT(state.text, Not(HasSubstr("IaZDo")));
  const std::vector<nlohmann::json> lines = Parse(state.text);
  ASSERT_EQ(lines.size(), 16u);
  for (size_t i = 0; i < 12; ++i) {
    EXPECT_EQ(lines[i]["target_user"], "alice");
    EXPECT_EQ(lines[i].contains("message"), i % 4 == 1) << i;
  }
  EXPECT_EQ(lines[12]["message"], "bad token (hidden)");
  EXPECT_EQ(lines[15]["message"], "hash (hidden) differs");
}

}  // namespace
}  // namespace conclave::server
