#include "client/ctl/migrate/revision_lead.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/ctl/tool.h"
#include "kvstore/proto/raise_marker.h"

namespace conclave::ctl {
namespace {

// Half of it covers the revisions that the source issues unseen, before and after the cutover.
constexpr std::int64_t kRevisionLead = 10'000'000;
// An attempt can block the copy for a whole timeout, so the pause between attempts doubles.
constexpr std::chrono::seconds kRaisePauseMax(300);

}  // namespace

void RevisionLead::Keep(std::int64_t source_revision, bool last_chance) {
  if (!enabled_ || reached_ - source_revision >= kRevisionLead / 2) return;
  if (last_chance || std::chrono::steady_clock::now() >= next_attempt_) {
    // The source's tokens exist already, even if they are ahead of the revision clock.
    const absl::StatusOr<RevisionRaise> raise =
        RaiseRevisionOf(destination_, source_revision + kRevisionLead, /*force=*/true);
    error_ = raise.status();
    if (raise.ok()) {
      reached_ = raise->to;
      if (raise->to > raise->from) raised_ = {raised_ ? raised_->from : raise->from, raise->to};
      return;
    }
    next_attempt_ = std::chrono::steady_clock::now() + pause_;
    pause_ = std::min(2 * pause_, kRaisePauseMax);
  }
  lapsed_ = lapsed_ || reached_ <= source_revision;
  if (std::exchange(warned_, true)) return;
  Warn(fmt::format(
      "cannot raise the destination's revision, so fencing tokens may fall: {}",
      absl::IsUnimplemented(error_) ? std::string(error_.message()) : Tool::TextOf(error_)));
}

void RevisionLead::PrintResult(std::int64_t source_revision,
                               std::int64_t destination_revision) const {
  const std::int64_t reached = std::max(reached_, destination_revision);
  if (reached < source_revision && source_revision + kRevisionLead > kv::kRaisedRevisionMax) {
    Warn(fmt::format(
        "fencing tokens will fall, because no raise can reach the source's revision {}; migrate by "
        "snapshot, or reset the tokens that protected systems have stored",
        source_revision));
    return;
  }
  if (reached < source_revision) {
    Warn(fmt::format(
        "fencing tokens will fall, because the destination has revision {} and the source {}; "
        "before clients take locks or lead, {} run `conclavectl cluster raise-revision {} "
        "--force`, or "
        "reset the tokens that protected systems have stored",
        reached, source_revision,
        enabled_ ? "remove the cause of the earlier warning and" : "either",
        source_revision + kRevisionLead));
    return;
  }
  if (raised_) {
    Print(fmt::format(
        "Raised the destination's revision from {} to {}, so new fencing tokens exceed those of "
        "the source, which is at revision {}.\n",
        raised_->from, raised_->to, source_revision));
  } else {
    Print(fmt::format(
        "The destination is already at revision {}, so new fencing tokens exceed those of the "
        "source, which is at revision {}.\n",
        reached, source_revision));
  }
  if (lapsed_) {
    Print(
        "Locks that were copied before the raise may have lower tokens, so restart their "
        "clients.\n");
  }
}

}  // namespace conclave::ctl
