// What members say after the handshake: a stream of frames, and what is in each.
#include <string>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "raft/transport/tcp/frame.h"

namespace conclave::fuzz::peer_frames {
namespace {

using server::FrameKind;
using server::PeerFrame;

constexpr size_t kPayloadBytesMax = 1 << 16;

std::string FrameOf(FrameKind kind, std::string_view payload) {
  std::string frame;
  const size_t begin = server::BeginFrame(kind, frame);
  frame.append(payload);
  server::EndFrame(begin, frame);
  return frame;
}

// The stream with the right sum in each frame: nobody finds that of changed bytes by chance.
std::string Mended(std::string_view stream) {
  std::string mended;
  while (stream.size() >= server::kPeerFrameHeaderBytes) {
    const size_t size = LoadFixed32(stream.data());
    if (size > stream.size() - server::kPeerFrameHeaderBytes) break;
    const auto kind = static_cast<FrameKind>(stream[sizeof(uint32_t)]);
    mended += FrameOf(kind, stream.substr(server::kPeerFrameHeaderBytes, size));
    stream.remove_prefix(server::kPeerFrameHeaderBytes + size);
  }
  return mended.append(stream);
}

void ReadMessages(std::string_view payload) {
  std::vector<raft::Message> messages, again;
  if (!server::DecodeMessages(Bytes::Copy(payload), messages).ok()) return;
  std::string bytes;
  for (const raft::Message& message : messages) server::AppendMessage(message, bytes);
  CHECK(server::DecodeMessages(Bytes::Copy(bytes), again).ok() && again == messages);
}

// What is accepted is just what its encoder writes; a message's numbers may be longer than needed.
void Read(const PeerFrame& frame) {
  std::string again;
  switch (frame.kind) {
    case FrameKind::kMessages:
      return ReadMessages(frame.payload);
    case FrameKind::kCall: {
      const auto call = server::DecodeCall(frame.payload);
      if (!call.ok()) return;
      server::AppendCall(*call, again);
      break;
    }
    case FrameKind::kAnswer: {
      const auto answer = server::DecodeAnswer(frame.payload);
      if (!answer.ok()) return;
      server::AppendAnswer(answer->call, answer->answer, again);
      break;
    }
    case FrameKind::kPing:
    case FrameKind::kPong: {
      const auto sent = server::DecodePing(frame.payload);
      if (!sent.ok()) return;
      server::AppendPing(*sent, again);
      break;
    }
  }
  CHECK(again == frame.payload);
}

void Run(std::string_view input) {
  const bool mended = TakeByte(&input) % 2 == 1;
  const std::string stream = mended ? Mended(input) : std::string(input);
  for (std::string_view rest = stream;;) {
    const auto frame = server::ParseFrame(rest, kPayloadBytesMax);
    if (!frame.ok() || !frame->has_value()) return;
    const size_t size = (*frame)->size();
    CHECK(FrameOf((*frame)->kind, (*frame)->payload) == rest.substr(0, size));
    const auto cut = server::ParseFrame(rest.substr(0, size - 1), kPayloadBytesMax);
    CHECK(cut.ok() && !cut->has_value());
    Read(**frame);
    rest.remove_prefix(size);
  }
}

std::vector<std::string> Seeds() {
  constexpr raft::NodeId kFrom{2}, kTo{1};
  std::string messages, call, answer, failure, ping;
  raft::AppendRequest append;
  append.entries = {{raft::Term(1), raft::LogIndex(1), raft::EntryKind::kNoop, {}}};
  server::AppendMessage({kFrom, kTo, raft::Term(1), append}, messages);
  server::AppendMessage({kFrom, kTo, raft::Term(1), raft::Heartbeat{}}, messages);
  server::AppendCall({.call = 1, .method = server::PeerMethod::kMembers, .request = "?"}, call);
  server::AppendAnswer(1, std::string("!"), answer);
  server::AppendAnswer(2, absl::UnavailableError("no"), failure);
  server::AppendPing(5, ping);
  const std::string talk = FrameOf(FrameKind::kMessages, messages) +
                           FrameOf(FrameKind::kCall, call) + FrameOf(FrameKind::kPing, ping);
  const std::string answers = FrameOf(FrameKind::kAnswer, answer) +
                              FrameOf(FrameKind::kAnswer, failure) +
                              FrameOf(FrameKind::kPong, ping);
  return {'\0' + talk, '\1' + talk, '\0' + answers, '\1' + answers};
}

const AddTarget added({.name = "peer_frames", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::peer_frames
