// The coroutines of a Reader that follow the store, and that keep a consumer's value in effect.
// Lane only.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/config/core_backend.h"
#include "client/config/reader_state.h"
#include "client/config/reading_watch.h"
#include "client/core/patience.h"
#include "client/documents/keys.h"

namespace conclave::config {
namespace {

// Before a staged text is tried again whose trial could not be reported.
constexpr Duration kReportAgain = Seconds(10);
// The pause before a consumer is called again after a failure. It doubles each time.
constexpr Duration kRetryFirst = Milliseconds(500);
constexpr Duration kRetryMax = Seconds(30);

}  // namespace

void Reader::State::SetTouch(bool now_in_touch, std::string error) {
  const std::lock_guard lock(mutex);
  // Until now, if it was.
  const bool has_it = (in_touch || now_in_touch) && !shown.refused.has_value();
  if (has_it) confirmed_ms = core.clock().WallMilliseconds();
  in_touch = now_in_touch;
  shown.trouble = std::move(error);
}

void Reader::State::SetReadError(const absl::Status& error) {
  SetTouch(error.ok(), std::string(error.message()));
  const bool is_new = std::exchange(read_error, error) != error;
  if (error.ok()) return;
  freshness.OnReadError(error, Now());
  ShowCondition();
  if (!is_new) return;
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

std::string Reader::State::WhyNotUsed() const {
  if (!judged.has_value() || rejection.empty()) return told_rejection;
  if (judged->version == 0) return "the stored document was rejected: " + rejection;
  return fmt::format("version {} was rejected: {}", judged->version, rejection);
}

Co<void> Reader::State::Use(std::shared_ptr<State> state, Texts texts) {
  State& self = *state;
  // The trial of the previous version must not end after that of this one has begun.
  const Instant trial_ends = std::exchange(self.trial_ends, kNever);
  Co<Verdict> judge = core::Aside<Verdict>(
      self.core, self.run_aside, [state, texts] { return state->Step(&State::Judge, texts); });
  const Verdict verdict = co_await judge;
  self.cache_work.Set();
  if (verdict.cancelled) {
    self.trial_ends = trial_ends;
    co_return;
  }
  self.trial_ends = verdict.on_trial ? After(self.core.lane().Now(), kTrialTime) : kNever;
  self.Refuse(texts, verdict.refusal);
  if (verdict.cached_ms.has_value()) {
    const std::lock_guard lock(self.mutex);
    self.confirmed_ms = *verdict.cached_ms;
  }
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

// Waits for a change of the keys after `revision`.
Co<void> Reader::State::WaitForChange(std::shared_ptr<State> state, const core::KeyWatch& watch,
                                      std::int64_t revision, Duration longest) {
  State& self = *state;
  const Instant end = After(self.core.lane().Now(), longest);
  while (!watch.over() && watch.newest() <= revision) {
    if (self.core.lane().Now() >= end) co_return;
    co_await self.changed.WaitUntil(end);
  }
}

Co<absl::StatusOr<Reading>> Reader::State::ReadStore(std::shared_ptr<State> state) {
  State& self = *state;
  CoreBackend backend(&self.core, core::kRepeatedCall);
  Co<absl::StatusOr<Reading>> read = Read(backend, self.request.name, self.request.layers);
  absl::StatusOr<Reading> reading = co_await read;
  if (!reading.ok() || self.answered) co_return reading;
  {
    const std::lock_guard lock(self.mutex);
    if (!self.may_fall_back) co_return reading;
  }
  self.SetStoreView(*reading);
  Co<absl::Status> review = ReviewCache(state);
  const absl::Status reviewed = co_await review;
  if (!reviewed.ok()) co_return reviewed;
  co_return reading;
}

Co<void> Reader::State::Follow(std::shared_ptr<State> state) {
  State& self = *state;
  std::unique_ptr<core::KeyWatch> watch;
  core::Backoff pause;
  Duration retry = kRetryFirst;
  Reading reading;
  while (true) {
    if (!self.from_events) {
      self.freshness.OnDoubt(self.Now());
      Co<absl::StatusOr<Reading>> read = ReadStore(state);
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
      self.reviews.clear();  // the cluster may have been restored
    }
    self.SetStoreView(reading);
    Co<bool> take = Take(state, reading);
    const bool reported = co_await take;
    self.from_events = false;
    // The consumer may have skipped the first version.
    const bool has_verdict = self.judged.has_value() || !self.told_rejection.empty();
    if (has_verdict) self.freshness.OnTaken(self.WhyNotUsed(), self.Now());
    self.ReviewSoon();
    self.ShowCondition();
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

}  // namespace conclave::config
