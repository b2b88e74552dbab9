#include "server/stages/disk_quorum.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "raft/core/quorum.h"
#include "raft/transport/network_wait.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

constexpr int kStallElectionTimeouts = 2;
// A failed transfer stops all writes for one election timeout.
constexpr int kTransferRetryElectionTimeouts = 10;

// Returns the time after which a member that has not repeated its report has ample space. A member
// sends a report only when the last one is answered, so reports are rarer on a slow network.
Duration ReportLifetime(Duration election_timeout) {
  return NetworkWait(Seconds(3), election_timeout);
}

std::string EncodeReport(raft::NodeId member, DiskLevel level) {
  peerpb::DiskReport report;
  report.set_member(member.value());
  report.set_level(static_cast<uint32_t>(level));
  return report.SerializeAsString();
}

DiskLevel LevelIn(const peerpb::DiskReport& report) {
  return static_cast<DiskLevel>(std::min(report.level(), static_cast<uint32_t>(DiskLevel::kAmple)));
}

}  // namespace

DiskQuorum::DiskQuorum(Parts parts) : parts_(std::move(parts)) {
  parts_.peers->SetHandler(PeerMethod::kDiskReport, std::bind_front(&DiskQuorum::OnReport, this));
}

DiskQuorum::~DiskQuorum() {
  *alive_ = false;
  parts_.peers->SetHandler(PeerMethod::kDiskReport, nullptr);
}

void DiskQuorum::Update(DiskLevel measured, Task confirmed) {
  const Instant now = parts_.executor->Now();
  const bool leading = parts_.replica->core().leading();
  const bool has_leader = parts_.role->leader != raft::kNoNode;
  informed_at_ =
      leading ? std::min(informed_at_, now + ReportLifetime(parts_.election_timeout)) : kNever;
  if (parts_.replica->snapshot_fetcher().lacks_space()) measured = DiskLevel::kShort;
  // A stall begins only for lack of space, but it lasts until this member has caught up.
  const bool may_stall = has_leader && measured == DiskLevel::kShort;
  if (!may_stall && level_ != DiskLevel::kStalled) behind_since_.reset();
  const bool is_behind =
      behind_since_ && now - *behind_since_ >= kStallElectionTimeouts * parts_.election_timeout;
  level_ = is_behind ? DiskLevel::kStalled : measured;
  if (level_ == DiskLevel::kAmple || !has_leader) return SetMajority(std::nullopt);
  if (IsShort()) Probe();
  if (!leading) return Send(std::move(confirmed));
  SetMajority(MajorityLevel());
  confirmed();
  if (IsShort()) HandOver();
}

// A linearizable read waits for the WAL, the store and a snapshot, whichever lacks the space.
void DiskQuorum::Probe() {
  if (std::exchange(probing_, true)) return;
  if (!behind_since_) behind_since_ = parts_.executor->Now();
  parts_.replica->reads().Read([this, alive = alive_](const absl::Status& status) {
    if (!*alive) return;
    probing_ = false;
    if (status.ok() || status == kv::ErrCorrupt()) behind_since_.reset();
  });
}

// A leader of an earlier release counts as giving the lowest level, so every short voter is needed.
void DiskQuorum::Send(Task confirmed) {
  if (std::exchange(sending_, true)) return;
  parts_.peers->CallPeer(parts_.role->leader, PeerMethod::kDiskReport,
                         EncodeReport(parts_.member, level_), 2 * parts_.election_timeout,
                         [this, alive = alive_, confirmed = std::move(confirmed)](
                             const absl::StatusOr<std::string>& response) mutable {
                           if (!*alive) return;
                           sending_ = false;
                           peerpb::DiskReport report;
                           if (response.ok() ? report.ParseFromString(*response)
                                             : absl::IsUnimplemented(response.status())) {
                             SetMajority(LevelIn(report));
                             confirmed();
                           }
                         });
}

void DiskQuorum::SetMajority(std::optional<DiskLevel> level) {
  majority_ = level;
  const bool sheds = level_ == DiskLevel::kStalled && IsDispensable();
  if (sheds) SIM_REACHED("stages.space.stalled");
  if (sheds != std::exchange(sheds_clients_, sheds)) parts_.shedding_changed();
}

bool DiskQuorum::IsNeeded() const {
  if (!parts_.replica->core().configuration().IsVoter(parts_.member)) {
    return SEEDED_BUG(kReplicaRaisesNoSpace);
  }
  // An alarm of a stalled member would be committed only when a majority works again.
  return majority_ && level_ != DiskLevel::kStalled &&
         (*majority_ <= level_ || SEEDED_BUG(kMinorityRaisesNoSpace));
}

bool DiskQuorum::ContinuesWithout(raft::NodeId member) const {
  return parts_.replica->core().leading() && parts_.executor->Now() >= informed_at_ &&
         LevelOf(member) == DiskLevel::kStalled && MajorityLevel() > DiskLevel::kShort;
}

void DiskQuorum::OnReport(std::string_view request, PeerCalls::Answer answer) {
  peerpb::DiskReport report;
  if (!report.ParseFromString(std::string(request))) {
    return answer(absl::InvalidArgumentError("malformed disk report"));
  }
  const raft::Core& core = parts_.replica->core();
  if (!core.leading()) return answer(kv::ErrNoLeader());
  reports_[raft::NodeId(report.member())] = {LevelIn(report), parts_.executor->Now()};
  std::erase_if(reports_, [&](const auto& of) { return !core.configuration().Contains(of.first); });
  answer(EncodeReport(raft::kNoNode, MajorityLevel()));
}

DiskLevel DiskQuorum::LevelOf(raft::NodeId member) const {
  if (member == parts_.member) return level_;
  const std::vector<raft::PeerStatus> peers = parts_.replica->core().Status().peers;
  const auto peer = std::ranges::find(peers, member, &raft::PeerStatus::id);
  if (peer == peers.end() || !peer->recently_active) return DiskLevel::kStalled;
  return ReportedLevel(member);
}

DiskLevel DiskQuorum::ReportedLevel(raft::NodeId member) const {
  if (member == parts_.member) return level_;
  const auto report = reports_.find(member);
  const bool is_current = report != reports_.end() && parts_.executor->Now() - report->second.at <
                                                          ReportLifetime(parts_.election_timeout);
  return is_current ? report->second.level : DiskLevel::kAmple;
}

DiskLevel DiskQuorum::MajorityLevel() const {
  return static_cast<DiskLevel>(raft::MajorityValue(
      parts_.replica->core().configuration(),
      [this](raft::NodeId voter) { return static_cast<uint64_t>(LevelOf(voter)); }));
}

void DiskQuorum::HandOver() {
  const Instant now = parts_.executor->Now();
  if (now < informed_at_ || now < next_transfer_) return;
  std::vector<raft::PeerStatus> peers = parts_.replica->core().Status().peers;
  std::erase_if(peers, [this](const raft::PeerStatus& peer) {
    return peer.learner || peer.needs_snapshot || LevelOf(peer.id) <= DiskLevel::kShort ||
           !parts_.may_lead(peer.id);
  });
  if (peers.empty()) return;
  SIM_REACHED("stages.space.leadership_transferred");
  next_transfer_ = now + kTransferRetryElectionTimeouts * parts_.election_timeout;
  parts_.replica->Transfer(std::ranges::max(peers, {}, &raft::PeerStatus::match).id);
}

}  // namespace conclave::server
