#include "server/zookeeper/outbox.h"

#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/tree/jute.h"

namespace conclave::server::zookeeper {
namespace {

constexpr size_t kBacklogBytesMax = 32 << 20;
constexpr size_t kReusedBytesMax = 16 << 10;

void PutHeader(std::string& out, int32_t xid, int64_t zxid, tree::Error error) {
  tree::PutInt(out, xid);
  tree::PutLong(out, zxid);
  tree::PutInt(out, static_cast<int32_t>(error));
}

}  // namespace

std::string EncodeNotification(int64_t zxid, tree::EventType type, std::string_view path) {
  constexpr int32_t kNotificationXid = -1;
  constexpr int32_t kConnectedState = 3;
  std::string frame;
  PutHeader(frame, kNotificationXid, zxid, tree::Error::kOk);
  tree::PutInt(frame, static_cast<int32_t>(type));
  tree::PutInt(frame, kConnectedState);
  tree::PutString(frame, path);
  return frame;
}

bool Outbox::AddEvent(int64_t revision, std::string frame) {
  if (events_.empty() && HasCapacity()) backlog_bytes_ = 0;
  backlog_bytes_ += frame.size();
  held_bytes_ += frame.size();
  memory_.SetHeld(held_bytes_);
  events_.push_back({revision, std::move(frame)});
  // A notification cannot wait for memory, because it cannot be built again.
  return backlog_bytes_ <= (memory_.budget().IsOverdrawn() ? kSmallOutputBytes : kBacklogBytesMax);
}

void Outbox::ReleaseEvents(int64_t up_to_revision) {
  for (; !events_.empty() && events_.front().revision <= up_to_revision; events_.pop_front()) {
    held_bytes_ -= events_.front().frame.size();
    const bool is_next = held_.empty();
    Send(events_.front().frame);
    if (SEEDED_BUG(kLateFrameNotCovered) && is_next && renewal_.IsClientActive()) Flush();
  }
}

void Outbox::Reply(int32_t xid, int64_t zxid, tree::Error error, std::string_view body) {
  if (!SEEDED_BUG(kReplyBeforeNotification)) ReleaseEvents(zxid);
  frame_.clear();
  PutHeader(frame_, xid, zxid, error);
  frame_ += body;
  Send(frame_);
  if (frame_.capacity() > kReusedBytesMax) std::string().swap(frame_);
}

void Outbox::Send(std::string_view frame) {
  if (held_.empty() && renewal_.MaySend()) return Transmit(frame);
  SIM_REACHED("zookeeper.frame_held");
  held_.emplace_back(frame);
  held_bytes_ += frame.size();
  memory_.SetHeld(held_bytes_);
  renewal_.OnFrameHeld();
}

void Outbox::Transmit(std::string_view frame) {
  memory_.SetHeld(held_bytes_);
  call_.SendBytes(frame);
  memory_.OnSent(frame.size());
}

void Outbox::Resume() {
  if (held_.empty()) return;
  renewal_.MaySend() ? Flush() : renewal_.OnFrameHeld();
}

void Outbox::Flush() {
  for (; !held_.empty(); held_.pop_front()) {
    held_bytes_ -= held_.front().size();
    Transmit(held_.front());
  }
}

}  // namespace conclave::server::zookeeper
