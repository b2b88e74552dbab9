#include "server/stages/pressure_compactor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/tree/tree.h"

namespace conclave::server {
namespace {

constexpr Duration kPressureCheckInterval = Milliseconds(500);
// A compaction starts when less than this part of the quota is free.
constexpr int64_t kLowPartOfQuota = 5;
// A kept byte frees at most about this much disk space.
constexpr int64_t kDiskPerKeptByte = 4;
// A delete of this part of the store is spared, for this many minutes.
constexpr uint64_t kLargePartOfStore = 100;
constexpr size_t kSparedMinutes = 60;

uint64_t AtLeastZero(int64_t bytes) { return static_cast<uint64_t>(std::max<int64_t>(bytes, 0)); }

// Aims at one and a half times the low headroom. If the live keys leave less, some history remains
// until the alarm is near, so that watchers and backup agents can still resume.
kv::CompactionGoal GoalFor(int64_t headroom, int64_t low_headroom, int64_t until_alarm) {
  return {.wanted = AtLeastZero(low_headroom + low_headroom / 2 - headroom),
          .spared = AtLeastZero(until_alarm / 2)};
}

// The part of a decision that reads the history, away from the main event loop.
struct CompactionPlan {
  kv::CompactionGoal goal;
  int64_t slack;
  bool for_disk;
  int64_t compacted;
  int64_t searched;
  uint64_t large_bytes;
  int64_t first_spared;
  std::vector<kv::LargeDelete> found = {};
  std::optional<kv::CompactionChoice> postponed = {};

  // Returns the revision to compact, or 0.
  int64_t Choose(const kv::EngineReader& view) {
    found = kv::FindLargeDeletes(view, searched, large_bytes);
    for (const kv::LargeDelete& each : found) {
      first_spared = std::min(first_spared, each.first);
      searched = each.last;
      if (!for_disk) slack += static_cast<int64_t>(each.event_bytes);
    }
    const kv::CompactionChoice full = kv::ChooseCompaction(view, compacted, goal);
    if (slack <= 0 || full.revision < first_spared) return full.revision;
    goal.before = first_spared;
    const kv::CompactionChoice older = kv::ChooseCompaction(view, compacted, goal);
    postponed = kv::CompactionChoice{.revision = full.revision, .freed = full.freed - older.freed};
    return older.revision;
  }
};

}  // namespace

bool PressureCompactor::Trigger::IsDue(int64_t headroom, int64_t low_headroom) {
  peak_ = std::max(peak_, headroom);
  return headroom < low_headroom && peak_ > 0 && headroom < peak_ - peak_ / 4;
}

PressureCompactor::PressureCompactor(Parts parts) : parts_(std::move(parts)) {}

PressureCompactor::~PressureCompactor() {
  *alive_ = false;
  if (timer_ != 0) parts_.executor->CancelTimer(timer_);
}

void PressureCompactor::Start() {
  parts_.space->SetSearching(enabled());
  if (parts_.mode != UnderPressure::kNever) Tick();
}

bool PressureCompactor::enabled() const {
  return parts_.mode == UnderPressure::kAlways ||
         (parts_.mode == UnderPressure::kWithTree && parts_.store->tree().enabled());
}

int64_t PressureCompactor::RecentAfter() const {
  return std::max(samples_.front(), parts_.store->compact_revision());
}

// After a restart all history counts as recent, because revisions have no times.
void PressureCompactor::SampleRevision() {
  if (parts_.executor->Now() < next_sample_) return;
  next_sample_ = parts_.executor->Now() + Seconds(60);
  const int64_t spared = parts_.space->FirstSpared(RecentAfter());
  if (samples_.size() > kSparedMinutes) samples_.pop_front();
  samples_.push_back(parts_.store->revision());
  if (spared != parts_.space->FirstSpared(RecentAfter())) RetryLater();
}

bool PressureCompactor::WouldEndanger(int64_t revision, uint64_t bytes) const {
  if (!enabled()) return false;
  const StoreSpace& space = *parts_.space;
  const uint64_t quota = space.quota_bytes();
  uint64_t margin = quota / kFreePartOfQuota;
  if (revision < samples_.front()) {
    margin = quota / kLowPartOfQuota + space.SparedEventBytes();
  } else if (space.FirstSpared(revision) != INT64_MAX) {
    // Other clients keep writing while the operator adds space.
    margin *= 2;
    if (space.disk_headroom() < space.LowDiskHeadroom() / 3 * 2) return true;
  }
  return quota != 0 && space.ChargedBytes() + bytes + margin >= quota;
}

bool PressureCompactor::IsMakingSpace() const {
  const kv::Store& store = *parts_.store;
  return busy_ || paused_ || store.compacted_physically() < store.compact_revision();
}

bool PressureCompactor::IsReady() { return enabled() && !IsMakingSpace() && parts_.is_reliable(); }

void PressureCompactor::OnApplied() {
  if (IsReady()) CheckQuota(/*rejected_bytes=*/0, /*has_alarm=*/false);
}

void PressureCompactor::Tick() {
  Executor& executor = *parts_.executor;
  timer_ = executor.RunAt(executor.Now() + kPressureCheckInterval, [this] { Tick(); });
  SampleRevision();
  paused_ = false;
  if (last_ && last_->for_disk && parts_.space->disk_headroom() > ample_headroom_) last_.reset();
  if (!IsReady()) return;
  const bool has_new_history = parts_.store->revision() != scanned_revision_;
  CheckQuota(parts_.space->TakeRejectedBytes(),
             has_new_history && parts_.store->IsAlarmOn(etcdserverpb::NOSPACE));
  if (IsReady() && !parts_.is_replica()) CheckDisk(has_new_history);
}

void PressureCompactor::CheckQuota(uint64_t rejected_bytes, bool has_alarm) {
  const auto quota = static_cast<int64_t>(parts_.space->quota_bytes());
  if (quota == 0) return;
  parts_.space->SetSearching(false);
  const int64_t headroom = quota - static_cast<int64_t>(parts_.space->ChargedBytes());
  const int64_t low = quota / kLowPartOfQuota;
  const int64_t until_alarm = headroom - quota / static_cast<int64_t>(kFreePartOfQuota);
  // The goals count the events of spared deletes, which the headroom omits.
  const auto events = static_cast<int64_t>(parts_.space->SparedEventBytes());
  if (quota_trigger_.IsDue(headroom, low + events) || (has_alarm && until_alarm < 0)) {
    quota_trigger_.OnDecided(headroom);
    parts_.space->SetSearching(headroom <= 0);
    Compact(GoalFor(headroom - events, low, until_alarm - events), until_alarm, /*for_disk=*/false);
  } else if (until_alarm >= 0 && std::cmp_greater_equal(rejected_bytes, headroom)) {
    // A large request can fail long before the store is full.
    const uint64_t missing = rejected_bytes - headroom + events + 1;
    Compact({.wanted = missing, .useful_min = missing}, /*slack=*/INT64_MIN, /*for_disk=*/false);
  }
}

void PressureCompactor::CheckDisk(bool has_new_history) {
  const int64_t headroom = parts_.space->disk_headroom();
  const int64_t low = parts_.space->LowDiskHeadroom();
  if (!disk_trigger_.IsDue(headroom, low) && !(headroom < 0 && has_new_history)) {
    return awaited_reclaim_.reset();
  }
  // History that is already compacted may free enough.
  if (!awaited_reclaim_) awaited_reclaim_ = parts_.store->compact_revision();
  if (!parts_.space->Reclaim(*awaited_reclaim_)) return;
  if (!parts_.disks->IsNeeded()) return;
  awaited_reclaim_.reset();
  disk_trigger_.OnDecided(headroom);
  // An empty store would free its files and its reserve, which is about as large at most.
  ample_headroom_ = 3 * low + 2 * static_cast<int64_t>(parts_.store->SizeBytes());
  // Sparing must end before the alarm, because one revision may hold most of the history.
  kv::CompactionGoal goal = GoalFor(headroom, low, headroom - low / 4);
  // The history stays if other files have filled the disk, and it is too small to help.
  goal.useful_min = AtLeastZero(-headroom / kDiskPerKeptByte);
  Compact(goal, headroom - low / 2, /*for_disk=*/true);
}

void PressureCompactor::Compact(const kv::CompactionGoal& goal, int64_t slack, bool for_disk) {
  busy_ = true;
  scanned_revision_ = parts_.store->revision();
  const auto plan = std::make_shared<CompactionPlan>(
      CompactionPlan{.goal = goal,
                     .slack = slack,
                     .for_disk = for_disk,
                     .compacted = parts_.store->compact_revision(),
                     .searched = std::max(searched_revision_, RecentAfter()),
                     .large_bytes = parts_.store->KeptBytes() / kLargePartOfStore,
                     .first_spared = parts_.space->FirstSpared(RecentAfter())});
  parts_.space->Measure(
      [plan](const kv::EngineReader& view) { return static_cast<uint64_t>(plan->Choose(view)); },
      [this, plan](std::optional<uint64_t> revision) {
        busy_ = false;
        if (!revision || !parts_.is_reliable()) return RetryLater();
        searched_revision_ = std::max(scanned_revision_, plan->searched);
        parts_.space->Spare(plan->found);
        // A request that was rejected before these deletes were known may fit now.
        if (!plan->found.empty()) parts_.space->TakeRejectedBytes();
        if (plan->postponed && !plan->for_disk) parts_.space->SetPostponed(*plan->postponed);
        if (*revision == 0 || parts_.is_replica()) return;
        Propose(static_cast<int64_t>(*revision), plan->for_disk);
      });
}

void PressureCompactor::Propose(int64_t revision, bool for_disk) {
  busy_ = true;
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  parts_.proposer->Propose(
      kv::CommandKind::kCompact, request.SerializeAsString(),
      [this, alive = alive_, revision, for_disk](const kv::ApplyResult& result) {
        if (!*alive) return;
        busy_ = false;
        if (!result.status.ok() && result.status != kv::ErrCompacted()) return RetryLater();
        last_ = {.at = parts_.executor->Now(), .revision = revision, .for_disk = for_disk};
        scanned_revision_ = 0;  // the scan stopped before the end of the history
        if (for_disk) parts_.space->Reclaim(revision);
      },
      {}, parts_.store->auth().enabled() ? kv::Principal::Member() : kv::Principal());
}

void PressureCompactor::RetryLater() {
  quota_trigger_ = {};
  disk_trigger_ = {};
  paused_ = true;
}

}  // namespace conclave::server
