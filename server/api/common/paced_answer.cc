#include "server/api/common/paced_answer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/probe.h"

namespace conclave::server {

absl::Status AnswerTooLarge(uint64_t bytes, uint64_t bytes_max) {
  return absl::ResourceExhaustedError(fmt::format(
      "the response has {} bytes, expected at most {}: ask for it in pages, with a limit", bytes,
      bytes_max));
}

void EncodedAnswer::Encode(const google::protobuf::MessageLite& response, size_t bytes_max) {
  size = response.ByteSizeLong();
  if (size <= bytes_max) bytes = response.SerializeAsString();
}

PacedAnswer::PacedAnswer(const ApiContext& context, CallRef call)
    : context_(context), call_(std::move(call)), reservation_(call_) {}

void PacedAnswer::Start(uint64_t bytes) {
  ReserveAnew(std::min(bytes, context_.reply_budget->bytes()), [this] {
    taken_at_ = context_.node->lane()->Now();
    ArmRoomCheck();
    GoOn();
  });
}

// Not on top of what it has: two that each wait for the other's would wait in vain.
void PacedAnswer::ReserveAnew(uint64_t bytes, absl::AnyInvocable<void()> done) {
  reservation_.Release();
  reservation_.Reserve(
      context_.reply_budget, bytes,
      [this, alive = alive_, done = std::move(done)](const absl::Status& status) mutable {
        if (!*alive) return;
        if (!status.ok()) return call_->Finish(status);
        done();
      });
}

void PacedAnswer::OnWritable() {
  if (waits_for_room_) GoOn();
}

void PacedAnswer::OnClosed() {
  *alive_ = false;
  if (room_timer_ != 0) context_.node->lane()->CancelTimer(room_timer_);
  call_ = nullptr;
  reservation_.Release();
}

bool PacedAnswer::HasRoom() {
  waits_for_room_ = !call_->Writable();
  if (waits_for_room_) SIM_REACHED("api.range.waits_for_client");
  return !waits_for_room_;
}

void PacedAnswer::Send(std::string part) {
  if (part.empty()) return;  // a message may be whole already
  const size_t bytes = part.size();
  sent_ += bytes;
  call_->SendPart(std::move(part));
  reservation_.OnSent(bytes);
}

void PacedAnswer::SendMessage(std::string message) {
  call_->BeginMessage(message.size());
  Send(std::move(message));
}

void PacedAnswer::FinishWith(EncodedAnswer answer) {
  if (answer.bytes.size() < answer.size) {
    return call_->Finish(AnswerTooLarge(answer.size, context_.options->max_response_bytes));
  }
  SendMessage(std::move(answer.bytes));
  FinishSent();
}

void PacedAnswer::FinishSent() {
  reservation_.Keep(sent_);
  call_->Finish(absl::OkStatus());
}

void PacedAnswer::ArmRoomCheck() {
  Executor* const lane = context_.node->lane();
  room_timer_ = lane->RunAt(lane->Now() + options().room_check_interval, [this] { CheckRoom(); });
}

// Also of an answer that is finished and not taken: its memory is in use until it is.
void PacedAnswer::CheckRoom() {
  room_timer_ = 0;
  const Instant now = context_.node->lane()->Now();
  const uint64_t queued = call_->queued_bytes();
  const uint64_t taken = sent_ - std::min(sent_, queued);
  if (queued == 0 || taken != std::exchange(taken_seen_, taken)) taken_at_ = now;
  if (waits_for_room_) OnNoRoom();
  if (now - taken_at_ >= options().stalled_max) {
    SIM_REACHED("api.range.abandoned");
    return call_->Abandon();
  }
  ArmRoomCheck();
}

}  // namespace conclave::server
