// Keeps a member within its history. The guard commits the history's ID, remembers how far the log
// of each voter has reached, and checks both when a peer connects. It also remembers since when
// each member has had its address. The simulator runs it unchanged. On the main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "raft/replica/rollback_guard.h"
#include "raft/transport/peer_calls.h"
#include "server/bootstrap/data_dir.h"
#include "server/membership/startup/history_rules.h"
#include "server/membership/startup/stored_membership.h"
#include "server/stages/node.h"

namespace conclave::server {

// Returns the member's history file, or derives it from the store and the log. Blocks. No node may
// have taken the storage yet.
peerpb::HistoryFile LoadHistory(const DataDir& data_dir, const MemberStorage& storage);

// Gives a member that has left its cluster a new history, which it commits when it starts. Blocks,
// and returns the disk's error.
absl::Status BeginHistory(FileSystem& fs, const DataDir& data_dir, const ClusterHistory& history);

class HistoryGuard : private NodeObserver {
 public:
  // Calls LoadHistory. Both arguments must outlive the guard.
  HistoryGuard(const DataDir& data_dir, const MemberStorage& storage, uint64_t seed);
  ~HistoryGuard() override { *alive_ = false; }
  HistoryGuard(const HistoryGuard&) = delete;
  HistoryGuard& operator=(const HistoryGuard&) = delete;

  // Continues for the running member, as MemberLocator::Attach does. Calls `rolled_back` once, if a
  // peer has seen this member with entries that it no longer has.
  void Attach(Node* node, PeerCalls* peers, RollbackGuard* commits,
              std::function<void()> rolled_back);

  const ClusterHistory& history() const { return history_; }
  // Returns the listed members whose latest hello showed another history.
  const std::set<uint64_t>& foreign_peers() const { return foreign_; }
  // Records that the members have had these addresses since `since_ms`, unless it knows better.
  void NoteAddresses(const UrlsByMember& members, int64_t since_ms);
  // Returns true if the responder at `url` has replaced the cluster of `members` (IsSuccessor).
  bool IsReplacedBy(const peerpb::JoinResponse& response, const std::string& url,
                    const UrlsByMember& members) const;
  // Returns the claim for a hello to `peer`.
  peerpb::HistoryClaim ClaimFor(raft::NodeId peer) const;
  // Returns why the peer with this encoded claim may not connect, or else an empty string. Adopts
  // the peer's history if this member has none. Requires Attach.
  std::string Admit(raft::NodeId peer, const std::string& bytes);

 private:
  void OnRoleChange(const raft::RoleChange& change) override;
  void OnPublished() override;
  void Tick();
  void Update();
  void ReadMembers();
  void DateAddresses();
  void Ask(raft::NodeId peer);
  bool AllAwaitHistory() const;
  void ProposeNew();
  void Propose(const ClusterHistory& history);
  peerpb::HistoryFile ToFile() const;
  void Save();

  const DataDir& data_dir_;
  const MemberStorage& storage_;
  const uint64_t new_id_;
  ClusterHistory history_;
  bool has_data_ = false;
  std::map<uint64_t, uint64_t> indexes_;  // of the peers that have run; 0 if it is unknown
  std::set<uint64_t> awaiting_;           // the peers that support histories, and have none
  std::set<uint64_t> foreign_;
  std::map<std::pair<uint64_t, uint64_t>, int64_t> since_ms_;  // by member and AddressHash
  std::string saved_;
  bool committed_ = false;  // the store has `history_`
  bool proposed_ = false;   // and the proposal has not failed
  Node* node_ = nullptr;
  PeerCalls* peers_ = nullptr;
  RollbackGuard* commits_ = nullptr;
  std::function<void()> rolled_back_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
