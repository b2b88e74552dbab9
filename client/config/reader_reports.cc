// The reports that a Reader writes to the store for `config status` and for rollouts. Lane only,
// unless reader_state.h says otherwise.
#include <utility>

#include "client/config/reader_state.h"
#include "client/documents/keys.h"

namespace conclave::config {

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

}  // namespace conclave::config
