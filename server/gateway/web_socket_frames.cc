#include "server/gateway/web_socket_frames.h"

#include <openssl/evp.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/text.h"
#include "base/utf8.h"
#include "server/http2/chunked_input.h"

namespace conclave::server {

namespace {

constexpr uint8_t kLast = 0x80;      // of the first byte
constexpr uint8_t kReserved = 0x70;  // likewise
constexpr uint8_t kMasked = 0x80;    // of the second
constexpr uint8_t kLength16 = 126;   // instead of a length: it follows in 2 bytes
constexpr uint8_t kLength64 = 127;   // in 8
constexpr size_t kMaskBytes = 4;
constexpr size_t kControlBytesMax = 125;

void AppendNumber(uint64_t number, int bytes, std::string& out) {
  while (bytes-- > 0) out.push_back(static_cast<char>(number >> (8 * bytes)));
}

uint64_t ReadNumber(std::string_view bytes) {
  uint64_t number = 0;
  for (const char c : bytes) number = number << 8 | static_cast<uint8_t>(c);
  return number;
}

bool IsControl(WebSocketOpcode opcode) { return opcode >= WebSocketOpcode::kClose; }

// Returns true if a close frame may carry the code (RFC 6455 section 7.4, and IANA's registry).
bool IsCloseCode(uint64_t code) {
  return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
         (code >= 3000 && code <= 4999);
}

}  // namespace

std::string WebSocketFrame(WebSocketOpcode opcode, std::string_view payload, bool is_last) {
  std::string frame(1, static_cast<char>((is_last ? kLast : 0) | static_cast<uint8_t>(opcode)));
  if (payload.size() < kLength16) {
    frame.push_back(static_cast<char>(payload.size()));
  } else if (payload.size() <= UINT16_MAX) {
    frame.push_back(static_cast<char>(kLength16));
    AppendNumber(payload.size(), 2, frame);
  } else {
    frame.push_back(static_cast<char>(kLength64));
    AppendNumber(payload.size(), 8, frame);
  }
  return frame.append(payload);
}

std::string WebSocketCloseFrame(WebSocketClose why) {
  std::string payload;
  AppendNumber(static_cast<uint16_t>(why), 2, payload);
  return WebSocketFrame(WebSocketOpcode::kClose, payload);
}

std::string WebSocketAccept(std::string_view key) {
  std::string text(key);
  text += "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";  // RFC 6455 section 1.3
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  CHECK(EVP_Digest(text.data(), text.size(), digest, &size, EVP_sha1(), nullptr) == 1);
  return absl::Base64Escape({reinterpret_cast<const char*>(digest), size});
}

void WebSocketReader::Add(std::string_view bytes) {
  input_.erase(0, std::exchange(used_, 0));
  if (!failed_) input_.append(bytes);
}

WebSocketReader::Result WebSocketReader::Next(std::string* content) {
  while (!failed_) {
    if (!head_) {
      if (const Result result = ReadHead(); result != Result::kMessage) return result;
    }
    const Head head = *head_;
    if (IsControl(head.opcode)) {
      if (!TakePayload(control_, head.bytes)) return NeedMore();
      *content = std::exchange(control_, {});
      if (head.opcode == WebSocketOpcode::kPong) continue;
      return head.opcode == WebSocketOpcode::kPing ? Result::kPing : CheckClose(*content);
    }
    const size_t frame_end = message_.size() + head.bytes - head.taken;
    if (!TakePayload(message_, head.is_last ? frame_end : message_bytes_max_)) return NeedMore();
    if (!in_message_) is_text_ = head.opcode == WebSocketOpcode::kText;
    in_message_ = !head.is_last;
    if (in_message_) continue;
    if (is_text_ && !IsUtf8(message_)) return Fail(WebSocketClose::kInvalidText);
    *content = std::exchange(message_, {});
    return Result::kMessage;
  }
  return Result::kError;
}

WebSocketReader::Result WebSocketReader::NeedMore() {
  ReleaseUsed(input_, used_);
  return Result::kNeedMore;
}

// The payload is empty, or a code and a reason (RFC 6455 section 5.5.1).
WebSocketReader::Result WebSocketReader::CheckClose(std::string_view payload) {
  if (payload.empty()) return Result::kClose;
  if (payload.size() < 2 || !IsCloseCode(ReadNumber(payload.substr(0, 2)))) {
    return Fail(WebSocketClose::kProtocolError);
  }
  return IsUtf8(payload.substr(2)) ? Result::kClose : Fail(WebSocketClose::kInvalidText);
}

WebSocketReader::Result WebSocketReader::ReadHead() {
  const std::string_view rest = std::string_view(input_).substr(used_);
  if (rest.size() < 2) return NeedMore();
  const auto first = static_cast<uint8_t>(rest[0]);
  const auto second = static_cast<uint8_t>(rest[1]);
  Head head{};
  head.is_last = (first & kLast) != 0;
  head.opcode = static_cast<WebSocketOpcode>(first & 0x0f);
  const uint8_t length = second & ~kMasked;
  const size_t length_bytes = length == kLength64 ? 8 : length == kLength16 ? 2 : 0;
  const bool is_known = head.opcode <= WebSocketOpcode::kBinary ||
                        (IsControl(head.opcode) && head.opcode <= WebSocketOpcode::kPong);
  const bool continues = head.opcode == WebSocketOpcode::kContinuation;
  if ((first & kReserved) != 0 || (second & kMasked) == 0 || !is_known ||
      (IsControl(head.opcode) ? !head.is_last || length > kControlBytesMax
                              : continues != in_message_)) {
    return Fail(WebSocketClose::kProtocolError);
  }
  if (rest.size() < 2 + length_bytes) return NeedMore();
  const uint64_t bytes = length_bytes == 0 ? length : ReadNumber(rest.substr(2, length_bytes));
  if (bytes >> 63 != 0) return Fail(WebSocketClose::kProtocolError);
  if (!IsControl(head.opcode) && bytes > message_bytes_max_ - message_.size()) {
    return Fail(WebSocketClose::kTooLarge);
  }
  if (rest.size() < 2 + length_bytes + kMaskBytes) return NeedMore();
  head.bytes = static_cast<size_t>(bytes);
  rest.copy(head.mask.data(), kMaskBytes, 2 + length_bytes);
  used_ += 2 + length_bytes + kMaskBytes;
  head_ = head;
  return Result::kMessage;
}

bool WebSocketReader::TakePayload(std::string& to, size_t final_size) {
  Head& head = *head_;
  const std::string_view bytes = std::string_view(input_).substr(used_, head.bytes - head.taken);
  const size_t begin = to.size();
  AppendBounded(to, bytes, final_size);
  for (size_t i = 0; i < bytes.size(); ++i) {
    to[begin + i] = static_cast<char>(bytes[i] ^ head.mask[(head.taken + i) % kMaskBytes]);
  }
  used_ += bytes.size();
  head.taken += bytes.size();
  if (head.taken < head.bytes) return false;
  head_.reset();
  return true;
}

void WebSocketReader::Release() {
  failed_ = true;
  std::string().swap(input_);
  std::string().swap(message_);
  used_ = 0;
}

WebSocketReader::Result WebSocketReader::Fail(WebSocketClose why) {
  error_ = why;
  Release();
  return Result::kError;
}

}  // namespace conclave::server
