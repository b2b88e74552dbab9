// How a session limits the memory of its requests: the stream windows that it grants, and its
// account with RequestMemory.
//
// Many clients interleave the frames of all their open requests, so none of the requests is
// complete until nearly all have arrived. While memory is scarce, the session therefore throttles
// its client: it shrinks the stream windows, and opens them for one batch of messages at a time.
#include <algorithm>
#include <utility>

#include "server/http2/session.h"

namespace conclave::server {

namespace {

// The initial window of a stream while the client is throttled.
constexpr int64_t kThrottledWindowBytes = 1 << 10;
// A message that lacks at most this much does not wait for a batch.
constexpr int64_t kUnbatchedBytesMax = 8 << 10;
// The missing bytes of one batch, unless it is a single message.
constexpr size_t kUploadBatchBytes = 2 << 20;
// A connection gives up its reservation after this much of whole messages, whatever it still holds.
constexpr size_t kCompletedBytesMax = 32 << 20;
// Keeps the client's acknowledgements of SETTINGS below the flood limit.
constexpr Duration kThrottleDurationMin = Seconds(1);
// The HPACK decoder allocates for the announced size of a name and a value, up to 128 KiB each.
constexpr size_t kOpenHeaderBlockBytes = 256 << 10;

bool NeedsBatch(const StreamCall& call) {
  return call.missing_bytes() > static_cast<size_t>(kUnbatchedBytesMax);
}

bool AcceptsInput(const StreamCall& call) { return !call.input_ended() && !call.paused(); }

}  // namespace

// --- The account ---------------------------------------------------------------------------------

bool Session::CountInput(size_t before, size_t after) {
  input_bytes_ += after - before;
  return after <= before || input_bytes_ <= context_->http2.connection_input_bytes_max;
}

void Session::CountHeld(const HeldInput& before, const HeldInput& after) {
  held_.partial += after.partial - before.partial;
  held_.decoding += after.decoding - before.decoding;
  held_.other += after.other - before.other;
}

// While a batch is open only its bytes count, so traffic on other streams cannot hide a stalled
// one. The bytes that were in flight when the throttle began count too.
void Session::CountProgress(StreamCall* call, size_t bytes) {
  if (throttle_ != nullptr) {
    const size_t of_batch = std::min(bytes, call->stream.batch_bytes);
    const size_t in_flight = std::min(bytes, throttle_->in_flight_bytes);
    if (throttle_->batch_bytes > 0) bytes = std::max(of_batch, in_flight);
    call->stream.batch_bytes -= of_batch;
    throttle_->batch_bytes -= of_batch;
    throttle_->in_flight_bytes -= in_flight;
  }
  // Bytes that are neither held nor part of a whole message were discarded. The limit keeps endless
  // streams that the client resets from hiding a stalled one.
  const size_t useful = held_.partial + completed_bytes_;
  if (progress_bytes_ > useful + 2 * context_->http.body_bytes_max) return;
  progress_bytes_ += bytes;
  account_.CountProgress(bytes);
}

void Session::UpdateAccount() {
  HeldInput held = held_;
  held.partial += reader_.held_bytes();
  if (open_block_ != nullptr) held.partial += kOpenHeaderBlockBytes;
  if (throttle_ == nullptr) {
    if (held.partial > RequestMemory::kSmallBytes && account_.scarce()) StartThrottle();
  } else if (!account_.scarce() &&
             context_->loop->Now() - throttle_->since >= kThrottleDurationMin) {
    EndThrottle();
  }
  // A throttled session keeps its reservation until its streams hold little more than their small
  // windows.
  const bool drained = throttle_ == nullptr ||
                       (throttle_->batch_bytes == 0 &&
                        held_.partial <= RequestMemory::kSmallBytes +
                                             calls_.size() * 2 * size_t{kThrottledWindowBytes});
  const bool finished = (drained || completed_bytes_ > kCompletedBytesMax) &&
                        std::exchange(message_completed_, false);
  if (finished || held.partial <= RequestMemory::kSmallBytes) {
    progress_bytes_ = completed_bytes_ = 0;
  }
  account_.Update(held, finished);
}

// --- Stream windows ------------------------------------------------------------------------------

void Session::GrantStream(StreamCall* call) {
  if (!AcceptsInput(*call)) return;
  StreamCall::StreamState& stream = call->stream;
  if (throttle_ == nullptr) {
    // By halves of the window, so that there is one such frame for many others.
    const int64_t half = std::max<int64_t>(context_->http2.stream_window_bytes / 2, 1);
    if (stream.received >= half) SendStreamGrant(call, stream.received);
  } else if (!NeedsBatch(*call) || stream.batch_bytes > 0) {
    if (!std::exchange(stream.awaits_refill, true)) throttle_->refills.push_back(call->stream_id());
  } else if (!std::exchange(stream.awaits_batch, true)) {
    throttle_->unbatched.push_back(call->stream_id());
  }
}

void Session::SendStreamGrant(StreamCall* call, int64_t bytes) {
  if (bytes <= 0) return;
  call->stream.received -= bytes;
  SendNumber(FrameType::kWindowUpdate, call->stream_id(), static_cast<uint32_t>(bytes));
}

void Session::SendInitialWindow(uint32_t bytes) {
  std::string setting;
  AppendUint16(static_cast<uint16_t>(Http2Setting::kInitialWindowSize), &setting);
  AppendUint32(bytes, &setting);
  SendControl(FrameType::kSettings, 0, 0, setting);
}

// The new setting also shrinks the windows of open streams (RFC 9113 section 6.9.2).
void Session::StartThrottle() {
  throttle_ = std::make_unique<Throttle>();
  throttle_->since = context_->loop->Now();
  throttle_->in_flight_bytes = context_->http2.connection_window_bytes;
  SendInitialWindow(kThrottledWindowBytes);
  for (const auto& [stream_id, call] : calls_) {
    if (call->stream.received > 0 || NeedsBatch(*call)) GrantStream(call.get());
  }
  std::sort(throttle_->unbatched.begin(), throttle_->unbatched.end());
}

void Session::EndThrottle() {
  throttle_ = nullptr;
  SendInitialWindow(context_->http2.stream_window_bytes);
  for (const auto& [stream_id, call] : calls_) {
    call->stream.awaits_refill = call->stream.awaits_batch = false;
    call->stream.batch_bytes = 0;
    GrantStream(call.get());
  }
}

// A stream whose state has changed since it was queued is skipped: the change has queued it again.
void Session::SendThrottledGrants() {
  Throttle& throttle = *throttle_;
  for (; !throttle.refills.empty() && connection_->Writable(); throttle.refills.pop_front()) {
    StreamCall* const call = Find(throttle.refills.front());
    if (call == nullptr) continue;
    call->stream.awaits_refill = false;
    const StreamCall::StreamState& stream = call->stream;
    if (stream.batch_bytes > 0) {  // padding may have used some of its window
      SendStreamGrant(call, stream.received + static_cast<int64_t>(stream.batch_bytes));
    } else if (AcceptsInput(*call) && !NeedsBatch(*call) &&
               kThrottledWindowBytes - stream.received < kUnbatchedBytesMax) {
      SendStreamGrant(call, stream.received + 2 * kUnbatchedBytesMax);
    }
  }
  if (throttle.batch_bytes > 0) return;
  for (; !throttle.unbatched.empty() && connection_->Writable(); throttle.unbatched.pop_front()) {
    StreamCall* const call = Find(throttle.unbatched.front());
    if (call == nullptr) continue;
    const size_t missing = call->missing_bytes();
    if (throttle.batch_bytes > 0 && throttle.batch_bytes + missing > kUploadBatchBytes) return;
    call->stream.awaits_batch = false;
    if (!AcceptsInput(*call) || !NeedsBatch(*call)) continue;
    call->stream.batch_bytes = missing;
    throttle.batch_bytes += missing;
    SendStreamGrant(call, call->stream.received + static_cast<int64_t>(missing));
  }
}

}  // namespace conclave::server
