#include "client/ctl/commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "client/ctl/go_text.h"
#include "client/ctl/member_calls.h"
#include "client/ctl/raise_revision.h"
#include "client/ctl/roster/removal_plan.h"
#include "client/ctl/terminal_text.h"
#include "client/proto/member_status.pb.h"
#include "client/proto/roster.pb.h"

namespace conclave::ctl {
namespace {

// A member, or a node that waits to become one.
struct RosterRow {
  std::string name;
  std::string id;  // empty for a node that waits
  std::string role;
  std::vector<std::string> peer_urls;
  bool up = true;
  bool leader = false;
  std::string reason = {};  // why it is down or waits
};

std::string RosterRoleOf(const wire::Member& member, const wire::RosterResponse& roster) {
  if (std::ranges::count(roster.voters(), member.id()) != 0) return "voter";
  if (std::ranges::count(roster.replicas(), member.id()) != 0) return "replica";
  return member.islearner() ? "learner" : "joining";
}

std::vector<RosterRow> RosterRows(const wire::RosterResponse& roster,
                                  const wire::MembersStatusResponse& statuses) {
  std::vector<RosterRow> rows;
  for (const wire::MemberStatus& each : statuses.members()) {
    const wire::Member& member = each.member();
    rows.push_back({.name = member.name(),
                    .id = fmt::format("{:x}", member.id()),
                    .role = RosterRoleOf(member, roster),
                    .peer_urls = {member.peerurls().begin(), member.peerurls().end()},
                    .up = each.has_status(),
                    .leader = each.status().leader() == member.id(),
                    .reason = each.error()});
    for (const std::string& error : each.status().errors()) {
      if (error.find("disk is full") == std::string::npos) continue;
      rows.back().up = false;
      rows.back().reason = "its disk is full";
    }
  }
  for (const wire::WaitingNode& node : roster.waiting()) {
    // The roster lists a node for a moment after its admission. A node at the URL of a member that
    // has started and is down has lost its data, and really waits.
    const auto is_admitted = [&node](const wire::MemberStatus& each) {
      return (each.has_status() || each.member().name().empty()) &&
             std::ranges::is_permutation(each.member().peerurls(), node.peer_urls());
    };
    if (!node.blocked() && std::ranges::any_of(statuses.members(), is_admitted)) continue;
    const char* const unblocked = node.spare() ? "spare" : "waiting";
    rows.push_back({.name = node.name(),
                    .id = "",
                    .role = node.blocked() ? "blocked" : unblocked,
                    .peer_urls = {node.peer_urls().begin(), node.peer_urls().end()},
                    .reason = node.reason()});
  }
  std::ranges::stable_sort(rows, NaturalLess, &RosterRow::name);
  return rows;
}

std::string RosterJson(const wire::RosterResponse& roster, const std::vector<RosterRow>& rows) {
  using Json = nlohmann::ordered_json;
  Json all{{"cluster_id", fmt::format("{:x}", roster.header().cluster_id())},
           {"size", roster.size() == 0 ? Json() : Json(roster.size())},
           {"formed", roster.size() == 0 ? Json() : Json(roster.formed())},
           {"nodes", Json::array()}};
  for (const RosterRow& row : rows) {
    all["nodes"].push_back(Json{{"name", row.name},
                                {"id", row.id.empty() ? Json() : Json(row.id)},
                                {"role", row.role},
                                {"peer_urls", row.peer_urls},
                                {"up", row.up},
                                {"leader", row.leader},
                                {"reason", row.reason}});
  }
  return all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string RosterTable(const std::vector<RosterRow>& rows) {
  Rows cells{{"NAME", "ID", "ROLE", "PEER URL", "STATE"}};
  for (const RosterRow& row : rows) {
    std::string state = row.leader ? "leader" : "up";
    if (!row.up) state = "down: " + row.reason;
    if (row.role == "waiting" || row.role == "blocked") state = row.reason;
    cells.push_back({Visible(row.name), row.id, row.role,
                     Visible(fmt::format("{}", fmt::join(row.peer_urls, ","))), Visible(state)});
  }
  std::vector<std::size_t> widths(cells[0].size());
  for (const std::vector<std::string>& line : cells) {
    for (std::size_t i = 0; i < line.size(); ++i) widths[i] = std::max(widths[i], WidthOf(line[i]));
  }
  std::string text;
  for (const std::vector<std::string>& line : cells) {
    for (std::size_t i = 0; i + 1 < line.size(); ++i) text += Fitted(line[i], widths[i] + 2);
    text += line.back() + "\n";
  }
  return text;
}

std::string RosterText(const wire::RosterResponse& roster, const std::vector<RosterRow>& rows) {
  std::string size = "not managed, until all members run with --join";
  if (roster.size() != 0) {
    size = fmt::format("{}\nFormed:   {}", roster.size(), roster.formed() ? "yes" : "no");
  }
  return fmt::format("Cluster:  {:x}\nSize:     {}\nVoters:   {}\n\n{}",
                     roster.header().cluster_id(), size, roster.voters_size(), RosterTable(rows));
}

// Waits only briefly, because --endpoints often includes spares and stopped members.
void WarnOfOtherClusters(Tool& tool, std::uint64_t shown) {
  const std::vector<std::string> endpoints = EndpointsOf(tool.options());
  if (endpoints.size() < 2) return;
  std::map<std::string, std::future<absl::StatusOr<wire::StatusResponse>>> calls;
  for (const std::string& endpoint : endpoints) {
    const Client client = tool.ClientOf(endpoint).WithTimeout(std::chrono::seconds(1));
    calls[endpoint] = std::async(std::launch::async, [client] {
      return LocalCall<wire::StatusResponse>(client, "Maintenance/Status");
    });
  }
  for (auto& [endpoint, call] : calls) {
    const absl::StatusOr<wire::StatusResponse> status = call.get();
    if (!status.ok() || status->header().cluster_id() == shown) continue;
    Warn(fmt::format(
        "{} belongs to another cluster, {:x}; name the members of one cluster only in --endpoints",
        endpoint, status->header().cluster_id()));
  }
}

class RosterStatusCommand : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) throw Failure(kBadArguments, "cluster status accepts no arguments");
    const std::string& format = tool.options().format;
    if (format != "json" && format != "simple" && format != "table") {
      throw Failure(kBadFeature,
                    "cluster status does not support the output format " + Quoted(format),
                    "Use simple, table or json.");
    }
    const auto roster = LocalCall<wire::RosterResponse>(tool.client(), "/conclavepb.Roster/Get");
    if (!roster.ok()) tool.Fail(roster.status());
    const auto statuses =
        LocalCall<wire::MembersStatusResponse>(tool.client(), "/conclavepb.Members/Status");
    if (!statuses.ok()) tool.Fail(statuses.status());
    const std::vector<RosterRow> rows = RosterRows(*roster, *statuses);
    if (format == "json") {
      PrintJsonText(RosterJson(*roster, rows));
    } else {
      Print(RosterText(*roster, rows));
    }
    WarnOfOtherClusters(tool, roster->header().cluster_id());
    return kDone;
  }
};

}  // namespace

std::vector<CommandEntry> RosterCommands() {
  return {{"cluster status", "", "Lists voters, replicas, spares and waiting nodes",
           Make<RosterStatusCommand>},
          {"cluster resize", "<size>", "Changes the number of voters", MakeResizeCommand},
          {"cluster raise-revision", "<revision>", "Raises the revision, and so the fencing tokens",
           MakeRaiseRevisionCommand}};
}

}  // namespace conclave::ctl
