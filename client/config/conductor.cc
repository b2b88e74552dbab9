#include "client/config/conductor.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "client/config/core_backend.h"
#include "client/config/keys.h"
#include "client/config/records.h"
#include "client/config/store/draft.h"
#include "client/config/store/reading.h"
#include "client/config/store/version_txn.h"
#include "client/config/tally.h"
#include "client/core/key_calls.h"
#include "client/core/patience.h"
#include "client/core/watch.h"
#include "client/recipes/key_watch.h"
#include "client/recipes/queue.h"
#include "raft/base/seeded_bug.h"

namespace conclave::config {

using core::Core;
using core::Holding;

namespace {

// How long a roll-out stands still after its conductor has died.
constexpr Duration kTtl = Seconds(2);

// One conductor while it is the elected one.
class Conductor {
 public:
  Conductor(Core* core, std::string name, std::shared_ptr<Holding> holding,
            std::shared_ptr<ConfigStore::Progress> progress, std::int64_t version)
      : core_(core),
        name_(std::move(name)),
        holding_(std::move(holding)),
        progress_(std::move(progress)),
        version_(version),
        tally_(name_, version),
        changed_(&core->lane()) {}
  ~Conductor() { core_->Stop(reports_); }
  Conductor(const Conductor&) = delete;
  Conductor& operator=(const Conductor&) = delete;

  // As Conduct; none if it is not the elected one any more.
  Co<absl::StatusOr<std::optional<std::string>>> Run();

 private:
  static Co<void> FollowReports(Conductor& self, std::int64_t since);

  // What to do now with the roll-out; none: wait.
  std::optional<Txn> Decide(const Reading& reading, Stage stage);
  Txn Abandon(const Reading& reading, Stage stage, std::string reason) const;
  void Tell(const ConfigStage& stage);
  // How it has ended, by the log.
  Co<absl::StatusOr<std::string>> Outcome() const;

  Core* const core_;
  const std::string name_;
  const std::shared_ptr<Holding> holding_;
  const std::shared_ptr<ConfigStore::Progress> progress_;
  const std::int64_t version_;
  Tally tally_;
  bool knows_reports_ = false;
  core::Signal changed_;
  std::uint64_t reports_ = 0;
  int percent_ = -1;  // of the step that has begun at...
  Instant begun_;
};

// From the beginning of the roll-out on, so that every conductor counts the same.
Co<void> Conductor::FollowReports(Conductor& self, std::int64_t since) {
  Core& core = *self.core_;
  const Keys keys = Keys::Prefix(ReportsPrefix(self.name_));
  if (SEEDED_BUG(kConductorForgets)) since = 0;
  while (true) {
    Co<absl::StatusOr<Listing>> list = List(core, keys, {.revision = since}, core::kRepeatedCall);
    const absl::StatusOr<Listing> present = co_await list;
    if (!present.ok()) {
      // Compacted: what is there must do.
      if (absl::IsOutOfRange(present.status())) since = 0;
      co_await core.Sleep(core::kReadAgain);
      continue;
    }
    Changes known;
    for (const KeyValue& pair : present->pairs)
      known.events.push_back({.pair = pair, .previous = {}});
    self.tally_.Apply(known);
    core::Watch watch(&core, keys, {.from = (since == 0 ? present->revision : since) + 1});
    while (true) {
      self.knows_reports_ = true;
      self.changed_.Set();
      absl::StatusOr<Changes> changes = co_await watch.Next();
      if (!changes.ok()) break;
      self.tally_.Apply(*changes);
    }
    since = 0;
  }
}

Txn Conductor::Abandon(const Reading& reading, Stage stage, std::string reason) const {
  Txn txn;
  AddConditions(reading, version_, txn);
  AddAbandonment(reading, Abandoned(reading, stage, std::move(reason)), txn);
  return txn;
}

std::optional<Txn> Conductor::Decide(const Reading& reading, Stage stage) {
  if (!StageUnderWay(reading).has_value()) {
    return Abandon(reading, std::move(stage), "the document was changed meanwhile");
  }
  if (!knows_reports_) return std::nullopt;
  if (std::string trouble = tally_.Trouble(stage.fail_percent); !trouble.empty()) {
    return Abandon(reading, std::move(stage), std::move(trouble));
  }
  const Instant now = core_->lane().Now();
  if (std::exchange(percent_, stage.percent) != stage.percent) begun_ = now;
  const bool baked = stage.percent == 0 || now >= After(begun_, Seconds(stage.bake_s));
  if (!baked || !tally_.AllHaveAnswered(stage)) return std::nullopt;
  Txn txn;
  AddConditions(reading, version_, txn);
  const auto next = std::upper_bound(stage.steps.begin(), stage.steps.end(), stage.percent);
  if (next == stage.steps.end()) {
    AddVersion(reading, StagedEntry(reading, stage), txn);
    absl::StatusOr<Txn> fitted = FitTxn(std::move(txn));
    if (fitted.ok()) return *std::move(fitted);
    return Abandon(reading, std::move(stage), std::string(fitted.status().message()));
  }
  stage.below = NextBelow(name_, stage, *next, tally_.Present());
  stage.percent = *next;
  txn.Then(PutOp(StageKey(name_), ToJson(stage)));
  return txn;
}

void Conductor::Tell(const ConfigStage& stage) {
  if (progress_ == nullptr || !*progress_) return;
  core_->environment().RunCallback(
      [progress = progress_, stage, present = tally_.Present()] { (*progress)(stage, present); });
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

Co<absl::StatusOr<std::optional<std::string>>> Conductor::Run() {
  std::unique_ptr<core::KeyWatch> watch;
  core::Backoff pause;
  CoreBackend backend(core_, core::kRepeatedCall);
  while (true) {
    Co<absl::StatusOr<Reading>> read = ReadAllLayers(backend, name_);
    const absl::StatusOr<Reading> reading = co_await read;
    if (!reading.ok()) {
      if (!holding_->Holds()) co_return std::nullopt;
      co_await core_->Sleep(pause.Next());
      continue;
    }
    pause.Reset();
    absl::StatusOr<Stage> stage = absl::NotFoundError("it has ended");
    if (reading->stage.has_value()) stage = ParseStage(reading->stage->value);
    if (!stage.ok() || stage->version.number != version_) {
      Co<absl::StatusOr<std::string>> end = Outcome();
      absl::StatusOr<std::string> outcome = co_await end;
      if (!outcome.ok()) co_return outcome.status();
      co_return *std::move(outcome);
    }
    if (reports_ == 0)
      reports_ = core_->Start(FollowReports(*this, reading->stage->create_revision));
    if (watch == nullptr || watch->over()) {
      std::vector<Keys> keys{DocumentKey(name_), StageKey(name_),
                             Keys::Prefix(LayersPrefix(name_))};
      watch = std::make_unique<core::KeyWatch>(core_, std::move(keys), reading->revision, &changed_,
                                               core::KeyEvents::kAll);
    }
    Tell(*stage);
    std::optional<Txn> next = Decide(*reading, *stage);
    if (next.has_value()) {
      Co<absl::StatusOr<TxnResult>> commit =
          holding_->Commit(*std::move(next), core::kRepeatedCall);
      const absl::StatusOr<TxnResult> done = co_await commit;
      if (absl::IsFailedPrecondition(done.status())) co_return std::nullopt;
      if (!done.ok()) co_await core_->Sleep(pause.Next());
      continue;
    }
    co_await changed_.Wait(
        std::max(core::kReadAgain, After(begun_, Seconds(stage->bake_s)) - core_->lane().Now()));
  }
}

}  // namespace

Co<absl::StatusOr<std::string>> Conduct(Core& core, std::string name,
                                        std::shared_ptr<ConfigStore::Progress> progress) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<std::optional<KeyValue>>> get =
      Get(core, StageKey(name), {}, core::kRepeatedCall);
  const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
  if (!now.ok()) co_return now.status();
  if (!now->has_value()) {
    co_return absl::FailedPreconditionError("no version of " + name + " is being rolled out");
  }
  const absl::StatusOr<Stage> stage = ParseStage((*now)->value);
  if (!stage.ok()) co_return stage.status();
  const std::int64_t version = stage->version.number;
  while (true) {
    Co<absl::StatusOr<std::shared_ptr<Holding>>> wait =
        core::WaitForTurn(core, {.name = ConductorsName(name)}, {.ttl = kTtl});
    absl::StatusOr<std::shared_ptr<Holding>> holding = co_await wait;
    if (!holding.ok()) co_return holding.status();
    Conductor conductor(&core, name, *std::move(holding), progress, version);
    Co<absl::StatusOr<std::optional<std::string>>> run = conductor.Run();
    absl::StatusOr<std::optional<std::string>> outcome = co_await run;
    if (!outcome.ok()) co_return outcome.status();
    if (outcome->has_value()) co_return **std::move(outcome);
  }
}

}  // namespace conclave::config
