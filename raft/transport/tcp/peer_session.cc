#include "raft/transport/tcp/peer_session.h"

#include <optional>
#include <utility>
#include <variant>

#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

// Lease renewals and reads wait for these. They are small, and may be repeated and reordered.
bool IsUrgent(const raft::MessageBody& body) {
  return std::holds_alternative<raft::Heartbeat>(body) ||
         std::holds_alternative<raft::HeartbeatResponse>(body) ||
         std::holds_alternative<raft::ReadIndexRequest>(body) ||
         std::holds_alternative<raft::ReadIndexResponse>(body);
}

}  // namespace

PeerSession::PeerSession(const PeerContext* context, PeerSessionOwner* owner, uint64_t number,
                         std::unique_ptr<ByteStream> socket)
    : context_(context), owner_(owner), number_(number), stream_(context, std::move(socket), this) {
  const Instant deadline = context_->loop->Now() + context_->options->handshake_timeout;
  handshake_timer_ = context_->loop->RunAt(deadline, [this] {
    handshake_timer_ = 0;
    stream_.Close();
    OnStreamClosed(
        absl::DeadlineExceededError(guest_ ? "a joining member exceeded its connection time limit"
                                           : "the handshake timed out"));
  });
}

PeerSession::~PeerSession() { CancelTimer(); }

void PeerSession::SendAnswer(uint64_t call, const absl::StatusOr<std::string>& answer) {
  if (!open_) return;
  guest_waits_ = false;
  const size_t bytes_max = context_->options->message_bytes_max;
  std::string& frame = stream_.BeginFrame(FrameKind::kAnswer);
  if (answer.ok() && answer->size() > bytes_max) {
    AppendAnswer(call, absl::ResourceExhaustedError("response too large for a peer frame"), frame);
  } else {
    AppendAnswer(call, answer, frame);
  }
  stream_.EndFrame();
}

bool PeerSession::TakesUrgentFrames() const {
  // Both ends must have announced them with a ping.
  return open_ && stream_.takes_urgent_frames() && stream_.pinged() != Instant() &&
         stream_.queued_bytes() < kFrameBytesTarget;
}

void PeerSession::SendUrgentMessages(const std::vector<raft::Message>& messages) {
  std::string* frame = nullptr;
  for (const raft::Message& message : messages) {
    if (message.to != peer_ || !IsUrgent(message.body)) continue;
    if (frame == nullptr) frame = &stream_.BeginFrame(FrameKind::kMessages);
    AppendMessage(message, *frame);
  }
  if (frame != nullptr) stream_.EndFrame();
}

void PeerSession::SendUrgentCall(const CallFrame& call) {
  AppendCall(call, stream_.BeginFrame(FrameKind::kCall));
  stream_.EndFrame();
}

absl::Status PeerSession::OnUrgentFrame(const PeerFrame& frame) {
  absl::Status status = OnFrame(frame);
  if (open_) OnReadDone();
  return status;
}

void PeerSession::Close() {
  CancelTimer();
  open_ = false;
  stream_.Close();
}

absl::StatusOr<size_t> PeerSession::OnHandshakeBytes(std::string_view input) {
  if (hello_received_ && !input.empty()) {
    return absl::DataLossError("the peer sent data before the end of the handshake");
  }
  absl::StatusOr<std::optional<Parsed<Hello>>> parsed = ParseHello(input);
  if (!parsed.ok()) return parsed.status();
  if (!parsed->has_value()) return 0;
  hello_received_ = true;
  owner_->OnHello(this, (*parsed)->value);
  return (*parsed)->size;
}

void PeerSession::FinishHandshake(const Hello& hello, const Verdict& verdict) {
  std::string answer;
  AppendVerdict(verdict, answer);
  stream_.WriteHandshake(answer);
  if (verdict.kind != VerdictKind::kAccepted) {
    CancelTimer();
    refused_ = true;
    stream_.CloseAfterFlush();
    owner_->OnRefused(fmt::format("rejected a connection from member {} of cluster {}: {}",
                                  HexId(hello.from), HexId(hello.cluster_id), verdict.refusal));
    return;
  }
  open_ = true;
  guest_ = hello.guest();
  if (guest_) {
    stream_.StartFrames(
        {.payload_bytes_max = kGuestPayloadBytesMax, .unread_bytes_max = kGuestUnreadBytesMax});
    return;
  }
  stream_.StartFrames();
  CancelTimer();
  peer_ = hello.from;
  urls_ = UrlsOf(hello);
  owner_->OnSessionOpened(this);
}

absl::Status PeerSession::OnFrame(const PeerFrame& frame) {
  if (frame.kind == FrameKind::kMessages && !guest_) {
    // The one copy: the entries of all its messages share this block from here to the log.
    return DecodeMessages(Bytes::Copy(frame.payload), messages_);
  }
  if (frame.kind != FrameKind::kCall) {
    return absl::DataLossError(
        "unexpected frame: a joining member may send only calls, and a peer must not send "
        "responses on this connection");
  }
  absl::StatusOr<CallFrame> call = DecodeCall(frame.payload);
  if (!call.ok()) return call.status();
  if (guest_ && std::exchange(guest_waits_, true)) {
    return absl::DataLossError("a joining member may have only one call in progress");
  }
  owner_->OnCall(this, *call);
  return absl::OkStatus();
}

void PeerSession::OnReadDone() {
  messages_spoofed_ += std::erase_if(messages_, [this](const raft::Message& message) {
    return message.from != peer_ || message.to != context_->options->id;
  });
  if (!messages_.empty()) owner_->OnMessages(this, messages_);
  messages_.clear();
}

void PeerSession::OnStreamClosed(const absl::Status& why) {
  CancelTimer();
  open_ = false;
  owner_->OnSessionClosed(this, why);
}

void PeerSession::CancelTimer() {
  if (handshake_timer_ != 0) context_->loop->CancelTimer(handshake_timer_);
  handshake_timer_ = 0;
}

}  // namespace conclave::server
