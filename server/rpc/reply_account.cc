#include "server/rpc/reply_account.h"

#include <algorithm>
#include <utility>

namespace conclave::server {

ReplyAccount::ReplyAccount(ReplyBudget* budget, const CallRef& stream, EvictionCost cost)
    : budget_(budget),
      budget_alive_(budget->alive_),
      entry_(std::make_shared<OutputLedger::Entry>(
          OutputLedger::Entry{.call = stream, .cost = cost})) {}

ReplyAccount::~ReplyAccount() {
  entry_->held = 0;
  Release();
}

bool ReplyAccount::Allows(uint64_t bytes) {
  if (budget_->Clipped(bytes) <= entry_->granted) return true;
  const uint64_t more = bytes - entry_->granted;
  if (budget_->Admits(more, entry_->counted)) return true;
  budget_->Update(entry_);  // the client may have caught up
  return budget_->Admits(more, entry_->counted);
}

bool ReplyAccount::Acquire(uint64_t bytes) {
  if (!Allows(bytes)) return false;
  entry_->granted = bytes;
  budget_->Update(entry_);
  return true;
}

void ReplyAccount::Wait(uint64_t bytes, Task granted) {
  Enqueue({.bytes = bytes,
           .done = [granted = std::move(granted)](const absl::Status&) mutable { granted(); }});
}

bool ReplyAccount::WaitWithLimit(uint64_t bytes, uint64_t request_bytes, ReplyBudget::Done done) {
  // A response that has grown during its wait does not get more time.
  const Instant until = waiter_ != nullptr
                            ? waiter_->until
                            : budget_->lane_->Now() + budget_->options_.output_wait_max;
  return Enqueue(
      {.bytes = bytes, .until = until, .request_bytes = request_bytes, .done = std::move(done)});
}

bool ReplyAccount::Enqueue(ReplyBudget::Waiter waiter) {
  // A response that has outgrown its grant is likely to grow again.
  waiter.bytes = budget_->Clipped(entry_->granted > 0 ? 2 * waiter.bytes : waiter.bytes);
  waiter.entry = entry_;
  Release();
  auto shared = std::make_shared<ReplyBudget::Waiter>(std::move(waiter));
  if (!budget_->Enqueue(shared)) return false;
  waiter_ = std::move(shared);
  budget_->RunSoon();
  return true;
}

void ReplyAccount::Release() {
  if ((waiter_ == nullptr && entry_->granted == 0) || !*budget_alive_) return;
  if (const std::shared_ptr<ReplyBudget::Waiter> waiter = std::exchange(waiter_, nullptr)) {
    budget_->EndWait(*waiter);
    waiter->done = nullptr;
  }
  entry_->granted = 0;
  budget_->Update(entry_);
  if (budget_->waiting_ > 0) budget_->RunSoon();
}

void ReplyAccount::OnSent(uint64_t bytes) {
  if (!waiting()) entry_->granted -= std::min(entry_->granted, bytes);
  // Tiny messages are counted together, so that most events cost only this addition.
  entry_->sent += bytes;
  if (entry_->sent >= kUncountedOutputBytes) budget_->Update(entry_);
}

void ReplyAccount::SetHeld(uint64_t bytes) {
  const uint64_t before = std::exchange(entry_->held, bytes);
  if (before / kUncountedOutputBytes != bytes / kUncountedOutputBytes) budget_->Update(entry_);
}

}  // namespace conclave::server
