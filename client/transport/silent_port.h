// A port of loopback for tests, which no server stands behind: connecting fails there, or comes to
// nothing. Any thread.
#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

namespace conclave::core {

// A port of loopback that takes connections, if it listens, and never says anything.
class SilentPort {
 public:
  explicit SilentPort(bool listens, const std::string& host = "127.0.0.1", int port = 0)
      : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = inet_addr(host.c_str());
    address.sin_port = htons(static_cast<uint16_t>(port));
    socklen_t size = sizeof(address);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(bind(socket_, generic, size), 0);
    EXPECT_EQ(getsockname(socket_, generic, &size), 0);
    EXPECT_TRUE(!listens || listen(socket_, 16) == 0);
    endpoint_ = host + ":" + std::to_string(ntohs(address.sin_port));
  }
  ~SilentPort() { close(socket_); }
  const std::string& endpoint() const { return endpoint_; }

  int socket() const { return socket_; }

 private:
  const int socket_;
  std::string endpoint_;
};

}  // namespace conclave::core
