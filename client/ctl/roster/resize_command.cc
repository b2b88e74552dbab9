// `conclavectl cluster resize`. The size is committed first, so that a removed node finds no
// vacancy. The leader admits nodes by itself, but only this command removes a surplus of voters.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/ctl/commands.h"
#include "client/ctl/go_text.h"
#include "client/ctl/roster/removal_plan.h"
#include "client/ctl/terminal_text.h"
#include "client/proto/diagnosis.pb.h"
#include "client/proto/member_status.pb.h"
#include "client/proto/roster.pb.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::milliseconds kResizePause(250);
// After the first survey. The endpoint may belong to a member that has just been removed.
constexpr std::chrono::milliseconds kResizeCallTimeout(3000);

// The names and IDs of --remove, if it was given.
using RemovalNames = std::optional<std::set<std::string>>;

struct ClusterSurvey {
  wire::MemberListResponse list;
  wire::RosterResponse roster;
  std::vector<ListedVoter> voters = {};   // with the members that are about to get their vote
  std::set<std::string> voter_urls = {};  // one for each present or waiting voter
  std::set<std::uint64_t> healthy = {};   // the voters that count towards a quorum now
};

template <typename Response>
absl::StatusOr<Response> CallConclave(const Client& client, const std::string& method,
                                      const std::string& request = "") {
  return Tool::Parse<Response>(method, client.Call("/conclavepb." + method, request).Wait());
}

// The linearizable call comes first, so that the member answers the others from a current state.
absl::StatusOr<ClusterSurvey> SurveyThrough(const Client& client) {
  wire::MemberListRequest request;
  request.set_linearizable(true);
  const auto list = Tool::CallOn<wire::MemberListResponse>(client, "Cluster/MemberList", request);
  if (!list.ok()) return list.status();
  const auto roster = CallConclave<wire::RosterResponse>(client, "Roster/Get");
  if (!roster.ok()) return roster.status();
  const auto statuses = CallConclave<wire::MembersStatusResponse>(client, "Members/Status");
  if (!statuses.ok()) return statuses.status();
  ClusterSurvey survey{*list, *roster};
  for (const wire::Member& member : list->members()) {
    if (member.islearner()) continue;
    ListedVoter voter{.id = member.id(),
                      .name = member.name(),
                      .up = false,
                      .connected = member.id() == list->header().member_id()};
    for (const wire::MemberStatus& each : statuses->members()) {
      if (each.member().id() != member.id()) continue;
      voter.up = each.has_status();
      voter.leads = each.status().leader() == member.id();
      // Alarms concern the whole cluster, and a restart with a larger quota may be their remedy.
      const auto is_alarm = [](const std::string& error) { return error.starts_with("memberID:"); };
      if (voter.up && std::ranges::all_of(each.status().errors(), is_alarm) &&
          std::ranges::count(roster->voters(), voter.id) != 0) {
        survey.healthy.insert(voter.id);
      }
    }
    survey.voters.push_back(std::move(voter));
  }
  // The roster lists a node for a moment after its admission. The statuses are newer than the
  // roster, so no node is missing from both.
  for (const wire::WaitingNode& node : roster->waiting()) {
    if (!node.replica() && !node.peer_urls().empty()) {
      survey.voter_urls.insert(*std::ranges::min_element(node.peer_urls()));
    }
  }
  for (const wire::MemberStatus& each : statuses->members()) {
    if (!each.member().islearner() && !each.member().peerurls().empty()) {
      survey.voter_urls.insert(*std::ranges::min_element(each.member().peerurls()));
    }
  }
  return survey;
}

// Returns an empty string if all voters that respond are connected to each other. The survey shows
// only the connections of one member.
std::string FindBrokenLink(const Client& client) {
  const auto diagnosis = CallConclave<wire::DiagnosisResponse>(client, "Diagnosis/Get");
  if (!diagnosis.ok()) return Tool::TextOf(diagnosis.status());
  for (const wire::DiagnosisCheck& check : diagnosis->checks()) {
    if (check.name() != "network" || check.findings().empty()) continue;
    return Visible(std::string(absl::StripSuffix(check.findings(0).text(), ".")));
  }
  return "";
}

std::string VoterLabel(const ListedVoter& voter) {
  return voter.name.empty() ? fmt::format("{:x}", voter.id) : Visible(voter.name);
}

bool NamesVoter(const std::string& word, const ListedVoter& voter) {
  return word == voter.name || word == fmt::format("{:x}", voter.id);
}

// One run of the command.
class Resizer {
 public:
  Resizer(Tool& tool, std::size_t size, RemovalNames removable, std::chrono::nanoseconds timeout)
      : tool_(tool),
        size_(size),
        removable_(std::move(removable)),
        timeout_(timeout),
        client_(tool.client().WithTimeout(kResizeCallTimeout)) {}

  // Blocks until all voters that will remain are healthy. Throws Failure after --timeout.
  void AwaitHealthyVoters() {
    for (std::string cause; !(cause = FindUnhealthyVoters()).empty();) {
      Pause("all voters to be healthy: " + cause, "nothing has changed");
    }
  }

  void Run(bool wait) {
    CommitSize();
    RemoveSurplus();
    for (const ListedVoter& voter : removable_ ? Candidates() : std::vector<ListedVoter>()) {
      Warn(fmt::format("{} remains a voter, because a size of {} needs it; keep it running",
                       VoterLabel(voter), size_));
    }
    if (Voting() < size_) Grow(wait);
    if (Voting() == size_) Print(fmt::format("The cluster has {} of {} voters.\n", size_, size_));
  }

 private:
  // Returns an empty string if there are none.
  std::string FindUnhealthyVoters() {
    absl::StatusOr<ClusterSurvey> survey = SurveyThrough(tool_.client());
    if (!survey.ok()) return Tool::TextOf(survey.status());
    survey_ = *std::move(survey);
    // A removed voter is missing too, unless enough remain to tolerate a restart.
    if (survey_.voters.size() < std::min<std::size_t>({3, size_, survey_.roster.size()})) {
      return fmt::format("the cluster has only {} of {} voters", survey_.voters.size(),
                         survey_.roster.size());
    }
    const std::vector<ListedVoter> leaving = Plan();
    std::vector<std::string> names;
    for (const ListedVoter& voter : survey_.voters) {
      const bool remains = std::ranges::count(leaving, voter.id, &ListedVoter::id) == 0;
      if (remains && !survey_.healthy.contains(voter.id)) names.push_back(VoterLabel(voter));
    }
    if (!names.empty()) return fmt::format("{} cannot vote now", fmt::join(names, ", "));
    return FindBrokenLink(tool_.client());
  }

  void CommitSize() {
    absl::StatusOr<ClusterSurvey> first = SurveyThrough(tool_.client());
    if (!first.ok()) tool_.Fail(first.status(), kError, "cannot resize the cluster: {}");
    survey_ = *std::move(first);
    ReportUnknownNames();
    Plan();  // rejects an insufficient --remove before anything has changed
    const std::size_t before = survey_.roster.size();
    wire::ResizeRequest request;
    request.set_size(static_cast<std::uint32_t>(size_));
    const auto response = CallConclave<wire::RosterResponse>(tool_.client(), "Roster/Resize",
                                                             request.SerializeAsString());
    if (!response.ok()) tool_.Fail(response.status());
    Print(
        before == size_
            ? fmt::format("The size is already {}.\n", size_)
            : fmt::format("Changed the size from {0} to {1}. Set --cluster-size={1} on every node "
                          "for its next start.\n",
                          before, size_));
    Refresh();
  }

  void ReportUnknownNames() const {
    std::vector<std::string> unknown;
    for (const std::string& word : removable_.value_or(std::set<std::string>())) {
      const auto named = [&word](const ListedVoter& voter) { return NamesVoter(word, voter); };
      if (std::ranges::none_of(survey_.voters, named)) unknown.push_back(Quoted(word));
    }
    if (unknown.empty()) return;
    PrintNotice(fmt::format("Skipping names that are not voters: {}", fmt::join(unknown, ", ")));
  }

  std::vector<ListedVoter> Candidates() const {
    std::vector<ListedVoter> candidates = survey_.voters;
    std::erase_if(candidates, [this](const ListedVoter& voter) {
      const auto named = [&voter](const std::string& word) { return NamesVoter(word, voter); };
      return removable_ && std::ranges::none_of(*removable_, named);
    });
    return candidates;
  }

  std::vector<ListedVoter> Plan() const {
    const std::size_t surplus = survey_.voters.size() - std::min(size_, survey_.voters.size());
    std::vector<ListedVoter> plan = PlanRemovals(Candidates(), surplus);
    if (plan.size() == surplus) return plan;
    std::vector<std::string> names(survey_.voters.size());
    std::ranges::transform(survey_.voters, names.begin(), VoterLabel);
    std::ranges::sort(names, NaturalLess);
    throw Failure(kError, fmt::format("cannot resize the cluster to {}: {} of its voters must be "
                                      "removed, but --remove names {}; the voters are {}",
                                      size_, surplus, plan.size(), fmt::join(names, ", ")));
  }

  // The plan stays fixed across retries, because a removal that timed out may still be committed.
  void RemoveSurplus() {
    while (survey_.voters.size() > size_) {
      for (const ListedVoter& voter : Plan()) Remove(voter);
    }
  }

  void Remove(const ListedVoter& voter) {
    const auto is_it = [&voter](const ListedVoter& other) { return other.id == voter.id; };
    wire::MemberRemoveRequest request;
    request.set_id(voter.id);
    while (std::ranges::any_of(survey_.voters, is_it)) {
      if (survey_.voters.size() <= size_) return;
      const auto response =
          Tool::CallOn<wire::MemberRemoveResponse>(client_, "Cluster/MemberRemove", request);
      if (response.ok()) {
        std::erase_if(survey_.voters, is_it);
        break;
      }
      if (absl::IsPermissionDenied(response.status())) tool_.Fail(response.status());
      Pause(
          fmt::format("the removal of {}: {}", VoterLabel(voter), Tool::TextOf(response.status())));
      Refresh();
    }
    Print(fmt::format("Removed {}. You can stop it, or keep it as a spare.\n", VoterLabel(voter)));
    // After the last removal, the only reachable endpoint may be gone.
    if (survey_.voters.size() > size_) Refresh();
  }

  // Returns the number of listed voters whose vote counts in Raft.
  std::size_t Voting() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(survey_.voters, [this](const ListedVoter& voter) {
          return std::ranges::count(survey_.roster.voters(), voter.id) != 0;
        }));
  }

  void Grow(bool wait) {
    const std::size_t missing = size_ - std::min(size_, survey_.voter_urls.size());
    Print(fmt::format("The cluster has {} of {} voters. {}\n", Voting(), size_,
                      missing == 0 ? std::string("The other nodes are running and join now.")
                                   : fmt::format("Start {} more {} with --join.", missing,
                                                 missing == 1 ? "node" : "nodes")));
    while (wait && Voting() < size_) {
      Pause(fmt::format("voter {} of {}", Voting() + 1, size_));
      Refresh();
    }
  }

  // Blocks until a member has answered a new survey.
  void Refresh() {
    for (std::size_t attempt = 0;; ++attempt) {
      absl::StatusOr<ClusterSurvey> survey = SurveyThrough(client_);
      if (survey.ok() && IsUsable(*survey)) {
        survey_ = *std::move(survey);
        return;
      }
      Pause("an answer from the cluster" +
            (survey.ok() ? std::string() : ": " + Tool::TextOf(survey.status())));
      client_ = ClientForAttempt(attempt).WithTimeout(kResizeCallTimeout);
    }
  }

  // An advertised URL such as localhost may lead to another cluster.
  bool IsUsable(const ClusterSurvey& survey) const {
    const std::uint64_t cluster = survey_.list.header().cluster_id();
    if (survey.list.header().cluster_id() != cluster) return false;
    if (survey.roster.size() == size_) return true;
    // After a reconnect, the roster may come from a member that lags.
    if (survey.roster.header().member_id() != survey.list.header().member_id()) return false;
    throw Failure(kError,
                  fmt::format("cannot resize the cluster to {}: another command has changed "
                              "the size to {}",
                              size_, survey.roster.size()));
  }

  // Takes turns between the advertised URLs of the remaining voters and --endpoints.
  Client ClientForAttempt(std::size_t attempt) {
    std::vector<std::string> urls;
    for (const wire::Member& member : survey_.list.members()) {
      if (std::ranges::count(survey_.voters, member.id(), &ListedVoter::id) == 0) continue;
      if (!member.clienturls().empty()) urls.push_back(member.clienturls(0));
    }
    const std::size_t turn = attempt % (urls.size() + 1);
    return turn == urls.size() ? tool_.client() : tool_.ClientOf(urls[turn]);
  }

  // Reports each new subject once. Throws Failure after --timeout.
  void Pause(const std::string& subject, std::string outcome = "") {
    if (std::chrono::steady_clock::now() - began_ >= timeout_) {
      if (outcome.empty())
        outcome = fmt::format("the size stays {}, so repeat the command to continue", size_);
      throw Failure(kError, fmt::format("timed out after {} waiting for {}; {}",
                                        DurationText(timeout_), subject, outcome));
    }
    if (reported_.insert(subject).second) PrintNotice("Waiting for " + subject);
    std::this_thread::sleep_for(kResizePause);
  }

  Tool& tool_;
  const std::size_t size_;
  const RemovalNames removable_;
  const std::chrono::nanoseconds timeout_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  Client client_;
  ClusterSurvey survey_;
  std::set<std::string> reported_;
};

class ResizeCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Texts("--remove", remove_, "remove only these voters: names or IDs, separated by commas");
    flags.Switch("--require-healthy", require_healthy_,
                 "first wait until all remaining voters are healthy");
    flags.Switch("--wait", wait_, "wait until the new nodes vote");
    flags.Duration("--timeout", timeout_, "time limit for the removals and all waits");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    std::uint32_t size = 0;
    if (all.size() != 1 || !absl::SimpleAtoi(all[0], &size) || size == 0) {
      throw Failure(kBadArguments, "cluster resize needs one argument: the number of voters");
    }
    if (tool.options().format != "simple") {
      throw Failure(kBadFeature, "cluster resize supports only the output format simple",
                    "Run `conclavectl cluster status -w json` afterwards.");
    }
    RemovalNames removable;
    if (!remove_.empty()) removable.emplace();
    for (const std::string& list : remove_) {
      const std::vector<std::string> names = absl::StrSplit(list, ',', absl::SkipEmpty());
      removable->insert(names.begin(), names.end());
    }
    Resizer resizer(tool, size, std::move(removable), timeout_);
    if (require_healthy_) resizer.AwaitHealthyVoters();
    resizer.Run(wait_);
    return kDone;
  }

 private:
  std::vector<std::string> remove_;
  bool require_healthy_ = false;
  bool wait_ = false;
  std::chrono::nanoseconds timeout_ = std::chrono::minutes(5);
};

}  // namespace

std::unique_ptr<Command> MakeResizeCommand() { return std::make_unique<ResizeCommand>(); }

}  // namespace conclave::ctl
