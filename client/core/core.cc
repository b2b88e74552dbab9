#include "client/core/core.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/follow_members.h"
#include "client/core/leak.h"
#include "client/core/outcome.h"

namespace conclave::core {
namespace {

constexpr Duration kReconnected = Milliseconds(200);

}  // namespace

Core::Core(Environment* environment, const ClientOptions& options, const Namespace& keys)
    : environment_(environment),
      has_observer_(options.observer != nullptr),
      random_(environment->seed()),
      calls_(environment, options, random_.Stream("calls")),
      key_namespace_(keys.prefix()),
      keepalives_(&calls_),
      close_timer_(&environment->lane()) {}

Core::~Core() {
  operations_.clear();
  StopAll();
}

void Core::StopAll() {
  // What a coroutine's locals do when they go may start or stop others.
  while (!running_.empty()) running_.extract(running_.begin());
  farewells_ = 0;
}

SharedWatchStream& Core::watches() {
  for (const std::shared_ptr<SharedWatchStream>& stream : watches_) {
    if (!stream->full()) return *stream;
  }
  return *watches_.emplace_back(
      std::make_shared<SharedWatchStream>(&calls_, &key_namespace_, &restores_));
}

void Core::SetLogger(Logger logger) {
  if (!closed_) logger_ = std::move(logger);
}

void Core::Log(LogMessage message) {
  if (logger_ == nullptr) return;
  environment_->RunCallback([logger = logger_, logged = std::move(message)] { (*logger)(logged); });
}

void Core::Post(Task task) {
  // The task may own objects of the lane, which may have been in use during the fork.
  if (environment_->InForkedChild()) return Leak(std::move(task));
  lane().Post([weak = weak_from_this(), task = std::move(task)]() mutable {
    if (const std::shared_ptr<Core> core = weak.lock()) {
      // What the task holds goes while the core is there.
      Task last = std::move(task);
      last();
    }
  });
}

void Core::SendSoon(Task task) {
  // A call that fails at once calls the observer, which must run on the I/O thread.
  if (!has_observer_ && !environment_->InForkedChild()) {
    environment_->TryRunOnLane([&] {
      if (calls_.endpoints().current() != nullptr) std::exchange(task, nullptr)();
    });
  }
  if (task) Post(std::move(task));
}

Co<void> Core::Sleep(Duration duration) {
  Timer timer(&lane());
  Callback<bool> over(
      [&](const Callback<bool>::Done& done) { timer.Start(duration, [done] { done(true); }); });
  co_await over;
}

void Core::FollowMembers(const FollowOptions& options) {
  if (closing_ || std::exchange(follows_members_, true)) return;
  Start(core::FollowMembers(*this, options));
}

Co<void> Core::RunToEnd(uint64_t id, Co<void> coroutine) {
  co_await coroutine;
  Post([this, id] { Stop(id); });
}

uint64_t Core::Start(Co<void> coroutine) {
  const uint64_t id = ++last_id_;
  auto& running = running_[id];
  running = std::make_unique<Co<void>>(RunToEnd(id, std::move(coroutine)));
  running->Start();
  return id;
}

Co<void> Core::SayFarewell(Co<void> coroutine) {
  co_await coroutine;
  if (--farewells_ == 0) EndCloseSoon();
}

void Core::StartFarewell(Co<void> coroutine) {
  ++farewells_;
  Start(SayFarewell(std::move(coroutine)));
}

void Core::StartOperation(uint64_t id, Co<void> coroutine,
                          std::function<void(const absl::Status&)> cancelled) {
  if (closing_) return cancelled(absl::CancelledError("the client is closed"));
  operations_.try_emplace(id, &lane()).first->second.cancelled = std::move(cancelled);
  const uint64_t started = Start(std::move(coroutine));
  // It may have ended at once.
  const auto found = operations_.find(id);
  if (found != operations_.end()) found->second.coroutine = started;
}

void Core::CancelOperation(uint64_t id, absl::Status why) {
  const auto operation = operations_.extract(id);
  if (operation.empty()) return;
  const uint64_t abandoned_writes = calls_.abandoned_writes();
  Stop(operation.mapped().coroutine);
  if (calls_.abandoned_writes() != abandoned_writes) why = AsOpen(std::move(why));
  operation.mapped().cancelled(why);
}

void Core::LimitOperation(uint64_t id, Duration timeout) {
  const auto found = operations_.find(id);
  const Instant deadline = After(lane().Now(), timeout);
  if (found == operations_.end() || deadline >= found->second.deadline) return;
  found->second.deadline = deadline;
  found->second.limit.Start(timeout, [this, id, timeout] {
    CancelOperation(id,
                    calls_.TimeoutError(fmt::format("the operation did not complete within {} ms",
                                                    ToMilliseconds(timeout))));
  });
}

void Core::RunDuringOperation(uint64_t id, Duration delay, Task task) {
  const auto found = operations_.find(id);
  if (found != operations_.end()) found->second.timer.Start(delay, std::move(task));
}

uint64_t Core::WhenClosing(std::function<void()> closing) {
  closing_functions_.emplace(++last_id_, std::move(closing));
  return last_id_;
}

void Core::Close(Duration longest, Task closed) {
  closing_ = true;
  when_closed_.push_back(std::move(closed));
  if (close_timer_.running()) return;
  while (!operations_.empty()) {
    CancelOperation(operations_.begin()->first, absl::CancelledError("the client is closed"));
  }
  for (const auto& [id, closing] : std::exchange(closing_functions_, {})) closing();
  // Without a connection hardly anything can be said.
  if (calls_.endpoints().current() == nullptr) longest = std::min(longest, kReconnected);
  close_timer_.Start(longest, [this] { EndClose(); });
  EndCloseSoon();
}

// In a task of its own, because EndClose destroys coroutines, and earlier tasks may add farewells.
void Core::EndCloseSoon() {
  if (!close_timer_.running()) return;
  Post([this] {
    if (farewells_ == 0 && close_timer_.running()) EndClose();
  });
}

void Core::EndClose() {
  close_timer_.Cancel();
  closed_ = true;
  calls_.Close();
  StopAll();
  logger_ = nullptr;
  for (Task& closed : std::exchange(when_closed_, {})) closed();
}

}  // namespace conclave::core
