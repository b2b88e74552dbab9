// Keeps each member ID in one place. Before a member starts, the locator asks the other members
// whether it is a copy or has moved (start_check.h). Later it finds the members that have moved,
// decides from which addresses a member may connect, and watches the cluster's addresses for other
// clusters. It stops this member if one of those is its successor. The simulator runs it unchanged.
// On the main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/executor.h"
#include "raft/transport/peer_calls.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/config.h"
#include "server/membership/join_transport.h"
#include "server/membership/startup/caller_check.h"
#include "server/membership/startup/data_marks.h"
#include "server/membership/startup/history_guard.h"
#include "server/membership/startup/stored_membership.h"
#include "server/proto/peer.pb.h"
#include "server/stages/node.h"

namespace conclave::server {

class MemberLocator {
 public:
  // All pointers must outlive the locator.
  struct Parts {
    const ServerConfig* config;
    const DataDir* data_dir;
    const MemberStorage* storage;
    Executor* executor;
    JoinTransport* transport;
    uint64_t instance;  // must differ between any two starts
  };
  struct Events {
    std::function<void()> urls_changed;  // Urls has a new result
    std::function<void()> disqualified;  // it has a DataMark, and must stop acting at once
    std::function<void()> rolled_back;   // see HistoryGuard::Attach
    std::function<void()> orphaned;      // another cluster has replaced that of this read replica
    // This read replica has found another cluster at --join, and does not join it.
    std::function<void(const std::string& reason)> stranded = [](const std::string&) {};
  };
  using Located = absl::AnyInvocable<void(const peerpb::JoinResponse& response)>;

  // Starts the check. Blocks to read the data directory. No node may have taken the storage yet.
  explicit MemberLocator(const Parts& parts);
  ~MemberLocator();
  MemberLocator(const MemberLocator&) = delete;
  MemberLocator& operator=(const MemberLocator&) = delete;

  JoinTransport* transport() const { return parts_.transport; }
  const HistoryGuard& history() const { return history_; }
  // Returns the number that this process presents for CheckCaller, or 0 without --join.
  uint64_t instance() const { return uses_join() ? parts_.instance : 0; }

  // ---- Before the member starts. ----

  bool may_start() const { return may_start_ && !IsListening(); }
  // Returns true if the member may not start, and its cluster has removed it. The node can rejoin.
  bool removed() const { return removed_; }
  // Returns true if the member may not start, because its cluster continues with other data.
  bool left_behind() const { return process_.superseded() || process_.contradicted(); }
  // Returns why the member may not start, or an empty string while the first round is in progress.
  std::string Reason() const;
  // Returns the response to PeerMethod::kJoin, or an error for a node without data.
  absl::StatusOr<std::string> Answer(std::string_view bytes);
  // Continues for the running member, and starts `guard`. Requires may_start(). The executor must
  // run no more tasks once an argument is destroyed.
  void Attach(Node* node, PeerCalls* peers, RollbackGuard* guard, Events events);

  // ---- While it runs. ----

  // Completes the response to a request with `locate`.
  void Locate(const peerpb::JoinRequest& request, peerpb::JoinResponse response, Located done);
  // Returns this cluster's addresses at which another one runs, such as a rehearsal.
  std::set<std::string> OccupiedUrls() const;
  // Returns the members that have committed other entries than this one.
  std::set<raft::NodeId> ContradictedMembers() const;
  // Returns the URLs at which to dial each member, and those that this member announces.
  UrlsByMember Urls() const;
  // Returns why a member that announces `urls` may not connect, or else an empty string.
  // `connected` has the URLs of its open connection, if any.
  std::string ReasonToReject(raft::NodeId member, const PeerUrls& urls, const PeerUrls& connected);
  // Dials back a member that announces `urls` (CallerCheck) unless `instance` is 0, and then
  // checks its claim (HistoryGuard).
  void CheckCaller(raft::NodeId member, uint64_t instance, const PeerUrls& urls,
                   const std::string& claim, CallerCheck::Done done);
  // Call it when a peer reports this member's removal, which --force-new-cluster may have caused.
  void OnRemovedByPeer();
  // Stops this member for good. Blocks to set the mark.
  void Disqualify(DataMark mark);

 private:
  // An accepted address that is not in the member list yet.
  struct Move {
    PeerUrls from;  // the move is void once the member list no longer has these
    PeerUrls to;
    Instant seen;
  };
  struct Round {
    size_t pending = 0;
    std::vector<peerpb::JoinResponse> responses = {};  // of this cluster's other members
    bool join_incomplete = false;                      // an address of --join did not respond
    bool voters_incomplete = false;                    // likewise, the address of a listed voter
    // A member of another cluster that has a leader, and responded at an address of --join.
    std::optional<peerpb::MemberProcess> other_cluster = {};
    // The response of a cluster that has replaced this one, and the URL that was called.
    std::optional<std::pair<peerpb::JoinResponse, std::string>> successor = {};
  };
  // What an address is to this member.
  struct Asked {
    std::string url;
    bool join = false;
    bool voter = false;
  };
  struct Watched {
    Instant next_call{};  // kNever during a call
    bool occupied = false;
  };

  Duration Wait(Duration wait) const;
  bool uses_join() const { return !join_urls_.empty(); }
  bool HasLeader() const;
  bool IsListening() const { return parts_.executor->Now() < listen_until_; }
  UrlsByMember Listed() const;
  // Returns the accepted new URLs of a member that is listed at `listed`, if it has any.
  PeerUrls MovedTo(raft::NodeId member, const PeerUrls& listed) const;
  bool IsAccepted(raft::NodeId member, const PeerUrls& urls) const;
  bool MayBeFollowed(const peerpb::MemberProcess& process) const;
  void Accept(raft::NodeId member, const PeerUrls& urls);
  void ConsiderCaller(const peerpb::JoinRequest& request, peerpb::JoinResponse& response);
  // Keeps a member that has not started from serving at an address of that cluster.
  void YieldAddress(uint64_t cluster_id);
  peerpb::JoinRequest OwnRequest() const;

  void Tick();
  void WatchAddresses();
  void OnWatched(const std::string& url, const std::vector<JoinTransport::Reply>& replies);
  void StartRound();
  void OnReply(const JoinTransport::Reply& reply, const Asked& asked);
  void LearnMoves(const peerpb::JoinResponse& response, bool from_join);
  void FinishRound();
  bool ConfirmsSuccessor() const;
  void ConsiderOtherCluster();

  const Parts parts_;
  const Identity& identity_;
  const PeerUrls own_urls_;
  const PeerUrls join_urls_;
  const std::vector<InitialMember> last_members_;
  const StoredMembership stored_;
  HistoryGuard history_;
  peerpb::MemberProcess process_;
  bool may_start_ = false;
  bool removed_ = false;
  bool identified_ = false;  // --join has led to a voter that accepts this member's address
  std::map<raft::NodeId, Move> moves_;
  CallerCheck caller_check_{parts_.transport};
  Round round_;
  std::map<std::string, Watched> watched_;
  std::map<raft::NodeId, Instant> contradicted_callers_;  // when each last called
  Instant listen_until_{};  // for the calls of another cluster that uses this address
  std::string stranded_;    // the last reason that was reported
  bool round_wanted_ = false;
  int ticks_ = 0;  // without a leader, since the last round began
  Node* node_ = nullptr;
  PeerCalls* peers_ = nullptr;
  RollbackGuard* guard_ = nullptr;
  Events events_;
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
