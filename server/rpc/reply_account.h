// The part of a ReplyBudget that one request or stream uses: its unsent output, and a grant for its
// next response. No function runs a callback, so all are safe while the store publishes events. On
// the main event loop.
#pragma once

#include <cstdint>
#include <memory>

#include "base/executor.h"
#include "server/rpc/call.h"
#include "server/rpc/output_ledger.h"
#include "server/rpc/reply_budget.h"

namespace conclave::server {

class ReplyAccount {
 public:
  // A unary request needs no `stream`, because Call::Reply counts its response. Only Release and
  // the destructor may run after the budget is gone.
  explicit ReplyAccount(ReplyBudget* budget, const CallRef& stream = nullptr,
                        EvictionCost cost = EvictionCost::kRetry);
  ~ReplyAccount();
  ReplyAccount(const ReplyAccount&) = delete;
  ReplyAccount& operator=(const ReplyAccount&) = delete;

  // Returns true if `bytes` may be sent now.
  bool Allows(uint64_t bytes);
  // Does the same, and then keeps the memory as a grant.
  bool Acquire(uint64_t bytes);
  // Releases the grant, and calls `granted` in a later turn with a new grant of `bytes`.
  void Wait(uint64_t bytes, Task granted);
  // Does the same for a request of `request_bytes`, which fails with ErrTooManyRangeBytes after
  // output_wait_max. Returns false, and drops `done`, if too many requests wait.
  [[nodiscard]] bool WaitWithLimit(uint64_t bytes, uint64_t request_bytes, ReplyBudget::Done done);
  // Releases the grant, and cancels a wait.
  void Release();

  // Counts bytes that were just given to the stream. They use up the grant.
  void OnSent(uint64_t bytes);
  // Counts output that the service holds back.
  void SetHeld(uint64_t bytes);

  bool waiting() const { return waiter_ != nullptr && waiter_->done != nullptr; }
  uint64_t granted() const { return entry_->granted; }
  const ReplyBudget& budget() const { return *budget_; }

 private:
  bool Enqueue(ReplyBudget::Waiter waiter);

  ReplyBudget* const budget_;
  const std::shared_ptr<const bool> budget_alive_;
  const std::shared_ptr<OutputLedger::Entry> entry_;
  std::shared_ptr<ReplyBudget::Waiter> waiter_;
};

}  // namespace conclave::server
