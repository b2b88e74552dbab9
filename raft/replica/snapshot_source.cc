#include "raft/replica/snapshot_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/replica/transfer_limits.h"

namespace conclave::server {

namespace {

constexpr Duration kBetweenTicks = Seconds(1);
constexpr size_t kMarksMax = 256;  // in held_back_bytes_max, evenly

// While a voter fetches a snapshot, a read replica gets one chunk per pause. That keeps its session
// alive and leaves the bandwidth to the voter.
constexpr Duration kReplicaChunkPause = Milliseconds(500);
constexpr Duration kFetchingFor = Seconds(1);  // after a request

// A larger chunk delays the other messages on its link, so it should take at most about a second.
constexpr Duration kQuickChunk = Milliseconds(500);
// A chunk should occupy a narrow link for at most twice this time, because the heartbeats to other
// members may wait behind it.
constexpr Duration kShortOnLink = Milliseconds(30);
// A narrow link delays every round, and a busy machine only some.
constexpr int kSlowRoundsMax = 3;

constexpr std::string_view kRetainsTooMuch =
    "the transfer keeps too much of the log from being compacted";
constexpr std::string_view kSlowerThanWrites =
    "the transfer keeps too much of the log from being compacted; raise the sender's "
    "--snapshot-send-bytes-per-second above the rate of writes";

bool IsSentWhole(size_t bytes, size_t chunk_bytes) { return bytes <= 2 * chunk_bytes; }

// What a peer is known to hold of what is committed, which no leader can take back; nothing if this
// member does not lead.
raft::LogIndex MatchOf(const raft::CoreStatus& status, raft::NodeId member) {
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == member) return std::min(peer.match, status.commit);
  }
  return {};
}

}  // namespace

SnapshotSource::SnapshotSource(const SnapshotSourceOptions& options, Executor* lane,
                               Executor* background, StateMachine* machine, const raft::Core* core,
                               Observer observer)
    : options_(options),
      lane_(lane),
      background_(background),
      machine_(machine),
      core_(core),
      observer_(std::move(observer)) {}

SnapshotSource::~SnapshotSource() {
  *alive_ = false;
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

// ---- Questions. ----

void SnapshotSource::Answer(std::string_view request, PeerCalls::Answer answer, bool has_encoding) {
  const absl::StatusOr<SnapshotChunkRequest> asked =
      has_encoding ? DecodeEncodedChunkRequest(request) : DecodeSnapshotChunkRequest(request);
  if (!asked.ok()) return answer(asked.status());
  const absl::StatusOr<Session*> found = FindOrBegin(*asked);
  if (!found.ok()) return answer(found.status());
  Session& session = **found;
  session.used = lane_->Now();
  if (session.question) {
    // Its member has given it up. What is being read for it may do for this one.
    SIM_REACHED("snapshot.source.asked_again");
    session.question->answer(absl::UnavailableError("superseded by a newer request"));
  }
  session.question = Question{asked->after_key, std::move(answer),
                              has_encoding ? std::optional(asked->received_bytes) : std::nullopt};
  if (!session.reading) ReadSoon(asked->member, session);
}

absl::StatusOr<SnapshotSource::Session*> SnapshotSource::FindOrBegin(
    const SnapshotChunkRequest& request) {
  const auto before = sessions_.find(request.member);
  if (before != sessions_.end() && before->second.number == request.session) {
    if (before->second.view == nullptr) return ErrSessionEnded(request.member, request.session);
    return &before->second;
  }
  if (!request.after_key.empty()) {
    SIM_REACHED("snapshot.source.session_is_over");
    return ErrSessionEnded(request.member, request.session);
  }
  absl::StatusOr<raft::LogStart> start = Position();
  if (!start.ok()) return start.status();
  if (start->index < request.at_least) {
    return absl::UnavailableError("this member has not applied the requested index yet");
  }
  if (before != sessions_.end()) End(before, "the receiver restarted the transfer");
  const auto reads = [](const auto& session) { return session.second.view != nullptr; };
  if (std::cmp_greater_equal(std::count_if(sessions_.begin(), sessions_.end(), reads),
                             options_.sessions_max)) {
    const auto replica = std::ranges::find_if(sessions_, [&](const auto& other) {
      return reads(other) && observer_.is_read_replica(other.first);
    });
    if (replica == sessions_.end() || observer_.is_read_replica(request.member)) {
      return absl::ResourceExhaustedError("too many concurrent snapshot transfers");
    }
    End(replica, "a voter needs a snapshot, and has priority over read replicas");
  }
  ended_.erase(request.member);
  Session& session = sessions_[request.member];
  session.id = ++stats_.begun;
  session.number = request.session;
  session.start = *std::move(start);
  session.held_from = session.start.index;
  session.log_is_there = request.at_least > raft::LogIndex(0) &&
                         MatchOf(core_->Status(), request.member) >= request.at_least;
  session.begun = lane_->Now();
  session.bytes_held_from = applied_bytes_;
  session.view = machine_->ReadSnapshot();
  session.view->SetEncoding(request.encoding);
  session.total_bytes = session.view->SizeBytes();
  session.chunk_bytes = ChunkBytesMin();
  observer_.log(fmt::format("member {} is fetching a snapshot as of entry {}, about {} bytes",
                            HexId(request.member), session.start.index.value(),
                            session.total_bytes));
  TellHeld();
  ArmTimer();
  return &session;
}

absl::Status SnapshotSource::ErrSessionEnded(raft::NodeId member, uint64_t number) const {
  const auto ended = ended_.find(member);
  const bool is_known = ended != ended_.end() && ended->second.number == number;
  return absl::NotFoundError(is_known ? ended->second.why : "unknown snapshot session");
}

// The core forgets what it knows of an entry when its log begins later, as after a snapshot was
// installed here, and may then for a moment have another one in its place: the state never errs.
absl::StatusOr<raft::LogStart> SnapshotSource::Position() const {
  const auto [index, term, encoded] = machine_->SnapshotPosition();
  std::optional<raft::LogStart> start = core_->LogStartAt(index);
  if (start && start->term == term) return *std::move(start);
  SIM_REACHED("snapshot.source.position_from_store");
  if (encoded.empty()) {
    return absl::UnavailableError("this member's store has no Raft configuration");
  }
  absl::StatusOr<raft::Configuration> configuration = raft::DecodeConfiguration(encoded);
  if (!configuration.ok()) return configuration.status();
  return raft::LogStart{index, term, *std::move(configuration)};
}

// ---- Reading, in the background. ----

Instant SnapshotSource::ReserveRate(Session& session, size_t bytes) {
  const Instant now = lane_->Now();
  const Instant paced = session.is_paced ? pace_.Reserve(bytes, now) : now;
  const Instant limited = limit_.Reserve(bytes, options_.bytes_per_second, now);
  if (limited > paced) session.was_limited = true;
  return std::max(paced, limited);
}

size_t SnapshotSource::ChunkBytesMin() const {
  return std::min(options_.chunk_bytes_min, options_.chunk_bytes);
}

void SnapshotSource::ChooseChunkSize(Session& session, bool hurries) const {
  const std::optional<Instant> answered = std::exchange(session.answered, std::nullopt);
  if (!answered) return;
  const Duration round = lane_->Now() - *answered;
  size_t bytes = session.chunk_bytes;
  if (hurries) {
    if (round < kQuickChunk) bytes *= 2;
    if (round > 2 * kQuickChunk) bytes = 0;
    // The member's request must not time out while the chunk waits for its turn.
    if (options_.bytes_per_second != 0) bytes = std::min(bytes, options_.bytes_per_second / 2);
    session.chunk_bytes =
        std::max(options_.chunk_bytes, std::min(bytes, options_.hurried_chunk_bytes_max));
    return;
  }
  // The round of a smallest chunk is due to distance or to other traffic, and both can change.
  session.base_round = bytes == ChunkBytesMin() ? round : std::min(session.base_round, round);
  const Duration on_link = round - session.base_round;
  // A distant link idles for the base round, so it needs longer chunks.
  const Duration allowed = std::max(kShortOnLink, 2 * session.base_round);
  if (on_link < allowed) bytes *= 2;
  session.slow_rounds = on_link > 2 * allowed ? session.slow_rounds + 1 : 0;
  if (session.slow_rounds >= kSlowRoundsMax) bytes /= 2;
  session.chunk_bytes = std::clamp(bytes, ChunkBytesMin(), options_.chunk_bytes);
}

void SnapshotSource::ReadSoon(raft::NodeId member, Session& session) {
  session.reading = true;
  const bool hurries = HeldBackBytes(session) > HeldBackBytesMax(session) / 2;
  const Instant now = lane_->Now();
  const auto is_fetching_voter = [&](const auto& other) {
    return other.second.view != nullptr && now - other.second.used < kFetchingFor &&
           !observer_.is_read_replica(other.first);
  };
  const bool yields =
      observer_.is_read_replica(member) && std::ranges::any_of(sessions_, is_fetching_voter);
  ChooseChunkSize(session, hurries && !yields);
  // Its chunks would take a fixed limit away from the voter.
  if (yields && options_.bytes_per_second != 0) session.chunk_bytes = ChunkBytesMin();
  session.is_paced = !yields && !hurries;
  const Instant earliest = yields ? now + kReplicaChunkPause : now;
  const Instant at = std::max(earliest, ReserveRate(session, session.chunk_bytes));
  if (at <= lane_->Now()) return StartRead(member, session.id);
  SIM_REACHED("snapshot.source.rate_limited");
  lane_->RunAt(at, [this, alive = alive_, member, id = session.id] {
    if (*alive) StartRead(member, id);
  });
}

void SnapshotSource::StartRead(raft::NodeId member, uint64_t id) {
  Session* const session = Find(member, id);
  if (session == nullptr || session->view == nullptr) return;
  const Question& question = *session->question;
  if (question.received_bytes && session->sliced &&
      session->sliced->after_key == question.after_key) {
    session->reading = false;
    return SendSlice(*session, *question.received_bytes);
  }
  session->sliced.reset();
  background_->Post([this, alive = alive_, lane = lane_, view = session->view, member, id,
                     after_key = session->question->after_key,
                     bytes = session->chunk_bytes]() mutable {
    absl::StatusOr<std::string> chunk = view->Read(after_key, bytes);
    const bool is_read = chunk.ok();
    lane->Post([this, alive, member, id, after_key, chunk = std::move(chunk)]() mutable {
      if (!*alive || Find(member, id) == nullptr) return;
      if (chunk.ok()) return OnRead(member, id, after_key, *std::move(chunk));
      Find(member, id)->log_is_there = false;  // so that the transfer counts as failed
      End(sessions_.find(member), MessageOf(chunk.status()));
      TellHeld();
    });
    if (is_read) view->ReadAhead(bytes);
    view = nullptr;  // here, because closing it may block
  });
}

void SnapshotSource::OnRead(raft::NodeId member, uint64_t id, const std::string& after_key,
                            std::string chunk) {
  Session* const session = Find(member, id);
  if (session == nullptr) return;
  session->reading = false;
  session->used = lane_->Now();
  if (!session->question) return;
  if (session->question->after_key != after_key) return ReadSoon(member, *session);
  if (SEEDED_BUG(kSnapshotPositionLate)) session->start = Position().value_or(session->start);
  if (!session->question->received_bytes || IsSentWhole(chunk.size(), session->chunk_bytes)) {
    return Send(*session, std::move(chunk), {});
  }
  SIM_REACHED("snapshot.source.sliced");
  session->sliced = Chunk{after_key, std::move(chunk)};
  SendSlice(*session, 0);
}

void SnapshotSource::SendSlice(Session& session, uint64_t offset) {
  const std::string& chunk = session.sliced->bytes;
  if (offset >= chunk.size()) offset = 0;
  const bool is_last = IsSentWhole(chunk.size() - offset, session.chunk_bytes);
  Send(session, chunk.substr(offset, is_last ? std::string::npos : session.chunk_bytes),
       {.offset = offset, .is_last = is_last});
}

void SnapshotSource::Send(Session& session, std::string bytes, SlicePosition position) {
  stats_.bytes += bytes.size();
  session.sent_bytes += bytes.size();
  session.used = lane_->Now();
  session.answered = lane_->Now();
  // A chunk ends with a whole row, which can be larger than the chunk was meant to be.
  if (bytes.size() > session.chunk_bytes) ReserveRate(session, bytes.size() - session.chunk_bytes);
  Question question = *std::exchange(session.question, std::nullopt);
  question.answer(EncodeSnapshotChunkAnswer(
      {.start = session.start, .total_bytes = session.total_bytes, .chunk = std::move(bytes)},
      question.received_bytes ? EncodeSlicePosition(position) : ""));
}

// ---- The life of a session. ----

SnapshotSource::Session* SnapshotSource::Find(raft::NodeId member, uint64_t id) {
  const auto found = sessions_.find(member);
  return found == sessions_.end() || found->second.id != id ? nullptr : &found->second;
}

uint64_t SnapshotSource::HeldBackBytesMax(const Session& session) const {
  const bool is_young = lane_->Now() - session.begun < Seconds(10);
  if (is_young || session.was_limited) return options_.held_back_bytes_max;
  const uint64_t useful =
      std::max<uint64_t>(4 * session.total_bytes, options_.held_back_bytes_floor);
  return std::min<uint64_t>(useful, options_.held_back_bytes_max);
}

bool SnapshotSource::HoldsBackTooMuch(const Session& session) const {
  return HeldBackBytes(session) > TransferLogMax(HeldBackBytesMax(session), session.sent_bytes,
                                                 options_.held_back_bytes_ceiling);
}

void SnapshotSource::OnApplied(raft::LogIndex last, size_t bytes) {
  pace_.OnApplied(last, lane_->Now());
  applied_bytes_ += bytes;
  const uint64_t marked = marks_.empty() ? 0 : marks_.back().bytes;
  if (!sessions_.empty() && applied_bytes_ - marked >= options_.held_back_bytes_max / kMarksMax) {
    marks_.push_back({last, applied_bytes_});
  }
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const bool holds_back_too_much = HoldsBackTooMuch(it->second);
    if (holds_back_too_much) SIM_REACHED("snapshot.source.held_back_too_much");
    const std::string_view why = it->second.was_limited ? kSlowerThanWrites : kRetainsTooMuch;
    it = holds_back_too_much ? End(it, why) : std::next(it);
  }
  TellHeld();
}

void SnapshotSource::EndAll(std::string_view why) {
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    SIM_REACHED("snapshot.source.ended_by_install");
    it = End(it, why);
  }
  TellHeld();
}

SnapshotSource::Sessions::iterator SnapshotSource::End(Sessions::iterator session,
                                                       std::string_view why) {
  Session& ended = session->second;
  const bool sent = ended.view == nullptr || ended.log_is_there;
  ++(sent ? stats_.sent : stats_.failed);
  if (ended.log_is_there) observer_.sent(ended.used - ended.begun);
  observer_.log(fmt::format("the snapshot for member {} as of entry {} {}: {}",
                            HexId(session->first), ended.start.index.value(),
                            sent ? "is done" : "was aborted", why));
  if (!sent) ended_[session->first] = {ended.number, std::string(why)};
  if (ended.question) ended.question->answer(ErrSessionEnded(session->first, ended.number));
  return sessions_.erase(session);
}

void SnapshotSource::Tick() {
  const raft::CoreStatus status = core_->Status();
  const Instant now = lane_->Now();
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    Session& session = it->second;
    const raft::LogIndex match = MatchOf(status, it->first);
    if (match >= session.start.index && !session.log_is_there && session.view != nullptr) {
      session.view = nullptr;
      session.sliced.reset();
      observer_.sent(now - session.begun);
    }
    if (match > session.held_from) MoveHeld(session, match);
    // Or it would be beyond the log again at once, and fetch for ever.
    const bool caught_up = session.view == nullptr &&
                           (core_->WellWithinTail(match) || SEEDED_BUG(kSnapshotLogLetGoEarly));
    const std::string_view why = caught_up ? "the receiver has caught up" : ReasonToEnd(session);
    it = why.empty() ? std::next(it) : End(it, why);
  }
  ForgetMarks();
  TellHeld();
}

void SnapshotSource::MoveHeld(Session& session, raft::LogIndex to) {
  session.held_from = to;
  // Of one whose log is there already, progress of the log is no sign that it still fetches.
  if (!session.log_is_there) session.used = lane_->Now();
  const auto after =
      std::upper_bound(marks_.begin(), marks_.end(), to,
                       [](raft::LogIndex index, const Mark& mark) { return index < mark.index; });
  if (after == marks_.begin()) return;
  session.bytes_held_from = std::max(session.bytes_held_from, std::prev(after)->bytes);
}

void SnapshotSource::ForgetMarks() {
  uint64_t needed_from = applied_bytes_;
  for (const auto& [member, session] : sessions_) {
    needed_from = std::min(needed_from, session.bytes_held_from);
  }
  while (!marks_.empty() && marks_.front().bytes <= needed_from) marks_.pop_front();
}

std::string_view SnapshotSource::ReasonToEnd(const Session& session) const {
  const Instant now = lane_->Now();
  if (now - session.used >= options_.idle_max) {
    SIM_REACHED("snapshot.source.idle");
    return "the receiver stopped requesting chunks";
  }
  if (now - session.begun >= TransferTimeMax(options_.age_max, session.total_bytes)) {
    return "the transfer exceeded its time limit";
  }
  return {};
}

void SnapshotSource::ArmTimer() {
  if (timer_ != 0) return;
  timer_ = lane_->RunAt(lane_->Now() + kBetweenTicks, [this] {
    timer_ = 0;
    Tick();
    if (!sessions_.empty()) ArmTimer();
  });
}

std::optional<raft::LogIndex> SnapshotSource::held() const {
  std::optional<raft::LogIndex> oldest;
  for (const auto& [member, session] : sessions_) {
    oldest = std::min(oldest.value_or(session.held_from), session.held_from);
  }
  return oldest;
}

void SnapshotSource::TellHeld() {
  const std::optional<raft::LogIndex> oldest =
      SEEDED_BUG(kSnapshotLogNotHeld) ? std::nullopt : held();
  stats_.sessions = sessions_.size();
  if (oldest == told_held_) return;
  told_held_ = oldest;
  observer_.hold_log(oldest);
}

}  // namespace conclave::server
