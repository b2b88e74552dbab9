// Forms and heals a cluster whose members were started with --join (docs/decisions/0029). Every
// member answers the nodes that ask to join. The leader admits them and replaces lost members, by
// ordinary membership changes and one at a time. On the main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/proto/roster.pb.h"
#include "raft/transport/peer_calls.h"
#include "server/membership/join_transport.h"
#include "server/membership/leader/autopilot_rules.h"
#include "server/membership/leader/member_keeper.h"
#include "server/membership/peer_features.h"
#include "server/stages/node.h"

namespace conclave::server {

struct AutopilotOptions {
  bool enabled = false;       // --join. Otherwise this member admits no node
  uint32_t cluster_size = 0;  // for a cluster that has no roster yet
  std::string token = {};
  std::vector<std::string> join_urls = {};
  // This member's peer URLs, with which it corrects the member list once. Unless they are
  // explicitly configured, a list that includes one of them is left alone.
  std::vector<std::string> peer_urls = {};
  bool peer_urls_explicit = false;
  bool enable_auth = false;  // before a new cluster serves its first client
  Duration replace_after = Seconds(600);
  size_t replicas_max = 8;
  JoinTransport* transport = nullptr;  // dials the waiting nodes. Required if enabled
  // Completes the response to a request with `locate` (server/membership/startup/member_locator.h).
  using Located = absl::AnyInvocable<void(const peerpb::JoinResponse& response)>;
  std::function<void(const peerpb::JoinRequest&, const peerpb::JoinResponse&, Located)> locate =
      [](const auto&, const auto& response, Located done) { done(response); };
  // Get a line for each decision, and for each situation that needs the operator.
  std::function<void(std::string_view line)> log = [](std::string_view) {};
  std::function<void(std::string_view line)> warn = [](std::string_view) {};
};

class Autopilot {
 public:
  // Registers as the handler of PeerMethod::kJoin. All pointers must outlive the autopilot.
  Autopilot(AutopilotOptions options, Node* node, MemberKeeper* members, PeerFeatures* features,
            PeerCalls* peers);
  ~Autopilot();
  Autopilot(const Autopilot&) = delete;
  Autopilot& operator=(const Autopilot&) = delete;

  bool enabled() const { return options_.enabled; }

  // Returns the roster, the Raft voters and the waiting nodes, as this member knows them.
  conclavepb::RosterResponse Describe() const;

 private:
  // A node that has recently asked to join. If its request has `locate`, it has a member's data and
  // is only listed.
  struct Candidate {
    peerpb::JoinRequest request;
    Instant heard;
    std::string reason = {};
    bool spare = false;
    bool owns_vacancy = false;  // a member was removed to make room for it
    bool blocked = false;
    std::optional<absl::Status> dial_result = {};  // of the leader's last call to its peer URL
    Instant next_dial = {};
    int failed_dials = 0;
  };

  void OnJoin(std::string_view bytes, PeerCalls::Answer answer);
  void OnLocate(const peerpb::JoinRequest& request, PeerCalls::Answer answer);
  void RespondAsLeader(Candidate& candidate, peerpb::JoinResponse& response);
  void DialBack(Candidate& candidate);
  void ForwardToLeader(peerpb::JoinRequest request, PeerCalls::Answer answer);
  peerpb::JoinResponse NewResponse(const peerpb::JoinRequest& request) const;
  // Records the response for Describe, and sends it.
  void Respond(const peerpb::JoinRequest& request, const peerpb::JoinResponse& response,
               PeerCalls::Answer answer);
  // Returns false if too many nodes are waiting.
  bool Remember(const peerpb::JoinRequest& request);
  // Returns the remedy if too many voters have lost their data, or else an empty string.
  std::string AdviceOnLostQuorum() const;

  void Tick();
  // Returns false for a member that is unreachable, and for a voter whose full disk stalls it.
  bool IsUp(raft::NodeId id) const;
  void MeasureOutages();
  void AskForZones();
  void LogAdvice();
  void UpdateOwnUrls(const std::vector<etcdserverpb::Member>& members);
  ClusterView View() const;
  void TakeNextStep();
  void CreateRoster();
  // Takes one step towards enabled authentication. Returns false if none is left.
  bool SetUpAuth();
  // Returns true, for a limited time, while a node of --join has yet to apply to a forming cluster.
  bool AwaitsApplications(const ClusterView& view, const std::vector<Candidate*>& applied);
  // Adds a waiting node, or removes the member that one replaces. Returns false if it did neither.
  bool AdmitCandidate(const ClusterView& view);
  void Propose(kv::CommandKind kind, const google::protobuf::Message& command);

  const AutopilotOptions options_;
  Node* const node_;
  MemberKeeper* const members_;
  PeerFeatures* const features_;
  PeerCalls* const peers_;
  std::map<std::string, Candidate> candidates_;   // by first peer URL
  std::map<uint64_t, Duration> unreachable_for_;  // by member, while this one leads
  bool busy_ = false;                             // a command is being replicated
  std::map<uint64_t, std::string> zones_;         // by member
  Instant next_zone_query_;
  Instant applications_close_ = kNever;
  bool own_urls_checked_ = false;
  uint32_t logged_size_ = 0;
  Instant next_advice_;
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
