// Hands this member's state to members that lack the log, a chunk per question (snapshots.md).
// The first question of a member begins a session: a frozen state, which the state machine
// provides together with its position. While the session lives the log after that
// position is kept, or the member could not go on from there; it ends when what the member lacks is
// in the log's tail, a while after its last use, or when it holds back too much. Chunks are read on
// the background lane, at a bounded rate; apply never waits. Owned by Replica, on the raft lane.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/replica/snapshot_wire.h"
#include "raft/replica/state_machine.h"
#include "raft/replica/transfer_pace.h"
#include "raft/transport/peer_calls.h"

namespace conclave::server {

struct SnapshotSourceOptions {
  size_t chunk_bytes = 512 << 10;
  // Chunks start at this size, and stay below chunk_bytes on a narrow link.
  size_t chunk_bytes_min = 1 << 10;
  // One chunk travels per round trip, which a distant member's log would outgrow. So the chunks of
  // a session that hurries double up to this size, while each arrives quickly.
  size_t hurried_chunk_bytes_max = 0;
  // A limit for all members together; 0 is none. TransferPace applies too, except to a session that
  // holds back more than half of what it may, because that would not finish in time.
  uint64_t bytes_per_second = 0;
  size_t sessions_max = 4;           // that read; one for each member, beyond it a member waits
  Duration idle_max = Seconds(60);   // since the last question, or progress after the last one
  Duration age_max = Seconds(3600);  // grows with the snapshot's size (transfer_limits.h)
  // Log that a session holds back, which is in memory: what was applied after the entry that its
  // member has got to. Beyond it the session is given up.
  size_t held_back_bytes_max = 512 << 20;
  // After 10 s, the limit falls to four times the snapshot's size, but not below this. A new
  // snapshot is then much cheaper than the log, unless bytes_per_second slows it down.
  size_t held_back_bytes_floor = SIZE_MAX;
  // Both limits rise to the bytes that the session has sent, but not above this.
  size_t held_back_bytes_ceiling = 0;
};

struct SnapshotSourceStats {
  uint64_t sessions = 0;  // now
  uint64_t begun = 0;
  uint64_t sent = 0;    // states that their members came to hold
  uint64_t failed = 0;  // sessions given up before that
  uint64_t bytes = 0;
};

class SnapshotSource {
 public:
  // What a source tells its owner, on the lane.
  struct Observer {
    // The log after this index is to be kept; nothing while no session needs any.
    absl::AnyInvocable<void(std::optional<raft::LogIndex>)> hold_log;
    // A member holds a state that it began to fetch so long ago.
    absl::AnyInvocable<void(Duration)> sent;
    absl::AnyInvocable<void(std::string_view line)> log;
    absl::AnyInvocable<bool(raft::NodeId member)> is_read_replica;
  };

  // Nothing is owned.
  SnapshotSource(const SnapshotSourceOptions& options, Executor* lane, Executor* background,
                 StateMachine* machine, const raft::Core* core, Observer observer);
  ~SnapshotSource();
  SnapshotSource(const SnapshotSource&) = delete;
  SnapshotSource& operator=(const SnapshotSource&) = delete;

  // A request for a chunk (snapshot_wire.h). A session answers one at a time, the latest. Errors:
  // NotFound if the session is over, so that the asker has to start anew; ResourceExhausted and
  // Unavailable pass: ask again.
  void Answer(std::string_view request, PeerCalls::Answer answer, bool has_encoding = false);

  // After each apply drain: its last entry and the bytes of all.
  void OnApplied(raft::LogIndex last, size_t bytes);

  // The state is about to be replaced, or is not to be had any more: no session outlives it.
  void EndAll(std::string_view why);

  // The log after it is needed by those that fetch here; nothing if there are none.
  std::optional<raft::LogIndex> held() const;

  // Returns the pace that all snapshots from this member share.
  TransferPace& pace() { return pace_; }
  const SnapshotSourceStats& stats() const { return stats_; }

 private:
  struct Question {
    std::string after_key;
    PeerCalls::Answer answer;
    std::optional<uint64_t> received_bytes;  // of the chunk, if the member takes slices
  };
  struct Chunk {
    std::string after_key;
    std::string bytes;
  };
  struct Session {
    uint64_t id = 0;      // this one and no other, though its member may begin another as `number`
    uint64_t number = 0;  // the member's, of its attempt
    raft::LogStart start;
    raft::LogIndex held_from;      // the log after it is kept for the member
    uint64_t bytes_held_from = 0;  // applied_bytes_ there, or a little before
    uint64_t total_bytes = 0;
    uint64_t sent_bytes = 0;
    Instant begun;
    Instant used;
    std::optional<Instant> answered;  // until the next request
    Duration base_round{};     // from an answer to the next request, whatever the chunk's size
    size_t chunk_bytes = 0;    // of the present chunk
    bool is_paced = false;     // the present chunk counts toward TransferPace
    bool was_limited = false;  // bytes_per_second has delayed a chunk
    // Null once the member holds the state, and needs but the log.
    std::shared_ptr<OutgoingSnapshot> view;
    // The member's log has been further from the start: it replaces a state that is wrong
    // (docs/internals/integrity.md), and how far its log is says nothing of what it has fetched.
    bool log_is_there = false;
    bool reading = false;              // a chunk, or about to
    std::optional<Question> question;  // not answered yet
    std::optional<Chunk> sliced;       // the latest chunk, if it is sent in slices
    int slow_rounds = 0;               // in a row
  };
  // How much had been applied once the entry was.
  struct Mark {
    raft::LogIndex index;
    uint64_t bytes;
  };
  struct Ended {
    uint64_t number = 0;
    std::string why;
  };
  using Sessions = std::map<raft::NodeId, Session>;

  // The member's session of that number, which may begin with this question.
  absl::StatusOr<Session*> FindOrBegin(const SnapshotChunkRequest& request);
  // Returns NotFound, with the reason if it is known, so that the member's log has it too.
  absl::Status ErrSessionEnded(raft::NodeId member, uint64_t number) const;
  absl::StatusOr<raft::LogStart> Position() const;
  // Of the log, for its member alone.
  uint64_t HeldBackBytes(const Session& session) const {
    return applied_bytes_ - session.bytes_held_from;
  }
  // Returns the limit for a session that has sent nothing.
  uint64_t HeldBackBytesMax(const Session& session) const;
  bool HoldsBackTooMuch(const Session& session) const;
  // Returns when so many more bytes may leave.
  Instant ReserveRate(Session& session, size_t bytes);
  size_t ChunkBytesMin() const;
  void ChooseChunkSize(Session& session, bool hurries) const;
  void ReadSoon(raft::NodeId member, Session& session);
  void StartRead(raft::NodeId member, uint64_t id);
  void OnRead(raft::NodeId member, uint64_t id, const std::string& after_key, std::string chunk);
  // Answers the session's request with `bytes`.
  void Send(Session& session, std::string bytes, SlicePosition position);
  void SendSlice(Session& session, uint64_t offset);
  // Null if that session is over.
  Session* Find(raft::NodeId member, uint64_t id);
  Sessions::iterator End(Sessions::iterator session, std::string_view why);
  void Tick();
  // The member has got further.
  void MoveHeld(Session& session, raft::LogIndex to);
  void ForgetMarks();
  // Empty if it goes on.
  std::string_view ReasonToEnd(const Session& session) const;
  void ArmTimer();
  void TellHeld();

  const SnapshotSourceOptions options_;
  Executor* const lane_;
  Executor* const background_;
  StateMachine* const machine_;
  const raft::Core* const core_;
  Observer observer_;

  Sessions sessions_;
  std::map<raft::NodeId, Ended> ended_;  // until the member begins another session
  TransferPace pace_;
  RateLimit limit_;
  uint64_t applied_bytes_ = 0;
  std::deque<Mark> marks_;  // ascending, kMarksMax per held_back_bytes_max; none without a session
  std::optional<raft::LogIndex> told_held_;
  TimerId timer_ = 0;
  SnapshotSourceStats stats_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
