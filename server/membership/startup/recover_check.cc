#include "server/membership/startup/recover_check.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "base/text.h"
#include "fmt/format.h"
#include "server/config/join_flags.h"
#include "server/membership/startup/history_guard.h"
#include "server/membership/startup/start_check.h"
#include "server/membership/startup/stored_membership.h"

namespace conclave::server {
namespace {

using ResponsesByUrl = std::multimap<std::string, peerpb::JoinResponse>;

ResponsesByUrl LocateRunningMembers(const std::set<std::string>& urls, JoinTransport& transport,
                                    EventLoop& loop) {
  peerpb::JoinRequest request;
  request.set_locate(true);
  ResponsesByUrl responses;
  size_t pending = urls.size();
  loop.RunTurn(Duration::zero());  // updates the loop's time
  for (const std::string& url : urls) {
    transport.Ask(url, request.SerializeAsString(), [&](const auto& replies) {
      --pending;
      for (const JoinTransport::Reply& reply : replies) {
        peerpb::JoinResponse response;
        if (reply.response.ok() && response.ParseFromString(*reply.response)) {
          responses.emplace(url, std::move(response));
        }
      }
    });
  }
  while (pending > 0) loop.RunTurn(Seconds(1));
  return responses;
}

std::set<uint64_t> VotersOf(
    const google::protobuf::RepeatedPtrField<etcdserverpb::Member>& members) {
  std::set<uint64_t> voters;
  for (const etcdserverpb::Member& member : members) {
    if (!member.islearner()) voters.insert(member.id());
  }
  return voters;
}

// A majority that runs is about to elect a leader.
bool MajorityRuns(const std::set<uint64_t>& voters, const ResponsesByUrl& responses) {
  const auto runs = [&responses](uint64_t voter) {
    return std::ranges::any_of(
        responses, [voter](const auto& entry) { return entry.second.member_id() == voter; });
  };
  return std::ranges::count_if(voters, runs) > std::ssize(voters) / 2;
}

}  // namespace

absl::StatusOr<PeerUrls> CheckRecovery(const ServerConfig& config, const DataDir& data_dir,
                                       const MemberStorage& storage, JoinTransport& transport,
                                       EventLoop& loop) {
  const ClusterHistory own = LoadHistory(data_dir, storage).history();
  const etcdserverpb::MemberListResponse before = MembersBeforeRecovery(data_dir, storage);
  PeerUrls founding_urls = ToStrings(config.initial_advertise_peer_urls);
  std::ranges::copy(ToStrings(JoinUrlsOf(config).value()), std::back_inserter(founding_urls));
  std::set<std::string> urls(founding_urls.begin(), founding_urls.end());
  for (const etcdserverpb::Member& member : before.members()) {
    urls.insert(member.peerurls().begin(), member.peerurls().end());
  }

  ResponsesByUrl responses = LocateRunningMembers(urls, transport, loop);
  std::erase_if(responses, [&own](const auto& entry) {
    const peerpb::JoinResponse& other = entry.second;
    return !IsOfHistory(other, own) && !IsLaterCopy(other.history(), own);
  });
  const bool has_quorum = MajorityRuns(VotersOf(before.members()), responses);
  const auto is_here = [&founding_urls](const etcdserverpb::Member& member) {
    return ShareAddress(member.peerurls(), founding_urls);
  };
  for (const auto& [url, other] : responses) {
    // A later copy has other voters, so any of its members counts.
    const bool is_later = !IsOfHistory(other, own);
    // The responder may know newer voters. An only voter would lead, so such a list is outdated.
    const std::set<uint64_t> listed = VotersOf(other.cluster().members());
    const bool works = other.process().has_leader() || (has_quorum && !is_later) ||
                       (listed.size() > 1 && MajorityRuns(listed, responses));
    if (!works && !is_later) continue;
    if (std::ranges::count(founding_urls, url) != 0 ||
        std::ranges::any_of(other.cluster().members(), is_here)) {
      return absl::FailedPreconditionError(fmt::format(
          "--recover: cluster {} {} at {}, so nothing was changed; remove the flag; to "
          "replace that cluster, stop its members first; to rehearse, use another address and a "
          "--join without its members",
          HexId(other.cluster().cluster_id()), works ? "has a quorum" : "has later data", url));
    }
  }
  return founding_urls;
}

}  // namespace conclave::server
