// The memory for all responses and events of one member, in every protocol.
//
// A long read takes a Reservation before it starts. Any other response is admitted by its size
// (reply_account.h), and counts until its client has taken it. Requests that do not fit wait in the
// order of their arrival, but small ones can pass large ones. Reservations, large output and small
// output can each use an eighth of the budget whatever the others hold, so the total can exceed the
// budget by a quarter. While requests wait, calls whose clients have stopped reading are abandoned,
// whether they hold a reservation or output. Watches may be spared (output_ledger.h), and a
// reservation that cannot fit beside those ignores them. On the main event loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "server/rpc/call.h"
#include "server/rpc/output_ledger.h"

namespace conclave::server {

struct ReplyBudgetOptions {
  uint64_t bytes = 256 << 20;
  size_t waiting_max = 10'000;  // requests; streams can always wait
  // For a reservation. Shorter than clients wait (7 s; etcd-v3-behaviour.md section 11).
  Duration wait_max = Seconds(5);
  // For other requests, which often wait for the network in a burst of gets.
  Duration output_wait_max = Seconds(30);
  Duration stalled_after = Seconds(3);
};

struct ReplyBudgetStats {
  uint64_t bytes = 0;         // reserved now
  uint64_t output_bytes = 0;  // of other responses and events, now
  uint64_t waiting = 0;       // requests and streams, now
  uint64_t refused = 0;       // requests, since the start
  uint64_t evicted = 0;       // calls, since the start
};

class ReplyBudget final : public OutputMeter {
 private:
  struct Waiter;

 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  ReplyBudget(const ReplyBudgetOptions& options, Executor* lane);
  // All reservations must be gone. Waiting requests are not notified.
  ~ReplyBudget() override;
  ReplyBudget(const ReplyBudget&) = delete;
  ReplyBudget& operator=(const ReplyBudget&) = delete;

  // A place in the queue, then bytes of the budget. The destructor releases both.
  class Reservation {
   public:
    // `call` is abandoned if its client stops reading while other requests wait.
    explicit Reservation(const CallRef& call = nullptr)
        : entry_(std::make_shared<OutputLedger::Entry>(OutputLedger::Entry{.call = call})) {}
    ~Reservation() { Release(); }
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

    // Reserves `bytes`, at most the whole budget, and calls `done` now or later. Fails with
    // ErrTooManyRangeBytes if too many requests wait, or after wait_max. Release cancels it.
    void Reserve(ReplyBudget* budget, uint64_t bytes, Done done);
    // Adds `bytes` if no request waits and half of the budget stays free.
    bool Extend(uint64_t bytes);
    // Releases all but `bytes`.
    void Keep(uint64_t bytes);
    void Release();
    // Counts bytes that were just given to the call.
    void OnSent(uint64_t bytes);

   private:
    const std::shared_ptr<OutputLedger::Entry> entry_;
    ReplyBudget* budget_ = nullptr;
    std::shared_ptr<Waiter> waiter_;
  };

  // Returns true if a call that has `backlog` bytes of output may send `bytes` more now.
  bool Admits(uint64_t bytes, uint64_t backlog = 0) const;

  void CountReply(const std::weak_ptr<Call>& call) override;
  bool Rejects(const google::protobuf::MessageLite& reply) override;
  // Returns true if output that could not wait has reached twice the budget.
  bool IsOverdrawn() const { return OutputBytes() / 2 >= options_.bytes; }
  // Returns true if more than half of the budget waits for clients to read.
  bool IsHeldByClients() const { return ledger_.unread_bytes() > options_.bytes / 2; }

  uint64_t bytes() const { return options_.bytes; }
  ReplyBudgetStats stats() const;

 private:
  friend class ReplyAccount;

  enum Use : uint8_t { kReserved, kLargeOutput, kSmallOutput };
  struct Waiter {
    uint64_t bytes = 0;
    Instant until = kNever;                           // kNever for a stream
    uint64_t request_bytes = 0;                       // in memory while it waits
    std::shared_ptr<OutputLedger::Entry> entry = {};  // null for a reservation
    Done done = {};                                   // null once called or cancelled
    uint64_t arrival = 0;
    bool waiting = false;
    bool admitted = false;
  };
  using Queue = std::deque<std::shared_ptr<Waiter>>;

  static Use UseOf(const Waiter& waiter);
  uint64_t Share() const { return options_.bytes / 8; }
  uint64_t OutputBytes() const { return ledger_.small_bytes() + ledger_.large_bytes(); }
  // A response above half of the budget needs only that half to be free.
  uint64_t Clipped(uint64_t bytes) const;
  // Returns how much of the budget a reservation of `bytes` needs to be free.
  uint64_t WithHeadroom(uint64_t bytes) const;
  bool FitsShare(Use use, uint64_t bytes) const;
  bool FitsBudget(Use use, uint64_t bytes) const;

  // These never call a waiter back, so they are safe while the store publishes events.
  [[nodiscard]] bool Enqueue(const std::shared_ptr<Waiter>& waiter);
  void EndWait(Waiter& waiter);
  void Update(const std::shared_ptr<OutputLedger::Entry>& entry);
  void RunSoon() { RunBy(lane_->Now()); }
  void RunBy(Instant time);

  std::shared_ptr<Waiter> TakeAdmissible();
  void Admit();
  void OnTimer();
  void ReviewWaiters();
  void EvictForWaiters();
  void NotifyAdmitted();
  Instant NextSweep() const;

  const ReplyBudgetOptions options_;
  Executor* const lane_;
  OutputLedger ledger_;
  uint64_t reserved_ = 0;
  std::array<Queue, 3> queues_;  // by Use; may hold waiters that have left
  Queue admitted_;               // accounts that are not notified yet
  uint64_t arrivals_ = 0;
  size_t waiting_ = 0;
  size_t waiting_requests_ = 0;
  uint64_t waiting_request_bytes_ = 0;
  uint64_t wanted_bytes_ = 0;  // by all waiters
  uint64_t refused_ = 0;
  uint64_t evicted_ = 0;
  Instant swept_at_{};
  Instant timer_at_ = kNever;
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
