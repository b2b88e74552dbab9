#include "server/rpc/reply_budget.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "kvstore/errors.h"
#include "server/rpc/remote_output.h"

namespace conclave::server {
namespace {

constexpr Duration kIdleSweepInterval = Milliseconds(100);
// While requests wait for clients to read. It grows with the work of a sweep.
constexpr Duration kBusySweepInterval = Milliseconds(2);
constexpr Duration kSweepIntervalPerEntry = Milliseconds(1) / 1000;
// Other work gets a turn after responses of this size were built.
constexpr uint64_t kNotifiedBytesPerTurn = 8 << 20;
// Large output counts as arriving one place later for each of these. Clients that have stopped
// reading fall behind and ask for the most, so the others can pass them, but not without end.
constexpr uint64_t kBytesPerPlace = 1 << 10;
// Reservations of this size or more keep their order, and leave headroom for smaller ones.
constexpr uint64_t kLargeReservationBytes = 4 << 20;
constexpr uint64_t kReservedBytesPerPlace = 4 << 10;

}  // namespace

ReplyBudget::ReplyBudget(const ReplyBudgetOptions& options, Executor* lane)
    : options_(options), lane_(lane), ledger_(options.bytes) {}

ReplyBudget::~ReplyBudget() {
  CHECK(reserved_ == 0);
  *alive_ = false;
  if (timer_ != 0) lane_->CancelTimer(timer_);
  // A callback may own the account that owns its waiter.
  for (const Queue& queue : queues_) admitted_.insert(admitted_.end(), queue.begin(), queue.end());
  for (const std::shared_ptr<Waiter>& waiter : admitted_) waiter->done = nullptr;
}

void ReplyBudget::Reservation::Reserve(ReplyBudget* budget, uint64_t bytes, Done done) {
  CHECK(waiter_ == nullptr);
  CHECK(bytes <= budget->options_.bytes);
  auto waiter = std::make_shared<Waiter>(
      Waiter{.bytes = bytes, .until = budget->lane_->Now() + budget->options_.wait_max});
  if (!budget->Enqueue(waiter)) return done(kv::ErrTooManyRangeBytes());
  waiter->done = std::move(done);
  budget_ = budget;
  waiter_ = std::move(waiter);
  budget->Admit();
}

bool ReplyBudget::Reservation::Extend(uint64_t bytes) {
  CHECK(waiter_ != nullptr && waiter_->admitted);
  const uint64_t used = budget_->reserved_ + budget_->OutputBytes();
  if (budget_->waiting_ > 0 || used + bytes > budget_->options_.bytes / 2) return false;
  waiter_->bytes += bytes;
  entry_->reserved = waiter_->bytes;
  budget_->reserved_ += bytes;
  return true;
}

void ReplyBudget::Reservation::Keep(uint64_t bytes) {
  CHECK(waiter_ != nullptr && waiter_->admitted);
  if (bytes >= waiter_->bytes) return;
  budget_->reserved_ -= waiter_->bytes - bytes;
  waiter_->bytes = entry_->reserved = bytes;
  budget_->Admit();
}

void ReplyBudget::Reservation::Release() {
  if (waiter_ == nullptr) return;
  const std::shared_ptr<Waiter> waiter = std::exchange(waiter_, nullptr);
  waiter->done = nullptr;
  budget_->EndWait(*waiter);
  if (waiter->admitted) budget_->reserved_ -= waiter->bytes;
  entry_->reserved = 0;
  budget_->Admit();
}

void ReplyBudget::Reservation::OnSent(uint64_t bytes) {
  CHECK(waiter_ != nullptr && waiter_->admitted);
  entry_->reserved = waiter_->bytes;
  entry_->sent += bytes;
  budget_->Update(entry_);
}

// ---- Counting. ----

void ReplyBudget::CountReply(const std::weak_ptr<Call>& call) {
  Update(std::make_shared<OutputLedger::Entry>(OutputLedger::Entry{.call = call}));
}

bool ReplyBudget::Rejects(const google::protobuf::MessageLite& reply) {
  if (!IsOverdrawn() || reply.ByteSizeLong() <= kSmallOutputBytes) return false;
  ++refused_;
  return true;
}

void ReplyBudget::Update(const std::shared_ptr<OutputLedger::Entry>& entry) {
  ledger_.Update(entry, lane_->Now());
  if (timer_ == 0) RunBy(NextSweep());
}

ReplyBudgetStats ReplyBudget::stats() const {
  return {.bytes = reserved_,
          .output_bytes = ledger_.total_bytes(),
          .waiting = waiting_,
          .refused = refused_,
          .evicted = evicted_};
}

// ---- Admission. ----

uint64_t ReplyBudget::Clipped(uint64_t bytes) const { return std::min(bytes, options_.bytes / 2); }

uint64_t ReplyBudget::WithHeadroom(uint64_t bytes) const {
  return bytes < kLargeReservationBytes ? bytes : std::min(bytes + Share() / 4, options_.bytes);
}

bool ReplyBudget::FitsShare(Use use, uint64_t bytes) const {
  if (use == kSmallOutput) return ledger_.small_bytes() <= Share();
  return (use == kReserved ? reserved_ : ledger_.large_bytes()) + bytes <= Share();
}

bool ReplyBudget::FitsBudget(Use use, uint64_t bytes) const {
  uint64_t output = OutputBytes();
  if (use == kReserved) {
    bytes = WithHeadroom(bytes);
    // Stalled watches that are spared, and output within its share, may never end. A reservation
    // of most of the budget cannot wait for them.
    const uint64_t spared = std::min(ledger_.spared_bytes(), output);
    if (spared + bytes > options_.bytes) output -= spared;
    if (output <= Share()) output = 0;
  }
  return reserved_ + output + bytes <= options_.bytes;
}

bool ReplyBudget::Admits(uint64_t bytes, uint64_t backlog) const {
  if (backlog + bytes < kUncountedOutputBytes) return true;
  const Use use = backlog + bytes <= kSmallOutputBytes ? kSmallOutput : kLargeOutput;
  if (waiting_ == 0 && FitsBudget(use, Clipped(bytes))) return true;
  return queues_[use].empty() && FitsShare(use, bytes);
}

ReplyBudget::Use ReplyBudget::UseOf(const Waiter& waiter) {
  if (waiter.entry == nullptr) return kReserved;
  return waiter.entry->counted + waiter.bytes <= kSmallOutputBytes ? kSmallOutput : kLargeOutput;
}

bool ReplyBudget::Enqueue(const std::shared_ptr<Waiter>& waiter) {
  if (waiter->until != kNever) {
    const bool holds_too_much =
        waiter->request_bytes >= kUncountedOutputBytes && waiting_request_bytes_ >= options_.bytes;
    if (waiting_requests_ >= options_.waiting_max || holds_too_much) {
      SIM_REACHED("api.range.queue_full");
      ++refused_;
      return false;
    }
    ++waiting_requests_;
  }
  ++waiting_;
  waiting_request_bytes_ += waiter->request_bytes;
  wanted_bytes_ += waiter->bytes;
  waiter->waiting = true;
  const Use use = UseOf(*waiter);
  waiter->arrival = ++arrivals_ + (use == kLargeOutput ? waiter->bytes / kBytesPerPlace : 0);
  if (use == kReserved) {
    waiter->arrival += std::min(waiter->bytes, kLargeReservationBytes) / kReservedBytesPerPlace;
  }
  // Output that can never fit its share must not block that share, so it queues with reservations.
  Queue& queue = queues_[use == kLargeOutput && waiter->bytes > Share() ? kReserved : use];
  auto place = queue.end();
  while (place != queue.begin() && (*(place - 1))->arrival > waiter->arrival) --place;
  queue.insert(place, waiter);
  return true;
}

void ReplyBudget::EndWait(Waiter& waiter) {
  if (!std::exchange(waiter.waiting, false)) return;
  --waiting_;
  if (waiter.until != kNever) --waiting_requests_;
  waiting_request_bytes_ -= waiter.request_bytes;
  wanted_bytes_ -= waiter.bytes;
}

std::shared_ptr<ReplyBudget::Waiter> ReplyBudget::TakeAdmissible() {
  uint64_t oldest = UINT64_MAX;
  for (Queue& queue : queues_) {
    while (!queue.empty() && !queue.front()->waiting) queue.pop_front();
    if (!queue.empty()) oldest = std::min(oldest, queue.front()->arrival);
  }
  for (const Use use : {kSmallOutput, kLargeOutput, kReserved}) {
    if (queues_[use].empty()) continue;
    std::shared_ptr<Waiter> first = queues_[use].front();
    if (FitsShare(use, first->bytes) ||
        (first->arrival == oldest && FitsBudget(use, first->bytes))) {
      queues_[use].pop_front();
      return first;
    }
  }
  return nullptr;
}

void ReplyBudget::Admit() {
  while (const std::shared_ptr<Waiter> waiter = TakeAdmissible()) {
    EndWait(*waiter);
    waiter->admitted = true;
    if (waiter->entry != nullptr) {
      waiter->entry->granted = waiter->bytes;
      Update(waiter->entry);
      admitted_.push_back(waiter);
    } else {
      reserved_ += waiter->bytes;
      std::exchange(waiter->done, nullptr)(absl::OkStatus());  // may come back here
    }
  }
  if (waiting_ > 0) SIM_REACHED("api.range.waits_for_memory");
  admitted_.empty() ? RunBy(NextSweep()) : RunSoon();
}

// ---- The timer. ----

Instant ReplyBudget::NextSweep() const {
  if (waiting_ == 0 && ledger_.size() == 0) return kNever;
  const auto entries = static_cast<int64_t>(waiting_ + ledger_.size());
  const bool busy = waiting_ > 0 && ledger_.size() > 0;
  const Instant next = swept_at_ + (busy ? kBusySweepInterval : kIdleSweepInterval) +
                       kSweepIntervalPerEntry * entries;
  return queues_[kReserved].empty() ? next : std::min(next, queues_[kReserved].front()->until);
}

void ReplyBudget::RunBy(Instant time) {
  if (time >= timer_at_) return;
  if (timer_ != 0) lane_->CancelTimer(timer_);
  timer_at_ = time;
  timer_ = lane_->RunAt(std::max(time, lane_->Now()), [this] { OnTimer(); });
}

void ReplyBudget::OnTimer() {
  timer_ = 0;
  timer_at_ = kNever;
  if (lane_->Now() >= NextSweep()) {
    const bool is_late = lane_->Now() - NextSweep() >= kLoopLateAfter;
    swept_at_ = lane_->Now();
    ledger_.Sweep(swept_at_);
    ReviewWaiters();
    Admit();
    if (!is_late) EvictForWaiters();
  }
  NotifyAdmitted();
  Admit();
}

// Rejects the requests that have waited too long. A stream whose client has caught up moves to the
// queue for small output.
void ReplyBudget::ReviewWaiters() {
  const Instant now = lane_->Now();
  Queue expired;
  for (const Use use : {kSmallOutput, kLargeOutput, kReserved}) {
    for (std::shared_ptr<Waiter>& waiter : std::exchange(queues_[use], {})) {
      if (!waiter->waiting) continue;
      if (waiter->until <= now) EndWait(*waiter);
      const Use next = use == kLargeOutput ? UseOf(*waiter) : use;
      Queue& queue = waiter->waiting ? queues_[next] : expired;
      queue.push_back(std::move(waiter));
    }
  }
  for (const std::shared_ptr<Waiter>& waiter : expired) {
    if (waiter->done == nullptr) continue;
    SIM_REACHED("api.range.refused");
    ++refused_;
    std::exchange(waiter->done, nullptr)(kv::ErrTooManyRangeBytes());
  }
}

void ReplyBudget::EvictForWaiters() {
  // If clients hold little, the wait is for work in progress, which ends by itself. Only a
  // reservation of nearly the whole budget needs that little too.
  const uint64_t next = queues_[kReserved].empty() ? 0 : queues_[kReserved].front()->bytes;
  if (ledger_.unread_bytes() <= std::min(Share(), options_.bytes - WithHeadroom(next))) return;
  const uint64_t wanted = IsOverdrawn() ? OutputBytes() - options_.bytes : wanted_bytes_;
  if (wanted > 0) evicted_ += ledger_.EvictStalled(wanted, lane_->Now() - options_.stalled_after);
}

void ReplyBudget::NotifyAdmitted() {
  for (uint64_t bytes = 0; bytes < kNotifiedBytesPerTurn && !admitted_.empty();) {
    const std::shared_ptr<Waiter> waiter = std::move(admitted_.front());
    admitted_.pop_front();
    bytes += waiter->bytes;
    if (waiter->done != nullptr) std::exchange(waiter->done, nullptr)(absl::OkStatus());
  }
}

}  // namespace conclave::server
