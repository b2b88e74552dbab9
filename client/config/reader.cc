#include "client/config/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "client/config/reader_state.h"
#include "client/core/patience.h"
#include "client/documents/keys.h"

namespace conclave::config {

using core::Core;

namespace {

constexpr char kForked[] = "this process is a child of fork, which gets no updates";

}  // namespace

// ---- Its life. ----

Co<absl::StatusOr<std::shared_ptr<Reader>>> Reader::Open(Core& core,
                                                         internal::ConfigRequest request,
                                                         internal::PendingBase::Impl* pending,
                                                         std::shared_ptr<Consumer> consumer,
                                                         Presence presence, std::string host) {
  if (absl::Status status = CheckName(request.name); !status.ok()) co_return status;
  const auto state =
      std::make_shared<State>(core, std::move(request), std::move(consumer), presence);
  state->run_aside = core::AsideFor(pending);
  state->reporter = state->MakeReporter(std::move(host));
  if (state->consumer != nullptr) {
    state->consumer->OnOpen(std::bind_front(&State::SetNote, std::weak_ptr<State>(state)));
  }
  // From here on, whoever gives up ends what runs.
  std::shared_ptr<Reader> reader(new Reader(state));
  Co<absl::Status> open = core::Aside<absl::Status>(
      core, state->run_aside, [state] { return state->Step(&State::OpenFile); });
  absl::Status file = co_await open;
  state->follower = core.Start(State::Follow(state));

  const Instant end = After(core.lane().Now(), state->request.start_timeout);
  while (!state->answered && !absl::IsPermissionDenied(state->read_error) &&
         core.lane().Now() < end) {
    co_await state->settled.Wait(end - core.lane().Now());
  }
  if (reader->value() == nullptr) {
    Co<absl::Status> start = State::StartWithoutStore(state);
    const absl::Status used = co_await start;
    if (file.ok()) file = used;
  }
  state->run_aside = core::AsideAsCallback(core);
  state->first_value = reader->value();
  if (state->first_value != nullptr) {
    state->Begin();
    co_return reader;
  }

  Co<void> end_all = State::End(state, core::AsideFor(pending));
  co_await end_all;
  const ConfigState now = reader->state();
  const std::string store = now.refused.has_value() ? now.refused->reason
                            : !now.trouble.empty()  ? now.trouble
                                                    : "no server has answered in time";
  const std::string text =
      fmt::format("{} has no value. The store: {}. The last good file: {}. There is no fallback",
                  state->request.name, store, std::string(file.message()));
  if (absl::IsPermissionDenied(state->read_error)) co_return absl::PermissionDeniedError(text);
  if (!state->answered) co_return absl::UnavailableError(text);
  co_return absl::FailedPreconditionError(text);
}

Co<absl::Status> Reader::State::StartWithoutStore(std::shared_ptr<State> state) {
  if (state->store_view.has_value()) {
    // After an error no server answers, which is the case that the cache is for.
    Co<absl::Status> review = ReviewCache(state);
    static_cast<void>(co_await review);
  }
  Co<absl::Status> use_file = core::Aside<absl::Status>(
      state->core, state->run_aside, [state] { return state->Step(&State::UseFile); });
  const absl::Status used = co_await use_file;
  if (used.ok()) co_return used;
  Co<absl::Status> use_fallback = core::Aside<absl::Status>(
      state->core, state->run_aside, [state] { return state->Step(&State::UseFallback); });
  static_cast<void>(co_await use_fallback);
  co_return used;
}

void Reader::State::Begin() {
  std::int64_t last_current_ms = core.clock().WallMilliseconds();
  bool from_store = false;
  {
    const std::lock_guard lock(mutex);
    if (shown.source != ConfigSource::kFallback) last_current_ms = confirmed_ms;
    from_store = shown.source == ConfigSource::kStore && !shown.refused.has_value();
    if (file_value_on_trial) trial_ends = After(core.lane().Now(), kTrialTime);
  }
  if (!from_store) freshness.OnStartWithout(read_error, last_current_ms);
  ShowCondition();
  is_open = true;
  // Callbacks run in order, so a consumer is notified before the first activation.
  run_aside([state = shared_from_this()] { static_cast<void>(state->Step(&State::Announce)); });
  if (!request.cache_dir.empty()) cache_keeper = core.Start(KeepCache(shared_from_this()));
  if (consumer == nullptr) return;
  new_value.Set();
  activator = core.Start(KeepActive(shared_from_this()));
}

Co<void> Reader::State::End(std::shared_ptr<State> state, core::RunAside run) {
  if (state->follower == 0) co_return;
  state->core.Stop(std::exchange(state->follower, 0));
  state->core.Stop(std::exchange(state->activator, 0));
  state->core.Stop(std::exchange(state->cache_keeper, 0));
  Co<bool> end = core::Aside<bool>(state->core, std::move(run), [state] {
    state->EndTrial(&Trials::End);
    return true;
  });
  co_await end;
}

Co<absl::Status> Reader::State::Leave(std::shared_ptr<State> state, core::RunAside run,
                                      Duration longest) {
  if (std::exchange(state->left, true)) co_return absl::OkStatus();
  Co<void> end = End(state, std::move(run));
  co_await end;
  std::int64_t version = 0;
  {
    const std::lock_guard lock(state->mutex);
    version = state->shown.version;
  }
  InstanceReport last{{.version = version, .state = "left"}};
  last.health_check = state->HasHealthCheck();
  Co<absl::Status> leave = state->reporter->Leave(ToJson(last), longest);
  absl::Status told = co_await leave;
  co_return told;
}

// Nobody waits for it.
Co<void> Reader::State::LeaveSoon(std::shared_ptr<State> state) {
  Core& core = state->core;
  Co<absl::Status> leave = Leave(state, core::AsideAsCallback(core), core::kFarewell);
  static_cast<void>(co_await leave);
  state->reporter.reset();
  // What is left of it is the user's: values and functions.
  core.environment().RunCallback([state = std::move(state)] {});
}

Reader::~Reader() {
  Core& core = state_->core;
  core.Post([&core, state = state_] { core.StartFarewell(State::LeaveSoon(state)); });
}

Co<absl::Status> Reader::Leave(internal::PendingBase::Impl* pending, Duration longest) {
  return State::Leave(state_, core::AsideFor(pending), longest);
}

// ---- Any thread. ----

std::shared_ptr<const void> Reader::value() const { return state_->Value(); }

ConfigState Reader::state() const {
  const std::lock_guard lock(state_->mutex);
  ConfigState now = state_->shown;
  if (now.source != ConfigSource::kFallback && (!state_->in_touch || now.refused.has_value())) {
    const std::int64_t age_ms = state_->core.clock().WallMilliseconds() - state_->confirmed_ms;
    now.age = std::chrono::milliseconds(std::max<std::int64_t>(0, age_ms));
  }
  now.trouble = JoinTroubles({now.trouble, state_->open_trouble, state_->Faults()});
  if (state_->core.environment().InForkedChild()) {
    const std::int64_t age_ms = state_->core.clock().WallMilliseconds() - ForkTimeMs();
    // An age of 0 would mean that the value is current.
    now.age = std::max({now.age, std::chrono::milliseconds(age_ms), std::chrono::milliseconds(1)});
    now.trouble = kForked;
  }
  return now;
}

std::optional<ConfigStaleness> Reader::staleness() const {
  const std::lock_guard lock(state_->mutex);
  if (!state_->core.environment().InForkedChild()) return state_->staleness;
  const decltype(ConfigStaleness::since) fork_time{std::chrono::milliseconds(ForkTimeMs())};
  return ConfigStaleness{.since = state_->staleness ? state_->staleness->since : fork_time,
                         .reason = kForked};
}

void Reader::OnStaleness(const internal::ConfigHandle::StalenessChanged& changed) {
  if (state_->core.environment().InForkedChild()) return;
  state_->core.environment().RunCallback([state = state_, changed] {
    {
      const std::lock_guard lock(state->aside);
      state->staleness_listener = changed;
      state->announced_staleness.reset();
    }
    static_cast<void>(state->Step(&State::Announce));
  });
}

void Reader::ReportFailing(std::string_view reason) {
  const ConfigState now = state();
  State::Failing report{now.version, now.revision, std::string(reason)};
  state_->core.Post([state = state_, report = std::move(report)] {
    if (state->left || !state->IsInUse(report)) return;
    state->failing = report;
    state->Report(report.version, "failing", report.reason);
  });
}

void Reader::OnChange(const internal::ConfigHandle::Changed& changed) {
  if (state_->core.environment().InForkedChild()) return;
  // Between the other callbacks, so that it misses no change and hears of none twice.
  state_->core.environment().RunCallback([state = state_, changed] {
    std::shared_ptr<const void> now;
    std::shared_ptr<const void> before;
    internal::ConfigHandle::Changed other = changed;
    {
      const std::lock_guard lock(state->mutex);
      state->listener.swap(other);
      now = state->value;
      before = state->first_value;
    }
    if (changed && now != before) changed(before, now);
  });
}

}  // namespace conclave::config
