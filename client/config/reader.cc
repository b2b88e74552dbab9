#include "client/config/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/config/core_backend.h"
#include "client/config/reader_state.h"
#include "client/config/reading_watch.h"
#include "client/core/patience.h"
#include "client/documents/keys.h"
#include "client/documents/schema/secrets.h"
#include "client/recipes/key_watch.h"

namespace conclave::config {

using core::Core;

namespace {

// Before a staged text is tried again whose trial could not be reported.
constexpr Duration kReportAgain = Seconds(10);
// The pause before a consumer is called again after a failure. It doubles each time.
constexpr Duration kRetryFirst = Milliseconds(500);
constexpr Duration kRetryMax = Seconds(30);

}  // namespace

// ---- Beside the lane. ----

template <typename Result>
Result Reader::State::Step(Result (State::*step)(const Texts&), const Texts& texts) {
  std::function<void()> listener_call;
  std::optional<Result> result;
  {
    const std::lock_guard lock(aside);
    result = ended ? Result() : (this->*step)(texts);
    listener_call = std::exchange(tell, nullptr);
  }
  if (listener_call) listener_call();
  return *std::move(result);
}

absl::Status Reader::State::OpenFile(const Texts&) {
  absl::Status opened = file.Open();
  if (!opened.ok() && !absl::IsNotFound(opened)) {
    const std::lock_guard lock(mutex);
    file_trouble = std::string(opened.message());
  }
  return opened;
}

void Reader::State::Save() {
  const absl::Status saved = file.Save();
  if (saved.ok()) return;
  const std::lock_guard lock(mutex);
  file_trouble = std::string(saved.message());
}

absl::StatusOr<std::shared_ptr<const void>> Reader::State::Accept(const Texts& texts) const {
  const Merged merged = Merge(texts);
  if (!merged.faults.empty()) return absl::InvalidArgumentError(TextOf(merged.faults));
  absl::StatusOr<std::shared_ptr<const void>> accepted = consumer != nullptr
                                                             ? consumer->Accept(texts, merged.value)
                                                             : request.accept(merged.value.dump());
  if (accepted.ok() || (consumer != nullptr && absl::IsCancelled(accepted.status())))
    return accepted;
  // The reason appears in reports and in the history.
  const std::string reason =
      Secrets(texts.schema).MaskCopies(std::string(accepted.status().message()), merged.value);
  return absl::InvalidArgumentError(fmt::format("{}: {}", texts.name, reason));
}

Verdict Reader::State::Judge(const Texts& texts) {
  const std::int64_t now_ms = core.clock().WallMilliseconds();
  const Trials before = file.trials();
  const SavedTexts& chosen = file.trials().Choose({.texts = texts, .confirmed_ms = now_ms});
  const bool fell_back = file.trials().phase() == Trials::Phase::kFellBack;
  // Before the user's code sees it, which may be what it kills.
  file.trials().Begin();
  Save();
  Verdict verdict{.refusal = "", .on_trial = file.trials().on_trial()};
  if (fell_back) {
    verdict.refusal = fmt::format("two consecutive processes died within {} s of applying it",
                                  kTrialTime / Seconds(1));
  }
  if (used.has_value() && SameVersion(*used, chosen.texts)) return verdict;
  absl::StatusOr<std::shared_ptr<const void>> accepted = Accept(chosen.texts);
  if (!accepted.ok()) {
    file.trials() = before;
    Save();
    return {.refusal = std::string(accepted.status().message()),
            .on_trial = before.on_trial(),
            .cancelled = absl::IsCancelled(accepted.status())};
  }
  used = chosen.texts;
  Use(*std::move(accepted), {.version = chosen.texts.version, .revision = chosen.texts.revision});
  return verdict;
}

absl::Status Reader::State::UseFile(const Texts&) {
  if (used.has_value()) return absl::OkStatus();
  const Trials before = file.trials();
  const SavedTexts* chosen = file.trials().Choose();
  if (chosen == nullptr) return absl::NotFoundError("there is no last good version");
  file.trials().Begin();
  Save();
  absl::StatusOr<std::shared_ptr<const void>> accepted = Accept(chosen->texts);
  if (!accepted.ok()) {
    // This program wants more of it than the one that saved it. An older one may do.
    file.trials() = before;
    Save();
    chosen = file.trials().passed();
    if (chosen == nullptr) return accepted.status();
    accepted = Accept(chosen->texts);
    if (!accepted.ok()) return accepted.status();
  }
  used = chosen->texts;
  Use(*std::move(accepted), {.version = chosen->texts.version,
                             .revision = chosen->texts.revision,
                             .source = ConfigSource::kFile});
  const std::lock_guard lock(mutex);
  confirmed_ms = chosen->confirmed_ms;
  return absl::OkStatus();
}

absl::Status Reader::State::UseFallback(const Texts&) {
  if (!used.has_value() && request.fallback != nullptr) {
    Use(request.fallback, {.source = ConfigSource::kFallback});
  }
  return absl::OkStatus();
}

void Reader::State::Use(std::shared_ptr<const void> now, const ConfigState& from) {
  const std::lock_guard lock(mutex);
  std::shared_ptr<const void> before = std::exchange(value, now);
  shown.version = from.version;
  shown.revision = from.revision;
  shown.source = from.source;
  if (from.source == ConfigSource::kStore) shown.refused.reset();
  if (before == nullptr || !listener) return;
  tell = [call = listener, before = std::move(before), now = std::move(now)] { call(before, now); };
}

Reader::State::Activation Reader::State::Activate(const Texts&) {
  std::shared_ptr<const void> now = Value();
  absl::Status status = consumer->Activate(now.get());
  return {std::move(now), std::move(status)};
}

void Reader::State::EndTrial(void (Trials::*end)()) {
  const std::lock_guard lock(aside);
  ended = ended || end == &Trials::End;
  if (file.trials().empty()) return;  // a damaged file stays as it is
  (file.trials().*end)();
  bool confirmed = false;
  {
    const std::lock_guard shown_lock(mutex);
    confirmed = in_touch && !shown.refused.has_value();
  }
  if (confirmed) file.trials().Confirm(core.clock().WallMilliseconds());
  Save();
}

// ---- Lane. ----

void Reader::State::SetTouch(bool now_in_touch, std::string trouble) {
  const std::lock_guard lock(mutex);
  // Until now, if it was.
  const bool has_it = (in_touch || now_in_touch) && !shown.refused.has_value();
  if (has_it) confirmed_ms = core.clock().WallMilliseconds();
  in_touch = now_in_touch;
  shown.trouble = std::move(trouble);
}

void Reader::State::Report(std::int64_t version, std::string_view what, std::string reason,
                           bool unhealthy_before) {
  if (presence == Presence::kObserver) return;
  // Without a consumer, the answer shows that the process is alive.
  const auto checked = consumer != nullptr && requested_check ? passed_check : requested_check;
  reporter->Report(ToJson(InstanceReport{{.version = version,
                                          .state = std::string(what),
                                          .reason = std::move(reason),
                                          .labels = instance.labels},
                                         request.layers,
                                         name_shared,
                                         checked,
                                         unhealthy_before}),
                   /*may_wait=*/from_events && what == "applied");
}

std::unique_ptr<Reporter> Reader::State::MakeReporter() {
  return std::make_unique<Reporter>(
      &core, ReportsPrefix(request.name, request.instance),
      [this](const absl::Status& sent) {
        const std::lock_guard lock(mutex);
        report_denied = consumer != nullptr && absl::IsPermissionDenied(sent);
      },
      [this](bool shared) { SetNameShared(shared); });
}

void Reader::State::SetNameShared(bool shared) {
  if (left || name_shared == shared) return;
  {
    const std::lock_guard lock(mutex);
    name_shared = shared;
  }
  ReportOutcome();
}

bool Reader::State::IsInUse(const Failing& report) const {
  const std::lock_guard lock(mutex);
  // Documents that were put by hand all have version 0.
  return report.version == shown.version &&
         (report.version != 0 || report.revision == shown.revision);
}

void Reader::State::ReportOutcome() {
  if (failing.has_value() && !IsInUse(*failing)) failing.reset();
  if (!judged.has_value() || trying) return;
  if (!rejection.empty()) return Report(judged->version, "rejected", rejection);
  if (failing.has_value()) return Report(judged->version, "failing", failing->reason);
  if (consumer == nullptr) return Report(judged->version, "applied");
  if (activation.value != Value()) return Report(judged->version, "trying");
  if (!activation.status.ok()) {
    return Report(judged->version, "failing", std::string(activation.status.message()),
                  health.is_down());
  }
  Report(judged->version, health.state(), health.reason().empty() ? note : health.reason(),
         health.state() == "failing" && health.unhealthy_before());
}

void Reader::State::SetNote(const std::weak_ptr<State>& weak, std::string note) {
  const std::shared_ptr<State> state = weak.lock();
  if (state == nullptr) return;
  state->core.Post([state, note = std::move(note)] {
    if (state->left) return;
    state->note = note;
    state->ReportOutcome();
  });
}

void Reader::State::SetReadError(const absl::Status& error) {
  SetTouch(error.ok(), std::string(error.message()));
  if (std::exchange(read_error, error) == error || error.ok()) return;
  if (consumer != nullptr) {
    run_aside(
        [call = consumer, error, was_read = answered] { call->OnReadError(error, was_read); });
  }
  settled.Set();
}

void Reader::State::Refuse(const Texts& texts, std::string reason) {
  if (consumer != nullptr && !reason.empty() && reason != told_rejection) {
    run_aside([call = consumer, reason] { call->OnRejected(reason); });
  }
  told_rejection = reason;
  const std::lock_guard lock(mutex);
  if (reason.empty()) {
    shown.refused.reset();
    return;
  }
  if (!shown.refused.has_value()) confirmed_ms = core.clock().WallMilliseconds();
  shown.refused = ConfigRefusal{
      .version = texts.version, .revision = texts.revision, .reason = std::move(reason)};
}

Co<void> Reader::State::Use(std::shared_ptr<State> state, Texts texts) {
  State& self = *state;
  Co<Verdict> judge = core::Aside<Verdict>(
      self.core, self.run_aside, [state, texts] { return state->Step(&State::Judge, texts); });
  const Verdict verdict = co_await judge;
  if (verdict.cancelled) co_return;
  self.trial_ends.reset();
  if (verdict.on_trial) self.trial_ends = After(self.core.lane().Now(), kTrialTime);
  self.Refuse(texts, verdict.refusal);
  self.judged = std::move(texts);
  self.rejection = verdict.refusal;
  self.trying = false;
  self.ReportOutcome();
  if (self.activation.value != self.Value()) self.new_value.Set();
}

Co<void> Reader::State::Check(std::shared_ptr<State> state) {
  State& self = *state;
  const Instant began = self.core.lane().Now();
  const std::optional<std::int64_t> requested = self.requested_check;
  Co<absl::Status> check =
      core::Aside<absl::Status>(self.core, core::AsideAsCallback(self.core),
                                [state] { return state->Step(&State::CheckHealth); });
  const absl::Status result = co_await check;
  // A service that watches its file may already have the next value.
  if (absl::IsCancelled(result) || self.activation.value != self.Value()) co_return;
  self.health.OnCheck(result, began, requested.has_value());
  if (!result.ok() || self.passed_check == requested.value_or(0)) co_return;
  self.passed_check = requested.value_or(0);
  self.health.OnStageEnd();
}

Co<void> Reader::State::KeepActive(std::shared_ptr<State> state) {
  State& self = *state;
  Duration pause = kRetryFirst;
  while (true) {
    const bool failed = !self.activation.status.ok();
    co_await self.new_value.Wait(failed ? pause
                                        : self.health.Pause(self.requested_check.has_value()));
    const std::shared_ptr<const void> now = self.Value();
    if (now == nullptr) continue;
    const bool same = now == self.activation.value;
    if (!same || failed) {
      pause = same ? std::min(2 * pause, kRetryMax) : kRetryFirst;
      Co<Activation> activate =
          core::Aside<Activation>(self.core, core::AsideAsCallback(self.core),
                                  [state] { return state->Step(&State::Activate); });
      Activation done = co_await activate;
      if (absl::IsCancelled(done.status)) co_return;
      self.activation = std::move(done);
      self.health.OnLoad(self.activation.status, self.core.lane().Now(),
                         self.requested_check.has_value());
    }
    if (self.activation.status.ok()) {
      Co<void> check = Check(state);
      co_await check;
    }
    self.ReportOutcome();
  }
}

Co<bool> Reader::State::Take(std::shared_ptr<State> state, Reading reading) {
  State& self = *state;
  if (self.presence == Presence::kObserver) reading.stage.reset();
  std::optional<Texts> texts = TextsFor(self.instance, self.request.layers, reading);
  const auto earlier_check = std::exchange(self.requested_check, std::nullopt);
  if (texts.has_value() && texts->staged) self.requested_check = StageUnderWay(reading)->check;
  const bool check_is_due = self.requested_check > 0 && self.requested_check != earlier_check;
  if (check_is_due) self.new_value.Set();
  bool reported = true;
  if (texts.has_value() && texts->staged &&
      !(self.judged.has_value() && SameVersion(*self.judged, *texts))) {
    // The conductor must hear of it even if this text ends the process. Else the one in force it
    // is.
    self.Report(texts->version, "trying");
    self.trying = true;
    Co<bool> report = self.reporter->Reported(core::kRepeatedCall);
    reported = co_await report;
    if (!reported) {
      reading.stage.reset();
      self.requested_check.reset();
      texts = TextsFor(self.instance, self.request.layers, reading);
    }
  }
  if (!texts.has_value()) {
    self.judged.reset();
    self.Refuse({.revision = reading.revision},
                fmt::format("{} is not in the store", DocumentKey(self.request.name)));
  } else if (!self.judged.has_value() || !SameVersion(*self.judged, *texts) ||
             self.MayAcceptLater()) {
    Co<void> use = Use(state, *std::move(texts));
    co_await use;
  } else if (std::exchange(self.trying, false) || check_is_due) {
    self.ReportOutcome();
  }
  co_return reported;
}

// Of the keys, after `revision`. Meanwhile the trial may end.
Co<void> Reader::State::WaitForChange(std::shared_ptr<State> state, const core::KeyWatch& watch,
                                      std::int64_t revision, Duration longest) {
  State& self = *state;
  const Instant end = After(self.core.lane().Now(), longest);
  while (!watch.over() && watch.newest() <= revision) {
    const Instant now = self.core.lane().Now();
    if (now >= end) co_return;
    if (self.trial_ends.has_value() && now >= *self.trial_ends) {
      self.trial_ends.reset();
      self.run_aside([state] { state->EndTrial(&Trials::Pass); });
    }
    co_await self.changed.Wait(std::min(end, self.trial_ends.value_or(end)) - now);
  }
}

Co<void> Reader::State::Follow(std::shared_ptr<State> state) {
  State& self = *state;
  std::unique_ptr<core::KeyWatch> watch;
  core::Backoff pause;
  Duration retry = kRetryFirst;
  CoreBackend backend(&self.core, core::kRepeatedCall);
  Reading reading;
  while (true) {
    if (!self.from_events) {
      Co<absl::StatusOr<Reading>> read = Read(backend, self.request.name, self.request.layers);
      absl::StatusOr<Reading> next = co_await read;
      self.SetReadError(next.status());
      if (!next.ok()) {
        co_await self.core.Sleep(pause.Next());
        continue;
      }
      pause.Reset();
      if (SEEDED_BUG(kConfigReadInParts)) next->layers.swap(reading.layers);
      reading = *std::move(next);
    }
    if (watch == nullptr || watch->over()) {
      watch = WatchReading(self.core, reading, self.request.layers, self.changed);
    }
    Co<bool> take = Take(state, reading);
    const bool reported = co_await take;
    self.from_events = false;
    self.answered = true;
    self.settled.Set();
    Duration longest = reported ? Duration::max() : kReportAgain;
    if (self.MayAcceptLater()) longest = std::min(longest, retry);
    retry = self.MayAcceptLater() ? std::min(2 * retry, kRetryMax) : kRetryFirst;
    Co<void> wait = WaitForChange(state, *watch, reading.revision, longest);
    co_await wait;
    Co<bool> apply = ApplyEvents(self.core, *watch, self.changed, reading);
    self.from_events = co_await apply;
  }
}

// ---- Its life. ----

Co<absl::StatusOr<std::shared_ptr<Reader>>> Reader::Open(Core& core,
                                                         internal::ConfigRequest request,
                                                         internal::PendingBase::Impl* pending,
                                                         std::shared_ptr<Consumer> consumer,
                                                         Presence presence) {
  if (absl::Status status = CheckName(request.name); !status.ok()) co_return status;
  const auto state =
      std::make_shared<State>(core, std::move(request), std::move(consumer), presence);
  state->run_aside = core::AsideFor(pending);
  state->reporter = state->MakeReporter();
  if (state->consumer != nullptr) {
    state->consumer->OnOpen(std::bind_front(&State::SetNote, std::weak_ptr<State>(state)));
  }
  // From here on, whoever gives up ends what runs.
  std::shared_ptr<Reader> reader(new Reader(state));
  Co<absl::Status> open = core::Aside<absl::Status>(
      core, state->run_aside, [state] { return state->Step(&State::OpenFile); });
  absl::Status file = co_await open;
  state->follower = core.Start(State::Follow(state));
  if (state->consumer != nullptr) state->activator = core.Start(State::KeepActive(state));

  const Instant end = After(core.lane().Now(), state->request.start_timeout);
  while (!state->answered && !absl::IsPermissionDenied(state->read_error) &&
         core.lane().Now() < end) {
    co_await state->settled.Wait(end - core.lane().Now());
  }
  if (reader->value() == nullptr) {
    Co<absl::Status> use = core::Aside<absl::Status>(
        core, state->run_aside, [state] { return state->Step(&State::UseFile); });
    const absl::Status used = co_await use;
    if (file.ok()) file = used;
  }
  if (reader->value() == nullptr) {
    Co<absl::Status> use = core::Aside<absl::Status>(
        core, state->run_aside, [state] { return state->Step(&State::UseFallback); });
    static_cast<void>(co_await use);
  }
  state->new_value.Set();
  state->run_aside = core::AsideAsCallback(core);
  state->first_value = reader->value();
  if (state->first_value != nullptr) co_return reader;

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

Co<void> Reader::State::End(std::shared_ptr<State> state, core::RunAside run) {
  if (state->follower == 0) co_return;
  state->core.Stop(std::exchange(state->follower, 0));
  state->core.Stop(std::exchange(state->activator, 0));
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
  Co<absl::Status> leave =
      state->reporter->Leave(ToJson(ConfigInstance{.version = version, .state = "left"}), longest);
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
  if (!state_->file_trouble.empty()) {
    if (!now.trouble.empty()) now.trouble += "; ";
    now.trouble += state_->file_trouble;
  }
  if (state_->report_denied) {
    if (!now.trouble.empty()) now.trouble += "; ";
    now.trouble += fmt::format(
        "no permission to write under {}, so this instance is missing from status and rollouts",
        ReportsPrefix(state_->request.name, state_->request.instance));
  }
  if (state_->name_shared) {
    if (!now.trouble.empty()) now.trouble += "; ";
    now.trouble += fmt::format(
        "another process also reads {} as the instance {}, so rollouts count both as one; give "
        "each process its own instance name",
        state_->request.name, state_->request.instance);
  }
  return now;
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
  // Between the other callbacks, so that it misses no change and hears of none twice.
  state_->core.environment().RunCallback([state = state_, changed] {
    std::shared_ptr<const void> now;
    std::shared_ptr<const void> before;
    {
      const std::lock_guard lock(state->mutex);
      state->listener = changed;
      now = state->value;
      before = state->first_value;
    }
    if (changed && now != before) changed(before, now);
  });
}

}  // namespace conclave::config
