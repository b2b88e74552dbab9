#include "server/http2/message_decoder.h"

#include <cstdint>

#include "fmt/format.h"

namespace conclave::server {

namespace {

size_t MessageSize(std::string_view prefix) {
  size_t size = 0;
  for (size_t i = 1; i < kMessagePrefixBytes; ++i) {
    size = size << 8 | static_cast<uint8_t>(prefix[i]);
  }
  return size;
}

// The texts and codes are grpc-go's.
absl::Status CheckPrefix(std::string_view prefix, size_t message_bytes_max) {
  const uint8_t flag = static_cast<uint8_t>(prefix[0]);
  if (flag == 1) {
    return absl::InternalError("grpc: compressed flag set with identity or empty encoding");
  }
  if (flag != 0) {
    return absl::InternalError(fmt::format("grpc: received unexpected payload format {}", flag));
  }
  const size_t size = MessageSize(prefix);
  if (size > message_bytes_max) {
    return absl::ResourceExhaustedError(
        fmt::format("grpc: received message larger than max ({} vs. {})", size, message_bytes_max));
  }
  return absl::OkStatus();
}

}  // namespace

[[gnu::flatten]] MessageDecoder::Result MessageDecoder::Next(std::string_view* message) {
  if (!status_.ok()) return Result::kError;
  const std::string_view prefix = input_.Front(kMessagePrefixBytes);
  if (prefix.size() < kMessagePrefixBytes) return Result::kNeedMore;
  status_ = CheckPrefix(prefix, message_bytes_max_);
  if (!status_.ok()) {
    Drop();
    return Result::kError;
  }
  const size_t whole = kMessagePrefixBytes + MessageSize(prefix);
  const std::string_view there = input_.Front(whole);
  awaited_bytes_ = there.size() < whole ? whole : 0;
  if (awaited_bytes_ > 0) return Result::kNeedMore;
  input_.Take(whole);
  *message = there.substr(kMessagePrefixBytes);
  return Result::kMessage;
}

}  // namespace conclave::server
