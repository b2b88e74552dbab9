// Config in a real process, with its threads and files, while no server answers.
#include "conclave/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <thread>
#include <vector>

#include "base/posix_file_system.h"
#include "client/config/last_good.h"
#include "client/transport/silent_port.h"

namespace conclave {
namespace {

using nlohmann::json;
using testing::HasSubstr;

class ConfigWithoutServersTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string folder = testing::TempDir() + "/config.XXXXXX";
    ASSERT_NE(mkdtemp(folder.data()), nullptr);
    folder_ = folder;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  ConfigOptions<json> Options() const {
    return {.instance = "a", .cache_dir = folder_, .start_timeout = std::chrono::milliseconds(20)};
  }
  // What a process before this one has left.
  void LeaveGoodVersion(const std::string& text) const {
    PosixFileSystem files;
    config::LastGoodFile file(&files, folder_, "checkout");
    EXPECT_TRUE(absl::IsNotFound(file.Open()));
    file.trials().Choose({.texts = {.name = "checkout", .document = text, .version = 7}});
    file.trials().Begin();
    file.trials().Pass();
    ASSERT_TRUE(file.Save().ok());
  }

  std::string folder_;
  const core::SilentPort port_{/*listens=*/true};
  const Client client_{port_.endpoint()};
};

TEST_F(ConfigWithoutServersTest, SaysWhatWasTried) {
  const auto config = Config<json>::Open(client_, "checkout", Options());
  ASSERT_TRUE(absl::IsUnavailable(config.status())) << config.status();
  EXPECT_THAT(std::string(config.status().message()), HasSubstr("There is no fallback"));
  EXPECT_TRUE(absl::IsInvalidArgument(Config<json>::Open(client_, "a@b", Options()).status()));
}

TEST_F(ConfigWithoutServersTest, WithoutAVersionItWritesNoFile) {
  const std::string path = folder_ + "/checkout.json";
  {
    const Client client(port_.endpoint());
    ASSERT_FALSE(Config<json>::Open(client, "checkout", Options()).ok());
    EXPECT_FALSE(std::filesystem::exists(path));
  }
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST_F(ConfigWithoutServersTest, TakesTheFileThenTheFallback) {
  ConfigOptions<json> options = Options();
  options.fallback = json(1);
  const auto fallback = Config<json>::Open(client_, "checkout", options);
  ASSERT_TRUE(fallback.ok()) << fallback.status();
  EXPECT_EQ(*fallback->Get(), json(1));
  EXPECT_EQ(fallback->state().source, ConfigSource::kFallback);
  std::filesystem::remove_all(folder_);
  LeaveGoodVersion("[2]");
  const auto file = Config<json>::Open(client_, "checkout", options);
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ(*file->Get(), json::array({2}));
  EXPECT_EQ(file->state().source, ConfigSource::kFile);
  EXPECT_EQ(file->state().version, 7);
}

TEST_F(ConfigWithoutServersTest, AForkedChildKeepsTheValueAndSaysThatItIsStale) {
  ConfigOptions<json> options = Options();
  options.fallback = json(1);
  const auto config = Config<json>::Open(client_, "checkout", options);
  ASSERT_TRUE(config.ok()) << config.status();
  // This thread often holds the value's lock at the moment of a fork.
  std::atomic<bool> done = false;
  std::thread busy([&] {
    while (!done) config->state();
  });
  for (int i = 0; i < 20 && !HasFailure(); ++i) {
    const pid_t child = fork();
    if (child == 0) {
      alarm(60);
      const bool says_so = config->staleness()->reason.find("fork") != std::string::npos;
      _exit(says_so && config->state().age.count() > 0 && *config->Get() == 1 ? 0 : 1);
    }
    int status = -1;
    waitpid(child, &status, 0);
    EXPECT_EQ(status, 0);
  }
  done = true;
  busy.join();
  EXPECT_THAT(config->staleness()->reason, testing::Not(HasSubstr("fork")));
}

TEST_F(ConfigWithoutServersTest, IgnoresTheFileOfAnotherNamespace) {
  LeaveGoodVersion("[2]");
  const Client other({.endpoints = {port_.endpoint()}}, Namespace("team-a/"));
  EXPECT_TRUE(absl::IsUnavailable(Config<json>::Open(other, "checkout", Options()).status()));
}

TEST_F(ConfigWithoutServersTest, ManyComeAndGoAtOnce) {
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([this] {
      ConfigOptions<json> options = Options();
      options.fallback = json(1);
      options.start_timeout = std::chrono::milliseconds(1);
      for (int round = 0; round < 5; ++round) {
        auto config = Config<json>::Open(client_, "checkout", options);
        ASSERT_TRUE(config.ok()) << config.status();
        config->OnChange([](const json&, const json&) {});
        config->ReportFailing("round");
        EXPECT_EQ(*config->Get(), json(1));
        const Config<json> moved = *std::move(config);
        EXPECT_EQ(moved.state().source, ConfigSource::kFallback);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
}

TEST_F(ConfigWithoutServersTest, OpensAndEndsInACallback) {
  ConfigOptions<json> options = Options();
  options.fallback = json(1);
  std::promise<json> value;
  const Client impatient = client_.WithTimeout(std::chrono::milliseconds(20));
  impatient.Get("a").Then([&](const absl::StatusOr<std::optional<KeyValue>>&) {
    json opened;
    {
      const auto config = Config<json>::Open(client_, "checkout", options);
      if (config.ok()) opened = *config->Get();
    }
    value.set_value(std::move(opened));
  });
  EXPECT_EQ(value.get_future().get(), json(1));
}

}  // namespace
}  // namespace conclave
