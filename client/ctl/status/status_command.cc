#include "client/ctl/status/status_command.h"

#include <string>

#include "client/ctl/doctor/observe.h"
#include "client/ctl/go_text.h"
#include "client/ctl/status/summary.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl {
namespace {

constexpr int kDegradedExitStatus = 7;
constexpr int kUnavailableExitStatus = 8;

class ClusterStatusCommand : public Command {
 public:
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
    if (summary.health == ClusterHealth::kHealthy) return kDone;
    if (summary.health == ClusterHealth::kUnknown) return kBadConnection;
    return summary.health == ClusterHealth::kDegraded ? kDegradedExitStatus
                                                      : kUnavailableExitStatus;
  }
};

}  // namespace

std::unique_ptr<Command> MakeStatusCommand() { return std::make_unique<ClusterStatusCommand>(); }

}  // namespace conclave::ctl
