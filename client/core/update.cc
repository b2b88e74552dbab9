#include "client/core/compound_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <optional>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/outcome.h"

namespace conclave::core {
namespace {

// How long an update waits for its Future to be taken, which tells where the function must run.
constexpr Duration kUntilTaken = Seconds(1);
// An update whose function takes longer lets the next one in the queue start. The function may be
// waiting for the callback thread, which may be waiting for that next update.
constexpr Duration kSlowFunction = Milliseconds(100);
// The longest pause after a conflict, as a multiple of the duration of the attempt.
constexpr int64_t kBackoffFactorMax = 16;

absl::StatusOr<std::string> CallUpdateFunction(UpdateFunction& update,
                                               const std::optional<KeyValue>& now,
                                               internal::PendingBase::Impl& pending) {
  // The caller may have destroyed what the function refers to.
  if (pending.ended()) return absl::CancelledError("the call was cancelled");
  try {
    return update(now);
  } catch (const std::exception& error) {  // tidy: allow(exceptions) user code may throw
    pending.SetException(std::current_exception());
    return absl::UnknownError(fmt::format("the update function threw: {}", error.what()));
  } catch (...) {  // tidy: allow(exceptions) user code may throw
    pending.SetException(std::current_exception());
    return absl::UnknownError("the update function threw an exception");
  }
}

}  // namespace

class Updater {
 public:
  Updater(Core* core, std::string key, std::shared_ptr<UpdateFunction> update,
          internal::PendingBase::Impl* pending)
      : core_(*core),
        key_(std::move(key)),
        update_(std::move(update)),
        pending_(pending),
        changed_(&core->lane()) {}

  Co<absl::StatusOr<Written>> Run(Duration timeout);

 private:
  Co<void> WaitUntilTaken();
  // Returns nullopt after a conflict.
  Co<absl::StatusOr<std::optional<Written>>> Attempt();
  Co<absl::StatusOr<std::string>> NewValue(std::optional<KeyValue> now);
  Duration TimeLeft() const { return deadline_ - core_.lane().Now(); }
  absl::Status ConflictError() const;

  Core& core_;
  const std::string key_;
  const std::shared_ptr<UpdateFunction> update_;
  internal::PendingBase::Impl* const pending_;
  Instant deadline_;
  Signal changed_;
  std::optional<KeyQueues::Ticket> ticket_;
};

Co<void> Updater::WaitUntilTaken() {
  Timer timer(&core_.lane());
  Callback<bool> taken([&](const Callback<bool>::Done& done) {
    if (!pending_->WhenTaken([done] { done(true); })) return done(true);
    timer.Start(kUntilTaken, [done] { done(false); });
  });
  co_await taken;
}

Co<absl::StatusOr<std::string>> Updater::NewValue(std::optional<KeyValue> now) {
  using Value = absl::StatusOr<std::string>;
  Timer slow(&core_.lane());
  slow.Start(kSlowFunction, [this] { ticket_.reset(); });
  Timer limit(&core_.lane());
  Callback<Value> computed([&](const Callback<Value>::Done& done) {
    limit.Start(TimeLeft(), [done] {
      done(absl::DeadlineExceededError("the update function did not return in time"));
    });
    pending_->RunUserCode([core = core_.weak_from_this(), pending = pending_->shared_from_this(),
                           update = update_, now, done] {
      Value value = CallUpdateFunction(*update, now, *pending);
      const std::shared_ptr<Core> alive = pending->ended() ? nullptr : core.lock();
      if (alive == nullptr) return;
      alive->Post([done, value = std::move(value)]() mutable { done(std::move(value)); });
    });
  });
  Value value = co_await computed;
  co_return value;
}

Co<absl::StatusOr<std::optional<Written>>> Updater::Attempt() {
  Co<absl::StatusOr<std::optional<KeyValue>>> get = Get(core_, key_, {}, TimeLeft());
  absl::StatusOr<std::optional<KeyValue>> now = co_await get;
  if (!now.ok()) co_return now.status();
  Co<absl::StatusOr<std::string>> compute = NewValue(*now);
  const absl::StatusOr<std::string> value = co_await compute;
  if (!value.ok()) co_return value.status();
  Txn txn;
  txn.If(now->has_value() ? Unchanged(**now) : Absent(key_));
  txn.Then(PutOp(key_, *value, {.lease = now->has_value() ? (*now)->lease : 0}));
  Co<absl::StatusOr<TxnResult>> commit =
      Commit(core_, std::move(txn), Repeat::kByIdentity, TimeLeft());
  const absl::StatusOr<TxnResult> done = co_await commit;
  if (!done.ok()) co_return done.status();
  if (!done->succeeded) co_return std::nullopt;
  Written written{.revision = done->revision};
  written.previous = *std::move(now);
  co_return written;
}

absl::Status Updater::ConflictError() const {
  return core_.calls().TimeoutError(fmt::format(
      "cannot update {} in time: conflicts with other updates; raise the time limit", key_));
}

Co<absl::StatusOr<Written>> Updater::Run(Duration timeout) {
  co_await WaitUntilTaken();
  deadline_ = After(core_.lane().Now(), timeout);
  ticket_.emplace(&core_.update_queues(), key_, &changed_);
  bool contended = !ticket_->first();
  while (!ticket_->first()) {
    if (TimeLeft() <= Duration::zero()) co_return ConflictError();
    co_await changed_.WaitUntil(deadline_);
  }
  for (int64_t factor = 1;; factor = std::min(2 * factor, kBackoffFactorMax)) {
    const Instant begun = core_.lane().Now();
    absl::StatusOr<std::optional<Written>> written = co_await Attempt();
    if (written.ok() && written->has_value()) co_return **std::move(written);
    if (contended && absl::IsDeadlineExceeded(written.status()) && TimeLeft() <= Duration::zero()) {
      co_return MayBeApplied(written.status()) ? AsOpen(ConflictError()) : ConflictError();
    }
    if (!written.ok()) co_return written.status();
    contended = true;
    // Other processes update the key too. A random pause lets them take turns.
    const auto longest = static_cast<uint64_t>((core_.lane().Now() - begun).count() * factor);
    const Duration pause(core_.random().Below(longest + 1));
    co_await core_.Sleep(std::min(pause, TimeLeft() / 2));
  }
}

Co<absl::StatusOr<Written>> Update(Core& core, std::string key,
                                   std::shared_ptr<UpdateFunction> update,
                                   internal::PendingBase::Impl* pending, Duration timeout) {
  Updater updater(&core, std::move(key), std::move(update), pending);
  absl::StatusOr<Written> written = co_await updater.Run(timeout);
  co_return written;
}

}  // namespace conclave::core
