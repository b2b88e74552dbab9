#include "client/ctl/status/status_command.h"

#include <optional>
#include <string>

#include "client/core/outcome.h"
#include "client/core/runtime.h"
#include "client/ctl/go_text.h"
#include "client/ctl/status/summary.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl {
namespace {

constexpr int kDegradedExitStatus = 7;
constexpr int kUnavailableExitStatus = 8;

bool IsAuthRejection(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || core::Says(status, "user name is empty");
}

absl::Status ReadHealthKey(const Client& client, bool serializable) {
  wire::RangeRequest request;
  request.set_key("health");
  request.set_serializable(serializable);
  return Tool::CallOn<wire::RangeResponse>(client, "KV/Range", request).status();
}

// Returns the answering member that is most likely to serve a read, or null if none answers.
const MemberSample* BestMember(const std::vector<MemberSample>& members) {
  const auto rank = [](const MemberSample& member) {
    if (member.status->leader() == 0) return 0;
    if (member.status->islearner()) return 1;
    return member.status->leader() == member.id ? 3 : 2;
  };
  const MemberSample* best = nullptr;
  for (const MemberSample& member : members) {
    if (!member.status) continue;
    // A deposed leader may not have noticed yet, but its term is older.
    if (best == nullptr || std::pair(rank(member), member.status->raftterm()) >
                               std::pair(rank(*best), best->status->raftterm())) {
      best = &member;
    }
  }
  return best;
}

// Returns why the cluster cannot serve a linearizable read, or an empty string if it can.
std::string QuorumError(const Client& client, const MemberSample& member) {
  if (member.status->leader() == 0) return "no member has a leader";
  if (member.status->islearner()) return "";  // it serves no such read, but follows a leader
  const absl::Status read = ReadHealthKey(client, false);
  // The server checks permissions after it has reached a quorum.
  return read.ok() || IsAuthRejection(read) ? "" : Tool::TextOf(read);
}

// AuthStatus is the last resort, because it needs a quorum and etcd 3.4 lacks it.
std::optional<bool> IsAuthenticationEnabled(const Client& client, const GlobalOptions& options) {
  if (!options.user.empty() && options.token.empty()) {
    const auto sign_in = [timeout = client.timeout()](core::Core& core) {
      return core.calls().Connect(timeout);
    };
    const absl::StatusOr<std::string> token = client.runtime()->Run<std::string>(sign_in).Wait();
    return token.ok() ? std::optional<bool>(!token->empty()) : std::nullopt;
  }
  const absl::Status read = ReadHealthKey(client, true);
  if (IsAuthRejection(read)) return true;
  if (read.ok() && options.token.empty() && options.cert_file.empty()) return false;
  const auto status =
      Tool::CallOn<wire::AuthStatusResponse>(client, "Auth/AuthStatus", wire::AuthStatusRequest());
  return status.ok() ? std::optional<bool>(status->enabled()) : std::nullopt;
}

ClusterFacts GatherFacts(Tool& tool) {
  Members members(tool, tool.client().timeout());
  members.Look([] { return false; });
  ClusterFacts facts{.members = members.Refresh(),
                     .endpoints = members.NamedSamples(),
                     .has_member_list = members.has_list()};
  if (const MemberSample* const best = BestMember(facts.members)) {
    const Client& client = members.ClientOf(*best);
    facts.quorum_error = QuorumError(client, *best);
    facts.authentication = IsAuthenticationEnabled(client, tool.options());
  }
  return facts;
}

class ClusterStatusCommand : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) throw Failure(kBadArguments, "status accepts no arguments");
    const std::string& format = tool.options().format;
    if (format != "json" && format != "simple" && format != "table") {
      throw Failure(kBadFeature, "status does not support the output format " + Quoted(format),
                    "Use simple, table or json.");
    }
    const ClusterSummary summary = Summarize(GatherFacts(tool));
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
