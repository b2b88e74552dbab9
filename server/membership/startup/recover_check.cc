#include "server/membership/startup/recover_check.h"

#include <algorithm>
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

}  // namespace

absl::StatusOr<bool> CheckRecovery(const ServerConfig& config, const DataDir& data_dir,
                                   const MemberStorage& storage, JoinTransport& transport,
                                   EventLoop& loop) {
  const ClusterHistory own = LoadHistory(data_dir, storage).history();
  const StoredMembership stored = ReadStoredMembership(data_dir.identity(), storage, {});
  const PeerUrls join_urls = ToStrings(JoinUrlsOf(config).value());
  std::set<std::string> urls(join_urls.begin(), join_urls.end());
  for (const auto& [id, listed] : stored.urls) urls.insert(listed.begin(), listed.end());

  ResponsesByUrl responses = LocateRunningMembers(urls, transport, loop);
  std::erase_if(responses, [&own](const auto& entry) {
    const peerpb::JoinResponse& other = entry.second;
    return !IsOfHistory(other, own) && !Supersedes(other.history(), own);
  });
  // A majority that runs is about to elect a leader, for example because this member was the last.
  const auto& voters = stored.configuration.voters;
  const auto runs = [&responses](raft::NodeId voter) {
    return std::ranges::any_of(responses, [voter](const auto& entry) {
      return entry.second.member_id() == voter.value();
    });
  };
  const bool has_quorum = std::ranges::count_if(voters, runs) > std::ssize(voters) / 2;
  const auto is_here = [&config](const etcdserverpb::Member& member) {
    return ShareAddress(member.peerurls(), ToStrings(config.initial_advertise_peer_urls));
  };
  bool replaces = true;
  for (const auto& [url, other] : responses) {
    if (!has_quorum && !other.process().has_leader()) continue;
    replaces = false;
    if (std::ranges::count(join_urls, url) != 0 ||
        std::ranges::any_of(other.cluster().members(), is_here)) {
      return absl::FailedPreconditionError(fmt::format(
          "--recover: cluster {} has a quorum at {}, so nothing was changed; remove the flag; to "
          "replace that cluster, stop its members first; to rehearse, use another address and a "
          "--join without its members",
          HexId(other.cluster().cluster_id()), url));
    }
  }
  return replaces;
}

}  // namespace conclave::server
