// Finds the end of the handshake in the bytes that a member sends on a new client connection. A
// client sends no request before it has received the handshake, so a fault that discards answers
// must let those bytes pass. Knows HTTP/1, HTTP/2 and ZooKeeper's protocol, and each of them over
// TLS, which it does not decrypt.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::links {

enum class Protocol { kHttp, kZooKeeper };

class Handshake {
 public:
  explicit Handshake(Protocol protocol = Protocol::kHttp) : protocol_(protocol) {}

  // Takes the client's next bytes.
  void OnClientBytes(std::string_view bytes);
  // Takes the member's next bytes, and returns how many of the first belong to the handshake.
  size_t OnMemberBytes(std::string_view bytes);

 private:
  // Returns the size of the member's part, or nothing if more bytes are needed to tell.
  std::optional<size_t> Size() const;

  const Protocol protocol_;
  std::string from_client_;
  std::string from_member_;
  // How much the member had sent when the client's first encrypted record came.
  std::optional<size_t> tls_size_;
  bool over_ = false;
};

}  // namespace conclave::links
