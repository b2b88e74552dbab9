// The reports that a Reader writes to the store for `config status` and for rollouts, and the
// faults that it passes to its service. Lane only, unless reader_state.h says otherwise.
#include <fmt/format.h>

#include <utility>

#include "client/config/reader_state.h"
#include "client/documents/keys.h"

namespace conclave::config {

void Reader::State::Report(std::int64_t version, std::string_view what, std::string reason,
                           bool unhealthy_before) {
  if (presence == Presence::kObserver) return;
  // Without a consumer, the answer shows that the process is alive.
  const auto checked = consumer != nullptr && requested_check ? passed_check : requested_check;
  last_report = InstanceReport{{.version = version,
                                .state = std::string(what),
                                .reason = std::move(reason),
                                .labels = instance.labels}};
  last_report->layers = request.layers;
  last_report->checked = checked;
  last_report->unhealthy_before = unhealthy_before;
  SendReport(/*may_wait=*/from_events && what == "applied");
}

void Reader::State::SendReport(bool may_wait) {
  if (!last_report.has_value()) return;
  last_report->shared_name = name_shared;
  last_report->health_check = HasHealthCheck();
  // A user who may no longer read the configuration may still be able to write the report.
  const std::string denial(absl::IsPermissionDenied(read_error) ? read_error.message() : "");
  {
    const std::lock_guard lock(mutex);
    last_report->trouble = JoinTroubles({denial, file_trouble});
  }
  reporter->Report(ToJson(*last_report), may_wait);
}

std::string JoinTroubles(std::initializer_list<std::string> parts) {
  std::string joined;
  for (const std::string& part : parts) {
    if (!part.empty()) joined += (joined.empty() ? "" : "; ") + part;
  }
  return joined;
}

std::string Reader::State::Faults() const {
  std::string denied;
  if (report_denied) {
    denied = fmt::format(
        "no permission to write under {}, so this instance is missing from status and rollouts",
        ReportsPrefix(request.name, request.instance));
  }
  std::string shared;
  if (name_shared) {
    shared = fmt::format(
        "another host also reads {} as the instance {}, so rollouts count both as one; give "
        "each host its own instance name",
        request.name, request.instance);
  }
  return JoinTroubles({file_trouble, denied, shared});
}

void Reader::State::ShowCondition() {
  if (left) return;
  SendReport();
  {
    const std::lock_guard lock(mutex);
    std::optional<ConfigStaleness> now = freshness.staleness();
    std::string faults = Faults();
    if (now == staleness && faults == trouble) return;
    staleness = std::move(now);
    trouble = std::move(faults);
  }
  if (!is_open) return;
  run_aside([state = shared_from_this()] { static_cast<void>(state->Step(&State::Announce)); });
}

std::unique_ptr<Reporter> Reader::State::MakeReporter(std::string host) {
  return std::make_unique<Reporter>(
      &core, ReportsPrefix(request.name, request.instance),
      ReportOrigin{.instance = request.instance, .host = std::move(host)},
      [this](const absl::Status& sent) {
        {
          const std::lock_guard lock(mutex);
          report_denied = absl::IsPermissionDenied(sent);
        }
        ShowCondition();
      },
      [this](bool shared) { SetNameShared(shared); });
}

void Reader::State::SetNameShared(bool shared) {
  if (left || name_shared == shared) return;
  {
    const std::lock_guard lock(mutex);
    name_shared = shared;
  }
  ShowCondition();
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
  const std::string overwritten = consumer->facts().overwritten;
  if (!overwritten.empty() && health.state() != "failing") {
    // The version is not the cause, so a rollout gets neither evidence nor a failure.
    const bool staged = requested_check.has_value();
    return Report(judged->version, staged ? "trying" : "failing", overwritten,
                  /*unhealthy_before=*/!staged);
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
    state->SendReport();  // the consumer's facts also count while a version is tried
  });
}

}  // namespace conclave::config
