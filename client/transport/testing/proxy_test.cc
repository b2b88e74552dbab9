// HTTP CONNECT: through the proxy of the options, and no other.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <cstdlib>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "client/transport/silent_port.h"
#include "client/transport/testing/generic_test_server.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

// Takes one connection at a time and leads it to a port of loopback, whatever it is asked for.
class Proxy {
 public:
  explicit Proxy(int port) : port_(port), thread_([this] { Run(); }) {}
  ~Proxy() {
    shutdown(entry_.socket(), SHUT_RDWR);
    thread_.join();
  }
  const std::string& endpoint() const { return entry_.endpoint(); }
  // Returns the request of the latest connection.
  std::string request() {
    const std::lock_guard lock(mutex_);
    return request_;
  }

 private:
  void Run() {
    for (int client; (client = accept(entry_.socket(), nullptr, nullptr)) >= 0;) Serve(client);
  }

  void Serve(int client) {
    char byte = 0;
    std::string request;
    while (!request.ends_with("\r\n\r\n") && read(client, &byte, 1) == 1) request += byte;
    {
      const std::lock_guard lock(mutex_);
      request_ = std::move(request);
    }
    const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<uint16_t>(port_));
    const std::string done = "HTTP/1.1 200 Connected\r\n\r\n";
    if (connect(server, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0 &&
        send(client, done.data(), done.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(done.size())) {
      while (Pass(client, server)) {
      }
    }
    close(server);
    close(client);
  }

  // False once one of them has ended.
  static bool Pass(int client, int server) {
    pollfd ends[] = {{client, POLLIN, 0}, {server, POLLIN, 0}};
    if (poll(ends, 2, -1) < 0) return false;
    for (int i = 0; i < 2; ++i) {
      if (ends[i].revents == 0) continue;
      char bytes[4096];
      const ssize_t size = read(ends[i].fd, bytes, sizeof(bytes));
      if (size <= 0 || send(ends[1 - i].fd, bytes, size, MSG_NOSIGNAL) != size) return false;
    }
    return true;
  }

  const SilentPort entry_{/*listens=*/true};
  const int port_;
  std::mutex mutex_;
  std::string request_;  // guarded by mutex_
  std::thread thread_;
};

class ProxyTest : public testing::Test {
 protected:
  void SetUp() override {
    for (const char* name : {"no_proxy", "no_grpc_proxy"}) unsetenv(name);
  }
  void TearDown() override {
    for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"}) unsetenv(name);
  }
};

TEST_F(ProxyTest, IsUsedIfItIsInTheOptions) {
  GenericTestServer server;
  Proxy proxy(server.port());
  const SilentPort nobody(/*listens=*/false);
  TransportForTest client({.proxy = proxy.endpoint()});
  ASSERT_EQ(client.ConnectAndWait(nobody.endpoint()).what, "up");
  client.Begin({.method = "/test/Echo", .message = "hello"});
  EXPECT_EQ(client.Next().message, "hello");
  EXPECT_THAT(proxy.request(), testing::StartsWith("CONNECT " + nobody.endpoint() + " HTTP/1."));
}

TEST_F(ProxyTest, ResolvesTheEndpointsName) {
  GenericTestServer server;
  Proxy proxy(server.port());
  TransportForTest client({.proxy = proxy.endpoint(), .look_up = [](const std::string&) {
                             return absl::NotFoundError("only the proxy knows the name");
                           }});
  ASSERT_EQ(client.ConnectAndWait("store.test:2379").what, "up");
  EXPECT_EQ(client.Ask("/test/Authority"), "store.test:2379");
  EXPECT_THAT(proxy.request(), testing::StartsWith("CONNECT store.test:2379 HTTP/1."));
}

TEST_F(ProxyTest, IsNotTakenFromTheEnvironment) {
  GenericTestServer server;
  const SilentPort nobody(/*listens=*/false);
  for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"}) {
    setenv(name, ("http://" + nobody.endpoint()).c_str(), 1);
  }
  TransportForTest client;
  EXPECT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
}

TEST_F(ProxyTest, IsNotLeftOutIfItIsDown) {
  GenericTestServer server;
  const SilentPort nobody(/*listens=*/false);
  TransportForTest client({.proxy = nobody.endpoint()});
  EXPECT_EQ(client.ConnectAndWait(server.endpoint()).what, "down");
}

TEST_F(ProxyTest, MustBeHostAndPort) {
  for (const char* proxy : {"nonsense", "http://127.0.0.1:1", "user@127.0.0.1:1"}) {
    TransportForTest client({.proxy = proxy});
    const absl::Status status = client.ConnectAndWait("127.0.0.1:1").status;
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << proxy;
  }
}

}  // namespace
}  // namespace conclave::core
