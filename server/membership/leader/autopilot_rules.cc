#include "server/membership/leader/autopilot_rules.h"

#include <algorithm>

#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/config/url.h"
#include "server/membership/leader/reconfiguration_check.h"

namespace conclave::server {
namespace {

using Kind = Admission::Kind;

// A new voter counts in Raft only after it has caught up, so the other voters need only be
// connected now. Waiting until their connections are 5 s old would slow down every step of forming.
std::vector<VoterHealth> ListedVoters(const ClusterView& cluster) {
  std::vector<VoterHealth> voters;
  for (const MemberView& view : cluster.members) {
    if (view.member.islearner()) continue;
    VoterHealth& voter = voters.emplace_back();
    voter.id = raft::NodeId(view.member.id());
    voter.started = !view.member.name().empty();
    voter.connected = voter.steady = view.connected;
  }
  return voters;
}

bool IsDead(const ClusterView& cluster, const MemberView& view) {
  return cluster.replace_after > Duration::zero() && !view.connected &&
         view.unreachable_for >= cluster.replace_after;
}

// Returns a voter that a spare may replace now. If `only` is set, no other voter is considered.
const MemberView* DeadVoter(const ClusterView& cluster, const MemberView* only) {
  const bool replacing = std::ranges::any_of(cluster.members, [](const MemberView& view) {
    return !view.member.islearner() && view.connected && !view.votes;
  });
  // With a surplus of voters, a removal would leave no vacancy for the spare.
  if (replacing || ListedVoters(cluster).size() > cluster.roster.size) return nullptr;
  for (const MemberView& view : cluster.members) {
    if (only != nullptr && only != &view) continue;
    if (!view.member.islearner() && view.removable && IsDead(cluster, view)) return &view;
  }
  return nullptr;
}

// The node has no data, but the member list has `old` at its address.
Admission ReplaceLostDisk(const MemberView& old, const peerpb::JoinRequest& node) {
  const std::string member = DescribeMember(old.member);
  if (node.replica() && !old.member.islearner()) {
    return {Kind::kWait, fmt::format("the voter {} has the same peer URL as this replica; remove "
                                     "that member, or start this node without --replica",
                                     member)};
  }
  if (old.connected || old.unreachable_for < kLostDiskAfter) {
    return {Kind::kWait, fmt::format("member {} has the same peer URL; this node replaces it once "
                                     "it has been unreachable for 5s",
                                     member)};
  }
  if (!old.removable) {
    return {Kind::kWait,
            fmt::format("member {} cannot be replaced until more voters are healthy", member)};
  }
  return {Kind::kRemoveFirst, fmt::format("replacing member {}, which has lost its data", member),
          old.member.id()};
}

// A node outside --join advertises its IP address, but earlier releases listed its host name.
bool IsListedByHostName(const etcdserverpb::Member& member, const peerpb::JoinRequest& node) {
  const absl::StatusOr<Url> own = ParseUrl(node.peer_urls(0));
  if (!own.ok() || !own->CanBind()) return false;
  return std::ranges::any_of(member.peerurls(), [&](const std::string& text) {
    const absl::StatusOr<Url> url = ParseUrl(text);
    return url.ok() && !url->CanBind() && url->port == own->port &&
           (url->host + ".").starts_with(node.name() + ".");
  });
}

Admission AdmitReplica(const ClusterView& cluster) {
  if (!cluster.roster.formed) return {Kind::kWait, "the cluster is still forming"};
  if (cluster.roster.replicas.size() >= cluster.replicas_max) {
    return {Kind::kWait, fmt::format("the cluster already has {} read replicas; remove one, or "
                                     "raise --max-replicas on the voters",
                                     cluster.roster.replicas.size())};
  }
  return {Kind::kAdd, "being added as a read replica"};
}

bool HasSmallerQuota(const ClusterView& cluster, const peerpb::JoinRequest& node) {
  return node.quota_bytes() != 0 &&
         (cluster.quota_bytes == 0 || node.quota_bytes() < cluster.quota_bytes);
}

// Returns why the node cannot hold the store as a voter, or an empty string. The texts have round
// figures, because the node logs each new one.
std::string MissingCapacity(const ClusterView& cluster, const peerpb::JoinRequest& node) {
  // Compaction under pressure would start at once, and NOSPACE soon after.
  if (HasSmallerQuota(cluster, node) && cluster.kept_bytes > node.quota_bytes() / 5 * 4) {
    return fmt::format(
        "the store would fill over 80% of this node's quota of {} bytes; give it "
        "the --quota-backend-bytes of the voters",
        node.quota_bytes());
  }
  // One step is the free space below which a member is short, and one is for its WAL.
  constexpr uint64_t kStepMiB = 64;
  const uint64_t needed_mib = ((cluster.disk_bytes >> 20) / kStepMiB + 2) * kStepMiB;
  if (node.free_bytes() == 0 || node.free_bytes() >> 20 >= needed_mib) return "";
  return fmt::format(
      "the store needs {} MiB of free space on this node's disk; free space, or "
      "enlarge the disk",
      needed_mib);
}

}  // namespace

bool SharesPeerUrl(const etcdserverpb::Member& member, const peerpb::JoinRequest& node) {
  return std::ranges::find_first_of(member.peerurls(), node.peer_urls()) != member.peerurls().end();
}

std::string DescribeMember(const etcdserverpb::Member& member) {
  if (member.name().empty()) return HexId(member.id());
  return fmt::format("{} ({})", member.name(), HexId(member.id()));
}

Admission Admit(const ClusterView& cluster, const peerpb::JoinRequest& node) {
  if (cluster.roster.size == 0) {
    return {Kind::kWait,
            "the cluster admits nodes once all its members are up and run a release with --join"};
  }
  if (std::string missing = MissingCapacity(cluster, node); !missing.empty() && !node.replica()) {
    return {Kind::kBlocked, std::move(missing)};
  }
  const MemberView* namesake = nullptr;
  for (const MemberView& view : cluster.members) {
    if (SharesPeerUrl(view.member, node)) return ReplaceLostDisk(view, node);
    if (view.member.name() == node.name()) namesake = &view;
  }
  if (namesake != nullptr && !namesake->connected && IsListedByHostName(namesake->member, node)) {
    return ReplaceLostDisk(*namesake, node);
  }
  const std::vector<VoterHealth> voters = ListedVoters(cluster);
  const bool vacancy = voters.size() < cluster.roster.size;
  if (namesake == nullptr) {
    if (node.replica()) return AdmitReplica(cluster);
    if (vacancy && MayAddVoter(voters).ok()) return {Kind::kAdd, "being added as a voter"};
  }
  if (const MemberView* dead = node.replica() ? nullptr : DeadVoter(cluster, namesake)) {
    return {Kind::kRemoveFirst,
            fmt::format("replacing member {}, which has been unreachable for --replace-after",
                        DescribeMember(dead->member)),
            dead->member.id()};
  }
  if (namesake != nullptr) {
    return {Kind::kWait, fmt::format("member {} has the same name; set another --name, or remove "
                                     "that member",
                                     DescribeMember(namesake->member))};
  }
  if (vacancy) return {Kind::kWait, "a voter is added once the other voters are connected"};
  return {Kind::kSpare, fmt::format("this node is a spare, because the cluster has its {} voters",
                                    cluster.roster.size)};
}

std::tuple<int64_t, bool, int64_t> SeatOrder(const ClusterView& cluster,
                                             const peerpb::JoinRequest& node) {
  // A node without a zone may be in that of any voter.
  const auto shares_zone = [&](const MemberView& view) {
    return !view.member.islearner() && !IsDead(cluster, view) &&
           (node.zone().empty() || view.zone == node.zone());
  };
  return {
      std::ranges::count_if(cluster.members, shares_zone), HasSmallerQuota(cluster, node),
      std::ranges::find_first_of(cluster.join_urls, node.peer_urls()) - cluster.join_urls.begin()};
}

std::optional<uint64_t> DeadReplica(const ClusterView& cluster) {
  for (const MemberView& view : cluster.members) {
    const bool eligible = cluster.roster.replicas.contains(view.member.id()) ||
                          (SEEDED_BUG(kRemovedWithoutSpare) && view.removable);
    if (eligible && IsDead(cluster, view)) return view.member.id();
  }
  return std::nullopt;
}

bool HasAllVoters(const ClusterView& cluster) {
  const auto voters = std::ranges::count_if(cluster.members, &MemberView::votes);
  return static_cast<size_t>(voters) >= cluster.roster.size;
}

}  // namespace conclave::server
