#include "server/http2/session.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/http2/connection_peer.h"

namespace conclave::server {

namespace {

// Output buffers kept for the next calls, and the largest worth keeping.
constexpr size_t kSpareBuffers = 64;
constexpr size_t kSpareBufferBytesMax = 16 << 10;

// Answers to pings, settings and the like that may wait for a client that does not read.
constexpr uint32_t kUnreadControlsMax = 1000;

// HTTP requests are refused while the client has not read this much of earlier pages and errors.
constexpr size_t kUnreadHttpReplyBytesMax = 8 << 20;

// How long to wait for the answer to the ping that follows the notice of a GOAWAY.
constexpr Duration kDrainPingTimeout = Seconds(1);

constexpr std::string_view kKeepAliveMethod = "/etcdserverpb.Lease/LeaseKeepAlive";

void AppendSetting(Http2Setting setting, uint32_t value, std::string* payload) {
  AppendUint16(static_cast<uint16_t>(setting), payload);
  AppendUint32(value, payload);
}

}  // namespace

Session::Session(const ServerContext* context, Connection* connection)
    : TurnEndListener(context->loop),
      context_(context),
      connection_(connection),
      peer_(PeerOf(*connection)),
      meter_(context->http2),
      header_decoder_(context->methods, context->http2.header_list_bytes_max),
      ping_policy_(context->http2),
      liveness_(context->loop, context->http2,
                {.send_ping = [this] { SendControl(FrameType::kPing, 0, 0, std::string(8, '\0')); },
                 .give_up = [this](std::string_view why) { Terminate(Http2Error::kNone, why); }}),
      account_(context->request_memory, connection,
               {.set_waiting = [this](bool waits) { liveness_.SetSuspended(waits); },
                .evict = [this] { Terminate(Http2Error::kEnhanceYourCalm, kEvictionText); }}) {
  const Http2Options& options = context_->http2;
  std::string settings;
  AppendSetting(Http2Setting::kInitialWindowSize, options.stream_window_bytes, &settings);
  AppendSetting(Http2Setting::kHeaderListSizeMax,
                static_cast<uint32_t>(options.header_list_bytes_max), &settings);
  if (options.concurrent_streams_max != UINT32_MAX) {
    AppendSetting(Http2Setting::kConcurrentStreamsMax, options.concurrent_streams_max, &settings);
  }
  SendControl(FrameType::kSettings, 0, 0, settings);
  if (options.connection_window_bytes > kInitialWindowBytes) {
    SendNumber(FrameType::kWindowUpdate, 0,
               options.connection_window_bytes - static_cast<uint32_t>(kInitialWindowBytes));
  }
}

Session::~Session() {
  if (goaway_timer_ != 0) context_->loop->CancelTimer(goaway_timer_);
  ended_ = true;
  CloseAllCalls();
}

// --- Calls ---------------------------------------------------------------------------------------

StreamCall* Session::Find(int32_t stream_id) const {
  const auto it = calls_.find(stream_id);
  return it == calls_.end() ? nullptr : it->second.get();
}

StreamCall* Session::OpenCall(int32_t stream_id) {
  if (!IsIdle(stream_id) || goaway_sent_ ||
      calls_.size() >= context_->http2.concurrent_streams_max) {
    return nullptr;
  }
  std::string buffer;
  if (!spare_buffers_.empty()) {
    buffer = std::move(spare_buffers_.back());
    spare_buffers_.pop_back();
  }
  auto call = std::make_shared<StreamCall>(this, stream_id, std::move(buffer));
  call->stream.send_window = client_stream_window_;
  StreamCall* const opened = call.get();
  const bool added = calls_.emplace(stream_id, std::move(call)).second;
  CHECK(added);
  return opened;
}

void Session::StartCall(StreamCall* call, bool input_ended) {
  // The second limit is checked here because compressed headers can turn one read into many MiB.
  if (call->headers().list_bytes() > context_->http2.header_list_bytes_max ||
      held_.other > context_->http2.connection_input_bytes_max / 2) {
    return ResetCall(call, Http2Error::kEnhanceYourCalm);
  }
  const FieldVerdict& verdict = call->headers().verdict();
  if (!verdict.is_request || (input_ended && verdict.content_length.value_or(0) > 0)) {
    return ResetCall(call, Http2Error::kProtocol);
  }
  if (output_bytes_ > static_cast<int64_t>(context_->http2.connection_output_bytes_max)) {
    const absl::StatusCode code = call->IsBidirectional() ? absl::StatusCode::kUnavailable
                                                          : absl::StatusCode::kResourceExhausted;
    call->Refuse(kHttpStatusOk, {code, "too many unread response bytes on this connection"});
  } else {
    const Method* const method = call->headers().method();
    renews_leases_ |= method != nullptr && method->path == kKeepAliveMethod;
    call->Start();
  }
  if (input_ended) EndInput(call);
}

// An HTTP request is served only when it is complete, so the client can safely send it again.
void Session::EndInput(StreamCall* call) {
  if (http_reply_bytes_ > kUnreadHttpReplyBytesMax && call->headers().is_plain_http()) {
    return ResetCall(call, Http2Error::kRefusedStream);
  }
  call->EndInput();
}

void Session::CloseCall(int32_t stream_id) {
  auto node = calls_.extract(stream_id);
  if (node.empty()) return;
  if (throttle_ != nullptr) throttle_->batch_bytes -= node.mapped()->stream.batch_bytes;
  node.mapped()->Close();
}

void Session::ResetCall(StreamCall* call, Http2Error error) {
  const int32_t stream_id = call->stream_id();
  if (!call->input_ended()) unfinished_.Add(stream_id);
  SendNumber(FrameType::kReset, stream_id, static_cast<uint32_t>(error));
  CloseCall(stream_id);
}

void Session::ResetLater(StreamCall* call) {
  abandoned_.push_back(call->stream_id());
  // It was not the stream's window that held the response back.
  stuck_ |= !connection_->Writable() && call->stream.send_window > 0;
  ArmTurnEnd();
}

void Session::KeepBuffer(std::string buffer) {
  if (buffer.capacity() <= kSpareBufferBytesMax && spare_buffers_.size() < kSpareBuffers) {
    spare_buffers_.push_back(std::move(buffer));
  }
}

// --- Output --------------------------------------------------------------------------------------

void Session::Enqueue(StreamCall* call) {
  if (std::exchange(call->stream.ready, true)) return;
  ready_.push_back(call->stream_id());
  ArmTurnEnd();
}

void Session::Pump() {
  if (stuck_) Terminate(Http2Error::kEnhanceYourCalm, "the client is not reading responses");
  if (ended_) return;
  looking_at_.swap(abandoned_);
  for (const int32_t stream_id : looking_at_) {
    StreamCall* const call = Find(stream_id);
    if (call == nullptr) continue;
    // Trailers need no window. They must not report success, because responses are dropped.
    if (call->IsBidirectional() && !call->status().ok()) {
      EndStream(call);
    } else {
      ResetCall(call, Http2Error::kEnhanceYourCalm);
    }
  }
  looking_at_.clear();
  // Also before the responses, because a download may fill the connection in every turn.
  if (!ended_ && throttle_ != nullptr) SendThrottledGrants();
  while (!ended_ && connection_->Writable() && !ready_.empty()) {
    SendReady();
    TellWritable();
  }
  if (!ended_) UpdateAccount();
  if (!ended_ && throttle_ != nullptr) SendThrottledGrants();
  // Nothing left to say or to hear.
  if (!ended_ && calls_.empty() && (goaway_sent_ || goaway_seen_)) CloseConnection();
}

void Session::SendReady() {
  looking_at_.swap(ready_);
  size_t looked_at = 0;
  while (looked_at < looking_at_.size() && connection_->Writable()) {
    if (StreamCall* const call = Find(looking_at_[looked_at++])) {
      call->stream.ready = false;
      Send(call);
    }
  }
  // Who had no turn comes first next time.
  ready_.insert(ready_.begin(), looking_at_.begin() + static_cast<ptrdiff_t>(looked_at),
                looking_at_.end());
  looking_at_.clear();
}

void Session::Send(StreamCall* call) {
  StreamCall::StreamState& stream = call->stream;
  const size_t queued = call->output().size();
  if (!stream.started) {
    if (call->AwaitsRequest()) return;
    if (queued == 0 && call->finished() && call->http_head() == nullptr) return EndStream(call);
    stream.started = true;
    if (call->http_head() != nullptr) {
      response_headers_.AppendHttpHead(*call->http_head(), &block_);
    } else if (call->http_status() == kHttpStatusOk) {
      response_headers_.AppendStart(&block_);
    } else {
      response_headers_.AppendOnly(call->http_status(), call->status(), &block_);
    }
    SendHeaderBlock(call->stream_id(), 0);
  }
  const int64_t window = std::min(stream.send_window, send_window_);
  const size_t room =
      std::min(kFramePayloadBytesMax, static_cast<size_t>(std::max<int64_t>(window, 0)));
  const size_t sent = call->output().Front(room).size();
  if (sent > 0) SendData(call, sent);
  if (sent == queued) {
    if (call->finished()) EndStream(call);
  } else if (send_window_ <= 0) {
    stream.ready = true;
    starved_.push_back(call->stream_id());
  } else if (stream.send_window > 0) {
    Enqueue(call);
  }  // else until the client grants more
}

void Session::SendData(StreamCall* call, size_t bytes) {
  frame_.clear();
  AppendFrameHeader(FrameType::kData, 0, call->stream_id(), bytes, &frame_);
  connection_->Write(frame_);
  connection_->Write(call->output().Front(bytes));
  ping_policy_.OnSent();
  meter_.OnSent();
  call->stream.send_window -= static_cast<int64_t>(bytes);
  send_window_ -= static_cast<int64_t>(bytes);
  // Told later: a handler must not send from within this.
  if (call->TakeOutput(bytes)) writable_.push_back(call->stream_id());
}

[[gnu::flatten]] void Session::SendHeaderBlock(int32_t stream_id, uint8_t flags) {
  std::string_view rest = block_;
  FrameType type = FrameType::kHeaders;
  do {
    const std::string_view piece = rest.substr(0, kFramePayloadBytesMax);
    rest.remove_prefix(piece.size());
    if (rest.empty()) flags |= kFlagEndHeaders;
    frame_.clear();
    AppendFrameHeader(type, flags, stream_id, piece.size(), &frame_);
    frame_.append(piece);
    connection_->Write(frame_);
    type = FrameType::kContinuation;
    flags = 0;
  } while (!rest.empty());
  block_.clear();
  ping_policy_.OnSent();
  meter_.OnSent();
}

void Session::EndStream(StreamCall* call) {
  if (call->stream.started &&
      (call->http_status() != kHttpStatusOk || call->http_head() != nullptr)) {
    // Its status has gone ahead of the words.
    SendControl(FrameType::kData, kFlagEndStream, call->stream_id(), "");
    if (!call->input_ended()) return ResetCall(call, Http2Error::kNone);
    return CloseCall(call->stream_id());
  }
  if (call->stream.started) {
    response_headers_.AppendTrailers(call->status(), &block_);
  } else {
    response_headers_.AppendOnly(call->http_status(), call->status(), &block_);
  }
  SendHeaderBlock(call->stream_id(), kFlagEndStream);
  // The answer is complete, the request is not: it need not go on (RFC 9113 section 8.1).
  if (!call->input_ended()) return ResetCall(call, Http2Error::kNone);
  CloseCall(call->stream_id());
}

void Session::TellWritable() {
  if (writable_.empty()) return;
  looking_at_.swap(writable_);
  for (const int32_t stream_id : looking_at_) {
    const auto it = calls_.find(stream_id);
    if (it == calls_.end()) continue;
    const std::shared_ptr<StreamCall> call = it->second;
    call->TellWritable();
  }
  looking_at_.clear();
}

void Session::SendControl(FrameType type, uint8_t flags, int32_t stream_id,
                          std::string_view payload) {
  if (connection_->Writable()) {
    unread_controls_ = 0;
  } else if (++unread_controls_ > kUnreadControlsMax) {
    stuck_ = true;
  }
  ArmTurnEnd();  // before the connection does, so that what follows goes in the same write
  frame_.clear();
  AppendFrameHeader(type, flags, stream_id, payload.size(), &frame_);
  frame_.append(payload);
  connection_->Write(frame_);
}

void Session::SendNumber(FrameType type, int32_t stream_id, uint32_t number) {
  std::string payload;
  AppendUint32(number, &payload);
  SendControl(type, 0, stream_id, payload);
}

// --- The end -------------------------------------------------------------------------------------

void Session::Drain() {
  if (ended_ || std::exchange(draining_, true)) return;
  SendGoaway(static_cast<int32_t>(kWindowBytesMax), Http2Error::kNone, "");
  SendControl(FrameType::kPing, 0, 0, kDrainPing);
  goaway_timer_ = context_->loop->RunAt(context_->loop->Now() + kDrainPingTimeout, [this] {
    goaway_timer_ = 0;
    EndDraining();
  });
}

void Session::EndDraining() {
  if (ended_ || std::exchange(goaway_sent_, true)) return;
  SendGoaway(last_stream_id_, Http2Error::kNone, "");
}

void Session::SendGoaway(int32_t last_stream_id, Http2Error error, std::string_view why) {
  std::string payload;
  AppendUint32(static_cast<uint32_t>(last_stream_id), &payload);
  AppendUint32(static_cast<uint32_t>(error), &payload);
  payload.append(why);
  SendControl(FrameType::kGoaway, 0, 0, payload);
}

void Session::Terminate(Http2Error error, std::string_view why) {
  if (ended_) return;
  SendGoaway(last_stream_id_, error, why);
  CloseConnection();
}

void Session::CloseConnection() {
  ended_ = true;
  connection_->CloseAfterFlush(context_->http2.close_flush_limit);
  CloseAllCalls();
  // The socket may stay open for seconds.
  account_.Close();
  header_decoder_.Release();
}

void Session::CloseAllCalls() {
  // A handler that is told may finish other calls of this session: the table is out of the way by
  // then.
  auto calls = std::move(calls_);
  calls_.clear();
  for (auto& [stream_id, call] : calls) call->Close();
}

}  // namespace conclave::server
