// The two output formats of `conclavectl status`.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "client/ctl/go_text.h"
#include "client/ctl/roster/removal_plan.h"
#include "client/ctl/status/summary.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

bool HasCommit(const MemberSample& sample) {
  return sample.counts && !sample.counts->commit.empty();
}

std::string HealthName(ClusterHealth health) {
  constexpr const char* kNames[] = {"healthy", "degraded", "unavailable", "unknown"};
  return kNames[static_cast<int>(health)];
}

Colour HealthColour(ClusterHealth health) {
  if (health == ClusterHealth::kHealthy) return Colour::kGreen;
  return health == ClusterHealth::kDegraded ? Colour::kYellow : Colour::kRed;
}

std::string SummaryRole(const MemberView& member) {
  if (member.sample.status) return member.role;
  return member.sample.endpoint.empty() ? "unstarted" : "unreachable";
}

std::string UsageText(const StoreUsage& usage) {
  if (!usage.quota) return SizeText(usage.bytes);
  return fmt::format("{} of {} ({:.0f}%)", SizeText(usage.bytes), SizeText(*usage.quota),
                     100 * static_cast<double>(usage.bytes) / static_cast<double>(*usage.quota));
}

std::string MemberTable(const ClusterSummary& summary) {
  std::vector<std::vector<std::string>> rows{
      {"MEMBER", "ROLE", "ADDRESS", "VERSION", "LAG", "STORE"}};
  std::vector<MemberView> members = summary.view.members;  // JSON keeps the order of the list
  std::ranges::stable_sort(members, NaturalLess,
                           [](const MemberView& member) { return DisplayName(member.sample); });
  for (const MemberView& member : members) {
    const MemberSample& sample = member.sample;
    const bool catches_up =
        !sample.status && doctor::FindCatchUp(summary.catch_ups, sample.id) != nullptr;
    const std::string role = (sample.is_replica && !sample.status ? "replica, " : "") +
                             (catches_up ? "catching up" : SummaryRole(member));
    rows.push_back({Visible(DisplayName(sample)), role, Visible(sample.endpoint)});
    if (!sample.status) continue;
    std::string version = ServerVersionOf(sample);
    if (HasCommit(sample)) version += fmt::format(" ({})", sample.counts->commit);
    rows.back().push_back(Visible(version));
    rows.back().push_back(std::to_string(member.lag));
    rows.back().push_back(UsageText(StoreUsageOf(sample)));
  }
  std::vector<std::size_t> widths(rows[0].size());
  for (const std::vector<std::string>& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], WidthOf(row[i]));
  }
  std::string text;
  for (const std::vector<std::string>& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) line += Fitted(row[i], widths[i] + 2);
    line.erase(line.find_last_not_of(' ') + 1);
    text += (text.empty() ? Coloured(STDOUT_FILENO, Colour::kBold, line) : line) + "\n";
  }
  return text;
}

// Prints advice once for a run of problems that share it.
std::string ProblemList(const std::vector<ClusterProblem>& problems) {
  std::string text;
  for (std::size_t i = 0; i < problems.size(); ++i) {
    text += Coloured(STDOUT_FILENO, HealthColour(problems[i].health), "! ") +
            Visible(problems[i].text) + "\n";
    const bool repeats = i + 1 < problems.size() && problems[i + 1].advice == problems[i].advice;
    if (!repeats && !problems[i].advice.empty()) text += "  " + Visible(problems[i].advice) + "\n";
  }
  return text;
}

// Returns null if the member does not catch up.
nlohmann::ordered_json CatchUpJson(const ClusterSummary& summary, std::uint64_t member) {
  using Json = nlohmann::ordered_json;
  const wire::CatchUpProgress* const found = doctor::FindCatchUp(summary.catch_ups, member);
  if (found == nullptr) return nullptr;
  const auto known = [](std::uint64_t number) { return number == 0 ? Json() : Json(number); };
  const bool is_measured = found->total() > 0;
  return {{"kind", absl::AsciiStrToLower(wire::CatchUpProgress::Kind_Name(found->kind()))},
          {"percent", is_measured ? Json(found->percent()) : Json()},
          {"done", is_measured ? Json(found->done()) : Json()},
          {"total", known(found->total())},
          {"per_second", known(found->per_second())},
          {"seconds_left", known(found->seconds_left())}};
}

}  // namespace

std::string SummaryText(const ClusterSummary& summary) {
  const ClusterView& view = summary.view;
  std::string text = fmt::format(
      "Health:          {}\n",
      Coloured(STDOUT_FILENO, HealthColour(summary.health), HealthName(summary.health)));
  if (summary.health != ClusterHealth::kUnknown) {
    std::vector<std::string> alarms;
    alarms.reserve(summary.alarms.size());
    for (const ClusterAlarm& alarm : summary.alarms) {
      alarms.push_back(Visible(alarm.type + (alarm.member.empty() ? "" : " on " + alarm.member)));
    }
    if (alarms.empty()) alarms.emplace_back("none");
    const char* const authentication = !summary.authentication   ? "unknown"
                                       : *summary.authentication ? "enabled"
                                                                 : "disabled";
    text += fmt::format(
        "Leader:          {} (term {})\nRevision:        {}\nAlarms:          {}\n"
        "Authentication:  {}\n\n{}",
        view.leader.empty() ? std::string("none") : Visible(view.leader), view.term, view.revision,
        fmt::join(alarms, ", "), authentication, MemberTable(summary));
  }
  if (!summary.problems.empty()) text += "\n" + ProblemList(summary.problems);
  if (!summary.notices.empty()) text += "\nNotices:\n" + ProblemList(summary.notices);
  return text;
}

std::string SummaryJson(const ClusterSummary& summary) {
  using Json = nlohmann::ordered_json;
  const ClusterView& view = summary.view;
  const bool known = summary.health != ClusterHealth::kUnknown;
  Json all{{"health", HealthName(summary.health)},
           {"leader", view.leader.empty() ? Json() : Json(view.leader)},
           {"term", known ? Json(view.term) : Json()},
           {"revision", known ? Json(view.revision) : Json()},
           {"authentication", summary.authentication ? Json(*summary.authentication) : Json()},
           {"alarms", Json::array()},
           {"members", Json::array()},
           {"problems", Json::array()},
           {"notices", Json::array()}};
  for (const ClusterAlarm& alarm : summary.alarms) {
    all["alarms"].push_back(Json{{"type", alarm.type}, {"member", alarm.member}});
  }
  for (const MemberView& member : view.members) {
    const MemberSample& sample = member.sample;
    Json row{{"id", sample.id == 0 ? Json() : Json(fmt::format("{:x}", sample.id))},
             {"name", sample.name},
             {"endpoint", sample.endpoint},
             {"role", SummaryRole(member)}};
    if (sample.status) {
      const StoreUsage usage = StoreUsageOf(sample);
      row["version"] = ServerVersionOf(sample);
      row["commit"] = HasCommit(sample) ? Json(sample.counts->commit) : Json();
      row["lag"] = member.lag;
      row["store_bytes"] = usage.bytes;
      row["quota_bytes"] = usage.quota ? Json(*usage.quota) : Json();
    } else {
      row["error"] = sample.error;
      row["replica"] = sample.is_replica;
    }
    row["catch_up"] = CatchUpJson(summary, sample.id);
    all["members"].push_back(std::move(row));
  }
  for (const ClusterProblem& problem : summary.problems) {
    all["problems"].push_back(Json{{"text", problem.text}, {"advice", problem.advice}});
  }
  for (const ClusterProblem& notice : summary.notices) {
    all["notices"].push_back(Json{{"text", notice.text}, {"advice", notice.advice}});
  }
  return all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace conclave::ctl
