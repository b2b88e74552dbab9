// Frames as the bytes that a client sends, whatever is wrong with them, for the tests of this
// folder. Test code only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/http2/frame.h"

namespace conclave::server {

inline std::string WireFrame(FrameType type, uint8_t flags, int32_t stream_id,
                             std::string_view payload) {
  std::string frame;
  AppendFrameHeader(type, flags, stream_id, payload.size(), &frame);
  return frame.append(payload);
}

// A payload that is a number, as RST_STREAM's and WINDOW_UPDATE's.
inline std::string WireNumber(uint32_t number) {
  std::string payload;
  AppendUint32(number, &payload);
  return payload;
}

// A field of a header block (HPACK), for this time only, as plain text.
inline std::string WireField(std::string_view name, std::string_view value) {
  std::string field(1, '\0');
  for (const std::string_view text : {name, value}) {
    size_t rest = text.size();
    field.push_back(static_cast<char>(std::min<size_t>(rest, 0x7f)));
    if (rest >= 0x7f) {
      for (rest -= 0x7f; rest >= 0x80; rest >>= 7) {
        field.push_back(static_cast<char>(0x80 | (rest & 0x7f)));
      }
      field.push_back(static_cast<char>(rest));
    }
    field.append(text);
  }
  return field;
}

// HEADERS and as many CONTINUATION frames as the block needs.
inline std::string WireHeaders(uint8_t flags, int32_t stream_id, std::string_view block) {
  std::string frames;
  for (FrameType type = FrameType::kHeaders; type == FrameType::kHeaders || !block.empty();
       type = FrameType::kContinuation) {
    const std::string_view piece = block.substr(0, kFramePayloadBytesMax);
    block.remove_prefix(piece.size());
    if (block.empty()) flags |= kFlagEndHeaders;
    frames += WireFrame(type, flags, stream_id, piece);
    flags = 0;
  }
  return frames;
}

}  // namespace conclave::server
