// What a client says in HTTP/2 after the preface: frames, header blocks and gRPC messages.
#include <string>

#include "jepsen-style-tests/fuzz/front_end.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/http2/protocol_sniffer.h"
#include "server/http2/testing/test_frames.h"

namespace conclave::fuzz::http2 {
namespace {

using server::FrameType;
using server::WireFrame;

void Run(std::string_view input) {
  static FrontEnd* const front_end = new FrontEnd;
  const size_t step = TakeByte(&input);
  front_end->Hear(std::string(server::kHttp2Preface).append(input), step);
}

std::string Message(std::string_view text) {
  std::string message(1, '\0');
  server::AppendUint32(static_cast<uint32_t>(text.size()), &message);
  return message.append(text);
}

std::string Open(int32_t stream_id, std::string_view path, std::string_view more = {}) {
  // POST and http, of the static table.
  std::string block = "\x83\x86" + server::WireField(":path", path) +
                      server::WireField("content-type", "application/grpc");
  block.append(more);
  return WireFrame(FrameType::kHeaders, server::kFlagEndHeaders, stream_id, block);
}

std::string Data(int32_t stream_id, const std::string& bytes, uint8_t flags = 0) {
  return WireFrame(FrameType::kData, flags, stream_id, bytes);
}

std::vector<std::string> Seeds() {
  const std::string hello = std::string(1, '\0') + WireFrame(FrameType::kSettings, 0, 0, "");
  const uint8_t end = server::kFlagEndStream;
  std::string window;
  server::AppendUint16(static_cast<uint16_t>(server::Http2Setting::kInitialWindowSize), &window);
  server::AppendUint32(100, &window);
  // Added to the table, then taken from it.
  const std::string token = "\x40" + server::WireField("token", "abc").substr(1);
  const std::string metadata = server::WireField("grpc-timeout", "5S") +
                               server::WireField("conclave-request-id", std::string(16, 'i')) +
                               server::WireField("content-length", "6");
  return {
      hello + Open(1, FrontEnd::kEcho) + Data(1, Message("x"), end),
      hello + Open(1, FrontEnd::kEcho, metadata) + Data(1, Message("y"), end),
      hello + Open(1, FrontEnd::kChat, token) + Open(3, FrontEnd::kChat, "\xbe") +
          Data(1, Message("") + Message("two")) + Data(3, "", end),
      hello + WireFrame(FrameType::kSettings, 0, 0, window) + Open(1, FrontEnd::kStream) +
          Data(1, Message("z"), end) +
          WireFrame(FrameType::kWindowUpdate, 0, 1, server::WireNumber(70'000)) +
          WireFrame(FrameType::kReset, 0, 1, server::WireNumber(8)),
      hello + WireFrame(FrameType::kPing, 0, 0, "12345678") +
          WireFrame(FrameType::kGoaway, 0, 0, std::string(8, '\0')),
      hello + WireFrame(FrameType::kHeaders, end, 1, "\x83\x86") +
          WireFrame(FrameType::kContinuation, server::kFlagEndHeaders, 1, token),
  };
}

const AddTarget added({.name = "http2", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::http2
