#include "jepsen-style-tests/tools/links/handshake.h"

#include <algorithm>
#include <cstdint>

namespace conclave::links {

namespace {

constexpr size_t kHandshakeBytesMax = 256 << 10;
constexpr size_t kFrameHeaderBytes = 9;
constexpr size_t kZooKeeperLengthBytes = 4;
constexpr size_t kRecordHeaderBytes = 5;
constexpr char kHandshakeRecord = 22;
constexpr char kEncryptedRecord = 23;
// A record with HTTP/2's SETTINGS or ZooKeeper's ConnectResponse is no larger than this. A session
// ticket is larger.
constexpr size_t kGreetingRecordBytesMax = 120;

size_t BigEndian(std::string_view bytes) {
  size_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// Returns the end of the first encrypted TLS record that starts at `from` or later and has at most
// `size_max` bytes.
std::optional<size_t> EndOfEncryptedRecord(std::string_view bytes, size_t from, size_t size_max) {
  size_t at = 0;
  while (at + kRecordHeaderBytes <= bytes.size()) {
    const size_t size = BigEndian(bytes.substr(at + 3, 2));
    const size_t end = at + kRecordHeaderBytes + size;
    if (at >= from && bytes[at] == kEncryptedRecord && size <= size_max) return end;
    at = end;
  }
  return std::nullopt;
}

// gRPC clients wait for the server's SETTINGS, and offer only HTTP/2 in their ClientHello. Clients
// that also offer HTTP/1.1 send their request without waiting.
bool WaitsForSettings(std::string_view from_client) {
  const std::string_view hello =
      from_client.substr(0, kRecordHeaderBytes + BigEndian(from_client.substr(3, 2)));
  return hello.find("\002h2") != std::string_view::npos &&
         hello.find("http/1.1") == std::string_view::npos;
}

}  // namespace

void Handshake::OnClientBytes(std::string_view bytes) {
  if (over_ || tls_size_.has_value() || from_client_.size() > kHandshakeBytesMax) return;
  from_client_.append(bytes);
  if (from_client_.starts_with(kHandshakeRecord) &&
      EndOfEncryptedRecord(from_client_, 0, SIZE_MAX).has_value()) {
    tls_size_ = from_member_.size();
  }
}

size_t Handshake::OnMemberBytes(std::string_view bytes) {
  if (over_) return 0;
  const size_t before = from_member_.size();
  from_member_.append(bytes);
  const size_t size = Size().value_or(kHandshakeBytesMax);
  over_ = size <= from_member_.size();
  return std::clamp(size, before, from_member_.size()) - before;
}

std::optional<size_t> Handshake::Size() const {
  const bool is_zookeeper = protocol_ == Protocol::kZooKeeper;
  if (from_client_.starts_with(kHandshakeRecord)) {
    if (!tls_size_.has_value()) return std::nullopt;
    if (!is_zookeeper && !WaitsForSettings(from_client_)) return tls_size_;
    return EndOfEncryptedRecord(from_member_, *tls_size_, kGreetingRecordBytesMax);
  }
  // ZooKeeper's handshake is the first frame, which creates or resumes the session.
  if (is_zookeeper) {
    if (from_member_.size() < kZooKeeperLengthBytes) return std::nullopt;
    return kZooKeeperLengthBytes +
           BigEndian(std::string_view(from_member_).substr(0, kZooKeeperLengthBytes));
  }
  // HTTP/1 has no handshake. In HTTP/2 it is the first frame, and the server may speak first.
  if (!from_client_.empty() && !from_client_.starts_with("PRI ")) return 0;
  if (from_member_.size() < kFrameHeaderBytes) return std::nullopt;
  return kFrameHeaderBytes + BigEndian(std::string_view(from_member_).substr(0, 3));
}

}  // namespace conclave::links
