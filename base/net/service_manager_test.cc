#include "base/net/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "base/manual_executor.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

// systemd's end of the socket.
class Manager {
 public:
  // '@' first: a name without a file.
  explicit Manager(const std::string& path) {
    sockaddr_un address = {};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    if (path[0] == '@') address.sun_path[0] = 0;
    if (path[0] == '/') ::unlink(path.c_str());
    const size_t size = offsetof(sockaddr_un, sun_path) + path.size();
    EXPECT_EQ(
        ::bind(socket_.get(), reinterpret_cast<sockaddr*>(&address), static_cast<socklen_t>(size)),
        0);
  }
  // What has come, or "".
  std::string Next() {
    char text[256];
    const ssize_t size = ::recv(socket_.get(), text, sizeof(text), MSG_DONTWAIT);
    return size < 0 ? "" : std::string(text, static_cast<size_t>(size));
  }

 private:
  ScopedFd socket_{::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
};

class ServiceManagerTest : public ::testing::Test {
 protected:
  const std::string path_ = ::testing::TempDir() + "notify_" + std::to_string(::getpid());
  Manager manager_{path_};
  ManualExecutor lane_;
  std::vector<std::string> log_;
  ServiceManager::LogLine Log() {
    return [this](std::string_view line) { log_.emplace_back(line); };
  }
};

TEST_F(ServiceManagerTest, IsToldOfReadinessAndOfTheEnd) {
  ServiceManager told({{"NOTIFY_SOCKET", path_}}, &lane_, Log());
  lane_.Advance(Seconds(100));
  EXPECT_EQ(manager_.Next(), "");
  told.Ready();
  EXPECT_EQ(manager_.Next(), "READY=1");
  lane_.Advance(Seconds(100));
  EXPECT_EQ(manager_.Next(), "") << "there is no watchdog";
  told.Stopping();
  EXPECT_EQ(manager_.Next(), "STOPPING=1");
}

TEST_F(ServiceManagerTest, ASocketMayHaveNoFile) {
  const std::string name = fmt::format("@conclave-test-{}", ::getpid());
  Manager manager(name);
  ServiceManager told({{"NOTIFY_SOCKET", name}}, &lane_, Log());
  told.Ready();
  EXPECT_EQ(manager.Next(), "READY=1");
}

TEST_F(ServiceManagerTest, TheWatchdogHearsOfALaneThatTurns) {
  const std::string process = std::to_string(::getpid());
  ServiceManager told(
      {{"NOTIFY_SOCKET", path_}, {"WATCHDOG_USEC", "20000000"}, {"WATCHDOG_PID", process}}, &lane_,
      Log());
  told.Ready();
  EXPECT_EQ(manager_.Next(), "READY=1");
  EXPECT_EQ(manager_.Next(), "WATCHDOG=1");
  for (int i = 0; i < 10; ++i) {
    lane_.Advance(Seconds(5));
    EXPECT_EQ(manager_.Next(), "WATCHDOG=1");
    EXPECT_EQ(manager_.Next(), "");
  }
}

TEST_F(ServiceManagerTest, AWatchdogOfAnotherProcessHearsNothing) {
  ServiceManager told(
      {{"NOTIFY_SOCKET", path_}, {"WATCHDOG_USEC", "20000000"}, {"WATCHDOG_PID", "1"}}, &lane_,
      Log());
  told.Ready();
  lane_.Advance(Seconds(60));
  EXPECT_EQ(manager_.Next(), "READY=1");
  EXPECT_EQ(manager_.Next(), "");
}

TEST_F(ServiceManagerTest, AStartThatGetsOnIsGivenTime) {
  ServiceManager told({{"NOTIFY_SOCKET", path_}}, &lane_, Log());
  bool at_work = true;
  told.Starting([&] { return at_work; });
  lane_.Advance(Seconds(9));
  EXPECT_EQ(manager_.Next(), "");
  lane_.Advance(Seconds(1));
  EXPECT_EQ(manager_.Next(), "EXTEND_TIMEOUT_USEC=30000000");
  at_work = false;
  lane_.Advance(Seconds(20));
  EXPECT_EQ(manager_.Next(), "");
  at_work = true;
  told.Ready();
  EXPECT_EQ(manager_.Next(), "READY=1");
  lane_.Advance(Seconds(60));
  EXPECT_EQ(manager_.Next(), "");
}

TEST_F(ServiceManagerTest, ReportsReadyWithoutAQuorumButNotWhileCatchingUp) {
  ServiceManager told({{"NOTIFY_SOCKET", path_}}, &lane_, Log());
  bool catching_up = true;
  told.Starting([&] { return catching_up; }, /*ready_without_quorum=*/true);
  lane_.Advance(Seconds(10));
  EXPECT_EQ(manager_.Next(), "EXTEND_TIMEOUT_USEC=30000000");
  catching_up = false;
  lane_.Advance(Seconds(60));
  EXPECT_EQ(manager_.Next(), "STATUS=Waiting for a quorum");
  EXPECT_EQ(manager_.Next(), "READY=1");
  told.Ready();
  EXPECT_EQ(manager_.Next(), "STATUS=");
  EXPECT_EQ(manager_.Next(), "");
}

// The lane waits for nobody, yet READY=1 arrives in the end.
TEST_F(ServiceManagerTest, AManagerThatDoesNotReadIsToldLater) {
  {
    ServiceManager chatty({{"NOTIFY_SOCKET", path_}, {"WATCHDOG_USEC", "4"}}, &lane_, Log());
    chatty.Ready();
    lane_.Advance(Milliseconds(2));  // fills the socket's queue
  }
  ServiceManager told({{"NOTIFY_SOCKET", path_}}, &lane_, Log());
  told.Ready();
  told.Stopping();
  std::string last;
  for (std::string next = manager_.Next(); !next.empty(); next = manager_.Next()) last = next;
  EXPECT_EQ(last, "WATCHDOG=1");
  lane_.Advance(Milliseconds(100));
  EXPECT_EQ(manager_.Next(), "READY=1\nSTOPPING=1");
  EXPECT_EQ(manager_.Next(), "");
}

TEST_F(ServiceManagerTest, WithoutAManagerNothingHappens) {
  const std::pair<std::string, size_t> cases[] = {
      {"", 0}, {"relative", 1}, {"/nobody/there", 2}, {std::string(200, '/'), 1}};
  for (const auto& [path, lines] : cases) {
    log_.clear();
    ServiceManager told({{"NOTIFY_SOCKET", path}}, &lane_, Log());
    told.Starting([] { return true; });
    told.Ready();
    told.Stopping();
    lane_.Advance(Seconds(60));
    EXPECT_EQ(log_.size(), lines) << path;
  }
}

}  // namespace
}  // namespace conclave::server
