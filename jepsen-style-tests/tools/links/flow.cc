#include "jepsen-style-tests/tools/links/flow.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace conclave::links {

Flow::Flow(server::EventLoop* loop, const Socket* source, const Socket* sink, Link* link,
           Random* random, Filter filter)
    : loop_(loop),
      source_(source),
      sink_(sink),
      link_(link),
      random_(random),
      filter_(std::move(filter)) {}

bool Flow::WantsInput() const {
  const bool has_space = buffered_bytes_ < link_->BufferedBytesMax() || IsAtLimit();
  return !over_ && !input_ended_ && !IsCut() && has_space;
}

void Flow::PassUntil(uint64_t offset) { limit_ = std::max(offset, std::min(limit_, received_)); }

Instant Flow::NextArrival() const {
  const bool waits = over_ || blocked_ || pieces_.empty() || IsCut() || IsAtLimit();
  return waits ? kNever : pieces_.front().arrival;
}

void Flow::Read() {
  char* const buffer = loop_->read_buffer();
  // The rest of a TLS record that was read in part would not make the socket readable.
  const size_t piece = source_->tls != nullptr ? SIZE_MAX : link_->PieceBytesMax();
  const ssize_t got = source_->Receive(buffer, std::min(server::EventLoop::kReadBufferSize, piece));
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got <= 0) {
    input_ended_ = true;
    was_reset_ = was_reset_ || got < 0;
    Add("");
    return Deliver();
  }
  std::string_view bytes = filter_(std::string_view(buffer, static_cast<size_t>(got)));
  if (bytes.empty()) return;
  received_ += bytes.size();
  // The usual case, and the cheap one: nothing is kept here.
  if (pieces_.empty() && link_->IsWhole()) bytes.remove_prefix(Send(bytes));
  if (!bytes.empty() && !over_) Add(bytes);
}

void Flow::Add(std::string_view bytes) {
  Instant arrival = link_->Arrival(loop_->Now(), bytes.size()) + link_->DrawStall(random_);
  // Whatever is behind a lost piece waits for it.
  if (!pieces_.empty()) arrival = std::max(arrival, pieces_.back().arrival);
  pieces_.push_back({arrival, std::string(bytes)});
  buffered_bytes_ += bytes.size();
}

void Flow::StopWaiting() {
  for (Piece& piece : pieces_) piece.arrival = std::min(piece.arrival, loop_->Now());
}

void Flow::Deliver() {
  blocked_ = false;
  while (!over_ && !IsCut() && !pieces_.empty() && pieces_.front().arrival <= loop_->Now()) {
    const std::string_view bytes = pieces_.front().bytes;
    if (bytes.empty()) {
      over_ = true;
      if (!was_reset_) sink_->EndOutput();
      return;
    }
    const size_t sent = Send(bytes.substr(sent_));
    sent_ += sent;
    buffered_bytes_ -= sent;
    if (blocked_ || over_ || (sent_ < bytes.size() && IsAtLimit())) return;
    if (sent_ < bytes.size()) continue;
    sent_ = 0;
    pieces_.pop_front();
  }
}

size_t Flow::Send(std::string_view bytes) {
  if (IsAtLimit()) return 0;
  if (!input_ended_) bytes = bytes.substr(0, limit_ - delivered_);
  const ssize_t sent = sink_->Send(bytes);
  if (sent >= 0) {
    delivered_ += static_cast<size_t>(sent);
    blocked_ = static_cast<size_t>(sent) < bytes.size();
    return static_cast<size_t>(sent);
  }
  if (errno == EAGAIN) {
    blocked_ = true;
  } else if (errno != EINTR) {
    // The other direction tells the sender, if its link lets it.
    over_ = true;
  }
  return 0;
}

}  // namespace conclave::links
