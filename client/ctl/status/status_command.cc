#include "client/ctl/commands.h"

#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "client/ctl/doctor/observe.h"
#include "client/ctl/go_text.h"
#include "client/ctl/status/summary.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl {
namespace {

constexpr int kDegradedExitStatus = 7;
constexpr int kUnavailableExitStatus = 8;
// The lowest revision after --bootstrap-from or --recover, which is kv::kRestoreRevisionStep.
constexpr std::int64_t kRestoredRevisionMin = 1'000'000'000;

class ClusterStatusCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--require-restored", require_restored_,
                 "fail unless the cluster's data comes from a restore");
  }

  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) throw Failure(kBadArguments, "status accepts no arguments");
    const std::string& format = tool.options().format;
    if (format != "json" && format != "simple" && format != "table") {
      throw Failure(kBadFeature, "status does not support the output format " + Quoted(format),
                    "Use simple, table or json.");
    }
    Members members(tool, tool.client().timeout());
    const doctor::Observations seen = doctor::Observe(tool, members);
    ClusterSummary summary = Summarize(seen);
    if (const MemberSample* const best = doctor::BestMember(seen.members)) {
      summary.authentication =
          doctor::IsAuthenticationEnabled(members.ClientOf(*best), tool.options());
    }
    if (format == "json") {
      PrintJsonText(SummaryJson(summary));
    } else {
      PrintUnescaped(SummaryText(summary));
    }
    if (summary.health == ClusterHealth::kUnknown) return kBadConnection;
    // Without a quorum, the members that respond may not have fetched the restored data yet.
    if (require_restored_ && summary.health != ClusterHealth::kUnavailable &&
        summary.view.revision < kRestoredRevisionMin) {
      throw Failure(kError,
                    fmt::format("the cluster was not restored: its revision is {}, and a restore "
                                "continues at {} or above",
                                summary.view.revision, kRestoredRevisionMin),
                    "If it has started empty, stop all nodes, move their data aside, and start "
                    "the bootstrap member with --bootstrap-from.");
    }
    if (summary.health == ClusterHealth::kHealthy) return kDone;
    return summary.health == ClusterHealth::kDegraded ? kDegradedExitStatus
                                                      : kUnavailableExitStatus;
  }

 private:
  bool require_restored_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeStatusCommand() { return std::make_unique<ClusterStatusCommand>(); }

}  // namespace conclave::ctl
