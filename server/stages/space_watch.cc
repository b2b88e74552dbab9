#include "server/stages/space_watch.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "server/stages/delete_size.h"
#include "server/stages/disk_quorum.h"
#include "server/stages/store_space.h"

namespace conclave::server {

namespace {

// The disks are looked at after this many applied bytes. Unflushed bytes count in such steps.
constexpr uint64_t kStepBytes = 4 << 20;

using etcdserverpb::AlarmMember;
using etcdserverpb::AlarmRequest;

// The alarm stops the writes of the whole cluster, which does not depend on a read replica.
bool MayRaiseAlarm(const kv::Store& store, raft::NodeId member) {
  return !store.roster().replicas.contains(member.value()) || SEEDED_BUG(kReplicaRaisesNoSpace);
}

}  // namespace

SpaceWatch::SpaceWatch(SpaceWatchOptions options, raft::NodeId member, Executor* lane,
                       FileSystem* file_system, kv::Store* store, CommandProposer* proposer,
                       Observer observer)
    : options_(std::move(options)),
      member_(member),
      lane_(lane),
      file_system_(file_system),
      store_(store),
      proposer_(proposer),
      observer_(std::move(observer)),
      store_space_(std::make_unique<StoreSpace>(store, options_.quota_bytes)) {}

SpaceWatch::~SpaceWatch() {
  *alive_ = false;
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

void SpaceWatch::Start(const std::shared_ptr<kv::Engine>* engine, LongReads* reads,
                       DiskQuorum* quorum, absl::AnyInvocable<uint64_t()> unflushed_bytes,
                       Task flush) {
  quorum_ = quorum;
  unflushed_bytes_ = [engine, of_log = std::move(unflushed_bytes)]() mutable {
    return std::max(of_log(), (*engine)->BufferedBytes());
  };
  store_space_->Start({.executor = lane_,
                       .engine = engine,
                       .reads = reads,
                       .flush = std::move(flush),
                       .changed = [this] { Judge(); }});
  Look();
}

void SpaceWatch::OnApplied(size_t bytes) {
  applied_bytes_ += bytes;
  store_space_->OnApplied(bytes);
  if (timer_ == 0 || (applied_bytes_ < kStepBytes && !store_space_->NeedsDiskCheck())) return;
  lane_->CancelTimer(std::exchange(timer_, 0));
  Look();
}

void SpaceWatch::SetLogShort(bool is_short) {
  log_short_ = is_short;
  Judge();
}

void SpaceWatch::LookLater() {
  timer_ = lane_->RunAt(lane_->Now() + options_.look_every, [this] {
    timer_ = 0;
    Look();
  });
}

void SpaceWatch::Look() {
  applied_bytes_ = 0;
  if (file_system_ == nullptr) return OnLooked({kUnlimitedBytes}, 0);
  auto found = std::make_shared<std::vector<uint64_t>>();
  const uint64_t unflushed = unflushed_bytes_() / kStepBytes * kStepBytes;
  file_system_->RunInBackground(
      [file_system = file_system_, directories = options_.directories, found] {
        // What cannot be asked is no reason for alarm.
        for (const std::string& directory : directories) {
          found->push_back(file_system->FreeBytes(directory).value_or(kUnlimitedBytes));
        }
        return absl::OkStatus();
      },
      lane_,
      [this, alive = alive_, found, unflushed](const absl::Status&) {
        if (*alive) OnLooked(*found, unflushed);
      });
}

void SpaceWatch::OnLooked(const std::vector<uint64_t>& free_bytes, uint64_t unflushed) {
  const uint64_t needed = options_.free_bytes_min + unflushed;
  free_bytes_ = std::ranges::min(free_bytes);
  disk_short_ = free_bytes_ < needed;
  store_space_->OnDiskChecked(free_bytes.back(), needed);
  Judge();
  LookLater();
}

void SpaceWatch::Judge() {
  const int64_t headroom = store_space_->disk_headroom();
  DiskLevel level =
      headroom < store_space_->LowDiskHeadroom() ? DiskLevel::kTight : DiskLevel::kAmple;
  if (disk_short_ || log_short_ || headroom < 0) level = DiskLevel::kShort;
  quorum_->Update(level, [this] { OnLevelConfirmed(); });
  const bool low = quorum_->IsShort();
  if (low != std::exchange(low_, low)) {
    observer_(low ? SpaceNews::kDiskShort : SpaceNews::kDiskHasRoom);
  }
  if (low && !quorum_->IsDispensable()) last_low_ = lane_->Now();
  if (quorum_->IsStalled(member_)) return;  // its list of alarms is out of date
  LiftOwnAlarm();
  LiftAlarmsOfOthers();
}

void SpaceWatch::OnLevelConfirmed() {
  if (!quorum_->IsShort() || !quorum_->IsNeeded()) return;
  last_low_ = lane_->Now();
  if (!proposing_ && !AlarmIsOn()) observer_(SpaceNews::kNoMajorityHasSpace);
  RaiseAlarm();
}

bool SpaceWatch::HasRoomFor(uint64_t bytes) {
  if (options_.quota_bytes == 0 || SEEDED_BUG(kQuotaIgnored)) return true;
  if (store_space_->Admit(bytes)) return true;
  if (IsNearlyFull() && MayRaiseAlarm(*store_, member_)) {
    if (!proposing_ && !AlarmIsOn()) observer_(SpaceNews::kQuotaReached);
    RaiseAlarm();
  }
  return false;
}

// A committed delete that exhausts the memory would end every member, and again at each restart.
template <typename Request>
absl::Status SpaceWatch::CheckDeletesOf(const Request& request) const {
  const uint64_t memory = options_.delete_memory_bytes;
  if (store_space_->HasReserve() && DeleteMemoryMax(*store_) <= memory) return absl::OkStatus();
  const DeleteSize size = EstimateDelete(*store_, request);
  const absl::Status on_disk =
      quorum_->IsDispensable() ? absl::OkStatus() : store_space_->CheckDeletedKeys(size.keys);
  return on_disk.ok() ? CheckDeleteMemory(size, memory) : on_disk;
}

absl::Status SpaceWatch::CheckDelete(const etcdserverpb::DeleteRangeRequest& request) const {
  return CheckDeletesOf(request);
}

absl::Status SpaceWatch::CheckDelete(const etcdserverpb::TxnRequest& request) const {
  return CheckDeletesOf(request);
}

// Between this and the quota nothing is raised and nothing lifted, or the alarm would come and go
// with every delete, and with a request that never fits.
bool SpaceWatch::IsNearlyFull() const {
  const uint64_t quota = options_.quota_bytes;
  return quota != 0 && store_space_->ChargedBytes() > quota - quota / kFreePartOfQuota;
}

void SpaceWatch::LiftOwnAlarm() {
  if (!store_->IsQuotaAlarmOn(member_.value()) || SEEDED_BUG(kQuotaAlarmKept)) return;
  if (IsNearlyFull() || lane_->Now() < last_low_ + options_.calm) return;
  if (store_space_->surveying()) return;
  SIM_REACHED("stages.space.alarm_lifted");
  if (!proposing_) observer_(SpaceNews::kQuotaHasRoom);
  ProposeAlarm(AlarmRequest::DEACTIVATE, member_.value());
}

void SpaceWatch::LiftAlarmsOfOthers() {
  for (const AlarmMember& alarm : store_->Alarms()) {
    const uint64_t member = alarm.memberid();
    if (!store_->IsQuotaAlarmOn(member)) continue;
    const bool is_obsolete = store_->IsRemoved(member) ||
                             (!IsNearlyFull() && quorum_->ContinuesWithout(raft::NodeId(member)));
    if (!is_obsolete) continue;
    SIM_REACHED("stages.space.alarm_of_other_lifted");
    ProposeAlarm(AlarmRequest::DEACTIVATE, member);
  }
}

bool SpaceWatch::AlarmIsOn() const {
  const std::vector<AlarmMember> alarms = store_->Alarms();
  return std::any_of(alarms.begin(), alarms.end(), [this](const AlarmMember& alarm) {
    return alarm.alarm() == etcdserverpb::NOSPACE && alarm.memberid() == member_.value();
  });
}

void SpaceWatch::RaiseAlarm() {
  if (!MayRaiseAlarm(*store_, member_) || AlarmIsOn() || SEEDED_BUG(kFullDiskUntold)) return;
  SIM_REACHED("stages.space.alarm_raised");
  ProposeAlarm(AlarmRequest::ACTIVATE, member_.value());
}

void SpaceWatch::ProposeAlarm(AlarmRequest::AlarmAction action, uint64_t member) {
  if (proposing_) return;
  proposing_ = true;
  AlarmRequest request;
  request.set_action(action);
  request.set_memberid(member);
  request.set_alarm(etcdserverpb::NOSPACE);
  // Whatever becomes of it, the next look, or the next write, sees whether the alarm is on.
  const kv::CommandKind kind =
      action == AlarmRequest::ACTIVATE ? kv::CommandKind::kQuotaAlarm : kv::CommandKind::kAlarm;
  proposer_->Propose(kind, request.SerializeAsString(),
                     [this, alive = alive_](const kv::ApplyResult&) {
                       if (*alive) proposing_ = false;
                     });
}

bool IsOutOfSpace(const kv::Store& store) { return store.IsAlarmOn(etcdserverpb::NOSPACE); }

}  // namespace conclave::server
