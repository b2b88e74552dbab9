#include "server/forming/member_finder.h"

#include <algorithm>
#include <utility>

#include "server/config/join_flags.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

// Longer than an ordinary election.
constexpr Duration kFindInterval = Seconds(3);

}  // namespace

MemberFinder::MemberFinder(const ServerConfig& config, EventLoop* loop, TransportSecurity* security,
                           Parts parts)
    : join_urls_(ToStrings(JoinUrlsOf(config).value())),
      token_(config.initial_cluster_token),
      loop_(loop),
      parts_(std::move(parts)),
      transport_(loop, security, config) {
  AskLater();
}

void MemberFinder::AddFoundUrls(std::map<raft::NodeId, std::vector<std::string>>& urls) const {
  for (const auto& [id, found] : found_) {
    const auto member = urls.find(id);
    if (member == urls.end()) continue;
    for (const std::string& url : found) {
      if (std::ranges::count(member->second, url) == 0) member->second.push_back(url);
    }
  }
}

void MemberFinder::AskLater() {
  timer_ = loop_->RunAt(loop_->Now() + kFindInterval, [this] {
    AskLater();
    if (pending_ != 0 || !parts_.is_needed()) return;
    peerpb::JoinRequest request;
    request.set_token(token_);
    request.set_locate(true);
    pending_ = join_urls_.size();
    for (const std::string& url : join_urls_) {
      transport_.Ask(url, request.SerializeAsString(),
                     [this](const std::vector<JoinTransport::Reply>& replies) {
                       --pending_;
                       for (const JoinTransport::Reply& reply : replies) OnReply(reply);
                     });
    }
  });
}

void MemberFinder::OnReply(const JoinTransport::Reply& reply) {
  peerpb::JoinResponse response;
  if (!reply.response.ok() || !response.ParseFromString(*reply.response) ||
      response.cluster().cluster_id() != parts_.cluster_id) {
    return;
  }
  const std::vector<std::string> urls(response.peer_urls().begin(), response.peer_urls().end());
  if (std::exchange(found_[raft::NodeId(response.member_id())], urls) != urls) parts_.changed();
}

}  // namespace conclave::server
