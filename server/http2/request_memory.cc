#include "server/http2/request_memory.h"

#include <algorithm>

namespace conclave::server {

namespace {

constexpr size_t kRequestMemoryBytesMin = 128 << 20;
// Added to the largest request: its headers, and the start of the next request.
constexpr size_t kReservationSlackBytes = 256 << 10;
// These are granted however much is held, so that large requests always make progress.
constexpr size_t kReservationsMin = 4;
// A connection that has to wait holds about one read of this size.
constexpr size_t kScarceReadBytes = 16 << 10;
// Connections that hold this much are evicted first.
constexpr size_t kHeavyHolderBytes = 1 << 20;

bool HasReservation(RequestMemory::State state) {
  using State = RequestMemory::State;
  return state == State::kReserved || state == State::kWaitingForExtension ||
         state == State::kExtended;
}

}  // namespace

size_t RequestMemory::LimitFor(size_t request_bytes_max) {
  return std::max(kRequestMemoryBytesMin, 4 * kReservationsMin * request_bytes_max);
}

RequestMemory::RequestMemory(size_t limit, size_t request_bytes_max)
    : limit_(limit), reservation_bytes_(request_bytes_max + kReservationSlackBytes) {}

RequestMemory::State RequestMemory::Update(Holder& holder, const HeldInput& held,
                                           bool finished_request) {
  const std::lock_guard lock(mutex_);
  if (holder.state_ == State::kEvicted) return State::kEvicted;
  if (holder.listed_) {
    holders_.splice(holders_.end(), holders_, holder.in_holders_);
  } else {
    holder.in_holders_ = holders_.insert(holders_.end(), &holder);
    holder.listed_ = true;
  }
  const bool jumped = held.total() > holder.held_.total() + kHeavyHolderBytes;
  bytes_ += held.total() - holder.held_.total();
  holder.held_ = held;
  if (finished_request && HasReservation(holder.state_)) Move(holder, State::kReading);
  Move(holder, WantedState(holder));
  // Compressed headers can turn one read into many MiB. Other holders release their memory only
  // when their thread gets to it, which is too late for that.
  if (jumped && bytes_ > limit_ && !HasReservation(holder.state_)) Move(holder, State::kEvicted);
  if (bytes_ > limit_) EvictOverflow(holder);
  Admit(holder);
  return holder.state_;
}

RequestMemory::State RequestMemory::EvictIfOthersWait(Holder& holder) {
  const std::lock_guard lock(mutex_);
  const State state = holder.state_;
  const bool reads = state != State::kWaiting && state != State::kWaitingForExtension;
  if (reads && (!waiting_.empty() || !waiting_for_extension_.empty())) {
    Move(holder, State::kEvicted);
    Admit(holder);
  }
  return holder.state_;
}

RequestMemory::State RequestMemory::StateOf(const Holder& holder) const {
  const std::lock_guard lock(mutex_);
  return holder.state_;
}

void RequestMemory::Remove(Holder& holder) {
  const std::lock_guard lock(mutex_);
  if (!holder.listed_) return;
  Move(holder, State::kReading);
  holders_.erase(holder.in_holders_);
  holder.listed_ = false;
  bytes_ -= holder.held_.total();
  holder.held_ = {};
  Admit(holder);
}

RequestMemoryStats RequestMemory::stats() const {
  const std::lock_guard lock(mutex_);
  return {.bytes = bytes_,
          .waiting = waiting_.size() + waiting_for_extension_.size(),
          .evictions = evictions_};
}

bool RequestMemory::IsScarce() const { return bytes_ >= limit_ / 4 || !waiting_.empty(); }

// The rest of the limit is for the extension, and for connections that arrive later.
bool RequestMemory::HasCapacityForReservation() const {
  if (reserved_.size() < kReservationsMin) return true;
  size_t committed = bytes_ + reservation_bytes_;
  for (const Holder* holder : reserved_) {
    const size_t end = holder->base_ + reservation_bytes_;
    committed += end - std::min(end, holder->held_.total());
  }
  return committed <= limit_ / 8 * 5;
}

RequestMemory::State RequestMemory::WantedState(const Holder& holder) const {
  const HeldInput& held = holder.held_;
  if (!IsScarce()) return State::kReading;
  if (!HasReservation(holder.state_)) {
    return held.partial > kSmallBytes ? State::kWaiting : State::kReading;
  }
  if (held.partial <= kSmallBytes) {
    return held.decoding > kSmallBytes ? State::kReserved : State::kReading;
  }
  if (held.total() <= holder.base_ + reservation_bytes_) return State::kReserved;
  if (held.total() > holder.base_ + reservation_bytes_ + limit_ / 4) return State::kEvicted;
  return holder.state_ == State::kExtended ? State::kExtended : State::kWaitingForExtension;
}

void RequestMemory::Move(Holder& holder, State state) {
  const State before = holder.state_;
  if (before == state) return;
  holder.state_ = state;
  if (before == State::kWaiting) waiting_.erase(holder.in_queue_);
  if (before == State::kWaitingForExtension) waiting_for_extension_.erase(holder.in_queue_);
  if (before == State::kExtended) extended_ = nullptr;
  if (HasReservation(before) && !HasReservation(state)) std::erase(reserved_, &holder);
  if (HasReservation(state) && !HasReservation(before)) {
    reserved_.push_back(&holder);
    holder.base_ = holder.held_.total();
  }
  if (state == State::kWaiting) {
    holder.in_queue_ = waiting_.insert(waiting_.end(), &holder);
  } else if (state == State::kWaitingForExtension) {
    holder.in_queue_ = waiting_for_extension_.insert(waiting_for_extension_.end(), &holder);
  } else if (state == State::kExtended) {
    extended_ = &holder;
  } else if (state == State::kEvicted) {
    ++evictions_;
    if (holder.listed_) holders_.erase(holder.in_holders_);
    holder.listed_ = false;
    bytes_ -= holder.held_.total();
    holder.held_ = {};
  }
}

void RequestMemory::Admit(const Holder& caller) {
  const auto admit = [&](Holder* holder, State state) {
    Move(*holder, state);
    if (holder != &caller) holder->changed_();
  };
  if (extended_ == nullptr && !waiting_for_extension_.empty()) {
    admit(waiting_for_extension_.front(), State::kExtended);
  }
  // Admitting the newest lets a client pass a long queue of stalled senders. Admitting the oldest
  // prevents starvation.
  while (!waiting_.empty() && HasCapacityForReservation()) {
    admit(admit_newest_ ? waiting_.back() : waiting_.front(), State::kReserved);
    admit_newest_ = !admit_newest_;
  }
  const size_t read_limit = IsScarce() ? kScarceReadBytes : SIZE_MAX;
  // Every read loads it, so a needless store would cost all threads a cache miss.
  if (read_limit_.load(std::memory_order_relaxed) != read_limit) read_limit_ = read_limit;
}

// Frees more than the excess, so that the sort is rare.
void RequestMemory::EvictOverflow(const Holder& caller) {
  const auto rank = [](const Holder* holder) -> size_t {
    if (HasReservation(holder->state_)) return 0;
    return holder->held_.total() >= kHeavyHolderBytes ? holder->held_.total() : 1;
  };
  std::vector<Holder*> victims(holders_.begin(), holders_.end());
  std::stable_sort(victims.begin(), victims.end(),
                   [&](const Holder* a, const Holder* b) { return rank(a) > rank(b); });
  for (Holder* victim : victims) {
    if (bytes_ <= limit_ - limit_ / 16) return;
    Move(*victim, State::kEvicted);
    if (victim != &caller) victim->changed_();
  }
}

}  // namespace conclave::server
