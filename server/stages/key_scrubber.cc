#include "server/stages/key_scrubber.h"

#include <memory>
#include <utility>

namespace conclave::server {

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

void KeyScrubber::Step() {
  timer_ = 0;
  const auto check = std::make_shared<kv::KeyCheck>(check_);
  const auto result = std::make_shared<kv::KeyCheck::Result>();
  auto read = [check, result, view = storage_->store->ViewAll()] {
    *result = check->Step(view, ScrubPace::kStepBytes);
  };
  background_.Run(std::move(read), [this, check, result] {
    if (!result->compacted.empty()) {
      if (!storage_->engine->HasRoom()) return Schedule(pace_.AfterStep());  // repeats the step
      storage_->engine->Write(result->compacted);
    }
    check_ = *check;
    on_step_(*result);
    if (!result->contradiction.empty()) return;
    // Until then the member may serve a deleted key, and its state hash does not count.
    totals_checked_ |= result->totals_checked;
    if (!totals_checked_) return Schedule(ScrubPace::kFastPause);
    Schedule(result->pass_ended ? pace_.AfterPass(pause_) : pace_.AfterStep());
  });
}

}  // namespace conclave::server
