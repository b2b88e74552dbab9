#include "server/membership/startup/joiner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/membership/startup/joining.h"

namespace conclave::server {
namespace {

// Bounds the calls of a round, whatever the other nodes report.
constexpr size_t kLearnedUrlsMax = 32;

absl::StatusOr<peerpb::JoinResponse> ParseJoinResponse(const absl::StatusOr<std::string>& bytes) {
  if (absl::IsUnimplemented(bytes.status())) {
    return absl::UnavailableError("it is a member of a release without --join");
  }
  if (!bytes.ok()) return bytes.status();
  peerpb::JoinResponse response;
  if (!response.ParseFromString(*bytes) || !(response.has_empty() || response.has_cluster())) {
    return absl::DataLossError("malformed response");
  }
  return response;
}

template <typename Urls>
void Learn(const Urls& urls, std::set<std::string>& known) {
  for (const std::string& url : urls) {
    if (known.size() < kLearnedUrlsMax) known.insert(url);
  }
}

const etcdserverpb::Member* MemberAt(const peerpb::MembersResponse& cluster,
                                     const std::string& url) {
  for (const etcdserverpb::Member& member : cluster.members()) {
    if (std::ranges::count(member.peerurls(), url) != 0) return &member;
  }
  return nullptr;
}

// Earlier releases show a read replica only as a learner in the member list.
bool IsReplica(const peerpb::JoinResponse& response) {
  const auto& members = response.cluster().members();
  const auto self = std::ranges::find(members, response.member_id(), &etcdserverpb::Member::id);
  return response.process().replica() || (self != members.end() && self->islearner());
}

bool IsOrphanedReplica(const peerpb::JoinResponse& response) {
  return IsReplica(response) && !response.process().has_leader();
}

}  // namespace

Joiner::Joiner(JoinerOptions options, Executor* executor, JoinTransport* transport,
               JoinerEvents events)
    : options_(std::move(options)),
      executor_(executor),
      transport_(transport),
      events_(std::move(events)),
      may_found_at_(executor->Now() + options_.listen_first),
      random_(options_.seed) {
  DrawId();
  if (SEEDED_BUG(kMemberIdReused)) id_ = InitialMemberId(options_.peer_urls, "").value();
  founder_ = IsFounder();
  StartRound();
}

Joiner::~Joiner() {
  *alive_ = false;
  if (timer_ != 0) executor_->CancelTimer(timer_);
}

void Joiner::DrawId() { id_ = std::max<uint64_t>(random_.Next(), 1); }

absl::StatusOr<std::string> Joiner::Answer(std::string_view request) {
  peerpb::JoinRequest other;
  if (!other.ParseFromString(std::string(request))) {
    return absl::InvalidArgumentError("malformed join request");
  }
  if (other.claims_address()) {
    listed_elsewhere_ = true;
    OnDialled({other.peer_urls().begin(), other.peer_urls().end()});
  }
  if (other.token() != options_.token) {
    return absl::InvalidArgumentError("it has another --initial-cluster-token");
  }
  peerpb::JoinResponse response;
  response.mutable_peer_urls()->Add(options_.peer_urls.begin(), options_.peer_urls.end());
  peerpb::EmptyNode& node = *response.mutable_empty();
  node.set_id(id_);
  node.set_name(options_.name);
  node.set_replica(options_.replica);
  node.set_founder(founder_);
  node.set_was_member(options_.was_member);
  node.set_has_backup(options_.has_backup);
  for (const std::string& url : seen_urls_) node.add_seen_urls(url);
  return response.SerializeAsString();
}

void Joiner::OnDialled(const std::vector<std::string>& urls) {
  const size_t known = seen_urls_.size();
  Learn(urls, seen_urls_);
  if (seen_urls_.size() != known) last_round_clear_ = false;
}

void Joiner::StartRound() {
  timer_ = 0;
  peerpb::JoinRequest request;
  request.set_id(id_);
  request.set_name(options_.name);
  for (const std::string& url : options_.peer_urls) request.add_peer_urls(url);
  request.set_token(options_.token);
  request.set_replica(options_.replica);
  request.set_zone(options_.zone);
  request.set_quota_bytes(options_.quota_bytes);
  request.set_free_bytes(options_.free_bytes());

  std::set<std::string> urls = std::exchange(reported_urls_, {});
  urls.insert(seen_urls_.begin(), seen_urls_.end());
  for (const std::string& own : options_.peer_urls) urls.erase(own);
  urls.insert(options_.join_urls.begin(), options_.join_urls.end());
  responses_.clear();
  pending_ = urls.size();
  const std::set<std::string> identified = std::exchange(own_cluster_urls_, {});
  for (const std::string& url : urls) {
    request.set_locate(!may_apply_ || !(IsJoinUrl(url) || identified.contains(url)));
    transport_->Ask(url, request.SerializeAsString(),
                    [this, alive = alive_, url](const std::vector<JoinTransport::Reply>& replies) {
                      if (*alive) OnReplies(url, replies);
                    });
  }
}

void Joiner::OnReplies(const std::string& url, const std::vector<JoinTransport::Reply>& replies) {
  for (const JoinTransport::Reply& reply : replies) {
    if (decided_) return;
    absl::StatusOr<peerpb::JoinResponse> message = ParseJoinResponse(reply.response);
    if (message.ok()) {
      // A replica that has been recovered holds the data that the empty nodes have lost.
      const bool was_orphan = orphan_urls_.erase(url) != 0;
      listed_elsewhere_ |= was_orphan && message->has_cluster() && !IsReplica(*message);
      if (IsOrphanedReplica(*message)) Learn(std::vector{url}, orphan_urls_);
      Learn(message->empty().seen_urls(), reported_urls_);
      if (message->has_cluster()) OnMemberResponse(url, *message);
    }
    // A replica cannot revive its cluster. It prevents only an empty one, also while it is down.
    const bool ignored = options_.has_backup && (message.ok() || !IsJoinUrl(url));
    if (ignored && orphan_urls_.contains(url)) continue;
    responses_.push_back({url, reply.address, std::move(message)});
  }
  if (--pending_ == 0 && !decided_) FinishRound();
}

bool Joiner::IsJoinUrl(const std::string& url) const {
  return std::ranges::count(options_.join_urls, url) != 0;
}

// A default name that is an IP address is reused together with the address, so it proves nothing.
// A node with a backup may be a rehearsal on a member's machine.
bool Joiner::MatchesSettings(const peerpb::MembersResponse& cluster) const {
  const auto listed = [&](const std::string& url) { return MemberAt(cluster, url) != nullptr; };
  const etcdserverpb::Member* const self = MemberAt(cluster, options_.peer_urls.front());
  return !options_.has_backup && self != nullptr && self->name() == options_.name &&
         !Url{"http", options_.name, 0, ""}.CanBind() &&
         std::ranges::all_of(options_.join_urls, listed);
}

void Joiner::OnMemberResponse(const std::string& url, const peerpb::JoinResponse& response) {
  const auto& members = response.cluster().members();
  if (IsOrphanedReplica(response)) return;
  if (IsJoinUrl(url) || MatchesSettings(response.cluster()) || SEEDED_BUG(kDiallingClusterJoined)) {
    own_clusters_.insert(response.cluster().cluster_id());
  }
  if (!own_clusters_.contains(response.cluster().cluster_id())) {
    listed_elsewhere_ |= MemberAt(response.cluster(), options_.peer_urls.front()) != nullptr;
    // A cluster still dials a member for a moment after removing it.
    if (!listed_elsewhere_ && response.process().has_leader()) seen_urls_.erase(url);
    return;
  }
  own_cluster_urls_.insert(url);
  if (response.id_removed()) {
    SIM_REACHED("joiner.id_removed");
    return DrawId();
  }
  if (std::ranges::find(members, id_, &etcdserverpb::Member::id) != members.end()) {
    return Decide(IdentityIn(response.cluster(), raft::NodeId(id_), options_.name));
  }
  // DNS may stop listing these members while they still have their data.
  if (!response.formed() || (!response.cluster().up_to_date() && !seen_urls_.empty())) return;
  seen_urls_.clear();
  for (const etcdserverpb::Member& member : members) {
    if (!member.islearner() && !member.peerurls().empty()) {
      Learn(std::vector{member.peerurls(0)}, seen_urls_);
    }
  }
}

// Responses come at different times. An ID lasts only while its node is running and empty, so two
// successive rounds with the same IDs show that all nodes were empty at once. The second round also
// shows that no other node has claimed to be the founder since this one did.
void Joiner::FinishRound() {
  std::ranges::sort(responses_, {}, [](const Response& r) { return std::tie(r.url, r.address); });
  founder_ = IsFounder();
  std::string reason = ReasonOfTwoClusters();
  may_apply_ = reason.empty();
  if (reason.empty()) reason = ReasonOfCluster();
  if (reason.empty()) reason = ObstacleToFounding();
  Census census;
  for (const Response& response : responses_) {
    if (response.message.ok()) census[response.address] = response.message->empty().id();
  }
  const bool clear = reason.empty();
  const bool confirmed = clear && last_round_clear_ && census == last_census_;
  if (confirmed && executor_->Now() >= may_found_at_) return Found();
  last_round_clear_ = clear;
  last_census_ = std::move(census);
  timer_ = executor_->RunAt(executor_->Now() + options_.pause, [this] { StartRound(); });
  if (clear) reason = "all nodes are empty, so this node is about to create the cluster";
  if (reason != reason_) events_.waiting(reason_ = std::move(reason));
}

bool Joiner::IsFounder() const {
  if (options_.replica || options_.bootstrap_member == "none") return false;
  if (!options_.bootstrap_member.empty()) return options_.bootstrap_member == options_.name;
  bool first = false;
  for (const Response& response : responses_) {
    if (response.url != options_.join_urls.front()) continue;
    if (!response.message.ok() || response.message->empty().id() != id_) return false;
    first = true;
  }
  return first;
}

// A cluster without a leader admits no node. It may be the remainder of one that was restored.
std::string Joiner::ReasonOfTwoClusters() const {
  const Response* first = nullptr;
  for (const Response& response : responses_) {
    if (!response.message.ok() || !IsJoinUrl(response.url)) continue;
    const peerpb::MembersResponse& cluster = response.message->cluster();
    if (!cluster.up_to_date() && !response.message->process().has_leader()) continue;
    if (first == nullptr) first = &response;
    if (cluster.cluster_id() == first->message->cluster().cluster_id()) continue;
    return fmt::format(
        "--join leads to two clusters, at {} and {}; remove the other cluster's addresses from it",
        first->address, response.address);
  }
  return "";
}

// Without a leader, the member with the latest log is the one to recover the cluster from.
std::string Joiner::ReasonOfCluster() const {
  const auto is_own = [this](const peerpb::JoinResponse& response) {
    return own_clusters_.contains(response.cluster().cluster_id());
  };
  const auto rank = [&](const peerpb::JoinResponse& response) {
    return std::tuple(!IsOrphanedReplica(response), is_own(response), !response.reason().empty(),
                      response.cluster().up_to_date(), response.last_term(), response.last_index());
  };
  const Response* best = nullptr;
  for (const Response& response : responses_) {
    if (!response.message.ok() || !response.message->has_cluster()) continue;
    if (best == nullptr || rank(*response.message) > rank(*best->message)) best = &response;
  }
  if (best == nullptr) return "";
  const peerpb::JoinResponse& message = *best->message;
  const std::string cluster = HexId(message.cluster().cluster_id());
  if (IsOrphanedReplica(message)) {
    return fmt::format(
        "cluster {}: only the read replica at {} responds; start the voters, or if they have lost "
        "their data, restore a backup with --bootstrap-from or start the replica with --recover",
        cluster, best->address);
  }
  if (!is_own(message) && options_.has_backup) {
    return fmt::format(
        "--bootstrap-from: the member at {} of cluster {} still runs; to replace that cluster, "
        "stop its members and restart the waiting nodes; to rehearse, use addresses that are "
        "neither its members' nor in its --join",
        best->address, cluster);
  }
  if (!is_own(message)) {
    return fmt::format(
        "cluster {0} has dialled an address of --join, but --join leads to none of its members; to "
        "join it, add {1} to --join; to create a separate cluster, run conclavectl member remove "
        "there for a member that had the address, remove it from that cluster's --join, and "
        "restart the node that has it now",
        cluster, best->address);
  }
  return fmt::format("cluster {}: {}", cluster,
                     message.reason().empty() ? "asking to be admitted" : message.reason());
}

std::string Joiner::ObstacleOf(const Response& response) const {
  if (!response.message.ok()) {
    if (SEEDED_BUG(kSilenceCountsAsEmpty)) return "";
    if (orphan_urls_.contains(response.url)) {
      return fmt::format(
          "the read replica at {} has data, but no longer responds; start it, or to create an "
          "empty cluster, stop all nodes and start them again",
          response.address);
    }
    const std::string error(MessageOf(response.message.status()));
    if (error.find(" certificate") != std::string::npos ||
        error.find("unknown ca") != std::string::npos) {
      return fmt::format("{}; install the current TLS files on both nodes", error);
    }
    return fmt::format(
        "no cluster was found, and none is created until {} reports that it is "
        "empty: {}{}",
        response.address, error,
        IsJoinUrl(response.url) ? ""
                                : "; it is not in --join, so if it is gone for good, stop all "
                                  "waiting nodes and start them again");
  }
  const peerpb::EmptyNode& node = response.message->empty();
  if (node.id() == id_) return "";
  if (node.name() == options_.name) {
    return fmt::format("the node at {} is also named {}; give each node its own --name",
                       response.address, node.name());
  }
  if (founder_ && node.founder()) {
    return fmt::format(
        "node {} also regards itself as the bootstrap member; give all nodes the "
        "same --join and --bootstrap-member",
        node.name());
  }
  if (founder_ && node.has_backup() && !options_.has_backup) {
    return fmt::format(
        "node {} has --bootstrap-from, but only the bootstrap member {} restores a backup; set "
        "that flag there, or remove it to create an empty cluster",
        node.name(), options_.name);
  }
  return "";
}

std::string Joiner::ObstacleToFounding() const {
  std::set<std::string> names = {options_.name};
  std::string former_member = options_.was_member ? options_.name : "";
  std::string founder;
  bool restores = options_.has_backup;
  for (const Response& response : responses_) {
    if (std::string obstacle = ObstacleOf(response); !obstacle.empty()) return obstacle;
    if (!response.message.ok()) {
      names.insert(response.address);  // only the mutant gets here
      continue;
    }
    const peerpb::EmptyNode& node = response.message->empty();
    if (!node.replica()) names.insert(node.name());
    if (node.was_member()) former_member = node.name();
    if (node.founder()) founder = node.name();
    restores |= node.has_backup();
  }
  // The other nodes of a restore keep their old data. A removed founder may have a stale flag.
  if (!former_member.empty() && (!restores || (founder_ && options_.was_member))) {
    return fmt::format(
        "no cluster was found, but node {} has been a member of one; move its data directory "
        "aside and restore with --bootstrap-from, or to create an empty cluster, move that "
        "directory and its .old-* copies to another folder and restart the node",
        former_member);
  }
  if (!options_.replica && names.size() < options_.cluster_size) {
    return fmt::format("no cluster was found, and only {} of the {} nodes for a new one are up",
                       names.size(), options_.cluster_size);
  }
  if (founder_) return "";
  if (!founder.empty()) return fmt::format("node {} has yet to create the cluster", founder);
  return "no cluster was found, and no node is the bootstrap member; to create a cluster, set "
         "--bootstrap-member to the name of one node";
}

void Joiner::Found() {
  SIM_REACHED("joiner.founded");
  InitialMember self{raft::NodeId(id_), options_.name, options_.peer_urls};
  std::ranges::sort(self.peer_urls);
  std::set<std::string> urls(self.peer_urls.begin(), self.peer_urls.end());
  Learn(options_.join_urls, urls);
  for (const Response& response : responses_) {
    if (response.message.ok() && IsJoinUrl(response.url))
      Learn(response.message->peer_urls(), urls);
  }
  Decide({.cluster_id = std::max<uint64_t>(random_.Next(), 1),
          .member_id = self.id,
          .name = options_.name,
          .members = {self},
          .founding_urls = {urls.begin(), urls.end()}});
}

void Joiner::Decide(Identity identity) {
  decided_ = true;
  identity.managed = true;
  reason_ = identity.joined() ? "starting as a member" : "creating the cluster";
  events_.decided(std::move(identity));
}

}  // namespace conclave::server
