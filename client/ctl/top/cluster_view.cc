#include "client/ctl/top/cluster_view.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_join.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr std::uint64_t kLagNoted = 1000;

std::string NameOf(const MemberSample& member) {
  return Visible(member.name.empty() ? member.endpoint : member.name);
}

// Of a count that grows; none across a restart of the member.
std::optional<double> Rate(double before, double now, double seconds) {
  if (now < before || seconds <= 0) return std::nullopt;
  return (now - before) / seconds;
}

void AddRates(const MemberSample& before, MemberView& view) {
  const MemberSample& now = view.sample;
  if (!before.counts || !now.counts) return;
  const double seconds = std::chrono::duration<double>(now.at - before.at).count();
  view.reads_per_s = Rate(before.counts->reads, now.counts->reads, seconds);
  view.writes_per_s = Rate(before.counts->writes, now.counts->writes, seconds);
  const double syncs = now.counts->syncs - before.counts->syncs;
  if (syncs > 0) {
    view.sync_ms = (now.counts->sync_seconds - before.counts->sync_seconds) / syncs * 1000;
  }
}

std::string RoleOf(const MemberSample& member) {
  if (member.is_replica || (member.counts && member.counts->is_replica != 0)) return "replica";
  const wire::StatusResponse& status = *member.status;
  if (status.islearner()) return "learner";
  const bool leads = status.leader() != 0 && status.leader() == status.header().member_id();
  return leads ? "leader" : "follower";
}

std::string Number(const std::optional<double>& value) {
  if (!value) return "-";
  return fmt::format("{:.{}f}", *value, *value > 0 && *value < 10 ? 1 : 0);
}

std::string Milliseconds(const std::optional<double>& value) {
  return value ? fmt::format("{:.1f} ms", *value) : "-";
}

struct Cell {
  std::string text;
  Colour colour = Colour::kNone;
};

std::vector<Cell> CellsOf(const MemberView& member) {
  const MemberSample& sample = member.sample;
  if (!sample.status) {
    return {{NameOf(sample), Colour::kRed},
            {(sample.is_replica ? "replica, " : "") + member.role, Colour::kRed}};
  }
  const double took_ms = std::chrono::duration<double, std::milli>(sample.took).count();
  const bool leads = member.role == "leader";
  return {{NameOf(sample), leads ? Colour::kGreen : Colour::kNone},
          {member.role, leads ? Colour::kGreen : Colour::kNone},
          {Number(member.reads_per_s)},
          {Number(member.writes_per_s)},
          {Milliseconds(took_ms)},
          {Milliseconds(member.sync_ms)},
          {std::to_string(member.lag), member.lag > kLagNoted ? Colour::kYellow : Colour::kNone},
          {SizeText(static_cast<std::uint64_t>(sample.status->dbsize()))},
          {sample.counts ? fmt::format("{:.0f}", sample.counts->watchers) : "-"}};
}

std::string NoteOf(const MemberSample& sample) {
  if (!sample.status) {
    // The row names the member already.
    const std::size_t cause = sample.error.find(": ");
    const bool has_prefix =
        sample.error.starts_with("cannot connect") && cause != std::string::npos;
    return Visible(has_prefix ? sample.error.substr(cause + 2) : sample.error);
  }
  return Visible(absl::StrJoin(sample.status->errors(), ", "));
}

// Names to the left, numbers to the right.
std::string RowOf(const std::vector<Cell>& cells, const std::vector<std::size_t>& widths) {
  constexpr std::size_t kTexts = 2;
  std::string row;
  for (std::size_t i = 0; i < cells.size(); ++i) {
    const std::size_t missing = widths[i] - std::min(widths[i], WidthOf(cells[i].text));
    const std::string text =
        i < kTexts ? Fitted(cells[i].text, widths[i]) : std::string(missing, ' ') + cells[i].text;
    row += (i == 0 ? "" : "  ") + Coloured(STDOUT_FILENO, cells[i].colour, text);
  }
  return row;
}

std::string HeadOf(const ClusterView& view) {
  const std::string leader =
      view.leader.empty()
          ? Coloured(STDOUT_FILENO, Colour::kRed, "no leader")
          : "leader " + Coloured(STDOUT_FILENO, Colour::kGreen, Visible(view.leader));
  const std::string answering =
      fmt::format("{} of {} members answer", view.answering, view.members.size());
  const bool all = view.answering == view.members.size();
  return fmt::format("{}, term {}, revision {}{}, {}", leader, view.term, view.revision,
                     view.revisions_per_s ? " (+" + Number(view.revisions_per_s) + "/s)" : "",
                     Coloured(STDOUT_FILENO, all ? Colour::kNone : Colour::kRed, answering));
}

const MemberSample* SameIn(const std::vector<MemberSample>& samples, const MemberSample& member) {
  const auto same = std::find_if(samples.begin(), samples.end(), [&member](const auto& each) {
    return each.endpoint == member.endpoint;
  });
  return same == samples.end() ? nullptr : &*same;
}

}  // namespace

ClusterView Compare(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now) {
  ClusterView view;
  std::uint64_t newest = 0;
  std::uint64_t leader = 0;
  for (const MemberSample& member : now) {
    if (!member.status) continue;
    ++view.answering;
    newest = std::max(newest, member.status->raftindex());
    if (member.status->raftterm() >= view.term) {
      // A member that has heard of nobody in this term does not make the others' leader none.
      const bool later = member.status->raftterm() > view.term;
      if (later || member.status->leader() != 0) leader = member.status->leader();
      view.term = member.status->raftterm();
    }
    const std::int64_t revision = member.status->header().revision();
    if (revision < view.revision) continue;
    view.revision = revision;
    const MemberSample* const earlier = SameIn(before, member);
    if (earlier == nullptr || !earlier->status) continue;
    view.revisions_per_s = Rate(static_cast<double>(earlier->status->header().revision()),
                                static_cast<double>(revision),
                                std::chrono::duration<double>(member.at - earlier->at).count());
  }
  for (const MemberSample& member : now) {
    MemberView row{.sample = member, .role = "no answer"};
    if (member.status) {
      row.role = RoleOf(member);
      row.lag = newest - std::min(newest, member.status->raftappliedindex());
      if (const MemberSample* const earlier = SameIn(before, member)) AddRates(*earlier, row);
    }
    if (leader != 0 && member.id == leader)
      view.leader = member.name.empty() ? member.endpoint : member.name;
    view.members.push_back(std::move(row));
  }
  if (leader != 0 && view.leader.empty()) view.leader = fmt::format("{:x}", leader);
  return view;
}

std::vector<std::string> LinesOf(const ClusterView& view) {
  const std::vector<Cell> head{{"MEMBER"}, {"ROLE"}, {"READS/S"}, {"WRITES/S"}, {"DELAY"},
                               {"SYNC"},   {"LAG"},  {"SIZE"},    {"WATCHES"}};
  std::vector<std::vector<Cell>> rows{head};
  for (const MemberView& member : view.members) rows.push_back(CellsOf(member));
  std::vector<std::size_t> widths(head.size(), 0);
  for (const std::vector<Cell>& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], WidthOf(row[i].text));
    }
  }
  std::vector<std::string> lines{HeadOf(view), "",
                                 Coloured(STDOUT_FILENO, Colour::kBold, RowOf(head, widths))};
  for (std::size_t i = 0; i < view.members.size(); ++i) {
    const std::string note = NoteOf(view.members[i].sample);
    lines.push_back(RowOf(rows[i + 1], widths) + (note.empty() ? "" : "  ") +
                    Coloured(STDOUT_FILENO, Colour::kRed, note));
  }
  return lines;
}

std::string JsonOf(const ClusterView& view) {
  using Json = nlohmann::ordered_json;
  const auto or_null = [](const std::optional<double>& value) {
    return value ? Json(*value) : Json(nullptr);
  };
  Json all{{"leader", view.leader.empty() ? Json(nullptr) : Json(view.leader)},
           {"term", view.term},
           {"revision", view.revision},
           {"revisions_per_second", or_null(view.revisions_per_s)},
           {"members", Json::array()}};
  for (const MemberView& member : view.members) {
    const MemberSample& sample = member.sample;
    Json row{{"id", fmt::format("{:x}", sample.id)},
             {"name", sample.name},
             {"endpoint", sample.endpoint},
             {"role", member.role}};
    if (!sample.status) {
      row["error"] = sample.error;
      row["replica"] = sample.is_replica;
      all["members"].push_back(std::move(row));
      continue;
    }
    row["reads_per_second"] = or_null(member.reads_per_s);
    row["writes_per_second"] = or_null(member.writes_per_s);
    row["delay_ms"] = std::chrono::duration<double, std::milli>(sample.took).count();
    row["sync_ms"] = or_null(member.sync_ms);
    row["lag"] = member.lag;
    row["db_size"] = sample.status->dbsize();
    row["db_size_in_use"] = sample.status->dbsizeinuse();
    row["watches"] = sample.counts ? Json(sample.counts->watchers) : Json(nullptr);
    row["errors"] = Json::array();
    for (const std::string& error : sample.status->errors()) row["errors"].push_back(error);
    all["members"].push_back(std::move(row));
  }
  return all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace conclave::ctl
