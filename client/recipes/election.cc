#include "conclave/election.h"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "client/core/feed.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/recipes/make_hold.h"
#include "client/recipes/observer.h"
#include "client/recipes/place.h"
#include "client/recipes/step_down.h"

namespace conclave {

using core::Core;

namespace {

// Before a process stands again that has given up the leadership unasked.
constexpr Duration kPause = Seconds(1);

Co<absl::Status> Pause(Core& core) {
  co_await core.Sleep(kPause);
  co_return absl::OkStatus();
}

// The stop request for one term of leadership.
struct Term {
  std::stop_source stop;
  std::atomic<bool> over = false;  // the function has returned
};

// Requests the stop from a new thread. The callback thread may be blocked in user code, and the
// lane must not run the user's stop callbacks. The thread inherits the lane's blocked signals.
void RequestStop(core::Environment& environment, const std::shared_ptr<Term>& term) {
  if (term->over) return;
  std::thread(environment.CountCode([term] { term->stop.request_stop(); })).detach();
}

// Calls `lead` for one term. Returns true if it was asked to stop.
bool Lead(core::Runtime& runtime, Hold& hold, const LeadFunction& lead, const std::stop_token& stop,
          Duration grace) {
  const auto term = std::make_shared<Term>();
  // The operation owns `ends`, so the stop is requested however it ends, also by Client::Close.
  std::shared_ptr<void> ends(term.get(), [term, environment = &runtime.environment()](void*) {
    RequestStop(*environment, term);
  });
  const Future<void> ending = runtime.Run<void>(
      [holding = hold.shared(), ends = std::move(ends)](Core&) { return holding->NearsItsEnd(); });
  const std::stop_callback forward(stop, [&term, grace, holding = std::weak_ptr(hold.shared())] {
    if (const auto held = holding.lock()) held->StopAfter(grace);
    term->stop.request_stop();
  });
  lead(hold, term->stop.get_token());
  term->over = true;
  return term->stop.stop_requested();
}

}  // namespace

Future<Hold> Election::Campaign() const {
  return core::MakeHold(client_, {.name = name_, .value = options_.value}, options_);
}

absl::Status Election::Run(const LeadFunction& lead, std::stop_token stop) const {
  return RunWithGrace(lead, std::move(stop), kDefaultGrace);
}

absl::Status Election::RunWithGrace(const LeadFunction& lead, std::stop_token stop,
                                    std::chrono::milliseconds grace) const {
  while (!stop.stop_requested()) {
    Future<Hold> campaign = Campaign();
    std::optional<std::stop_callback<std::function<void()>>> cancel;
    cancel.emplace(stop, [&campaign] { campaign.Cancel(); });
    absl::StatusOr<Hold> elected = campaign.Wait();
    cancel.reset();
    if (stop.stop_requested()) break;
    if (!elected.ok()) return elected.status();

    const bool unasked = !Lead(*client_.runtime(), *elected, lead, stop, core::Bounded(grace));
    // After an error the lease ends by itself; a new campaign has a new one.
    (void)elected->Release().Wait();
    if (!unasked) continue;
    Future<void> pause = client_.runtime()->Run<void>([](Core& core) { return Pause(core); });
    const std::stop_callback wake(stop, [&pause] { pause.Cancel(); });
    (void)pause.Wait();
  }
  return absl::OkStatus();
}

Future<std::optional<Candidate>> Election::Leader() const {
  return client_.runtime()->Run<std::optional<Candidate>>(
      [name = name_, timeout = client_.timeout()](Core& core) {
        return core::ReadLeader(core, name, timeout);
      });
}

Future<std::optional<Candidate>> Election::StepDown() const {
  return client_.runtime()->Run<std::optional<Candidate>>(
      [name = name_, timeout = client_.timeout()](Core& core) {
        return core::StepDown(core, name, timeout);
      });
}

// ---- Observer. ----

Observer::Observer(std::shared_ptr<core::Feed<Leadership>> state, std::shared_ptr<void> client)
    : client_(std::move(client)), state_(std::move(state)) {}
Observer::~Observer() {
  if (state_ != nullptr) state_->Release();
}
Future<Leadership> Observer::Next() { return state_->Next(); }
void Observer::Each(absl::AnyInvocable<void(absl::StatusOr<Leadership>)> each) {
  state_->Each(std::move(each));
}
void Observer::Cancel() { state_->Cancel(); }

Observer Election::Observe() const {
  const std::shared_ptr<core::Runtime>& runtime = client_.runtime();
  return {std::make_shared<core::Feed<Leadership>>(
              runtime.get(), std::make_shared<core::Candidates>(runtime->core().get(), name_)),
          runtime};
}

}  // namespace conclave
