// What a session does with the frames of its client.
#include <algorithm>
#include <optional>
#include <utility>

#include "server/http2/protocol_sniffer.h"
#include "server/http2/session.h"

namespace conclave::server {

namespace {

// Of a header block. One that is larger than its list may be, but not than this, ends its stream
// only: none of it is kept, so it costs no more than other bytes.
constexpr size_t kBlockBytesMax = 8 << 20;

constexpr size_t kSettingBytes = 6;
constexpr size_t kPriorityBytes = 5;
constexpr size_t kGoawayBytesMin = 8;

// The payload without its padding (RFC 9113 section 6.1); nullopt if there is more of that than
// payload.
std::optional<std::string_view> ContentOf(const Frame& frame) {
  std::string_view content = frame.payload;
  if (!frame.Has(kFlagPadded)) return content;
  if (content.empty()) return std::nullopt;
  const size_t padding = static_cast<uint8_t>(content.front());
  content.remove_prefix(1);
  if (padding > content.size()) return std::nullopt;
  content.remove_suffix(padding);
  return content;
}

}  // namespace

void Session::OnBytes(std::string_view bytes) {
  if (ended_) return;
  if (!std::exchange(preface_seen_, true)) bytes.remove_prefix(kHttp2Preface.size());
  reader_.Add(bytes);
  while (!ended_) {
    Frame frame;
    const FrameReader::Result result = reader_.Next(&frame);
    if (result == FrameReader::Result::kNeedMore) break;
    if (result == FrameReader::Result::kTooLarge) {
      return Terminate(Http2Error::kFrameSize, "a frame is larger than SETTINGS_MAX_FRAME_SIZE");
    }
    if (!meter_.Count(frame, context_->loop->Now())) {
      return Terminate(Http2Error::kEnhanceYourCalm, "too many control frames");
    }
    OnFrame(frame);
  }
  if (ended_) return;
  reader_.Keep();
  liveness_.OnInput(settings_seen_, reader_.mid_frame());
  // Before the grant, so that a client that is throttled now cannot use it for large messages.
  UpdateAccount();
  if (ended_) return;
  GrantConnection();
  ArmTurnEnd();
}

void Session::OnFrame(const Frame& frame) {
  if (!settings_seen_ && (frame.type != FrameType::kSettings || frame.Has(kFlagAck))) {
    return Terminate(Http2Error::kProtocol, "the first frame must be SETTINGS");
  }
  if ((open_block_ != nullptr) != (frame.type == FrameType::kContinuation)) {
    return Terminate(Http2Error::kProtocol, "CONTINUATION must follow an unfinished header block");
  }
  switch (frame.type) {
    case FrameType::kData:
      return OnData(frame);
    case FrameType::kHeaders:
      return OnHeaders(frame);
    case FrameType::kPriority:
      return OnPriority(frame);
    case FrameType::kReset:
      return OnReset(frame);
    case FrameType::kSettings:
      return OnSettings(frame);
    case FrameType::kPushPromise:
      return Terminate(Http2Error::kProtocol, "clients must not send PUSH_PROMISE");
    case FrameType::kPing:
      return OnPing(frame);
    case FrameType::kGoaway:
      return OnGoaway(frame);
    case FrameType::kWindowUpdate:
      return OnWindowUpdate(frame);
    case FrameType::kContinuation:
      return OnContinuation(frame);
  }
  // Types that nobody knows are ignored (RFC 9113 section 4.1).
}

// --- Requests ------------------------------------------------------------------------------------

void Session::OnData(const Frame& frame) {
  const std::optional<std::string_view> content = ContentOf(frame);
  if (!content || IsIdle(frame.stream_id)) {
    return Terminate(Http2Error::kProtocol, "DATA with bad padding or without a stream");
  }
  to_grant_ += frame.payload.size();
  StreamCall* const call = Find(frame.stream_id);
  if (call == nullptr) {
    if (unfinished_.LetsPass(frame.stream_id, frame.Has(kFlagEndStream))) return;
    return SendNumber(FrameType::kReset, frame.stream_id,
                      static_cast<uint32_t>(Http2Error::kStreamClosed));
  }
  if (call->input_ended()) return ResetCall(call, Http2Error::kStreamClosed);
  call->stream.received += static_cast<int64_t>(frame.payload.size());
  // A client that has not seen our settings yet may send more than they allow.
  const int64_t window =
      std::max(context_->http2.stream_window_bytes, static_cast<uint32_t>(kInitialWindowBytes));
  if (call->stream.received > window) return ResetCall(call, Http2Error::kFlowControl);
  if (!call->TakesBody(content->size(), frame.Has(kFlagEndStream))) {
    return ResetCall(call, Http2Error::kProtocol);
  }
  if (!content->empty()) call->Receive(*content);
  CountProgress(call, content->size());
  if (frame.Has(kFlagEndStream)) return EndInput(call);
  GrantStream(call);
}

void Session::OnHeaders(const Frame& frame) {
  std::optional<std::string_view> content = ContentOf(frame);
  const size_t priority = frame.Has(kFlagPriority) ? kPriorityBytes : 0;
  if (!content || content->size() < priority || frame.stream_id % 2 == 0) {
    return Terminate(Http2Error::kProtocol, "HEADERS with bad padding or a server stream ID");
  }
  if (priority > 0) CheckPriority(frame.stream_id, *content);
  if (ended_) return;
  content->remove_prefix(priority);
  const bool ends_stream = frame.Has(kFlagEndStream);
  if (frame.Has(kFlagEndHeaders)) return OnHeaderBlock(frame.stream_id, ends_stream, *content);
  open_block_ = std::make_unique<OpenBlock>(
      OpenBlock{frame.stream_id, ends_stream, RequestHeaders(context_->methods)});
  OnBlockPiece(*content, /*last=*/false);
}

// Priorities change nothing here, but must be well-formed.
void Session::OnPriority(const Frame& frame) {
  if (frame.payload.size() != kPriorityBytes) {
    return Terminate(Http2Error::kFrameSize, "PRIORITY must have 5 bytes");
  }
  if (frame.stream_id == 0) return Terminate(Http2Error::kProtocol, "PRIORITY without a stream");
  CheckPriority(frame.stream_id, frame.payload);
}

void Session::CheckPriority(int32_t stream_id, std::string_view priority) {
  const uint32_t parent = ReadUint32(priority) & 0x7fffffff;
  if (parent == static_cast<uint32_t>(stream_id)) {
    Terminate(Http2Error::kProtocol, "a stream that depends on itself");
  }
}

void Session::OnContinuation(const Frame& frame) {
  if (frame.stream_id != open_block_->stream_id) {
    return Terminate(Http2Error::kProtocol,
                     "CONTINUATION on a different stream than its header block");
  }
  OnBlockPiece(frame.payload, frame.Has(kFlagEndHeaders));
}

void Session::OnBlockPiece(std::string_view piece, bool last) {
  open_block_->bytes += piece.size();
  if (open_block_->bytes > kBlockBytesMax) {
    return Terminate(Http2Error::kEnhanceYourCalm, "too many header bytes");
  }
  if (!header_decoder_.DecodePiece(piece, last, &open_block_->headers)) {
    return Terminate(Http2Error::kCompression, "a header block cannot be decoded");
  }
  if (!last) return;
  const std::unique_ptr<OpenBlock> block = std::move(open_block_);
  StreamCall* const opened = OpenCall(block->stream_id);
  if (opened != nullptr) opened->headers() = block->headers;
  OnFields(opened, block->stream_id, block->ends_stream, block->headers);
}

// Every block must be decoded, also one that nobody wants, for it may change the table.
void Session::OnHeaderBlock(int32_t stream_id, bool ends_stream, std::string_view block) {
  StreamCall* const opened = OpenCall(stream_id);
  RequestHeaders others(context_->methods);
  RequestHeaders* const headers = opened != nullptr ? &opened->headers() : &others;
  if (!header_decoder_.Decode(block, headers)) {
    return Terminate(Http2Error::kCompression, "a header block cannot be decoded");
  }
  OnFields(opened, stream_id, ends_stream, *headers);
}

void Session::OnFields(StreamCall* opened, int32_t stream_id, bool ends_stream,
                       const RequestHeaders& headers) {
  const bool is_new = IsIdle(stream_id);
  if (is_new) last_stream_id_ = stream_id;
  if (opened != nullptr) return StartCall(opened, ends_stream);
  StreamCall* const call = Find(stream_id);
  if (call == nullptr) {
    if (!is_new) {
      if (unfinished_.LetsPass(stream_id, ends_stream)) return;
      return Terminate(Http2Error::kStreamClosed, "HEADERS on a closed stream");
    }
    if (!ends_stream) unfinished_.Add(stream_id);
    if (goaway_sent_) return;
    return SendNumber(FrameType::kReset, stream_id,
                      static_cast<uint32_t>(Http2Error::kRefusedStream));
  }
  // Trailers of a request: nobody reads them, but they end it.
  if (call->input_ended()) return ResetCall(call, Http2Error::kStreamClosed);
  if (!ends_stream || !headers.verdict().are_trailers || !call->TakesBody(0, /*ends=*/true)) {
    return ResetCall(call, Http2Error::kProtocol);
  }
  EndInput(call);
}

void Session::OnReset(const Frame& frame) {
  if (frame.payload.size() != 4) {
    return Terminate(Http2Error::kFrameSize, "RST_STREAM must have 4 bytes");
  }
  if (IsIdle(frame.stream_id)) {
    return Terminate(Http2Error::kProtocol, "RST_STREAM without a stream");
  }
  if (Find(frame.stream_id) == nullptr) {
    (void)unfinished_.LetsPass(frame.stream_id, /*ends=*/true);
  }
  CloseCall(frame.stream_id);
}

// --- The connection ------------------------------------------------------------------------------

void Session::OnSettings(const Frame& frame) {
  if (frame.stream_id != 0)
    return Terminate(Http2Error::kProtocol, "SETTINGS with a nonzero stream ID");
  if (frame.payload.size() % kSettingBytes != 0 ||
      (frame.Has(kFlagAck) && !frame.payload.empty())) {
    return Terminate(Http2Error::kFrameSize, "SETTINGS with an invalid size");
  }
  settings_seen_ = true;
  if (frame.Has(kFlagAck)) return;
  for (std::string_view rest = frame.payload; !rest.empty(); rest.remove_prefix(kSettingBytes)) {
    const uint32_t name = static_cast<uint8_t>(rest[0]) << 8 | static_cast<uint8_t>(rest[1]);
    OnSetting(static_cast<Http2Setting>(name), ReadUint32(rest.substr(2)));
    if (ended_) return;
  }
  SendControl(FrameType::kSettings, kFlagAck, 0, "");
}

void Session::OnSetting(Http2Setting setting, uint32_t value) {
  switch (setting) {
    case Http2Setting::kHeaderTableSize:
      return response_headers_.SetTableBytesMax(value);
    case Http2Setting::kEnablePush:
      if (value > 1) Terminate(Http2Error::kProtocol, "SETTINGS_ENABLE_PUSH must be 0 or 1");
      return;
    case Http2Setting::kInitialWindowSize:
      return SetClientStreamWindow(value);
    case Http2Setting::kFrameSizeMax:
      if (value < kFramePayloadBytesMax || value > 0xffffff) {
        Terminate(Http2Error::kProtocol, "SETTINGS_MAX_FRAME_SIZE must be 16384 to 16777215");
      }
      return;
    case Http2Setting::kConcurrentStreamsMax:
    case Http2Setting::kHeaderListSizeMax:
      return;  // we open no streams, and our lists are short
  }
  // Settings that nobody knows are ignored (RFC 9113 section 6.5.2).
}

void Session::SetClientStreamWindow(uint32_t bytes) {
  if (bytes > kWindowBytesMax) {
    return Terminate(Http2Error::kFlowControl, "SETTINGS_INITIAL_WINDOW_SIZE is too large");
  }
  // Applies to open streams, too, whose windows may become negative (RFC 9113 section 6.9.2).
  const int64_t change = bytes - std::exchange(client_stream_window_, bytes);
  for (auto& [stream_id, call] : calls_) {
    call->stream.send_window += change;
    if (call->stream.send_window > kWindowBytesMax) {
      return Terminate(Http2Error::kFlowControl, "a stream's window is too large");
    }
    if (change > 0) Enqueue(call.get());
  }
}

void Session::OnPing(const Frame& frame) {
  if (frame.payload.size() != 8) return Terminate(Http2Error::kFrameSize, "PING must have 8 bytes");
  if (frame.stream_id != 0)
    return Terminate(Http2Error::kProtocol, "PING with a nonzero stream ID");
  if (frame.Has(kFlagAck)) {
    if (draining_ && frame.payload == kDrainPing) EndDraining();
    return;
  }
  if (!ping_policy_.OnPing(context_->loop->Now(), !calls_.empty())) {
    return Terminate(Http2Error::kEnhanceYourCalm, "too_many_pings");
  }
  SendControl(FrameType::kPing, kFlagAck, 0, frame.payload);
}

void Session::OnGoaway(const Frame& frame) {
  if (frame.payload.size() < kGoawayBytesMin) {
    return Terminate(Http2Error::kFrameSize, "GOAWAY must have 8 bytes or more");
  }
  if (frame.stream_id != 0)
    return Terminate(Http2Error::kProtocol, "GOAWAY with a nonzero stream ID");
  goaway_seen_ = true;
}

void Session::OnWindowUpdate(const Frame& frame) {
  if (frame.payload.size() != 4) {
    return Terminate(Http2Error::kFrameSize, "WINDOW_UPDATE must have 4 bytes");
  }
  const int64_t bytes = ReadUint32(frame.payload) & kWindowBytesMax;
  const bool of_connection = frame.stream_id == 0;
  if (bytes == 0 || (!of_connection && IsIdle(frame.stream_id))) {
    return Terminate(Http2Error::kProtocol,
                     "WINDOW_UPDATE with a zero increment or without a stream");
  }
  if (of_connection) {
    send_window_ += bytes;
    if (send_window_ > kWindowBytesMax) {
      return Terminate(Http2Error::kFlowControl, "the connection's window is too large");
    }
    ready_.insert(ready_.end(), starved_.begin(), starved_.end());
    starved_.clear();
  } else if (StreamCall* const call = Find(frame.stream_id)) {
    call->stream.send_window += bytes;
    if (call->stream.send_window > kWindowBytesMax)
      return ResetCall(call, Http2Error::kFlowControl);
    Enqueue(call);
  }
}

// --- What the client may send --------------------------------------------------------------------

// The connection's window is always granted again: only the streams' windows hold clients back, so
// that one handler that pauses does not stop the others. What is held meanwhile is bounded by
// CountInput.
void Session::GrantConnection() {
  if (to_grant_ == 0 || to_grant_ < context_->http2.connection_window_bytes / 2) return;
  SendNumber(FrameType::kWindowUpdate, 0, static_cast<uint32_t>(std::exchange(to_grant_, 0)));
}

}  // namespace conclave::server
