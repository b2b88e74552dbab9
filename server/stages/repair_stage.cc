#include "server/stages/repair_stage.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/scrubber.h"
#include "kvstore/errors.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

constexpr Duration kRepairInterval = Seconds(1);
constexpr int kFailedRepairsMax = 3;
constexpr int kDelayDoublingsMax = 10;

// A table block has fewer values than this.
constexpr int kCopiesMax = 1024;
constexpr size_t kCopyBytesMax = 1 << 20;  // a response ends with the value that exceeds it
constexpr size_t kPeerReadsMax = 256;

void ReadCopies(const kv::Scrubber& scrubber, const peerpb::ValuesRequest& request,
                peerpb::ValuesResponse& response) {
  size_t bytes = 0;
  for (const peerpb::ValuesRequest::Id& id : request.ids()) {
    if (bytes >= kCopyBytesMax || id.main() > INT64_MAX) return;
    std::string copy = scrubber.ReadCopy({id.main(), id.sub()});
    bytes += copy.size();
    response.add_values(std::move(copy));
  }
}

}  // namespace

RepairStage::RepairStage(Parts parts)
    : parts_(std::move(parts)),
      main_(parts_.executors.main),
      values_(std::make_shared<PeerValues>(main_, parts_.peers,
                                           [this](std::string_view line) {
                                             UpdateCorrupt();
                                             parts_.log(line);
                                           })),
      background_(main_, {parts_.executors.background}, &parts_.storage->engine),
      rebuilt_at_(parts_.core->last_index()) {
  if (parts_.executors.peer_reads != nullptr) {
    peer_reads_.emplace(main_, std::vector{parts_.executors.peer_reads}, &parts_.storage->engine);
  }
  parts_.peers->SetHandler(PeerMethod::kValues, std::bind_front(&RepairStage::Answer, this));
  AttachEngine();
  parts_.integrity->SetUnchecked(key_scrubber_.has_value());
}

RepairStage::~RepairStage() {
  *alive_ = false;
  values_->Detach();
  parts_.peers->SetHandler(PeerMethod::kValues, nullptr);
  if (step_timer_ != 0) main_->CancelTimer(step_timer_);
  if (tick_timer_ != 0) main_->CancelTimer(tick_timer_);
}

void RepairStage::AttachEngine() {
  kv::Scrubber* const scrubber = parts_.storage->engine->scrubber();
  if (scrubber == nullptr) return;
  UpdateCluster();
  scrubber->SetSource(values_);
  key_scrubber_.emplace(parts_.executors, parts_.storage, parts_.scrub_pause,
                        std::bind_front(&RepairStage::OnKeysChecked, this));
  if (std::exchange(started_, true)) return;
  ScheduleStep(ScrubPace::kFastPause);
  tick_timer_ = main_->RunAt(main_->Now() + kRepairInterval, [this] { Tick(); });
}

void RepairStage::OnInstalled(kv::Engine& old) {
  if (old.scrubber() != nullptr) {
    const kv::RepairReport report = old.scrubber()->report();
    earlier_.repaired += report.repaired + report.unrepaired.size();
    if (report.repaired > 0) earlier_.last_repair = report.last_repair;
    if (!report.unrepaired.empty()) earlier_.last_repair = report.unrepaired.begin()->second.text;
  }
  if (!contradiction_.empty()) {
    ++earlier_.repaired;
    earlier_.last_repair = contradiction_;
    if (!SEEDED_BUG(kReplacedStoreStaysCorrupt)) contradiction_.clear();
    const raft::Term term = parts_.role->term;
    if (!replacement_ || replacement_->term != term) replacement_ = Replacement{.term = term};
  }
  key_passes_ = 0;
  replacing_ = false;
  failed_repairs_ = 0;
  AttachEngine();
}

std::vector<raft::NodeId> RepairStage::OtherVoters() const {
  std::vector<raft::NodeId> voters = parts_.core->configuration().voters;
  std::erase(voters, parts_.member);
  return voters;
}

void RepairStage::UpdateCluster() {
  std::vector<raft::NodeId> peers = parts_.core->configuration().Members();
  std::erase(peers, parts_.member);
  const bool whole = parts_.core->Status().first_index <= raft::LogIndex(1);
  values_->SetCluster({.peers = std::move(peers), .voters = OtherVoters(), .log_is_whole = whole});
}

kv::RepairReport RepairStage::Report() const {
  const kv::Scrubber* const scrubber = parts_.storage->engine->scrubber();
  return scrubber != nullptr ? scrubber->report() : kv::RepairReport();
}

void RepairStage::AddTo(NodeStats& stats) const {
  const kv::RepairReport report = Report();
  const MemberStorage& storage = *parts_.storage;
  if (storage.recovered.state_lost && !storage.repair_note.empty()) {
    stats.corruptions.push_back(storage.repair_note);
  }
  if (!contradiction_.empty()) stats.corruptions.push_back(contradiction_);
  for (const auto& [part, corruption] : report.unrepaired) {
    if (std::ranges::count(stats.corruptions, corruption.text) > 0) continue;
    stats.corruptions.push_back(corruption.text);
  }
  stats.corruptions_repaired = earlier_.repaired + report.repaired;
  stats.last_repair = report.repaired > 0 ? report.last_repair : earlier_.last_repair;
  if (!storage.recovered.state_lost && !storage.repair_note.empty()) {
    ++stats.corruptions_repaired;  // the store was replaced at the start
    if (stats.last_repair.empty()) stats.last_repair = storage.repair_note;
  }
  if (parts_.core->Status().incomplete) {
    stats.corruptions.emplace_back(
        "its WAL has lost entries, which it must get from a leader that has them");
  } else if (!storage.wal_damage.empty()) {
    ++stats.corruptions_repaired;  // the store or the leader had the entries
    if (stats.last_repair.empty()) stats.last_repair = storage.wal_damage;
  }
  stats.key_scrub_passes = key_passes_;
  stats.scrub_passes = passes_ - std::min<uint64_t>(passes_, 1);
}

// ---- Calls of peers. ----

StoreCondition RepairStage::OwnCondition() const {
  const kv::RepairReport report = Report();
  const auto is_readable = [](const auto& entry) { return entry.second.readable; };
  return {.corrupt = !report.unrepaired.empty() || !contradiction_.empty(),
          .can_send_snapshot =
              !parts_.integrity->fenced() && std::ranges::all_of(report.unrepaired, is_readable)};
}

void RepairStage::UpdateCorrupt() {
  const bool corrupt = OwnCondition().corrupt;
  if (std::exchange(corrupt_, corrupt) != corrupt) parts_.corrupt_changed();
}

// A quarantined member responds too, because the caller verifies each copy.
void RepairStage::Answer(std::string_view request, PeerCalls::Answer answer) {
  peerpb::ValuesRequest parsed;
  if (!parsed.ParseFromString(std::string(request)) || parsed.ids_size() > kCopiesMax) {
    return answer(absl::InvalidArgumentError("invalid ValuesRequest"));
  }
  if (parsed.ids().empty()) OnAskedForStore();
  const auto response = std::make_shared<peerpb::ValuesResponse>();
  const StoreCondition condition = OwnCondition();
  response->set_corrupt(condition.corrupt);
  response->set_can_send_snapshot(condition.can_send_snapshot);
  const kv::Scrubber* const scrubber = parts_.storage->engine->scrubber();
  if (scrubber == nullptr || parsed.ids().empty()) return answer(response->SerializeAsString());
  // A waiting main event loop would not see another thread's result.
  if (!peer_reads_ || values_->main_waits()) {
    ReadCopies(*scrubber, parsed, *response);
    return answer(response->SerializeAsString());
  }
  if (peer_reads_->least() >= kPeerReadsMax) return answer(kv::ErrTooManyRequests());
  peer_reads_->Run(
      [scrubber, parsed, response] { ReadCopies(*scrubber, parsed, *response); },
      [response, answer = std::move(answer)]() mutable { answer(response->SerializeAsString()); });
}

// The peer may be about to copy this store, which may have the same returned key as its own. It
// asks every second, so only the first request after a pause starts a check.
void RepairStage::OnAskedForStore() {
  const Instant now = main_->Now();
  const std::optional<Instant> before = std::exchange(asked_for_store_at_, now);
  if (!key_scrubber_ || (before && now - *before < parts_.scrub_pause)) return;
  if (SEEDED_BUG(kSenderKeysNotChecked)) return;
  SIM_REACHED("stages.repair.keys_checked_for_peer");
  key_scrubber_->Restart();
}

// ---- Scrubbing. ----

void RepairStage::ScheduleStep(Duration pause) {
  step_timer_ = main_->RunAt(main_->Now() + pause, [this] { Step(); });
}

void RepairStage::Step() {
  step_timer_ = 0;
  const auto ended = std::make_shared<bool>();
  kv::Scrubber* const scrubber = parts_.storage->engine->scrubber();
  background_.Run([scrubber, ended] { *ended = scrubber->Step(ScrubPace::kStepBytes); },
                  [this, ended] { OnStep(*ended); });
}

void RepairStage::OnStep(bool pass_ended) {
  if (pass_ended && ++passes_ > 1) return ScheduleStep(pace_.AfterPass(parts_.scrub_pause));
  // The scrubber makes no progress while its list is full.
  if (Report().unrepaired.size() == kv::RepairReport::kListedMax) {
    return ScheduleStep(kRepairInterval);
  }
  // The first pass only opens each file.
  ScheduleStep(passes_ == 0 ? ScrubPace::kFastPause : pace_.AfterStep());
}

void RepairStage::OnKeysChecked(const kv::KeyCheck::Result& result) {
  if (!result.compacted.empty()) {
    earlier_.repaired += result.compacted.count();
    earlier_.last_repair =
        fmt::format("{}a compacted event had returned", kv::kKeysCorruptionPrefix);
    parts_.log("repaired corrupt data: " + earlier_.last_repair);
  }
  if (result.totals_checked) parts_.integrity->SetUnchecked(false);
  if (result.pass_complete) {
    ++key_passes_;
    replacement_.reset();
  }
  if (result.contradiction.empty()) return;
  contradiction_ = fmt::format("{}{}", kv::kKeysCorruptionPrefix, result.contradiction);
  parts_.log(fmt::format(
      "found corrupt data: {}; this member is quarantined until it gets the store of a healthy "
      "voter; if this repeats, upgrade the leader; if no voter is healthy, run conclavectl "
      "snapshot salvage",
      contradiction_));
  key_passes_ = 0;
  parts_.integrity->SetInconsistent();
  DelayNextReplacement();
  AskForReplacement();
}

// If the contradiction came with a snapshot, the same leader would send it again. A leader of an
// earlier release never finds it in its own store.
void RepairStage::DelayNextReplacement() {
  if (!replacement_ || replacement_->term != parts_.role->term) return;
  if (SEEDED_BUG(kReplacementRepeatedAtOnce)) return;
  SIM_REACHED("stages.repair.replacement_delayed");
  const int doublings = std::min(++replacement_->failures, kDelayDoublingsMax);
  const Duration delay = parts_.scrub_pause * (1 << doublings);
  replacement_->next_after = main_->Now() + delay;
  parts_.log(fmt::format(
      "the leader's snapshot had corrupt data too; waiting {:.0f} s, or for another leader, before "
      "fetching the next",
      ToSeconds(delay)));
}

// ---- Corruption that remains. ----

void RepairStage::Tick() {
  tick_timer_ = main_->RunAt(main_->Now() + kRepairInterval, [this] { Tick(); });
  UpdateCluster();
  RemoveDamagedStore();
  UpdateCorrupt();
  // A quarantined member does not campaign, so the others may need it to elect a leader.
  if (!corrupt_ || parts_.role->leader == raft::kNoNode) SetReplacing(false);
  if (!corrupt_) failed_repairs_ = 0;
  if (!corrupt_ || std::exchange(rechecking_, true)) return;
  background_.Run([scrubber = parts_.storage->engine->scrubber()] { scrubber->Recheck(); },
                  [this] {
                    rechecking_ = false;
                    AskForReplacement();
                  });
}

// Snapshots come from the leader, so a leader first looks for a successor.
void RepairStage::AskForReplacement() {
  const bool same_leader = replacement_ && replacement_->term == parts_.role->term;
  if (same_leader && main_->Now() < replacement_->next_after) return;
  raft::NodeId peer = parts_.role->leader;
  if (peer == parts_.member) {
    const std::vector<raft::NodeId> voters = OtherVoters();
    if (voters.empty() && !contradiction_.empty()) RaiseAlarm();
    peer = voters.empty() ? raft::kNoNode : voters[next_voter_++ % voters.size()];
  }
  if (peer == raft::kNoNode) return;
  parts_.peers->CallPeer(peer, PeerMethod::kValues, "", kRepairInterval,
                         [this, alive = alive_, peer](const absl::StatusOr<std::string>& response) {
                           const absl::StatusOr<StoreCondition> condition = ConditionIn(response);
                           if (*alive && condition.ok()) OnCondition(peer, *condition);
                         });
}

// The alarm also rejects writes after a restart, before the scrubber has found the keys again.
void RepairStage::RaiseAlarm() {
  if (parts_.storage->store->IsAlarmOn(etcdserverpb::CORRUPT)) return;
  etcdserverpb::AlarmRequest request;
  request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  request.set_memberid(parts_.member.value());
  request.set_alarm(etcdserverpb::CORRUPT);
  parts_.proposer->Propose(kv::CommandKind::kAlarm, request.SerializeAsString(),
                           [](const kv::ApplyResult&) {});
}

void RepairStage::OnCondition(raft::NodeId peer, const StoreCondition& condition) {
  const StoreCondition own = OwnCondition();
  if (!own.corrupt || !condition.can_send_snapshot) return SetReplacing(false);
  // A quarantined leader holds up the whole cluster.
  const bool urgent = !contradiction_.empty() && parts_.role->leader == parts_.member;
  if (++failed_repairs_ < kFailedRepairsMax && !urgent) return;
  if (peer == parts_.role->leader) return SetReplacing(true);
  const bool is_better = !condition.corrupt || !own.can_send_snapshot;
  if (parts_.role->leader == parts_.member && is_better) parts_.transfer_leadership(peer);
}

void RepairStage::SetReplacing(bool replacing) {
  if (std::exchange(replacing_, replacing) == replacing) return;
  if (replacing) SIM_REACHED("stages.repair.store_replaced");
  parts_.log(replacing ? "cannot repair the store in place; fetching a snapshot from another member"
                       : "stopped replacing the store; this member keeps serving from its own");
  parts_.set_replacing(replacing);
}

void RepairStage::RemoveDamagedStore() {
  const raft::LogIndex applied(parts_.storage->store->applied_index());
  if (!rebuilt_at_ || applied < std::min(*rebuilt_at_, parts_.core->last_index())) return;
  rebuilt_at_.reset();
  // The next run tries again after an error.
  parts_.executors.background->Post(
      [home = parts_.storage->engine_home.get()] { home->RemoveDamaged().IgnoreError(); });
}

}  // namespace conclave::server
