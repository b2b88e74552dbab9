#include "client/ctl/top/members.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "client/ctl/errors/error_text.h"
#include "client/ctl/member_calls.h"
#include "client/proto/roster.pb.h"

namespace conclave::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kAnswerMargin(500);  // an error takes somewhat longer
constexpr std::chrono::milliseconds kStep(10);

MemberSample Ask(const Client& client, const std::string& address, const TlsOptions& tls) {
  MemberSample sample;
  sample.at = Clock::now();
  auto status = LocalCall<wire::StatusResponse>(client, "Maintenance/Status");
  sample.took = Clock::now() - sample.at;
  if (!status.ok()) {
    ErrorText text = ExplainError(status.status());
    sample.error = std::move(text.cause);
    sample.advice = std::move(text.advice);
    return sample;
  }
  sample.id = status->header().member_id();
  sample.status = *std::move(status);
  sample.counts = FetchMetrics(address, tls);
  return sample;
}

template <typename T>
bool IsReady(const std::future<T>& future) {
  return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

}  // namespace

Members::Members(Tool& tool, std::chrono::milliseconds timeout)
    : tool_(tool),
      timeout_(timeout),
      tls_{.ca_file = tool.options().ca_file,
           .cert_file = tool.options().cert_file,
           .key_file = tool.options().key_file},
      named_(EndpointsOf(tool.options())) {
  for (const std::string& endpoint : named_) Add(endpoint);
}

void Members::Add(const std::string& endpoint) {
  if (probes_.contains(endpoint)) return;
  probes_.emplace(endpoint, Probe{.client = tool_.ClientOf(endpoint).WithTimeout(timeout_),
                                  .address = AddressOf(tool_.options(), endpoint),
                                  .last = {.endpoint = endpoint, .error = "timed out"}});
}

void Members::AskForList() {
  if (list_asked_.valid()) return;
  list_asked_ = std::async(std::launch::async, [client = AnyClient()] {
    Listing listing;
    const auto list = LocalCall<wire::MemberListResponse>(client, "Cluster/MemberList");
    if (!list.ok()) return listing;
    listing.cluster_id = list->header().cluster_id();
    listing.members.assign(list->members().begin(), list->members().end());
    // The member list shows a read replica as a learner.
    if (std::ranges::none_of(listing.members, &wire::Member::islearner)) return listing;
    const auto roster = LocalCall<wire::RosterResponse>(client, "/conclavepb.Roster/Get");
    if (roster.ok()) listing.replicas.emplace(roster->replicas().begin(), roster->replicas().end());
    return listing;
  });
}

std::vector<MemberSample> Members::Look(const std::function<bool()>& interrupted) {
  AskForList();
  for (auto& [endpoint, probe] : probes_) Start(probe);
  Wait(interrupted);
  const auto answered = [](const auto& probe) { return probe.second.last.status.has_value(); };
  // Without a quorum, only a client with a single endpoint can authenticate. After a recovery, the
  // list may be from a read replica that is still in the old cluster.
  if (list_.empty() ? std::ranges::any_of(probes_, answered) : IsListOfOtherCluster()) {
    AskForList();
    Wait(interrupted);
  }
  const std::size_t known = probes_.size();
  std::vector<MemberSample> samples = Samples();
  if (probes_.size() == known) return samples;
  // The list has told of further members.
  for (auto& [endpoint, probe] : probes_) {
    if (probe.last.at == Clock::time_point()) Start(probe);
  }
  Wait(interrupted);
  return Samples();
}

std::vector<MemberSample> Members::Refresh() {
  for (auto& [endpoint, probe] : probes_) {
    if (probe.last.status) Start(probe);
  }
  Wait([] { return false; });
  return Samples();
}

std::vector<MemberSample> Members::NamedSamples() const {
  std::vector<MemberSample> samples;
  samples.reserve(named_.size());
  for (const std::string& endpoint : named_) samples.push_back(probes_.at(endpoint).last);
  return samples;
}

// Of a member that has answered, for those that the user named may be gone.
Client Members::AnyClient() const {
  for (const auto& [endpoint, probe] : probes_) {
    if (probe.last.status && !probe.last.status->islearner()) return probe.client;
  }
  return tool_.client().WithTimeout(timeout_);
}

void Members::Start(Probe& probe) const {
  if (probe.asked.valid()) return;
  probe.asked = std::async(std::launch::async, Ask, probe.client, probe.address, tls_);
}

void Members::Wait(const std::function<bool()>& interrupted) {
  const auto deadline = Clock::now() + timeout_ + std::max(kAnswerMargin, timeout_ / 2);
  while (!interrupted()) {
    bool all = true;
    for (auto& [endpoint, probe] : probes_) {
      if (!probe.asked.valid()) continue;
      if (!IsReady(probe.asked)) {
        all = false;
        continue;
      }
      const std::uint64_t id = probe.last.id;
      probe.last = probe.asked.get();
      probe.last.endpoint = endpoint;
      if (!probe.last.status) probe.last.id = id;  // still that member's
    }
    if (list_asked_.valid() && IsReady(list_asked_)) {
      UpdateList();
    } else if (list_asked_.valid()) {
      all = false;
    }
    if (all || Clock::now() > deadline) return;
    std::this_thread::sleep_for(kStep);
  }
}

void Members::UpdateList() {
  Listing listing = list_asked_.get();
  if (listing.members.empty()) return;
  list_ = std::move(listing.members);
  list_cluster_id_ = listing.cluster_id;
  if (listing.replicas) replicas_ = *std::move(listing.replicas);
}

bool Members::IsListOfOtherCluster() const {
  bool has_voter = false;
  for (const auto& [endpoint, probe] : probes_) {
    const auto& status = probe.last.status;
    if (!status || status->islearner()) continue;
    if (status->header().cluster_id() == list_cluster_id_) return false;
    has_voter = true;
  }
  return has_voter;
}

// By the endpoint that the user named, if there is one: others may be out of reach from here.
const MemberSample* Members::LastOf(std::uint64_t id) const {
  const MemberSample* last = nullptr;
  for (const auto& [endpoint, probe] : probes_) {
    if (probe.last.id != id) continue;
    if (last == nullptr || (!last->status && probe.last.status)) last = &probe.last;
  }
  return last;
}

std::vector<MemberSample> Members::Samples() {
  std::vector<MemberSample> samples;
  for (const wire::Member& member : list_) {
    MemberSample sample;
    if (const MemberSample* const known = LastOf(member.id())) {
      sample = *known;
    } else if (member.clienturls().empty()) {
      sample.error = "not started yet";
    } else {
      // Do not wait twice for an endpoint that the user named without its scheme.
      const std::string& url = member.clienturls(0);
      const auto named = std::ranges::find_if(named_, [this, &url](const std::string& endpoint) {
        return url == "http://" + probes_.at(endpoint).address ||
               url == probes_.at(endpoint).address;
      });
      const std::string& endpoint = named == named_.end() ? url : *named;
      Add(endpoint);
      sample = probes_.at(endpoint).last;
      // Members may advertise one address, such as a load balancer's.
      if (sample.status && sample.status->header().member_id() != member.id()) {
        sample = MemberSample();
        sample.endpoint = endpoint;
        sample.error = "another member answers at its address";
      }
    }
    sample.id = member.id();
    sample.name = member.name();
    sample.is_learner = member.islearner();
    sample.is_replica = std::ranges::count(replicas_, member.id()) != 0;
    samples.push_back(std::move(sample));
  }
  return samples.empty() ? NamedSamples() : samples;
}

}  // namespace conclave::ctl
