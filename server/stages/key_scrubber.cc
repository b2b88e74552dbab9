#include "server/stages/key_scrubber.h"

#include <memory>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {
namespace {

// Between the attempts of a step that has to wait. Waiting is no work, so it does not lengthen the
// pause after the pass.
constexpr Duration kRetryPause = Milliseconds(100);

}  // namespace

KeyScrubber::KeyScrubber(const Executors& executors, MemberStorage* storage, Duration pause,
                         OnStep on_step)
    : main_(executors.main),
      storage_(storage),
      pause_(pause),
      on_step_(std::move(on_step)),
      background_(main_, {executors.background}, &storage->engine) {
  Schedule(ScrubPace::kFastPause);
}

KeyScrubber::~KeyScrubber() {
  if (timer_ != 0) main_->CancelTimer(timer_);
}

void KeyScrubber::Schedule(Duration pause) {
  timer_ = main_->RunAt(main_->Now() + pause, [this] { Step(); });
}

void KeyScrubber::Restart() {
  restarts_ = true;
  if (timer_ == 0) return;
  main_->CancelTimer(timer_);
  Schedule(ScrubPace::kFastPause);
}

void KeyScrubber::Step() {
  timer_ = 0;
  if (std::exchange(restarts_, false)) {
    check_.Restart();
    totals_checked_ = false;
  }
  const auto check = std::make_shared<kv::KeyCheck>(check_);
  const auto result = std::make_shared<kv::KeyCheck::Result>();
  auto read = [check, result, view = storage_->store->ViewAll()] {
    *result = check->Step(view, ScrubPace::kStepBytes);
  };
  background_.Run(std::move(read), [this, check, result] {
    if (!result->compacted.empty()) {
      if (!storage_->engine->HasRoom()) return Schedule(kRetryPause);  // repeats the step
      storage_->engine->Write(result->compacted);
    }
    check_ = *check;
    on_step_(*result);
    if (result->contradiction.empty()) ScheduleAfter(*result);
  });
}

void KeyScrubber::ScheduleAfter(const kv::KeyCheck::Result& result) {
  // Until then the member may serve a deleted key, and its state hash does not count.
  totals_checked_ |= result.totals_checked;
  const bool waits = result.awaits_removal && !SEEDED_BUG(kKeyCheckHeldByCompaction);
  waited_ = waits ? waited_ + kRetryPause : Duration::zero();
  if (!totals_checked_ || restarts_) return Schedule(ScrubPace::kFastPause);
  if (!waits) return Schedule(result.pass_ended ? pace_.AfterPass(pause_) : pace_.AfterStep());
  if (waited_ < pause_) return Schedule(kRetryPause);
  // Compactions may follow each other without a gap, and only the last check needs one.
  SIM_REACHED("stages.repair.key_pass_abandoned");
  check_.Restart();
  Schedule(pace_.AfterPass(pause_));
}

}  // namespace conclave::server
