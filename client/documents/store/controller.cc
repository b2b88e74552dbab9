#include "client/documents/store/controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/core/patience.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/background.h"
#include "client/documents/store/draft.h"
#include "client/documents/store/stage_choice.h"
#include "client/documents/store/tally.h"
#include "client/documents/store/version_txn.h"

namespace conclave::config {
namespace {

// How long a reader that has just started or got a new version may take to report, before that is
// worth a message.
constexpr Duration kReportTime = Seconds(2);

// Deployments may keep interrupting the bake of a stage for this many bake times.
constexpr std::int64_t kBakesMax = 10;

// Earlier releases also begin the reason with these words.
constexpr std::string_view kStopForEvidence = "the rollout of version ";

// What the controller does next. Without `write` and `stop`, it waits.
struct Decision {
  std::optional<Txn> write = {};
  bool needs_all_reports = false;  // it is wrong if the store has a report that the tally lacks
  std::string stop = {};           // the evidence that has been missing for too long
  std::string waiting = {};        // the evidence to tell the user about
  Instant until = kNever;          // when to decide again if nothing changes
  Instant baked = kNever;          // when the bake time ends, if it is running
};

class Conductor {
 public:
  Conductor(ControllerHost* host, std::string name,
            std::shared_ptr<const ConfigRolloutOptions> options, std::int64_t version)
      : host_(host),
        name_(std::move(name)),
        options_(std::move(options)),
        version_(version),
        tally_(name_, version),
        changed_(&host->lane()) {}
  Conductor(const Conductor&) = delete;
  Conductor& operator=(const Conductor&) = delete;

  Co<absl::StatusOr<std::string>> Run();

 private:
  static Co<void> Campaign(Conductor& self);
  static Co<void> FollowReports(Conductor& self, std::int64_t since);
  void Fail(absl::Status status);
  // Returns true for an error that a retry will not fix.
  bool IsFinal(const absl::Status& status) const;

  // Reads the configuration if it has changed. Returns false if the rollout has ended.
  Co<absl::StatusOr<bool>> Refresh();
  // Finds out how the change affects readers with new layers. Returns true, or an error.
  Co<absl::StatusOr<bool>> UpdateReach();
  Decision Decide();
  // Advances a stage that has baked, once its instances have passed a check since then.
  Decision FinishStage(Instant baked);
  // Waits for the end of the bake time, which begins again whenever a reader is replaced.
  Decision WaitForBake(Instant baked) const;
  Decision WaitForEvidence(Evidence evidence);
  Txn Advance() const;
  Txn Store(Stage stage) const;
  Txn Abandon(std::string reason) const;
  // Commits the decision, or stops. Returns false if it should be made again after a pause.
  Co<absl::StatusOr<bool>> Execute(Decision decision);
  Condition NoNewerReports() const;
  void Notify(const std::string& waiting);
  // Announces the end of the bake time, and waits until it is time for another decision.
  Co<void> Wait(Instant baked, Instant until);
  // Returns how the rollout has ended, according to the log.
  Co<absl::StatusOr<std::string>> Outcome() const;

  ControllerHost* const host_;
  const std::string name_;
  const std::shared_ptr<const ConfigRolloutOptions> options_;
  const std::int64_t version_;
  Tally tally_;
  core::Signal changed_;
  absl::Status failure_;  // of the two coroutines
  bool elected_ = false;
  Instant announced_ = kNever;  // the end of the bake time in the election key

  // While this is null, the following three must be read again.
  std::unique_ptr<ControllerHost::ChangeAlert> watch_;
  Reading reading_;
  Stage stage_;
  bool under_way_ = false;

  int percent_ = -1;     // of the current stage
  bool baking_ = false;  // all instances of that stage had answered at `begun_`
  Instant begun_;
  Instant check_seen_;  // when `stage_.check` got its value
  std::optional<Instant> missing_since_;
  std::pair<std::int64_t, std::int64_t> notified_;  // the revisions of the reading and the tally
  std::string waiting_;

  // These come last, because they refer to the other members.
  std::optional<Co<void>> reports_;
  std::optional<Co<void>> campaign_;
};

void Conductor::Fail(absl::Status status) {
  failure_ = std::move(status);
  changed_.Set();
}

// Other permanent errors, such as a lost election or a compacted revision, make the controller send
// different requests.
bool Conductor::IsFinal(const absl::Status& status) const {
  return !host_->IsTemporary(status) &&
         (absl::IsPermissionDenied(status) || absl::IsInvalidArgument(status) ||
          absl::IsResourceExhausted(status));
}

Co<void> Conductor::Campaign(Conductor& self) {
  Co<absl::Status> wait = self.host_->Campaign();
  const absl::Status status = co_await wait;
  if (!status.ok()) {
    self.Fail(status);
    co_return;
  }
  self.elected_ = true;
  self.announced_ = kNever;
  self.changed_.Set();
}

// Starts at the beginning of the rollout, so that every controller counts the same failures.
Co<void> Conductor::FollowReports(Conductor& self, std::int64_t since) {
  ControllerHost& host = *self.host_;
  const Keys keys = Keys::Prefix(ReportsPrefix(self.name_));
  if (SEEDED_BUG(kConductorForgets)) since = 0;
  if (!SEEDED_BUG(kReplayedExitsAreEarly)) self.tally_.SetReplayedUntil(self.reading_.revision);
  while (true) {
    Co<absl::StatusOr<Listing>> list = host.List(keys, since);
    absl::StatusOr<Listing> present = co_await list;
    if (self.IsFinal(present.status())) {
      self.Fail(absl::Status(present.status().code(),
                             fmt::format("cannot read the keys with the prefix {}: {}",
                                         keys.first(), std::string(present.status().message()))));
      co_return;
    }
    if (!present.ok()) {
      // The beginning is compacted, so the current reports must be enough.
      if (absl::IsOutOfRange(present.status()) && since != 0) {
        self.tally_.SetCompacted(std::exchange(since, 0));
      }
      co_await SleepOn(host.lane(), host.PauseAfter(present.status()));
      continue;
    }
    if (since != 0) present->revision = std::exchange(since, 0);
    self.tally_.Reset(*present, host.lane().Now());
    const std::unique_ptr<ControllerHost::EventFeed> feed = host.Follow(keys, present->revision);
    while (true) {
      self.changed_.Set();
      Co<absl::StatusOr<Changes>> next = feed->Next();
      const absl::StatusOr<Changes> changes = co_await next;
      if (!changes.ok()) break;
      self.tally_.Apply(*changes, host.lane().Now());
    }
  }
}

Co<absl::StatusOr<bool>> Conductor::Refresh() {
  if (watch_ != nullptr && !watch_->over() && watch_->newest() <= reading_.revision) co_return true;
  Co<absl::StatusOr<Reading>> read = ReadAllLayers(host_->backend(), name_);
  absl::StatusOr<Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  if (!reading->stage.has_value()) co_return false;
  absl::StatusOr<Stage> stage = ParseStage(reading->stage->value);
  if (!stage.ok() || stage->version.number != version_) co_return false;
  if (absl::Status status = host_->Admit(*reading, *stage); !status.ok()) co_return status;
  reading_ = *std::move(reading);
  if (stage_.check != stage->check) check_seen_ = host_->lane().Now();
  if (stage_.version.documents != stage->version.documents) tally_.SetReach({});
  stage_ = *std::move(stage);
  under_way_ = StageUnderWay(reading_).has_value();
  if (watch_ == nullptr || watch_->over()) {
    std::vector<Keys> keys{DocumentKey(name_), StageKey(name_), Keys::Prefix(LayersPrefix(name_))};
    watch_ = host_->Alert(std::move(keys), reading_.revision, &changed_);
  }
  if (!reports_) reports_.emplace(FollowReports(*this, reading_.stage->create_revision)).Start();
  if (!campaign_) campaign_.emplace(Campaign(*this)).Start();
  co_return true;
}

Co<absl::StatusOr<bool>> Conductor::UpdateReach() {
  while (under_way_ && tally_.revision() != 0 && tally_.NeedsReach()) {
    VersionChange change{name_, FormatOf(reading_), TextsOf(reading_), stage_.version.documents};
    Co<absl::StatusOr<Reach>> compare = InBackground<Reach>(
        host_->backend(), std::bind_front(ReachOf, std::move(change), tally_.layer_lists()));
    absl::StatusOr<Reach> reach = co_await compare;
    if (!reach.ok()) co_return reach.status();
    tally_.SetReach(*std::move(reach));
  }
  co_return true;
}

Txn Conductor::Abandon(std::string reason) const {
  Txn txn;
  AddConditions(reading_, version_, txn);
  AddAbandonment(reading_, Abandoned(reading_, stage_, std::move(reason)), txn);
  return txn;
}

Txn Conductor::Store(Stage stage) const {
  stage.stopped.clear();
  Txn txn;
  AddConditions(reading_, version_, txn);
  txn.Then(PutOp(StageKey(name_), ToJson(stage)));
  return txn;
}

Txn Conductor::Advance() const {
  const auto next = std::upper_bound(stage_.steps.begin(), stage_.steps.end(), stage_.percent);
  if (next != stage_.steps.end()) {
    return Store(
        AdvancedStage(stage_, *next, tally_.Candidates(stage_), tally_.PartsToTry(stage_)));
  }
  Txn txn;
  AddConditions(reading_, version_, txn);
  AddVersion(reading_, StagedEntry(reading_, stage_), txn);
  absl::StatusOr<Txn> fitted = FitTxn(std::move(txn));
  return fitted.ok() ? *std::move(fitted) : Abandon(std::string(fitted.status().message()));
}

Decision Conductor::WaitForEvidence(Evidence evidence) {
  const Instant now = host_->lane().Now();
  missing_since_ = missing_since_.value_or(now);
  const Instant notice = After(*missing_since_, kReportTime);
  Instant limit = kNever;
  if (options_->wait.has_value()) {
    // During a deployment some instance is always starting, so each gets the whole time.
    limit = After(std::max(*missing_since_, evidence.since), core::Bounded(*options_->wait));
    // No instance has the version yet, so there is no result to wait for.
    if (stage_.percent == 0) limit = std::min(limit, notice);
  }
  if (now >= limit) return {.needs_all_reports = true, .stop = std::move(evidence.missing)};
  if (now < notice) return {.until = std::min(notice, limit)};
  return {.waiting = std::move(evidence.missing), .until = limit};
}

Decision Conductor::FinishStage(Instant baked) {
  const bool requested = stage_.check != 0 && check_seen_ >= baked;
  // The revision gives each request a number that no controller has used.
  const std::int64_t check = requested ? stage_.check : reading_.stage->mod_revision;
  const std::set<std::string> unchecked = tally_.Unchecked(stage_, check);
  if (unchecked.empty() || stage_.force || SEEDED_BUG(kStageWithoutLastCheck)) {
    return {.write = Advance(), .needs_all_reports = true};
  }
  if (requested) return WaitForEvidence({.missing = NoLastCheck(unchecked)});
  missing_since_.reset();
  Stage stage = stage_;
  stage.check = check;
  return {.write = Store(std::move(stage))};
}

Decision Conductor::Decide() {
  if (!under_way_) return {.write = Abandon("the document was changed during the rollout")};
  if (tally_.revision() == 0) return {};
  if (std::string trouble = tally_.Trouble(stage_.fail_percent); !trouble.empty()) {
    return {.write = Abandon(std::move(trouble))};
  }
  if (!host_->MayAdvance()) return {};
  const Instant now = host_->lane().Now();
  if (std::exchange(percent_, stage_.percent) != stage_.percent) {
    baking_ = false;
    missing_since_.reset();
  }
  Evidence evidence = tally_.EvidenceFor(stage_);
  // A reader may have started or left since the stage began.
  if (stage_.percent != 0 && !evidence.missing.empty() && !tally_.DepletesFleet()) {
    Stage stage = stage_;
    if (AddMissingReaders(stage, tally_.Candidates(stage), tally_.PartsToTry(stage))) {
      return {.write = Store(std::move(stage))};
    }
  }
  if (stage_.force || SEEDED_BUG(kStageWithoutEvidence)) evidence = {};
  if (!evidence.missing.empty()) return WaitForEvidence(std::move(evidence));
  if (!std::exchange(baking_, true)) begun_ = now;
  const Duration bake = Seconds(std::max(stage_.bake_s, 0));
  const Instant baked = After(std::max(begun_, evidence.since), bake);
  if (stage_.percent == 0 || now >= baked) return FinishStage(baked);
  missing_since_.reset();
  return WaitForBake(baked);
}

Decision Conductor::WaitForBake(Instant baked) const {
  const Instant now = host_->lane().Now();
  const std::int64_t bake_s = std::max(stage_.bake_s, 0);
  const Duration bake = Seconds(bake_s);
  // Readers that keep restarting would otherwise delay the stage without a message.
  const Instant late = After(After(begun_, bake), kReportTime);
  if (now < late) return {.until = std::min(baked, late), .baked = baked};
  const std::string missing =
      "no instance has run the changed document or layer for the whole bake time";
  // A replacement reader gets the time for a whole bake of its own.
  const Duration interrupted_max =
      Seconds(std::min<std::int64_t>(kBakesMax * bake_s, std::numeric_limits<int>::max()));
  Instant replaced = std::min(tally_.last_exit(), After(begun_, interrupted_max));
  if (SEEDED_BUG(kDeploymentsUseUpTheWait)) replaced = late;
  const Instant limit =
      options_->wait ? After(After(std::max(late, replaced), bake), core::Bounded(*options_->wait))
                     : kNever;
  if (now >= limit) return {.needs_all_reports = true, .stop = missing};
  return {.waiting = missing, .until = std::min(baked, limit), .baked = baked};
}

Condition Conductor::NoNewerReports() const {
  return Compare(Keys::Prefix(ReportsPrefix(name_)), Field::kModRevision, Relation::kLess,
                 tally_.revision() + 1);
}

Co<absl::StatusOr<bool>> Conductor::Execute(Decision decision) {
  if (decision.needs_all_reports) {
    // The condition does not see deleted reports, but the count does.
    const auto known = static_cast<std::int64_t>(tally_.keys());
    Txn check;
    check.If(NoNewerReports());
    check.Then(GetOp(Keys::Prefix(ReportsPrefix(name_)), {.count_only = true}));
    if (decision.write.has_value()) decision.write->If(NoNewerReports());
    Co<absl::StatusOr<TxnResult>> read =
        host_->backend().Commit(std::move(check), Backend::Retry::kSafe);
    const absl::StatusOr<TxnResult> now = co_await read;
    if (!now.ok()) co_return now.status();
    if (!now->succeeded || std::get<Listing>(now->results.front()).count != known) co_return false;
  }
  if (!decision.write.has_value()) {
    Fail(absl::FailedPreconditionError(fmt::format("{}{} of {} has stopped at {} %: {}",
                                                   kStopForEvidence, version_, name_,
                                                   stage_.percent, decision.stop)));
    co_return true;
  }
  Co<absl::StatusOr<TxnResult>> commit = host_->CommitIfElected(*std::move(decision.write));
  const absl::StatusOr<TxnResult> done = co_await commit;
  watch_ = nullptr;
  if (absl::IsFailedPrecondition(done.status())) {
    elected_ = false;
    campaign_.reset();
  }
  if (!done.ok()) co_return done.status();
  co_return done->succeeded;
}

void Conductor::Notify(const std::string& waiting) {
  const std::pair revisions(reading_.stage->mod_revision, tally_.revision());
  if (options_->progress && tally_.revision() != 0 &&
      std::exchange(notified_, revisions) != revisions) {
    host_->RunCallback([options = options_, stage = stage_, present = tally_.Present()] {
      options->progress(stage, present);
    });
  }
  if (options_->waiting && std::exchange(waiting_, waiting) != waiting) {
    host_->RunCallback([options = options_, waiting] { options->waiting(waiting); });
  }
}

Co<void> Conductor::Wait(Instant baked, Instant until) {
  if (elected_ && baked != announced_) {
    Announcement announcement;
    if (baked != kNever) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(baked - host_->lane().Now());
      announcement.percent = stage_.percent;
      announcement.bake_ends_ms = host_->backend().WallMilliseconds() + left.count();
    }
    Co<absl::Status> announce = host_->Announce(std::move(announcement));
    const absl::Status status = co_await announce;
    // The value is only for display, so an error must not hold up the rollout.
    if (status.ok()) announced_ = baked;
  }
  const Duration longest = until == kNever ? Duration::max() : until - host_->lane().Now();
  co_await changed_.Wait(std::max(longest, Duration::zero()));
  // Collects the reports of many readers for one decision.
  co_await SleepOn(host_->lane(), core::kReadAgain);
}

Co<absl::StatusOr<std::string>> Conductor::Outcome() const {
  Co<absl::StatusOr<Listing>> get = host_->List(LogEntryKey(name_, version_), 0);
  const absl::StatusOr<Listing> entry = co_await get;
  if (!entry.ok()) co_return entry.status();
  if (entry->pairs.empty()) co_return "its stage was deleted by hand";
  absl::StatusOr<ConfigLogEntry> version = ParseVersion(entry->pairs.front().value);
  if (!version.ok()) co_return version.status();
  co_return version->abandoned;
}

Co<absl::StatusOr<std::string>> Conductor::Run() {
  core::Backoff pause;
  while (failure_.ok()) {
    Co<absl::StatusOr<bool>> refresh = Refresh();
    absl::StatusOr<bool> step = co_await refresh;
    if (step.ok() && !*step) {
      Co<absl::StatusOr<std::string>> end = Outcome();
      absl::StatusOr<std::string> outcome = co_await end;
      if (!host_->IsTemporary(outcome.status())) co_return outcome;
      step = outcome.status();
    }
    if (step.ok()) {
      Co<absl::StatusOr<bool>> update = UpdateReach();
      step = co_await update;
    }
    if (step.ok()) {
      Decision decision = Decide();
      Notify(decision.waiting);
      if (decision.write.has_value() ? elected_ : !decision.stop.empty()) {
        Co<absl::StatusOr<bool>> execute = Execute(std::move(decision));
        step = co_await execute;
      } else {
        Co<void> wait = Wait(decision.baked, decision.until);
        co_await wait;
      }
    }
    if (IsFinal(step.status())) co_return step.status();
    if (step.ok() && *step) {
      pause.Reset();
    } else {
      co_await SleepOn(host_->lane(), pause.Next());
    }
  }
  co_return failure_;
}

}  // namespace

bool StoppedForEvidence(std::string_view stopped) { return stopped.starts_with(kStopForEvidence); }

Co<void> SleepOn(Executor& lane, Duration duration) {
  core::Signal never(&lane);
  co_await never.Wait(duration);
}

Co<absl::StatusOr<std::string>> RunController(ControllerHost& host, std::string name,
                                              std::int64_t version,
                                              std::shared_ptr<const ConfigRolloutOptions> options) {
  Conductor conductor(&host, std::move(name), std::move(options), version);
  Co<absl::StatusOr<std::string>> run = conductor.Run();
  absl::StatusOr<std::string> outcome = co_await run;
  co_return outcome;
}

}  // namespace conclave::config
