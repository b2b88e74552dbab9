#include "raft/replica/peer_health.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/coding.h"
#include "raft/core/quorum.h"

namespace conclave::server {
namespace {

constexpr uint64_t kCanLead = 1;
constexpr uint64_t kLeaderIsLate = 2;
constexpr uint64_t kLeaderIsStalled = 4;

// `wanted_term` is 0 unless the sender asks for the leadership.
std::string EncodeRequest(raft::NodeId sender, raft::Term wanted_term, size_t padding_bytes) {
  std::string request;
  PutFixed64(request, sender.value());
  PutVarint(request, wanted_term.value());
  request.append(padding_bytes, '\0');
  return request;
}

std::string EncodeReport(const HealthReport& report) {
  std::string bytes;
  PutVarint(bytes, report.term.value());
  PutVarint(bytes, report.last_index.value());
  PutVarint(bytes, report.applied.value());
  PutVarint(bytes, report.backlog_bytes);
  PutVarint(bytes, static_cast<uint64_t>(ToMilliseconds(report.disk_latency)));
  PutVarint(bytes, (report.can_lead ? kCanLead : 0) | (report.leader_is_late ? kLeaderIsLate : 0) |
                       (report.leader_is_stalled ? kLeaderIsStalled : 0));
  PutVarint(bytes, report.leader_capacity);
  return bytes;
}

// Ignores trailing bytes, so that later releases can add fields.
std::optional<HealthReport> DecodeReport(std::string_view bytes) {
  ByteReader reader(bytes);
  HealthReport report;
  report.term = raft::Term(reader.Varint());
  report.last_index = raft::LogIndex(reader.Varint());
  report.applied = raft::LogIndex(reader.Varint());
  report.backlog_bytes = reader.Varint();
  const uint64_t latency_ms = std::min<uint64_t>(reader.Varint(), UINT32_MAX);
  report.disk_latency = Milliseconds(static_cast<int64_t>(latency_ms));
  const uint64_t flags = reader.Varint();
  report.can_lead = (flags & kCanLead) != 0;
  report.leader_is_late = (flags & kLeaderIsLate) != 0;
  report.leader_is_stalled = (flags & kLeaderIsStalled) != 0;
  report.leader_capacity = reader.Varint();
  if (!reader.ok()) return std::nullopt;
  return report;
}

}  // namespace

PeerHealth::PeerHealth(raft::NodeId member, Executor* executor, PeerCalls* peers,
                       const raft::Core* core, Hooks hooks)
    : member_(member), executor_(executor), peers_(peers), core_(core), hooks_(std::move(hooks)) {
  peers_->SetHandler(PeerMethod::kHealth, std::bind_front(&PeerHealth::Answer, this));
}

PeerHealth::~PeerHealth() {
  *alive_ = false;
  peers_->SetHandler(PeerMethod::kHealth, nullptr);
}

void PeerHealth::Answer(std::string_view request, PeerCalls::Answer answer) const {
  ByteReader reader(request);
  const raft::NodeId sender(reader.Fixed64());
  const raft::Term wanted_term(reader.Varint());
  if (!reader.ok()) return answer(absl::InvalidArgumentError("truncated Health request"));
  if (wanted_term > raft::Term(0)) hooks_.hand_over(sender, wanted_term);
  answer(EncodeReport(hooks_.report()));
}

void PeerHealth::Ask(const Question& question, Done done) {
  if (question.peers.empty()) return done({});
  struct Survey {
    size_t pending;
    Done done;
    HealthAnswers answers = {};
  };
  const auto survey = std::make_shared<Survey>(Survey{question.peers.size(), std::move(done)});
  const std::string request = EncodeRequest(member_, raft::Term(0), question.padding_bytes);
  for (const raft::NodeId peer : question.peers) {
    auto record = [this, alive = alive_, survey, peer,
                   asked = executor_->Now()](const absl::StatusOr<std::string>& response) {
      if (!*alive) return;
      const std::optional<HealthReport> report =
          response.ok() ? DecodeReport(*response) : std::nullopt;
      if (report.has_value() || absl::IsUnimplemented(response.status())) {
        survey->answers[peer] = {report, executor_->Now() - asked};
      }
      if (--survey->pending == 0) survey->done(survey->answers);
    };
    peers_->CallPeer(peer, PeerMethod::kHealth, request, question.timeout, std::move(record));
  }
}

void PeerHealth::AskForLeadership(raft::NodeId peer, raft::Term term, Duration timeout) {
  peers_->CallPeer(peer, PeerMethod::kHealth, EncodeRequest(member_, term, 0), timeout,
                   [](const absl::StatusOr<std::string>&) {});
}

std::set<raft::NodeId> PeerHealth::OtherVoters() const {
  const raft::Configuration& configuration = core_->configuration();
  std::set<raft::NodeId> voters;
  for (const raft::NodeId member : configuration.Members()) {
    if (member != member_ && configuration.IsVoter(member)) voters.insert(member);
  }
  return voters;
}

bool PeerHealth::IsQuorum(const std::set<raft::NodeId>& members) const {
  const raft::Configuration& configuration = core_->configuration();
  const auto counts = [&](raft::NodeId voter) -> uint64_t { return members.count(voter); };
  return !configuration.voters.empty() && raft::MajorityValue(configuration, counts) == 1;
}

}  // namespace conclave::server
