#include "server/membership/startup/joining.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

using etcdserverpb::Member;
using peerpb::MembersResponse;

// "m1 (8e9e05c52164694d) at http://127.0.0.1:2380"
std::string Describe(const Member& member) {
  const std::string name = member.name().empty() ? "a member" : member.name();
  return fmt::format("{} ({}) at {}", name, HexId(member.id()), fmt::join(member.peerurls(), ","));
}

bool IsAt(const Member& member, const std::vector<Url>& urls, HostNames& names) {
  return SameUrls({member.peerurls().begin(), member.peerurls().end()}, ToStrings(urls), names);
}

// nullptr if the cluster has none there.
const Member* FindMember(const MembersResponse& cluster, const std::vector<Url>& urls,
                         HostNames& names) {
  const auto found = std::find_if(cluster.members().begin(), cluster.members().end(),
                                  [&](const Member& member) { return IsAt(member, urls, names); });
  return found == cluster.members().end() ? nullptr : &*found;
}

// This member as the cluster has it: where it says that others reach it, or else where
// --initial-cluster has it. Both are the same place (CheckInitialCluster), but a name may have
// several addresses, of which the cluster knows one.
const Member* FindSelf(const ServerConfig& config, const MembersResponse& cluster,
                       HostNames& names) {
  const Member* self = FindMember(cluster, config.initial_advertise_peer_urls, names);
  for (const ClusterMember& member : config.initial_cluster) {
    if (self == nullptr && member.name == config.name) {
      self = FindMember(cluster, member.peer_urls, names);
    }
  }
  return self;
}

// The text of --initial-cluster that would do. Members that have not started have no name yet; that
// of another one may be any.
std::string ClusterText(const ServerConfig& config, const MembersResponse& cluster,
                        HostNames& names) {
  std::vector<std::string> parts;
  for (const Member& member : cluster.members()) {
    std::string name = member.name();
    if (name.empty()) {
      const bool self = IsAt(member, config.initial_advertise_peer_urls, names);
      name = self ? config.name : HexId(member.id());
    }
    for (const std::string& url : member.peerurls()) parts.push_back(name + "=" + url);
  }
  return fmt::format("{}", fmt::join(parts, ","));
}

absl::Status CheckNamesCluster(const ServerConfig& config, const MembersResponse& cluster,
                               HostNames& names) {
  const size_t size = static_cast<size_t>(cluster.members_size());
  if (config.initial_cluster.size() != size) {
    return absl::InvalidArgumentError(fmt::format(
        "--initial-cluster: member count is unequal: expected the {} members of the running "
        "cluster, \"{}\", including this member (add it with etcdctl member add), but it is \"{}\"",
        size, ClusterText(config, cluster, names), FormatInitialCluster(config.initial_cluster)));
  }
  const bool matched = std::all_of(config.initial_cluster.begin(), config.initial_cluster.end(),
                                   [&](const ClusterMember& member) {
                                     return FindMember(cluster, member.peer_urls, names) != nullptr;
                                   });
  if (!matched) {
    return absl::InvalidArgumentError(fmt::format(
        "--initial-cluster: unmatched member while checking PeerURLs: expected the members of the "
        "running cluster, \"{}\", but it is \"{}\"{}",
        ClusterText(config, cluster, names), FormatInitialCluster(config.initial_cluster),
        names.Unresolved()));
  }
  return absl::OkStatus();
}

InitialMember InitialMemberOf(const Member& member) {
  InitialMember initial{raft::NodeId(member.id()),
                        member.name(),
                        {member.peerurls().begin(), member.peerurls().end()}};
  std::sort(initial.peer_urls.begin(), initial.peer_urls.end());
  return initial;
}

std::vector<InitialMember> InitialMembersOf(
    const google::protobuf::RepeatedPtrField<Member>& members) {
  std::vector<InitialMember> list;
  for (const Member& member : members) list.push_back(InitialMemberOf(member));
  std::sort(list.begin(), list.end(),
            [](const InitialMember& a, const InitialMember& b) { return a.id < b.id; });
  return list;
}

std::string HowToAdd(const ServerConfig& config) {
  return fmt::format(
      "etcdctl member add {} --peer-urls={}, and start it with --initial-cluster-state=existing",
      config.name, fmt::join(ToStrings(config.initial_advertise_peer_urls), ","));
}

}  // namespace

absl::StatusOr<Identity> JoiningIdentity(const ServerConfig& config, const MembersResponse& cluster,
                                         HostNames& names) {
  const Member* self = FindSelf(config, cluster, names);
  // First, for the flags of one that was here before may be those of another time.
  if (self != nullptr) {
    absl::Status never_ran = CheckNeverRan(config, raft::NodeId(self->id()), cluster);
    if (!never_ran.ok()) return never_ran;
  }
  if (absl::Status status = CheckNamesCluster(config, cluster, names); !status.ok()) return status;
  CHECK(self != nullptr);  // --initial-cluster has it, and all of that is in the cluster
  return IdentityIn(cluster, raft::NodeId(self->id()), config.name);
}

Identity IdentityIn(const MembersResponse& cluster, raft::NodeId id, std::string name) {
  Identity identity;
  identity.cluster_id = cluster.cluster_id();
  identity.member_id = id;
  identity.name = std::move(name);
  identity.members = InitialMembersOf(cluster.initial_members());
  identity.members_at_join = InitialMembersOf(cluster.members());
  return identity;
}

absl::Status ErrorOfRunningCluster(const ServerConfig& config, const MembersResponse& cluster,
                                   HostNames& names) {
  const std::string runs =
      fmt::format("--initial-cluster-state: cluster {} of {} is already running",
                  HexId(cluster.cluster_id()), ClusterText(config, cluster, names));
  const Member* self = FindSelf(config, cluster, names);
  if (self == nullptr) {
    return absl::FailedPreconditionError(fmt::format(
        "{}, and has no member at {}: expected this member to be added first: {}; to start a "
        "separate cluster, list other members in --initial-cluster",
        runs, fmt::join(ToStrings(config.initial_advertise_peer_urls), ","), HowToAdd(config)));
  }
  absl::Status never_ran = CheckNeverRan(config, raft::NodeId(self->id()), cluster);
  if (!never_ran.ok()) return never_ran;
  return absl::FailedPreconditionError(
      fmt::format("{}, and {} was added to it: expected existing, not new; restart with "
                  "--initial-cluster-state=existing",
                  runs, config.name));
}

absl::Status CheckNeverRan(const ServerConfig& config, raft::NodeId member,
                           const MembersResponse& cluster) {
  if (SEEDED_BUG(kWipedMemberRejoins)) return absl::OkStatus();
  const auto found =
      std::find_if(cluster.members().begin(), cluster.members().end(),
                   [member](const Member& known) { return known.id() == member.value(); });
  if (found == cluster.members().end() || found->name().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "--data-dir: {} is empty, but {} has run before, so the writes that it acknowledged are lost "
      "with its data: replace the member: etcdctl member remove {}, then {}",
      config.data_dir, Describe(*found), HexId(member), HowToAdd(config)));
}

absl::Status CheckMayStart(const ServerConfig& config, raft::NodeId member,
                           const MembersResponse& cluster) {
  const bool listed =
      std::any_of(cluster.members().begin(), cluster.members().end(),
                  [member](const Member& known) { return known.id() == member.value(); });
  if (cluster.up_to_date() && !listed) return ErrorOfRemoved(config, member);
  return CheckNeverRan(config, member, cluster);
}

absl::Status ErrorOfRemoved(const ServerConfig& config, raft::NodeId member) {
  return absl::FailedPreconditionError(
      fmt::format("--initial-cluster: member {} was permanently removed from the cluster: expected "
                  "it to be added again: {}",
                  HexId(member), HowToAdd(config)));
}

}  // namespace conclave::server
