// The decisions of a node that was started with --join and has no data. It asks every known address
// in rounds until a cluster admits it, or until it may create one (docs/decisions/0029). It does no
// I/O of its own, so the simulator runs it unchanged. On one executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/random.h"
#include "server/bootstrap/identity.h"
#include "server/membership/join_transport.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

struct JoinerOptions {
  std::string name;
  std::vector<std::string> peer_urls;
  std::string token;
  std::vector<std::string> join_urls;
  size_t cluster_size = 0;
  std::string bootstrap_member = {};  // a name, "none", or empty for the first of `join_urls`
  bool replica = false;
  bool was_member = false;  // the data of a removed member is still in its data directory
  bool has_backup = false;  // --bootstrap-from
  uint64_t seed = 0;        // of the member ID and the cluster ID, so it must never repeat
  Duration pause = Milliseconds(300);  // between rounds
  // No cluster is created sooner, so that the members of an existing one have time to dial in.
  Duration listen_first = {};
  // These are for the fields of peerpb::JoinRequest.
  std::string zone = {};
  uint64_t quota_bytes = 0;
  std::function<uint64_t()> free_bytes = [] { return 0; };
};

struct JoinerEvents {
  // Reports, once, the identity with which to create the data directory. If it has not joined(),
  // this node is the founder of a new cluster. Must not destroy the joiner.
  std::function<void(Identity identity)> decided;
  // Reports that reason() has changed.
  std::function<void(const std::string& reason)> waiting = [](const std::string&) {};
};

class Joiner {
 public:
  // Starts the first round. All pointers must outlive the joiner.
  Joiner(JoinerOptions options, Executor* executor, JoinTransport* transport, JoinerEvents events);
  ~Joiner();
  Joiner(const Joiner&) = delete;
  Joiner& operator=(const Joiner&) = delete;

  // Returns the response to another node's PeerMethod::kJoin, or an error if that node is meant for
  // another cluster.
  absl::StatusOr<std::string> Answer(std::string_view request);

  // Records that a member of some cluster has dialled this node, and listens at `urls`. That
  // prevents a second cluster, but is no reason to join that one.
  void OnDialled(const std::vector<std::string>& urls);

  // Returns why this node is waiting.
  const std::string& reason() const { return reason_; }

 private:
  struct Response {
    std::string url;
    std::string address;
    absl::StatusOr<peerpb::JoinResponse> message;
  };
  // The IDs of the empty nodes that responded, by address.
  using Census = std::map<std::string, uint64_t>;

  void DrawId();
  void StartRound();
  void OnReplies(const std::string& url, const std::vector<JoinTransport::Reply>& replies);
  void OnMemberResponse(const std::string& url, const peerpb::JoinResponse& response);
  bool IsJoinUrl(const std::string& url) const;
  // Returns true if the cluster lists this node's own name and URL, and every URL of its --join.
  bool MatchesSettings(const peerpb::MembersResponse& cluster) const;
  void FinishRound();
  bool IsFounder() const;
  // Returns a reason to wait if --join leads to two working clusters, or else an empty string.
  std::string ReasonOfTwoClusters() const;
  // Returns the explanation of a member of an existing cluster, or else an empty string.
  std::string ReasonOfCluster() const;
  // Returns why no cluster may be created by this node, or else an empty string.
  std::string ObstacleToFounding() const;
  std::string ObstacleOf(const Response& response) const;
  void Found();
  void Decide(Identity identity);

  const JoinerOptions options_;
  Executor* const executor_;
  JoinTransport* const transport_;
  const JoinerEvents events_;
  const Instant may_found_at_;
  Random random_;
  uint64_t id_ = 0;
  bool founder_ = false;
  bool decided_ = false;
  bool may_apply_ = false;                  // the last round found at most one cluster at --join
  bool listed_elsewhere_ = false;           // an unidentified cluster has had this node's URL
  std::set<std::string> seen_urls_;         // of the last formed cluster that this node saw
  std::set<std::string> reported_urls_;     // that the other empty nodes saw
  std::set<uint64_t> own_clusters_;         // that this node's settings have identified
  std::set<std::string> own_cluster_urls_;  // where one of those responded in the last round
  std::set<std::string> orphan_urls_;       // of read replicas that have no leader
  size_t pending_ = 0;                      // calls of this round
  std::vector<Response> responses_;         // of this round
  Census last_census_;                      // of the previous round, if it showed no obstacle
  bool last_round_clear_ = false;
  std::string reason_ = "contacting the nodes of --join";
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
