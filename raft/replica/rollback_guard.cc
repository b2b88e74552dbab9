#include "raft/replica/rollback_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>

#include "base/coding.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/core/state.h"
#include "raft/replica/commit_marks_file.h"

namespace conclave::server {
namespace {

// The latest mark in the file is at most this old after a crash of the process.
constexpr Duration kGuardTick = Milliseconds(200);
// A hello has little space. A call carries all marks.
constexpr size_t kMarksInHello = 9;

// The marks would also catch the mutant that accepts other histories.
bool IgnoresContradictions() {
  return SEEDED_BUG(kContradictionIgnored) || SEEDED_BUG(kHistoriesNotCompared);
}

struct PeerClaim {
  raft::NodeId sender;
  bool has_leader = false;
  std::vector<CommitMark> marks = {};  // the last one is the latest
};

PeerClaim DecodeClaim(std::string_view bytes) {
  ByteReader reader(bytes);
  PeerClaim claim{.sender = raft::NodeId(reader.Varint())};
  claim.has_leader = reader.Byte() != 0;
  if (reader.ok()) claim.marks = DecodeMarks(bytes.substr(reader.offset()));
  return claim;
}

// A leader has every entry of its own term, so a later one is from an earlier use of that term. The
// leader has no entry to show against it before its next write, and returns a mark that none has.
std::optional<CommitMark> DenyUnwritten(const raft::CoreState& state,
                                        const std::vector<CommitMark>& peers) {
  if (state.leader() == nullptr || SEEDED_BUG(kEqualTermsTrusted)) return std::nullopt;
  // The peer may also have marks of later terms.
  const auto last = std::find_if(peers.rbegin(), peers.rend(), [&state](const CommitMark& mark) {
    return mark.term == state.term;
  });
  if (last == peers.rend() || last->index <= state.log.last_index()) return std::nullopt;
  return CommitMark{.index = last->index, .term = last->term, .digest = kDigestOfNoEntry};
}

}  // namespace

RollbackGuard::~RollbackGuard() {
  *alive_ = false;
  parts_.peers->SetHandler(PeerMethod::kCommitMarks, nullptr);
}

void RollbackGuard::Watch(const raft::Core* core, Events events) {
  core_ = core;
  events_ = std::move(events);
  marks_ = CommitMarks(ReadCommitMarks(*parts_.fs, parts_.folder), core_->state().log);
  saved_index_ = marks_.latest().index;
  parts_.peers->SetHandler(PeerMethod::kCommitMarks,
                           [this](std::string_view request, PeerCalls::Answer answer) {
                             const raft::NodeId peer = DecodeClaim(request).sender;
                             Admit(peer, request);
                             answer(Claim(peer, CommitMarks::kMarksMax));
                           });
  Tick();
}

// ---- Claims. ----

std::string RollbackGuard::ClaimFor(raft::NodeId peer) { return Claim(peer, kMarksInHello); }

// The witness lets a peer see a contradiction that the other marks may not show.
std::string RollbackGuard::Claim(raft::NodeId peer, size_t marks_max) {
  if (core_ == nullptr) return "";
  Observe();
  std::vector<CommitMark> marks = marks_.Last(marks_max);
  if (const auto witness = witnesses_.find(peer); witness != witnesses_.end()) {
    marks.insert(marks.begin(), witness->second);
  }
  std::string claim;
  PutVarint(claim, core_->state().config.id.value());
  PutByte(claim, !isolated() && core_->state().LeaderId() != raft::kNoNode ? 1 : 0);
  EncodeMarks(marks, claim);
  return claim;
}

std::string RollbackGuard::Admit(raft::NodeId peer, std::string_view bytes) {
  const PeerClaim claim = DecodeClaim(bytes);
  peer_commits_.erase(peer);
  witnesses_.erase(peer);
  if (claim.marks.empty() || IgnoresContradictions()) return "";
  Observe();
  auto witness = marks_.FindContradiction(claim.marks, core_->state().log);
  if (!witness.has_value()) witness = DenyUnwritten(core_->state(), claim.marks);
  const raft::NodeId leader = core_->state().LeaderId();
  if (!witness.has_value()) {
    // Another leader either has that commit or stops the peer, whose mark would then block votes.
    if (leader == raft::kNoNode || leader == peer) peer_commits_[peer] = claim.marks.back();
    has_unsaved_marks_ |= marks_.Adopt(claim.marks);
    Save();
    return "";
  }
  witnesses_[peer] = *witness;
  if (claim.has_leader && (leader == raft::kNoNode || leader == peer)) Report(events_.contradicted);
  return fmt::format(
      "member {} and member {} have committed different entries at index {}, because the disks of "
      "a majority were rolled back; both keep their data",
      HexId(peer), HexId(core_->state().config.id), witness->index.value());
}

std::set<raft::NodeId> RollbackGuard::ContradictingMembers() const {
  std::set<raft::NodeId> members;
  for (const auto& [peer, witness] : witnesses_) {
    if (core_->configuration().Contains(peer)) members.insert(peer);
  }
  return members;
}

void RollbackGuard::Report(const std::function<void()>& event) {
  if (std::exchange(state_, State::kIsolated) != State::kIsolated) event();
}

// ---- Raft messages. ----

void RollbackGuard::SetReceiver(Receiver receiver) {
  if (receiver.received) {
    receiver.received =
        [this, pass = std::move(receiver.received)](std::vector<raft::Message>& messages) mutable {
          std::erase_if(messages, [this](const raft::Message& one) { return !Inspect(one); });
          if (!isolated()) pass(messages);
        };
  }
  parts_.network->SetReceiver(std::move(receiver));
}

void RollbackGuard::Send(std::vector<raft::Message> messages) {
  if (isolated()) return;
  Observe();
  if (writer_ == Writer::kIdle || has_unsaved_marks_) Save();
  if (!witnesses_.empty()) {
    std::erase_if(messages, [this](const auto& one) { return witnesses_.contains(one.to); });
  }
  parts_.network->Send(std::move(messages));
}

// Members whose disks are old could elect one of them, although they know of later commits. In any
// other cluster, a candidate that lacks a committed entry cannot win anyway.
bool RollbackGuard::Inspect(const raft::Message& message) {
  if (isolated() || witnesses_.contains(message.from)) return false;
  const raft::MemoryLog& log = core_->state().log;
  if (const auto* request = std::get_if<raft::AppendRequest>(&message.body)) {
    return InspectAppend(*request);
  }
  if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body)) {
    InspectHeartbeat(message.term, *heartbeat);
  } else if (const auto* request = std::get_if<raft::VoteRequest>(&message.body)) {
    return !log.NoMoreUpToDateThan(request->last_index, request->last_term) ||
           !LacksPeersCommit(request->last_term, request->last_index);
  } else if (const auto* response = std::get_if<raft::VoteResponse>(&message.body)) {
    return !response->granted || !LacksPeersCommit(log.last_term(), log.last_index());
  }
  return true;
}

bool RollbackGuard::LacksPeersCommit(raft::Term last_term, raft::LogIndex last_index) const {
  return std::ranges::any_of(peer_commits_, [&](const auto& entry) {
    return std::tuple(last_term, last_index) < std::tuple(entry.second.term, entry.second.index);
  });
}

// A leader limits a heartbeat's commit index to the entries that the receiver has acknowledged. An
// incomplete log is known to be damaged, and the leader repairs it.
void RollbackGuard::InspectHeartbeat(raft::Term term, const raft::Heartbeat& heartbeat) {
  if (events_.rolled_back == nullptr || term < core_->term()) return;
  const bool lost = heartbeat.commit > core_->last_index() && !core_->Status().incomplete;
  if (lost && state_ == State::kSuspected) return Report(events_.rolled_back);
  state_ = lost ? State::kSuspected : State::kTrusted;
}

// The core would overwrite the entries that it does not know as committed, which after a crash can
// be many. A deposed leader may send such entries too, so only one that it has committed is proof.
// An entry of a reused term is proof at once, because the leader's next request would match this
// log. This also finds the leaders of earlier releases, which send no marks.
bool RollbackGuard::InspectAppend(const raft::AppendRequest& request) {
  if (IgnoresContradictions()) return true;
  const CommitMark& latest = marks_.latest();
  const raft::MemoryLog& log = core_->state().log;
  const auto agrees = [&](const CommitMark& sent) {
    const bool differs =
        sent.index <= latest.index && log.TermAt(sent.index).value_or(sent.term) != sent.term;
    const bool reuses_term = ReusesTerm(sent, log);
    if (!differs && !reuses_term && !Contradict(latest, sent)) return true;
    if (reuses_term || sent.index <= request.commit) Report(events_.contradicted);
    return false;
  };
  if (!agrees({.index = request.prev_index, .term = request.prev_term})) return false;
  return request.prev_index >= log.last_index() ||
         std::ranges::all_of(request.entries, agrees, MarkOf);
}

// ---- The marks. ----

void RollbackGuard::Observe() {
  if (core_ == nullptr) return;
  const raft::CoreState& state = core_->state();
  if (!marks_.Observe(state.log, std::min(state.commit, state.durable))) return;
  has_unsaved_marks_ = true;
  compared_.clear();
}

// A contradiction can also arise between peers that are already connected.
void RollbackGuard::Tick() {
  if (isolated()) return;
  parts_.executor->RunAt(parts_.executor->Now() + kGuardTick, [this, alive = alive_] {
    if (*alive) Tick();
  });
  Observe();
  if (writer_ == Writer::kThrottled) writer_ = Writer::kIdle;
  Save();
  const raft::Configuration& configuration = core_->configuration();
  const bool votes = configuration.IsVoter(core_->state().config.id);
  for (const raft::NodeId peer : configuration.Members()) {
    if (!votes && !configuration.IsVoter(peer)) continue;
    if (!parts_.peers->ConnectedSince(peer).has_value()) {
      compared_.erase(peer);
    } else if (compared_.insert(peer).second) {
      Compare(peer);
    }
  }
}

// It repeats while the peers disagree, until one of them has a leader and the other stops.
void RollbackGuard::Compare(raft::NodeId peer) {
  parts_.peers->CallPeer(peer, PeerMethod::kCommitMarks, Claim(peer, CommitMarks::kMarksMax),
                         10 * core_->state().config.election_timeout,
                         [this, alive = alive_, peer](const absl::StatusOr<std::string>& claim) {
                           if (!*alive) return;
                           const bool repeats = claim.ok() ? !Admit(peer, *claim).empty()
                                                           : !absl::IsUnimplemented(claim.status());
                           if (repeats) compared_.erase(peer);
                         });
}

// After an error, such as a full disk, it waits for the next commit and then writes all marks.
void RollbackGuard::Save() {
  const bool is_saved = !has_unsaved_marks_ && saved_index_ == marks_.latest().index;
  if (writer_ == Writer::kWriting || is_saved) return;
  writer_ = Writer::kWriting;
  saved_index_ = marks_.latest().index;
  const bool all = std::exchange(has_unsaved_marks_, false) || !file_is_complete_;
  parts_.fs->RunInBackground(
      [fs = parts_.fs, folder = parts_.folder, marks = marks_.Last(), all] {
        return all ? WriteCommitMarks(*fs, folder, marks)
                   : WriteLatestMark(*fs, folder, marks.back());
      },
      parts_.executor,
      [this, alive = alive_](const absl::Status& status) {
        if (!*alive) return;
        writer_ = Writer::kThrottled;
        file_is_complete_ = status.ok();
      });
}

}  // namespace conclave::server
