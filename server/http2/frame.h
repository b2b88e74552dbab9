// HTTP/2's frames on the wire (RFC 9113 sections 4, 6 and 7): what they are called, their headers,
// and how a stream of bytes is cut into them. Knows nothing of streams or windows. On the
// connection's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/http2/chunked_input.h"

namespace conclave::server {

enum class FrameType : uint8_t {
  kData = 0,
  kHeaders = 1,
  kPriority = 2,
  kReset = 3,
  kSettings = 4,
  kPushPromise = 5,
  kPing = 6,
  kGoaway = 7,
  kWindowUpdate = 8,
  kContinuation = 9,
};

// Bits of Frame::flags; which of them count depends on the type.
inline constexpr uint8_t kFlagEndStream = 0x1;  // DATA, HEADERS
inline constexpr uint8_t kFlagAck = 0x1;        // SETTINGS, PING
inline constexpr uint8_t kFlagEndHeaders = 0x4;
inline constexpr uint8_t kFlagPadded = 0x8;
inline constexpr uint8_t kFlagPriority = 0x20;

enum class Http2Error : uint32_t {
  kNone = 0,
  kProtocol = 1,
  kFlowControl = 3,
  kStreamClosed = 5,
  kFrameSize = 6,
  kRefusedStream = 7,
  kCompression = 9,
  kEnhanceYourCalm = 11,
};

enum class Http2Setting : uint16_t {
  kHeaderTableSize = 1,
  kEnablePush = 2,
  kConcurrentStreamsMax = 3,
  kInitialWindowSize = 4,
  kFrameSizeMax = 5,
  kHeaderListSizeMax = 6,
};

inline constexpr size_t kFrameHeaderBytes = 9;
// The least that both sides accept, and all that we do: SETTINGS_MAX_FRAME_SIZE stays as it is.
inline constexpr size_t kFramePayloadBytesMax = 16384;
// Of a stream and of a connection, until somebody says otherwise; and the most there can be.
inline constexpr int64_t kInitialWindowBytes = 65535;
inline constexpr int64_t kWindowBytesMax = 0x7fffffff;

struct Frame {
  FrameType type = FrameType::kData;  // or one that nobody knows
  uint8_t flags = 0;
  int32_t stream_id = 0;     // 0: the connection
  std::string_view payload;  // as it came, padding included

  bool Has(uint8_t flag) const { return (flags & flag) != 0; }
};

// Big-endian, as all numbers here.
uint32_t ReadUint32(std::string_view bytes);
void AppendUint16(uint16_t number, std::string* to);
void AppendUint32(uint32_t number, std::string* to);
// Of a frame whose payload of `payload_bytes` follows.
void AppendFrameHeader(FrameType type, uint8_t flags, int32_t stream_id, size_t payload_bytes,
                       std::string* to);

// Takes the bytes of a connection apart into whole frames, one unfinished at most.
class FrameReader {
 public:
  // As ChunkedInput's: Add only borrows, until Keep.
  void Add(std::string_view chunk) { input_.Add(chunk); }
  void Keep() { input_.Keep(); }

  enum class Result { kFrame, kNeedMore, kTooLarge };
  // The next frame; its payload is valid until the next call of any function here. After kTooLarge
  // nothing more comes.
  Result Next(Frame* frame);

  // After Keep: the input ends within a frame.
  bool mid_frame() const { return input_.kept_bytes() > 0; }
  // Returns the memory held for that frame.
  size_t held_bytes() const { return input_.held_bytes(); }

 private:
  ChunkedInput input_;
};

}  // namespace conclave::server
