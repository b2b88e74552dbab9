#include "conclave/election.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "client/core/feed.h"
#include "client/core/key_calls.h"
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
constexpr int kDoublingsMax = 10;

Co<absl::Status> Pause(Core& core) {
  co_await core.Sleep(kPause);
  co_return absl::OkStatus();
}

// Records that the user is ready for a leadership.
struct Readiness {
  explicit Readiness(Executor* lane) : signal(lane) {}

  void Set() {
    is_set = true;
    signal.Set();
  }

  bool is_set = false;
  core::Signal signal;
};

// Returns true if the store confirms that the election has more than one candidate.
Co<bool> HasOtherCandidate(Core& core, std::string name) {
  const ListOptions first{.limit = 1};
  Co<absl::StatusOr<Listing>> list =
      core::List(core, Keys::Prefix(name + "/"), first, core::kSilence);
  const absl::StatusOr<Listing> queue = co_await list;
  co_return queue.ok() && queue->count > 1;
}

// Campaigns until this process is elected and ready to take the result. `user` is the operation of
// the user's Future, or null if the caller is known to wait.
Co<absl::StatusOr<std::shared_ptr<core::Holding>>> WinElection(Core& core, core::QueueRules rules,
                                                               core::SessionChoice session,
                                                               TermOptions term,
                                                               internal::PendingBase::Impl* user) {
  // The limit doubles after each miss, so that a slow service leads in the end.
  for (int misses = 0;; ++misses) {
    Co<absl::StatusOr<std::shared_ptr<core::Holding>>> turn = WaitForTurn(core, rules, session);
    absl::StatusOr<std::shared_ptr<core::Holding>> elected = co_await turn;
    if (!elected.ok()) co_return elected;
    core::Holding& holding = **elected;
    holding.SetGrace(core::Bounded(term.grace));
    if (term.watchdog.count() != 0) holding.ResetWatchdog(core::Bounded(term.watchdog));
    const auto ready = std::make_shared<Readiness>(&core.lane());
    if (user == nullptr || user->Offer([ready] { ready->Set(); })) co_return elected;
    const Duration limit = std::min<Duration>(holding.ttl(), std::chrono::days(30)) / 2 *
                           (1 << std::min(misses, kDoublingsMax));
    for (bool gives_way = false; !gives_way && !ready->is_set;) {
      co_await ready->signal.Wait(limit);
      if (ready->is_set) break;
      Co<bool> ask = HasOtherCandidate(core, rules.name);
      const bool is_contested = co_await ask;
      gives_way = is_contested || holding.ShouldStop();
    }
    if (!user->Withdraw()) co_return elected;
    // No code has seen this leadership, so it can end at once.
    Co<absl::Status> release =
        holding.Release(core::kFarewell, "the service did not take it in time");
    static_cast<void>(co_await release);
    elected = nullptr;
    while (!ready->is_set) co_await ready->signal.Wait();
  }
}

Future<Hold> StartCampaign(const Client& client, const std::string& name,
                           const HoldOptions& options, TermOptions term, bool caller_waits) {
  return client.runtime()->Run<Hold>(
      [rules = core::QueueRules{.name = name, .value = options.value},
       session = core::ChoiceOf(client, options), term,
       caller_waits](Core& core, internal::PendingBase::Impl* user) {
        return WinElection(core, rules, session, term, caller_waits ? nullptr : user);
      },
      [timeout = client.timeout()](const std::shared_ptr<core::Runtime>& runtime,
                                   absl::StatusOr<std::shared_ptr<core::Holding>> holding) {
        return core::HoldOf(runtime, std::move(holding), timeout);
      });
}

Future<std::optional<Candidate>> StartStepDown(const Client& client, const std::string& name,
                                               bool force) {
  return client.runtime()->Run<std::optional<Candidate>>(
      [name, force, timeout = client.timeout()](Core& core) {
        return core::StepDown(core, name, force, timeout);
      });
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
bool Lead(core::Runtime& runtime, Hold& hold, const LeadFunction& lead,
          const std::stop_token& stop) {
  const auto term = std::make_shared<Term>();
  // The operation owns `ends`, so the stop is requested however it ends, also by Client::Close.
  std::shared_ptr<void> ends(term.get(), [term, environment = &runtime.environment()](void*) {
    RequestStop(*environment, term);
  });
  const Future<void> ending = runtime.Run<void>(
      [holding = hold.shared(), ends = std::move(ends)](Core&) { return holding->NearsItsEnd(); });
  const std::stop_callback forward(stop, [&term, holding = std::weak_ptr(hold.shared())] {
    if (const auto held = holding.lock()) held->ShutDown();
    term->stop.request_stop();
  });
  lead(hold, term->stop.get_token());
  term->over = true;
  return term->stop.stop_requested() || hold.shared()->was_asked();
}

}  // namespace

Future<Hold> Election::Campaign() const { return CampaignWith({}); }

Future<Hold> Election::CampaignWith(TermOptions term) const {
  return StartCampaign(client_, name_, options_, term, /*caller_waits=*/false);
}

absl::Status Election::Run(const LeadFunction& lead, std::stop_token stop) const {
  return RunWith(lead, std::move(stop), {});
}

absl::Status Election::RunWithGrace(const LeadFunction& lead, std::stop_token stop,
                                    std::chrono::milliseconds grace) const {
  return RunWith(lead, std::move(stop), {.grace = grace});
}

absl::Status Election::RunWith(const LeadFunction& lead, std::stop_token stop,
                               TermOptions term) const {
  while (!stop.stop_requested()) {
    Future<Hold> campaign = StartCampaign(client_, name_, options_, term, /*caller_waits=*/true);
    std::optional<std::stop_callback<std::function<void()>>> cancel;
    cancel.emplace(stop, [&campaign] { campaign.Cancel(); });
    absl::StatusOr<Hold> elected = campaign.Wait();
    cancel.reset();
    if (stop.stop_requested()) break;
    if (!elected.ok()) return elected.status();

    const bool unasked = !Lead(*client_.runtime(), *elected, lead, stop);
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
  return StartStepDown(client_, name_, /*force=*/false);
}

Future<std::optional<Candidate>> Election::ForceStepDown() const {
  return StartStepDown(client_, name_, /*force=*/true);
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
