#include "raft/library/snapshot_saver.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include "base/seeded_bug.h"

namespace conclave::raft::library {

namespace {

constexpr int kRetryTimeouts = 3;
// These bound the default log's memory, its replay after a restart, and the time that the main
// event loop takes to compact it. For tiny entries, those costs follow the count and not the bytes.
constexpr uint64_t kAllowanceMax = 1 << 30;
constexpr uint64_t kAllowancePerEntry = 256;

}  // namespace

SnapshotInterval SnapshotInterval::Of(const Options& options) {
  const bool has_entries = options.snapshot_every != 0;
  const bool has_bytes = options.snapshot_every_bytes != 0;
  const bool has_percent = options.snapshot_log_percent != Options::kUnsetPercent;
  return {.entries = has_entries ? options.snapshot_every : 10'000,
          .bytes = has_bytes ? options.snapshot_every_bytes : 64 << 20,
          .log_percent = has_percent ? options.snapshot_log_percent : 0,
          .follows_state = !has_entries && !has_bytes && !has_percent};
}

SnapshotSaver::SnapshotSaver(const Host& host, UserMachine* machine, SnapshotStore* store,
                             std::function<void(const Result&)> finished)
    : host_(host),
      interval_(SnapshotInterval::Of(*host.options)),
      machine_(machine),
      store_(store),
      finished_(std::move(finished)) {
  OnRestored(machine_->snapshot().index());
}

void SnapshotSaver::OnApplied(LogIndex index, size_t bytes) {
  applied_ = index;
  bytes_ += bytes;
  StartIfWanted();
}

void SnapshotSaver::OnRestored(LogIndex index) {
  applied_ = counted_from_ = index;
  bytes_ = unsaved_bytes_ = 0;
  failed_at_.reset();
}

SnapshotSaver::Overrun SnapshotSaver::overrun() const {
  if (!failed_at_ || SEEDED_BUG(kUnsavedLogGrows)) return Overrun::kNone;
  const uint64_t half_step =
      std::max({interval_.bytes, ProportionalBytes(), host_.unsaved_step_bytes_min / 2});
  return std::min(static_cast<Overrun>((unsaved_bytes_ + bytes_) / half_step / 2),
                  Overrun::kFollowerStops);
}

void SnapshotSaver::Tick() {
  if (job_ != nullptr || overrun() == Overrun::kNone) return;
  if (host_.main->Now() - *failed_at_ < kRetryTimeouts * host_.options->election_timeout) return;
  Save(Reply<Result>([](const Result&) {}));
}

uint64_t SnapshotSaver::ProportionalBytes() const {
  return machine_->snapshot().size() * interval_.log_percent / 100;
}

uint64_t SnapshotSaver::DefaultAllowance() const {
  if (!interval_.follows_state || failed_at_) return 0;
  return std::min(machine_->snapshot().size(), kAllowanceMax);
}

void SnapshotSaver::Save(Reply<Result> reply) {
  waiting_.push_back(std::move(reply));
  StartIfWanted();
}

// Each member has a period of its own. Unlike an offset, that survives restarts and a growing
// state.
bool SnapshotSaver::IsDue() const {
  const Addresses& members = machine_->table().members;
  const uint64_t rank =
      std::distance(members.begin(), members.lower_bound(NodeId(host_.options->id)));
  const auto reached = [&](uint64_t amount, uint64_t limit) {
    return amount >= limit - limit / (3 * members.size()) * rank;
  };
  const uint64_t entries = applied_ - counted_from_;
  const uint64_t allowance = DefaultAllowance();
  return (reached(entries, interval_.entries) || reached(bytes_, interval_.bytes)) &&
         (reached(entries, allowance / kAllowancePerEntry) || reached(bytes_, allowance)) &&
         reached(bytes_, ProportionalBytes());
}

void SnapshotSaver::StartIfWanted() {
  if (job_ != nullptr || (waiting_.empty() && !IsDue())) return;
  counted_from_ = applied_;
  // Otherwise a single failure after a long interval would be an overrun.
  unsaved_bytes_ += bytes_ - std::min(bytes_, DefaultAllowance());
  bytes_ = 0;
  job_ = std::make_unique<Job>();
  job_->replies.swap(waiting_);
  RunStep(0);
}

// Each step returns to the main event loop, so no further step begins once that has stopped.
void SnapshotSaver::RunStep(size_t step) {
  const std::pair<Executor*, void (SnapshotSaver::*)()> steps[] = {
      {host_.save, &SnapshotSaver::CreateFile},
      {host_.apply, &SnapshotSaver::CaptureState},
      {host_.save, &SnapshotSaver::WriteFile},
      {host_.background, &SnapshotSaver::Commit}};
  if (step == std::size(steps)) return Finish();
  steps[step].first->Post([this, step, work = steps[step].second] {
    if (cancelled_) return;
    (this->*work)();
    host_.main->Post([this, step] { RunStep(step + 1); });
  });
}

// This may wait for a file descriptor, which the apply executor must not.
void SnapshotSaver::CreateFile() {
  job_->file = store_->BeginSave();
  job_->written = job_->file.status();
}

void SnapshotSaver::CaptureState() {
  if (!job_->file.ok()) return;
  job_->header = machine_->applied();
  job_->view = ViewOf(machine_->user());
  if (job_->view) return;
  const auto save = [this](std::ostream& out) { return machine_->user().Save(out); };
  job_->written = SnapshotFile::Write(**job_->file, job_->header, save, cancelled_);
}

void SnapshotSaver::WriteFile() {
  if (const StateWriter view = std::exchange(job_->view, nullptr)) {
    job_->written = SnapshotFile::Write(**job_->file, job_->header, view, cancelled_);
  }
  job_->file = std::unique_ptr<File>();
  job_->saved = store_->FinishSave(job_->written);
}

void SnapshotSaver::Commit() { job_->saved = store_->Commit(job_->saved); }

void SnapshotSaver::Finish() {
  const std::unique_ptr<Job> job = std::move(job_);
  failed_at_ = host_.main->Now();
  if (job->saved.ok()) {
    machine_->SetSnapshot(*job->saved);
    unsaved_bytes_ = 0;
    failed_at_.reset();
  }
  const Result result =
      job->saved.ok() ? Result((*job->saved)->index().value()) : job->saved.status();
  finished_(result);
  for (Reply<Result>& reply : job->replies) reply(result);
  StartIfWanted();
}

}  // namespace conclave::raft::library
