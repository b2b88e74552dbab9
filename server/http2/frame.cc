#include "server/http2/frame.h"

namespace conclave::server {

namespace {

uint8_t ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

size_t PayloadBytes(std::string_view header) {
  return static_cast<size_t>(ByteAt(header, 0)) << 16 | ByteAt(header, 1) << 8 | ByteAt(header, 2);
}

Frame FrameOf(std::string_view whole) {
  return {.type = static_cast<FrameType>(ByteAt(whole, 3)),
          .flags = ByteAt(whole, 4),
          // The first bit is reserved, and to be ignored.
          .stream_id = static_cast<int32_t>(ReadUint32(whole.substr(5)) & 0x7fffffff),
          .payload = whole.substr(kFrameHeaderBytes)};
}

}  // namespace

uint32_t ReadUint32(std::string_view bytes) {
  return static_cast<uint32_t>(ByteAt(bytes, 0)) << 24 | ByteAt(bytes, 1) << 16 |
         ByteAt(bytes, 2) << 8 | ByteAt(bytes, 3);
}

void AppendUint16(uint16_t number, std::string* to) {
  const char bytes[] = {static_cast<char>(number >> 8), static_cast<char>(number)};
  to->append(bytes, sizeof(bytes));
}

void AppendUint32(uint32_t number, std::string* to) {
  const char bytes[] = {static_cast<char>(number >> 24), static_cast<char>(number >> 16),
                        static_cast<char>(number >> 8), static_cast<char>(number)};
  to->append(bytes, sizeof(bytes));
}

void AppendFrameHeader(FrameType type, uint8_t flags, int32_t stream_id, size_t payload_bytes,
                       std::string* to) {
  const char header[kFrameHeaderBytes] = {static_cast<char>(payload_bytes >> 16),
                                          static_cast<char>(payload_bytes >> 8),
                                          static_cast<char>(payload_bytes),
                                          static_cast<char>(type),
                                          static_cast<char>(flags),
                                          static_cast<char>(stream_id >> 24),
                                          static_cast<char>(stream_id >> 16),
                                          static_cast<char>(stream_id >> 8),
                                          static_cast<char>(stream_id)};
  to->append(header, sizeof(header));
}

[[gnu::flatten]] FrameReader::Result FrameReader::Next(Frame* frame) {
  const std::string_view header = input_.Front(kFrameHeaderBytes);
  if (header.size() < kFrameHeaderBytes) return Result::kNeedMore;
  const size_t payload_bytes = PayloadBytes(header);
  if (payload_bytes > kFramePayloadBytesMax) return Result::kTooLarge;
  const size_t whole = kFrameHeaderBytes + payload_bytes;
  const std::string_view there = input_.Front(whole);
  if (there.size() < whole) return Result::kNeedMore;
  input_.Take(whole);
  *frame = FrameOf(there);
  return Result::kFrame;
}

}  // namespace conclave::server
