#include "client/config/conductor.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "client/config/core_backend.h"
#include "client/config/tally.h"
#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/watch.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/draft.h"
#include "client/documents/store/reading.h"
#include "client/documents/store/version_txn.h"
#include "client/recipes/key_watch.h"
#include "client/recipes/queue.h"
#include "raft/base/seeded_bug.h"

namespace conclave::config {

using core::Core;
using core::Holding;

namespace {

// How long a rollout pauses after its elected controller has died.
constexpr Duration kTtl = Seconds(2);
// How long a reader that has just started or got a new version may take to report, before that is
// worth a message.
constexpr Duration kReportTime = Seconds(2);

// After this many instances have exited with the staged version, a stage gets no replacements. A
// version that makes its readers exit would otherwise reach all of them, one after the other.
constexpr std::size_t kExitsMax = 3;

// Returns true for an error that a retry will not fix. Other permanent errors, such as a lost
// leadership or a compacted revision, make the controller send different requests.
bool IsFinal(const absl::Status& status) {
  return !core::IsTemporary(status) &&
         (absl::IsPermissionDenied(status) || absl::IsInvalidArgument(status) ||
          absl::IsResourceExhausted(status));
}

// What the controller does next. Without `write` and `stop`, it waits.
struct Decision {
  std::optional<Txn> write = {};
  bool needs_all_reports = false;  // it is wrong if the store has a report that the tally lacks
  std::string stop = {};           // the evidence that has been missing for too long
  std::string waiting = {};        // the evidence to tell the user about
  Instant until = kNever;          // when to decide again if nothing changes
};

class Conductor {
 public:
  Conductor(Core* core, std::string name, std::shared_ptr<const ConfigRolloutOptions> options,
            std::int64_t version)
      : core_(core),
        name_(std::move(name)),
        options_(std::move(options)),
        version_(version),
        tally_(name_, version),
        changed_(&core->lane()) {}
  ~Conductor() {
    core_->Stop(reports_);
    core_->Stop(campaign_);
  }
  Conductor(const Conductor&) = delete;
  Conductor& operator=(const Conductor&) = delete;

  Co<absl::StatusOr<std::string>> Run();

 private:
  static Co<void> Campaign(Conductor& self);
  static Co<void> FollowReports(Conductor& self, std::int64_t since);
  void Fail(absl::Status status);

  // Reads the configuration if it has changed. Returns false if the rollout has ended.
  Co<absl::StatusOr<bool>> Refresh();
  Decision Decide();
  Decision WaitForEvidence(std::string missing);
  Txn Advance() const;
  Txn Store(const Stage& stage) const;
  Txn Abandon(std::string reason) const;
  // Commits the decision, or stops. Returns false if it should be made again after a pause.
  Co<absl::StatusOr<bool>> Execute(Decision decision);
  Condition NoNewerReports() const;
  void Notify(const std::string& waiting);
  // Returns how the rollout has ended, according to the log.
  Co<absl::StatusOr<std::string>> Outcome() const;

  Core* const core_;
  const std::string name_;
  const std::shared_ptr<const ConfigRolloutOptions> options_;
  const std::int64_t version_;
  Tally tally_;
  core::Signal changed_;
  absl::Status failure_;  // of the two coroutines
  std::uint64_t reports_ = 0;
  std::uint64_t campaign_ = 0;
  std::shared_ptr<Holding> holding_;  // null while another controller is elected

  std::unique_ptr<core::KeyWatch> watch_;  // null: the following four must be read again
  Reading reading_;
  Stage stage_;
  bool under_way_ = false;
  ChangedTexts changed_texts_;

  int percent_ = -1;     // of the current stage
  bool baking_ = false;  // all instances of that stage had answered at `begun_`
  Instant begun_;
  std::optional<Instant> missing_since_;
  std::pair<std::int64_t, std::int64_t> notified_;  // the revisions of the reading and the tally
  std::string waiting_;
};

void Conductor::Fail(absl::Status status) {
  failure_ = std::move(status);
  changed_.Set();
}

Co<void> Conductor::Campaign(Conductor& self) {
  Co<absl::StatusOr<std::shared_ptr<Holding>>> wait =
      core::WaitForTurn(*self.core_, {.name = ConductorsName(self.name_)}, {.ttl = kTtl});
  absl::StatusOr<std::shared_ptr<Holding>> holding = co_await wait;
  if (!holding.ok()) {
    self.Fail(holding.status());
    co_return;
  }
  self.holding_ = *std::move(holding);
  self.changed_.Set();
}

// Starts at the beginning of the rollout, so that every controller counts the same failures.
Co<void> Conductor::FollowReports(Conductor& self, std::int64_t since) {
  Core& core = *self.core_;
  const Keys keys = Keys::Prefix(ReportsPrefix(self.name_));
  if (SEEDED_BUG(kConductorForgets)) since = 0;
  while (true) {
    Co<absl::StatusOr<Listing>> list = List(core, keys, {.revision = since}, core::kRepeatedCall);
    absl::StatusOr<Listing> present = co_await list;
    if (IsFinal(present.status())) {
      self.Fail(absl::Status(present.status().code(),
                             fmt::format("cannot read the keys with the prefix {}: {}",
                                         keys.first(), std::string(present.status().message()))));
      co_return;
    }
    if (!present.ok()) {
      // The beginning is compacted, so the current reports must be enough.
      if (absl::IsOutOfRange(present.status())) since = 0;
      co_await core.Sleep(core::PauseAfter(present.status()));
      continue;
    }
    if (since != 0) present->revision = std::exchange(since, 0);
    self.tally_.Reset(*present, core.lane().Now());
    core::Watch watch(&core, keys, {.from = present->revision + 1});
    while (true) {
      self.changed_.Set();
      absl::StatusOr<Changes> changes = co_await watch.Next();
      if (!changes.ok()) break;
      self.tally_.Apply(*changes, core.lane().Now());
    }
  }
}

Co<absl::StatusOr<bool>> Conductor::Refresh() {
  if (watch_ != nullptr && !watch_->over() && watch_->newest() <= reading_.revision) co_return true;
  CoreBackend backend(core_, core::kRepeatedCall);
  Co<absl::StatusOr<Reading>> read = ReadAllLayers(backend, name_);
  absl::StatusOr<Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  if (!reading->stage.has_value()) co_return false;
  absl::StatusOr<Stage> stage = ParseStage(reading->stage->value);
  if (!stage.ok() || stage->version.number != version_) co_return false;
  reading_ = *std::move(reading);
  stage_ = *std::move(stage);
  under_way_ = StageUnderWay(reading_).has_value();
  changed_texts_ = ChangesBetween(TextsOf(reading_), stage_.version.documents);
  if (watch_ == nullptr || watch_->over()) {
    std::vector<Keys> keys{DocumentKey(name_), StageKey(name_), Keys::Prefix(LayersPrefix(name_))};
    watch_ = std::make_unique<core::KeyWatch>(core_, std::move(keys), reading_.revision, &changed_,
                                              core::KeyEvents::kAll);
  }
  if (reports_ == 0) reports_ = core_->Start(FollowReports(*this, reading_.stage->create_revision));
  if (campaign_ == 0) campaign_ = core_->Start(Campaign(*this));
  co_return true;
}

Txn Conductor::Abandon(std::string reason) const {
  Txn txn;
  AddConditions(reading_, version_, txn);
  AddAbandonment(reading_, Abandoned(reading_, stage_, std::move(reason)), txn);
  return txn;
}

Txn Conductor::Store(const Stage& stage) const {
  Txn txn;
  AddConditions(reading_, version_, txn);
  txn.Then(PutOp(StageKey(name_), ToJson(stage)));
  return txn;
}

Txn Conductor::Advance() const {
  const auto next = std::upper_bound(stage_.steps.begin(), stage_.steps.end(), stage_.percent);
  if (next != stage_.steps.end()) {
    Stage stage = tally_.Advanced(stage_, *next);
    tally_.AddReaders(stage, changed_texts_);
    return Store(stage);
  }
  Txn txn;
  AddConditions(reading_, version_, txn);
  AddVersion(reading_, StagedEntry(reading_, stage_), txn);
  absl::StatusOr<Txn> fitted = FitTxn(std::move(txn));
  return fitted.ok() ? *std::move(fitted) : Abandon(std::string(fitted.status().message()));
}

Decision Conductor::WaitForEvidence(std::string missing) {
  const Instant now = core_->lane().Now();
  missing_since_ = missing_since_.value_or(now);
  const Instant notice = After(*missing_since_, kReportTime);
  Instant limit = kNever;
  if (options_->wait.has_value()) {
    limit = After(*missing_since_, core::Bounded(*options_->wait));
    // No instance has the version yet, so there is no result to wait for.
    if (stage_.percent == 0) limit = std::min(limit, notice);
  }
  if (now >= limit) return {.needs_all_reports = true, .stop = std::move(missing)};
  if (now < notice) return {.until = std::min(notice, limit)};
  return {.waiting = std::move(missing), .until = limit};
}

Decision Conductor::Decide() {
  if (!under_way_) return {.write = Abandon("the document was changed during the rollout")};
  if (tally_.revision() == 0) return {};
  if (std::string trouble = tally_.Trouble(stage_.fail_percent, changed_texts_); !trouble.empty()) {
    return {.write = Abandon(std::move(trouble))};
  }
  const Instant now = core_->lane().Now();
  if (std::exchange(percent_, stage_.percent) != stage_.percent) {
    baking_ = false;
    missing_since_.reset();
  }
  Evidence evidence = tally_.EvidenceFor(stage_, changed_texts_);
  // A reader may have started or left since the stage began.
  if (stage_.percent != 0 && !evidence.missing.empty() && tally_.left() < kExitsMax) {
    Stage stage = stage_;
    if (tally_.AddReaders(stage, changed_texts_)) return {.write = Store(stage)};
  }
  if (stage_.force || SEEDED_BUG(kStageWithoutEvidence)) evidence = {};
  if (!evidence.missing.empty()) return WaitForEvidence(std::move(evidence.missing));
  missing_since_.reset();
  if (!std::exchange(baking_, true)) begun_ = now;
  const Duration bake = Seconds(std::max(stage_.bake_s, 0));
  const Instant baked = After(std::max(begun_, evidence.since), bake);
  if (stage_.percent == 0 || now >= baked) return {.write = Advance(), .needs_all_reports = true};
  // Readers that keep restarting would otherwise delay the stage without a message.
  const Instant late = After(After(begun_, bake), kReportTime);
  if (now < late) return {.until = std::min(baked, late)};
  const std::string missing =
      "no instance has run the changed document or layer for the whole bake time";
  // A replacement reader gets the time for a whole bake of its own.
  const Instant limit =
      options_->wait ? After(After(late, bake), core::Bounded(*options_->wait)) : kNever;
  if (now >= limit) return {.needs_all_reports = true, .stop = missing};
  return {.waiting = missing, .until = std::min(baked, limit)};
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
        core::Commit(*core_, std::move(check), core::Repeat::kFreely, core::kRepeatedCall);
    const absl::StatusOr<TxnResult> now = co_await read;
    if (!now.ok()) co_return now.status();
    if (!now->succeeded || std::get<Listing>(now->results.front()).count != known) co_return false;
  }
  if (!decision.write.has_value()) {
    Fail(absl::FailedPreconditionError(
        fmt::format("the rollout of version {} of {} has stopped at {} %: {}", version_, name_,
                    stage_.percent, decision.stop)));
    co_return true;
  }
  Co<absl::StatusOr<TxnResult>> commit =
      holding_->Commit(*std::move(decision.write), core::kRepeatedCall);
  const absl::StatusOr<TxnResult> done = co_await commit;
  watch_ = nullptr;
  if (absl::IsFailedPrecondition(done.status())) {
    holding_ = nullptr;
    core_->Stop(std::exchange(campaign_, 0));
  }
  if (!done.ok()) co_return done.status();
  co_return done->succeeded;
}

void Conductor::Notify(const std::string& waiting) {
  const std::pair revisions(reading_.stage->mod_revision, tally_.revision());
  if (options_->progress && tally_.revision() != 0 &&
      std::exchange(notified_, revisions) != revisions) {
    core_->environment().RunCallback(
        [options = options_, stage = stage_, present = tally_.Present()] {
          options->progress(stage, present);
        });
  }
  if (options_->waiting && std::exchange(waiting_, waiting) != waiting) {
    core_->environment().RunCallback([options = options_, waiting] { options->waiting(waiting); });
  }
}

Co<absl::StatusOr<std::string>> Conductor::Outcome() const {
  Co<absl::StatusOr<std::optional<KeyValue>>> get =
      Get(*core_, LogEntryKey(name_, version_), {}, core::kRepeatedCall);
  const absl::StatusOr<std::optional<KeyValue>> entry = co_await get;
  if (!entry.ok()) co_return entry.status();
  if (!entry->has_value()) co_return "its stage was deleted by hand";
  absl::StatusOr<ConfigLogEntry> version = ParseVersion((*entry)->value);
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
      if (!core::IsTemporary(outcome.status())) co_return outcome;
      step = outcome.status();
    }
    if (step.ok()) {
      Decision decision = Decide();
      Notify(decision.waiting);
      if (decision.write.has_value() ? holding_ != nullptr : !decision.stop.empty()) {
        Co<absl::StatusOr<bool>> execute = Execute(std::move(decision));
        step = co_await execute;
      } else {
        const Duration longest =
            decision.until == kNever ? Duration::max() : decision.until - core_->lane().Now();
        co_await changed_.Wait(std::max(longest, Duration::zero()));
        // Collects the reports of many readers for one decision.
        co_await core_->Sleep(core::kReadAgain);
      }
    }
    if (IsFinal(step.status())) co_return step.status();
    if (step.ok() && *step) {
      pause.Reset();
    } else {
      co_await core_->Sleep(pause.Next());
    }
  }
  co_return failure_;
}

// Returns the version whose rollout the options mean, and marks that rollout as forced if they say
// so.
Co<absl::StatusOr<std::int64_t>> Select(Core& core, std::string name, std::int64_t version,
                                        bool force) {
  while (version == 0 || force) {
    Co<absl::StatusOr<std::optional<KeyValue>>> get =
        Get(core, StageKey(name), {}, core::kRepeatedCall);
    const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
    if (!now.ok()) co_return now.status();
    if (!now->has_value()) {
      if (version != 0) break;
      co_return absl::FailedPreconditionError("no version of " + name + " is being rolled out");
    }
    absl::StatusOr<Stage> stage = ParseStage((*now)->value);
    if (!stage.ok()) co_return stage.status();
    if (version == 0) version = stage->version.number;
    if (!force || stage->force || stage->version.number != version) break;
    stage->force = true;
    Txn txn;
    txn.If(Unchanged(**now)).Then(PutOp(StageKey(name), ToJson(*stage)));
    Co<absl::StatusOr<TxnResult>> commit =
        core::Commit(core, std::move(txn), core::Repeat::kFreely, core::kRepeatedCall);
    const absl::StatusOr<TxnResult> done = co_await commit;
    if (!done.ok()) co_return done.status();
  }
  co_return version;
}

}  // namespace

Co<absl::StatusOr<std::string>> Conduct(Core& core, std::string name,
                                        std::shared_ptr<const ConfigRolloutOptions> options) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<std::int64_t>> select = Select(core, name, options->version, options->force);
  const absl::StatusOr<std::int64_t> version = co_await select;
  if (!version.ok()) co_return version.status();
  Conductor conductor(&core, std::move(name), std::move(options), *version);
  Co<absl::StatusOr<std::string>> run = conductor.Run();
  absl::StatusOr<std::string> outcome = co_await run;
  co_return outcome;
}

}  // namespace conclave::config
