#include "jepsen-style-tests/checker/raise_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "jepsen-style-tests/checker/report_draft.h"

namespace conclave::checker {
namespace {

std::string RaiseText(const RaiseOperation& raise) {
  return fmt::format("raise to {} went from {} to {}: {}", raise.requested, raise.previous,
                     raise.revision, ToString(raise.outcome, raise.called_ns, raise.returned_ns));
}

// A raise needs two revisions, for the put and the delete of its marker.
int64_t RevisionAfterRaise(int64_t previous, int64_t requested) {
  return requested <= previous ? previous : std::max(requested, previous + 2);
}

void CheckRaiseResponse(const RaiseOperation& raise, const EventLog& log, ReportDraft& report) {
  if (raise.revision < raise.requested) report.Fail("raise-fell-short", RaiseText(raise));
  const bool logged = raise.revision == raise.previous
                          ? raise.revision <= log.last_revision()
                          : log.RaisedFrom(raise.revision - 1) == raise.previous;
  if (!logged || raise.revision != RevisionAfterRaise(raise.previous, raise.requested)) {
    report.Fail("wrong-raise", RaiseText(raise));
  }
}

void CheckLaterOperations(const RaiseOperation& raise, const std::vector<RaiseOperation>& raises,
                          const std::vector<KvOperation>& history, ReportDraft& report) {
  const auto follows = [&raise](const auto& other) {
    return other.outcome == Outcome::kOk && other.called_ns > raise.returned_ns;
  };
  for (const KvOperation& other : history) {
    if (follows(other) && !other.serializable() && other.header_revision() < raise.revision) {
      report.Fail("revision-fell", RaiseText(raise) + "\n" + ToString(other));
    }
  }
  for (const RaiseOperation& other : raises) {
    if (follows(other) && other.previous < raise.revision) {
      report.Fail("revision-fell", RaiseText(raise) + "\n" + RaiseText(other));
    }
  }
}

}  // namespace

Report CheckRaises(const std::vector<RaiseOperation>& raises,
                   const std::vector<KvOperation>& history, const EventLog& log) {
  ReportDraft report("raise-rules", "raises");
  for (const RaiseOperation& raise : raises) {
    if (raise.outcome != Outcome::kOk) continue;
    CheckRaiseResponse(raise, log, report);
    CheckLaterOperations(raise, raises, history, report);
  }
  uint64_t logged = 0;
  for (int64_t revision = log.first_revision(); revision <= log.last_revision(); ++revision) {
    const std::optional<int64_t> previous = log.RaisedFrom(revision);
    if (!previous) continue;
    ++logged;
    const auto explains = [&](const RaiseOperation& raise) {
      return raise.outcome != Outcome::kFail && raise.called_ns <= log.applied_ns(revision) &&
             RevisionAfterRaise(*previous, raise.requested) == revision + 1;
    };
    if (std::ranges::any_of(raises, explains)) continue;
    report.Fail("unrequested-raise", fmt::format("from {} to {}", *previous, revision + 1));
  }
  if (logged == 0) report.Invalidate("the revision was never raised");
  return std::move(report).Finish(logged);
}

}  // namespace conclave::checker
