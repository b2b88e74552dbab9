#include "server/membership/startup/start_check.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/join_flags.h"

namespace conclave::server {
namespace {

using peerpb::MemberProcess;

const etcdserverpb::Member* FindListed(const peerpb::JoinResponse& response, uint64_t id) {
  const auto& members = response.cluster().members();
  const auto found = std::ranges::find(members, id, &etcdserverpb::Member::id);
  return found == members.end() ? nullptr : &*found;
}

}  // namespace

// Of two running processes, the one that the other members are connected to is the original.
bool ShowsDuplicate(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response) {
  return response.duplicate() ||
         (response.member_id() == own.id() && own.process().state() != MemberProcess::RUNNING &&
          response.process().state() == MemberProcess::RUNNING);
}

bool ShowsMovedAway(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response) {
  const etcdserverpb::Member* const listed = FindListed(response, own.id());
  return listed != nullptr && !ShareAddress(listed->peerurls(), own.peer_urls()) &&
         response.process().applied_index() > own.process().last_index();
}

bool ConfirmsAddress(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response) {
  const etcdserverpb::Member* const listed = FindListed(response, own.id());
  if (listed == nullptr) return false;
  const bool current =
      !response.has_process() || (response.process().has_leader() &&
                                  response.process().applied_index() >= own.process().last_index());
  return current && ShareAddress(listed->peerurls(), own.peer_urls());
}

bool MayMove(const peerpb::JoinRequest& own, const raft::Configuration& configuration,
             const std::vector<peerpb::JoinResponse>& responses) {
  const raft::NodeId self(own.id());
  if (configuration.voters == std::vector{self}) return true;
  if (!own.process().moved() || own.process().renamed()) return false;
  const bool votes = configuration.IsVoter(self);
  std::map<uint64_t, bool> accepted;  // a member can respond at several addresses
  for (const peerpb::JoinResponse& response : responses) {
    const MemberProcess& other = response.process();
    if (other.state() == MemberProcess::COPY || other.renamed() || other.replica()) continue;
    // A running member may be a voter that joined while this one was down.
    if (other.state() == MemberProcess::RUNNING ||
        configuration.IsVoter(raft::NodeId(response.member_id()))) {
      accepted[response.member_id()] |= response.address_accepted();
    }
  }
  return std::ranges::all_of(accepted, [](const auto& entry) { return entry.second; }) &&
         accepted.size() >= (votes ? configuration.voters.size() / 2 : 1);
}

std::string ReasonToWait(const peerpb::JoinRequest& request) {
  const MemberProcess& process = request.process();
  const char* const rejoin =
      request.peer_urls().empty() ? "add it with conclavectl member add" : "restart it";
  if (process.superseded()) {
    return fmt::format(
        "this node has stopped serving and keeps its data, because a restore or recovery has "
        "replaced its cluster {}; to use it in the new cluster, move its data directory away and "
        "{}; to return to its data, see \"Undo a restore\" in docs/operations/backup.md",
        HexId(process.cluster_id()), rejoin);
  }
  if (process.contradicted()) {
    return fmt::format(
        "this node has stopped serving, because the disks of a majority were rolled back; it keeps "
        "acknowledged writes that the cluster lacks; to return to them, restore its data directory "
        "with --bootstrap-from (docs/operations/backup.md); otherwise move that away and {}",
        rejoin);
  }
  if (process.claimed_by() != 0) {
    return fmt::format(
        "this node has the data of cluster {}, but its address or its --join belongs to another "
        "cluster; if the data is from a rehearsal, move it away and restart this node; otherwise "
        "give each cluster its own addresses and --join, and delete any file member/displaced",
        HexId(process.cluster_id()));
  }
  if (process.stranded()) {
    return fmt::format(
        "this read replica still serves the data of cluster {}; its log has the remedy",
        HexId(process.cluster_id()));
  }
  const std::string member = HexId(request.id());
  const std::string remedy = fmt::format(
      "to use it as a new node, empty its data directory; to make a separate cluster of its data, "
      "start it with --recover={}",
      RecoverText(process.cluster_id(), request.id()));
  if (process.state() == MemberProcess::COPY) {
    return fmt::format("this node is a copy of member {}, which runs elsewhere; {}", member,
                       remedy);
  }
  if (!process.moved()) {
    return fmt::format(
        "this node has old data of member {}, which has moved to another address; {}", member,
        remedy);
  }
  return fmt::format(
      "this node has the data of member {0}, but {1}; if the member has moved here, run "
      "conclavectl member update {0} --peer-urls={2}; if the cluster has no quorum, restart this "
      "node with {3}--advertise-host instead; if the node is a copy: {4}",
      member,
      process.renamed() ? "another name and address"
                        : "another address, which the other members have not found in their --join",
      fmt::join(request.peer_urls(), ","), process.renamed() ? "its old --name and " : "", remedy);
}

}  // namespace conclave::server
