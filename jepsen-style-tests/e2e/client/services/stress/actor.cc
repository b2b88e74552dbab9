#include "jepsen-style-tests/e2e/client/services/stress/actor.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <future>
#include <thread>

#include "jepsen-style-tests/e2e/client/services/stress/failures.h"

namespace conclave::stress {

enum class Actor::Style {
  // These give the result.
  kWait,
  kWaitFor,
  kThen,
  kAwait,
  kWaitInCallback,
  // These do not.
  kDiscard,
  kDetach,
  kDrop,
  kDestroyCoroutine,
};

namespace {

constexpr std::array kStyleNames{"Wait",
                                 "WaitFor",
                                 "Then",
                                 "co_await",
                                 "Wait in a callback",
                                 "Then, discarding the result",
                                 "Detach",
                                 "a dropped future",
                                 "a destroyed coroutine"};
constexpr char kAbandoned[] = "the test abandoned this future";

}  // namespace

bool IsAbandoned(const absl::Status& status) { return status.message() == kAbandoned; }

Actor::Actor(World* world, int index, uint64_t seed)
    : world_(*world), index_(index), random_(Random(seed).Stream(std::to_string(index))) {}

Client Actor::client() {
  const Client& client = extra_ ? *extra_ : world_.client;
  if (calm_) return client.WithTimeout(kHangLimit);
  const uint64_t limit_ms = random_.OneIn(8) ? random_.Below(50) : 2000;
  return client.WithTimeout(std::chrono::milliseconds(limit_ms));
}

std::chrono::milliseconds Actor::ShortTtl() const {
  return calm_ ? std::chrono::milliseconds(kLongTtl) : std::chrono::seconds(2);
}

std::chrono::microseconds Actor::Delay() {
  return std::chrono::microseconds(random_.Below(uint64_t{1} << random_.Between(6, 21)));
}

void Actor::Pause() {
  std::this_thread::sleep_for(std::chrono::microseconds(random_.Below(1U << random_.Below(14))));
}

void Actor::Record(int64_t number, const char* operation, const absl::Status& status,
                   int64_t revision) {
  Write write{.number = number, .operation = operation, .revision = revision, .status = status};
  if (revision != 0) {
    write.outcome = Write::Outcome::kAcknowledged;
  } else if (!IsAbandoned(status) && !MayBeApplied(status)) {
    write.outcome = Write::Outcome::kNotApplied;
  }
  writes_.push_back(write);
}

void Actor::Begin(const char* operation, const char* style) {
  progress_.operation.store(operation, std::memory_order_relaxed);
  progress_.style.store(style, std::memory_order_relaxed);
  progress_.may_outlast_faults.store(false, std::memory_order_relaxed);
  progress_.steps.fetch_add(1, std::memory_order_relaxed);
}

void Actor::End(const Operation& operation, const absl::Status& status, absl::StatusCode provoked) {
  Begin(operation.name, "the steps after it");
  Tally& tally = tallies_[operation.name];
  ++(status.ok() ? tally.succeeded : tally.failed);
  const bool timed_out = absl::IsDeadlineExceeded(status) || absl::IsUnavailable(status);
  if (status.ok() || std::ranges::count(operation.errors, status.code()) > 0 ||
      status.code() == provoked || (absl::IsCancelled(status) && extra_) ||
      (timed_out && operation.ends == Ends::kInTime && !calm_)) {
    return;
  }
  Fail(fmt::format("{} returned the unexpected code {}{}", operation.name,
                   absl::StatusCodeToString(status.code()), calm_ ? " without faults" : ""),
       status.ToString());
}

Actor::Style Actor::ChooseStyle(const Operation& operation) {
  // A closed client runs no callbacks.
  if (extra_) return !Disrupts(8) ? Style::kWait : random_.OneIn(2) ? Style::kDetach : Style::kDrop;
  if (Disrupts(8)) {
    return static_cast<Style>(static_cast<uint64_t>(Style::kDiscard) + random_.Below(4));
  }
  // A callback that waits for another actor would block that actor's callbacks.
  if (operation.ends == Ends::kInTime && !operation.queues && Disrupts(200)) {
    return Style::kWaitInCallback;
  }
  return static_cast<Style>(random_.Below(4));
}

absl::Status Actor::TakeAny(const Operation& operation, std::shared_ptr<AnyFuture> future) {
  const Style style = ChooseStyle(operation);
  Begin(operation.name, kStyleNames.at(static_cast<size_t>(style)));
  if (style > Style::kDiscard) {
    Abandon(style, operation, std::move(future));
    ++tallies_[operation.name].abandoned;
    return absl::CancelledError(kAbandoned);
  }
  const auto provoked = std::make_shared<std::atomic<absl::StatusCode>>(absl::StatusCode::kOk);
  if (!Disrupts(operation.ends == Ends::kPerhaps ? 1 : operation.ends == Ends::kInTime ? 6 : 2)) {
    progress_.may_outlast_faults.store(operation.ends != Ends::kInTime, std::memory_order_relaxed);
  } else if (random_.OneIn(3)) {
    *provoked = absl::StatusCode::kDeadlineExceeded;
    future->SetTimeout(std::chrono::duration_cast<std::chrono::milliseconds>(Delay()));
  } else {
    world_.canceller.After(Delay(), [provoked, weak = std::weak_ptr(future)] {
      *provoked = absl::StatusCode::kCancelled;
      if (const std::shared_ptr<AnyFuture> alive = weak.lock()) alive->Cancel();
    });
  }
  const absl::Status status = TakeInStyle(style, *future);
  End(operation, status, *provoked);
  return style == Style::kDiscard ? absl::CancelledError(kAbandoned) : status;
}

absl::Status Actor::TakeInStyle(Style style, AnyFuture& future) {
  if (style == Style::kWaitFor) {
    while (!future.WaitFor(std::chrono::milliseconds(random_.Below(100)))) continue;
  }
  if (style <= Style::kWaitFor) return future.Wait();
  // A second call of `done` throws, which ends the test.
  const auto promise = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> ended = promise->get_future();
  const AnyFuture::Done done = [promise, caller = std::this_thread::get_id()](absl::Status status) {
    if (std::this_thread::get_id() == caller) Fail("a callback ran on the caller's thread");
    promise->set_value(std::move(status));
  };
  if (style == Style::kThen) future.Then(done);
  if (style == Style::kDiscard) future.Discard(done);
  if (style == Style::kWaitInCallback) RunOnCallbackThread([&] { done(future.Wait()); });
  if (style == Style::kAwait) {
    const Coroutine coroutine = future.Await(done);
    ended.wait();
    RunOnCallbackThread([coroutine] { coroutine.handle.destroy(); });
  }
  return ended.get();
}

void Actor::Abandon(Style style, const Operation& operation, std::shared_ptr<AnyFuture> future) {
  if (style == Style::kDestroyCoroutine) {
    const Coroutine coroutine = future->Await([](const absl::Status&) {});
    Pause();
    return RunOnCallbackThread([coroutine] { coroutine.handle.destroy(); });
  }
  if (style == Style::kDetach) future->Detach();
  Pause();
  if (style == Style::kDetach && operation.ends == Ends::kPerhaps) future->Cancel();
  // Half of the futures are destroyed on another thread.
  if (random_.OneIn(2) && !extra_) world_.canceller.After({}, [future = std::move(future)] {});
}

void Actor::RunOnCallbackThread(absl::AnyInvocable<void()> task) const {
  std::promise<void> promise;
  const std::future<void> ran = promise.get_future();
  // An empty prefix is rejected without a call to a server.
  world_.client.List(Keys::Prefix(""))
      .Then([&task, promise = std::move(promise)](const absl::StatusOr<Listing>&) mutable {
        task();
        promise.set_value();
      });
  ran.wait();
}

}  // namespace conclave::stress
