#include "client/ctl/render/refresher.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

// The reader of the configuration has the same pauses.
constexpr std::chrono::milliseconds kRefreshRetryFirst{500};
constexpr std::chrono::milliseconds kRefreshRetryMax{30'000};
constexpr std::chrono::milliseconds kDeletionPoll{1000};

Debounce::Time SteadyNow() { return std::chrono::steady_clock::now(); }

}  // namespace

Refresher::Refresher(const Client& client, const RenderPlan& plan, FileWriter& writer,
                     const Signals& signals)
    : client_(client),
      plan_(plan),
      writer_(writer),
      signals_(signals),
      debounce_(plan.debounce, plan.debounce_max),
      retry_pause_(kRefreshRetryFirst),
      has_sources_(plan.sources.empty()),
      is_stale_(!has_sources_) {
  if (is_stale_) due_ = SteadyNow();
}

void Refresher::RetryLater() {
  due_ = SteadyNow() + retry_pause_;
  retry_pause_ = std::min(2 * retry_pause_, kRefreshRetryMax);
}

void Refresher::TakeEvents() {
  const SourceWatch::Events events = watch_->Take();
  if (events.connection && is_unreachable_ == events.connection->ok()) {
    is_unreachable_ = !is_unreachable_;
    PrintNotice(is_unreachable_ ? "Warning: cannot follow the sources, so their last values stay "
                                  "in use: " +
                                      Tool::TextOf(*events.connection)
                                : "following the sources again");
    if (!is_unreachable_ && is_stale_) due_ = SteadyNow();
  }
  is_stale_ = is_stale_ || events.changed || events.ended;
  if (events.changed) due_ = has_sources_ ? debounce_.OnChange(SteadyNow()) : SteadyNow();
  if (!events.ended) return;
  // The next read names the cause, and starts a new watch.
  watch_.reset();
  if (!due_) RetryLater();
}

absl::StatusOr<SourceValues> Refresher::Read() {
  if (!watch_) watch_.emplace(client_, plan_.sources);
  absl::StatusOr<SourceValues> values = watch_->Read(signals_);
  if (IsMistakeAtStart(values.status()) && !has_sources_) {
    throw Failure(kError, std::string(values.status().message()));
  }
  has_sources_ = has_sources_ || values.ok();
  is_stale_ = !values.ok();
  return values;
}

void Refresher::Update() {
  debounce_.Reset();
  std::vector<std::string> errors;
  const auto add = [&errors](const absl::Status& status, const std::string& start) {
    if (!status.ok()) errors.push_back(start + std::string(status.message()));
  };
  std::optional<SourceValues> sources;
  if (is_stale_) {
    absl::StatusOr<SourceValues> read = Read();
    add(read.status(), "");
    if (read.ok()) sources = *std::move(read);
  }
  // A deleted file and a pending reload do not wait for the sources.
  const absl::Status written = writer_.Refresh(std::move(sources));
  sources_rejected_ = !written.ok() && writer_.RejectsSources();
  add(written, sources_rejected_ ? "keeping the old files, because the latest sources fail: "
                                 : "keeping the old files: ");
  add(writer_.Reload(""), "");
  if (IsInterrupted(signals_)) return;
  const std::string joined = absl::StrJoin(errors, "\n");
  if (std::exchange(errors_, joined) != joined) {
    for (const std::string& error : errors) WriteError(VisibleLines("Warning: " + error + "\n"));
  }
  if (!errors.empty()) return RetryLater();
  due_.reset();
  retry_pause_ = kRefreshRetryFirst;
}

std::chrono::milliseconds Refresher::Step() {
  if (watch_) TakeEvents();
  if (signals_.TakeReload()) {
    PrintNotice("rendering again after SIGHUP");
    writer_.ReadTemplates();
    due_ = SteadyNow();
  }
  // A new version may have repaired the error.
  if (sources_rejected_ && !writer_.RejectsSources()) due_ = SteadyNow();
  if (!due_ && writer_.IsOneDeleted()) {
    Warn("a rendered file was deleted; writing it again");
    due_ = SteadyNow();
  }
  if (due_ && *due_ <= SteadyNow()) Update();
  if (!due_) return kDeletionPoll;
  return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(*due_ - SteadyNow()),
                    std::chrono::milliseconds(0), kDeletionPoll);
}

}  // namespace conclave::ctl
