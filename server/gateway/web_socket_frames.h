// The frames of a WebSocket (RFC 6455 section 5), as a server reads and writes them. Bytes may come
// in any pieces. For one connection, on its lane.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::server {

enum class WebSocketOpcode : uint8_t {
  kContinuation = 0,
  kText = 1,
  kBinary = 2,
  kClose = 8,
  kPing = 9,
  kPong = 10,
};

// Why a socket is closed (RFC 6455 section 7.4.1).
enum class WebSocketClose : uint16_t {
  kNormal = 1000,
  kProtocolError = 1002,
  kInvalidText = 1007,
  kTooLarge = 1009,
};

// `is_last`: no frame continues it.
std::string WebSocketFrame(WebSocketOpcode opcode, std::string_view payload, bool is_last = true);
std::string WebSocketCloseFrame(WebSocketClose why);

// What the server answers to a client's Sec-WebSocket-Key.
std::string WebSocketAccept(std::string_view key);

class WebSocketReader {
 public:
  explicit WebSocketReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  void Add(std::string_view bytes);

  enum class Result { kNeedMore, kMessage, kPing, kClose, kError };
  // The next message, or frame of the protocol's own, with its content. After kError nothing more
  // comes: close with error().
  Result Next(std::string* content);
  WebSocketClose error() const { return error_; }
  // Returns the memory held for an incomplete message.
  size_t held_bytes() const { return input_.capacity() + message_.capacity(); }
  // Frees all input. Next returns kError from now on.
  void Release();

 private:
  struct Head {
    bool is_last;
    WebSocketOpcode opcode;
    size_t bytes;  // of the payload
    std::array<char, 4> mask;
    size_t taken = 0;  // of the payload
  };
  // Sets `head_` and returns kMessage if the next frame's head is there and valid.
  Result ReadHead();
  Result NeedMore();
  Result Fail(WebSocketClose why);
  // Unmasks the payload that has arrived into `to`. Returns true if the frame is complete.
  bool TakePayload(std::string& to, size_t final_size);
  Result CheckClose(std::string_view payload);

  const size_t message_bytes_max_;
  std::string input_;
  size_t used_ = 0;           // of input_
  std::optional<Head> head_;  // of the frame whose payload is being read
  std::string message_;       // as far as it has come
  std::string control_;       // the payload of a control frame, likewise
  bool is_text_ = false;
  bool in_message_ = false;
  bool failed_ = false;
  WebSocketClose error_ = WebSocketClose::kNormal;
};

}  // namespace conclave::server
