#include "kvstore/lease/lessor.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/errors.h"
#include "kvstore/lease/attachment.h"
#include "kvstore/proto/timer_lease.h"

namespace conclave::kv {
namespace {

// In the engine: a lease is `l` id -> TTL, log index of its grant, seconds of its checkpoint (0 if
// it has none, or kExpired); an attachment is `a` id key -> nothing. Numbers are big-endian, ids
// with the sign bit flipped, so that the engine's order is theirs.
constexpr int64_t kExpired = -1;
constexpr size_t kNumberBytes = 8;
constexpr uint64_t kSignBit = uint64_t{1} << 63;

// At most this many leases of one Promote run out within any second (etcd-v3-behaviour.md section
// 7).
constexpr size_t kExpiriesPerSecondMax = 750;

// A fleet is still reconnecting if this many inherited leases get their first renewal within a
// second, each after half of its TTL. The others then last for kFleetGrace more.
constexpr size_t kLateRenewalsOfFleet = 20;
constexpr Duration kFleetGrace = Seconds(3);
constexpr Duration kFleetWaitMax = Seconds(60);  // since the Promote

// Of a TTL, until a lease is due for its first checkpoint, and from one to the next.
constexpr int64_t kFirstStepOfTtl = 2;
constexpr int64_t kStepOfTtl = 16;
// However often leaders change: a checkpoint tells whole seconds, so one that is taken sooner says
// what was known.
constexpr Duration kStepMin = Seconds(1);
// The interval between the checkpoints of a timer lease: this fraction of its TTL, up to a limit.
constexpr int64_t kTimerStepOfTtl = 256;
constexpr Duration kTimerStepMax = Seconds(30);

// Of a take, for each checkpoint that it may return: leases that were renewed since they were
// looked at last are put off, which is to take no longer than this.
constexpr size_t kLooksPerCheckpoint = 8;

// Bounds the memory that a lease takes for its only key.
constexpr size_t kKnownKeyBytesMax = 256;

// The last instant a lease can run out at; kNever means that its clock stands still.
constexpr Instant kLatestExpiry = kNever - Duration(1);

void AppendNumber(uint64_t number, std::string& out) {
  for (int shift = 56; shift >= 0; shift -= 8) out.push_back(static_cast<char>(number >> shift));
}

// Requires kNumberBytes at the start of `in`.
uint64_t ReadNumber(std::string_view in) {
  uint64_t number = 0;
  for (size_t i = 0; i < kNumberBytes; ++i)
    number = number << 8 | static_cast<unsigned char>(in[i]);
  return number;
}

std::string IdKey(char prefix, int64_t id) {
  std::string key(1, prefix);
  AppendNumber(static_cast<uint64_t>(id) ^ kSignBit, key);
  return key;
}

// Stops at kLatestExpiry: the largest TTL is as long as the time line itself.
Instant Later(Instant from, Duration by) {
  return by < kLatestExpiry - from ? from + by : kLatestExpiry;
}

}  // namespace

std::string AttachmentKey(int64_t id, std::string_view key) {
  return IdKey(kAttachmentPrefix, id).append(key);
}

std::string LeaseKey(int64_t id) { return IdKey(kLeasePrefix, id); }

StoredLease ReadLease(std::string_view key, std::string_view value) {
  if (key.size() != 1 + kNumberBytes || value.size() != 3 * kNumberBytes) {
    EndForCorruptEntry("lease", key, "an ID, a TTL and the log index of the grant");
  }
  return {.id = static_cast<int64_t>(ReadNumber(key.substr(1)) ^ kSignBit),
          .ttl_seconds = static_cast<int64_t>(ReadNumber(value)),
          .granted_at = ReadNumber(value.substr(kNumberBytes)),
          .checkpoint_seconds = static_cast<int64_t>(ReadNumber(value.substr(2 * kNumberBytes)))};
}

Attachment ReadAttachment(std::string_view row_key) {
  if (row_key.size() < 1 + kNumberBytes) {
    EndForCorruptEntry("lease attachment", row_key, "a lease ID and a key");
  }
  return {.lease = static_cast<int64_t>(ReadNumber(row_key.substr(1)) ^ kSignBit),
          .key = row_key.substr(1 + kNumberBytes)};
}

std::string AttachmentsEnd(int64_t lease) {
  return lease == INT64_MAX ? std::string(1, kAttachmentPrefix + 1)
                            : IdKey(kAttachmentPrefix, lease + 1);
}

int64_t MinLeaseTtlSeconds(Duration election_timeout, Duration heartbeat_interval) {
  const int64_t election_ticks = election_timeout / heartbeat_interval;
  const Duration ttl_min = (3 * election_ticks / 2) * heartbeat_interval;
  return std::chrono::ceil<std::chrono::seconds>(ttl_min).count();
}

Lessor::Lessor(const Engine* engine, Loading loading) : engine_(engine), loading_(loading) {
  if (loading == Loading::kAll) Reload(engine);
}

void Lessor::Reload(const Engine* engine) {
  engine_ = engine;
  if (SEEDED_BUG(kAdoptKeepsLeases) && !leases_.empty()) return;
  leases_.clear();
  promoted_ = false;
  not_started_.clear();
  StopClocks();
  newest_grant_ = 0;
  const std::unique_ptr<Iterator> it = engine_->NewIterator();
  const std::string_view prefix(&kLeasePrefix, 1);
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    const StoredLease stored = ReadLease(it->key(), it->value());
    leases_[stored.id] = LeaseOf(stored);
    newest_grant_ = std::max(newest_grant_, stored.granted_at);
  }
}

Lessor::Lease Lessor::LeaseOf(const StoredLease& stored) {
  Lease lease;
  lease.ttl_seconds = stored.ttl_seconds;
  lease.granted_at = stored.granted_at;
  lease.checkpoint_seconds = stored.checkpoint_seconds;
  return lease;
}

void Lessor::LoadOnDemand(int64_t id) const {
  // A revoked lease is still in the engine, so each is read only once.
  if (!looked_up_.insert(id).second) return;
  const std::string key = LeaseKey(id);
  if (const std::optional<std::string> value = engine_->Get(key)) {
    leases_[id] = LeaseOf(ReadLease(key, *value));
  }
}

void Lessor::Write(int64_t id, const Lease& lease, WriteBatch& batch) {
  std::string value;
  AppendNumber(static_cast<uint64_t>(lease.ttl_seconds), value);
  AppendNumber(lease.granted_at, value);
  AppendNumber(static_cast<uint64_t>(lease.checkpoint_seconds), value);
  batch.Put(LeaseKey(id), value);
}

// ---- Replicated. ----

absl::Status Lessor::Grant(int64_t id, int64_t ttl_seconds, uint64_t index, WriteBatch& batch) {
  if (ttl_seconds > kMaxLeaseTtlSeconds) return ErrLeaseTtlTooLarge();
  if (Exists(id)) return ErrLeaseExists();
  // An entry of the log must not be able to end the process, whatever its proposer failed to check.
  ttl_seconds = std::max<int64_t>(ttl_seconds, 1);
  Lease& lease = leases_[id];
  lease.ttl_seconds = ttl_seconds;
  lease.granted_at = index;
  lease.keys_known_in = keys_generation_;
  lease.keys_changed_in = batch_number_;  // the batch may detach those of an earlier lease
  newest_grant_ = index;
  if (promoted_) not_started_.push_back(id);
  Write(id, lease, batch);
  return absl::OkStatus();
}

absl::Status Lessor::Revoke(int64_t id, WriteBatch& batch) {
  if (!leases_.contains(id)) return ErrLeaseNotFound();
  Revoke(id, Keys(id), batch);
  return absl::OkStatus();
}

void Lessor::Revoke(int64_t id, const std::vector<std::string>& keys, WriteBatch& batch) {
  for (const std::string& key : keys) Detach(id, key, batch);
  Forget(id);
  batch.Delete(LeaseKey(id));
}

void Lessor::Forget(int64_t id) {
  Lease& lease = leases_.at(id);
  SetEnd(id, lease, kNever);
  SetLook(id, lease, kNever);
  under_way_.erase(id);
  leases_.erase(id);
}

void Lessor::Expire(int64_t id, WriteBatch& batch) {
  Lease& lease = leases_.at(id);
  lease.checkpoint_seconds = kExpired;
  Write(id, lease, batch);
  if (promoted_) SetEnd(id, lease, promoted_at_);
}

void Lessor::Attach(int64_t id, std::string_view key, WriteBatch& batch) {
  CHECK(Exists(id));
  Lease& lease = leases_.at(id);
  lease.keys_changed_in = batch_number_;
  lease.size += LeaseSize::Of(key);
  if (!lease.only_key.empty() || key.empty() || key.size() > kKnownKeyBytesMax) {
    lease.keys_known_in = 0;
  }
  lease.only_key = lease.keys_known_in == keys_generation_ ? key : "";
  batch.Put(AttachmentKey(id, key), {});
}

void Lessor::Detach(int64_t id, std::string_view key, WriteBatch& batch) {
  batch.Delete(AttachmentKey(id, key));
  const auto found = leases_.find(id);
  if (found == leases_.end()) {
    if (loading_ == Loading::kAll) return;
    if (unloaded_changes_.empty() || unloaded_changes_.back().first != id) {
      unloaded_changes_.emplace_back(id, LeaseSize());
    }
    unloaded_changes_.back().second += LeaseSize::Of(key, -1);
    return;
  }
  found->second.keys_changed_in = batch_number_;
  found->second.size += LeaseSize::Of(key, -1);
  if (found->second.only_key == key) found->second.only_key.clear();
}

void Lessor::Checkpoint(const LeaseCheckpoints& checkpoints, WriteBatch& batch) {
  bool shorter = false;
  for (const LeaseCheckpoint& checkpoint : checkpoints.leases) {
    shorter |= checkpoint.remaining_seconds > 0;
    const auto found = leases_.find(checkpoint.id);
    if (found == leases_.end() || found->second.checkpoint_seconds == kExpired) continue;
    Lease& lease = found->second;
    if (lease.granted_at > checkpoints.newest_grant && !SEEDED_BUG(kLeaseCheckpointInherited)) {
      SIM_REACHED("lease.checkpoint_of_an_earlier_lease");
      continue;
    }
    const bool shortens = checkpoint.remaining_seconds < lease.ttl_seconds;
    lease.checkpoint_seconds =
        shortens ? std::max<int64_t>(checkpoint.remaining_seconds, 0) : int64_t{0};
    Write(checkpoint.id, lease, batch);
    if (!promoted_) continue;
    SetLook(checkpoint.id, lease, CheckpointDue(checkpoint.id, lease));
  }
  // Entries that are applied while this member is promoted are of its own term, so its own.
  if (shorter) under_way_.clear();
}

// ---- Sizes. ----

LeaseSize LeaseSize::Of(std::string_view key, int64_t sign) {
  // The history's rows escape a zero byte. A long key fills a block of its own in LevelDB, whose
  // index then repeats the key.
  constexpr int64_t kShortKeyBytes = 1024;
  const int64_t bytes = std::ssize(key) + std::ranges::count(key, '\0');
  return {sign, sign * (bytes + std::max<int64_t>(bytes - kShortKeyBytes, 0))};
}

void Lessor::CountKeys() {
  if (leases_.empty()) return;
  // A corrupt block only makes a size too small, and must not prevent the start.
  const CorruptionGuard guard(CorruptionGuard::Peers::kNotAsked);
  const std::string begin(1, kAttachmentPrefix);
  const std::unique_ptr<Iterator> it = engine_->NewIterator();
  it->SetBounds(begin, std::string(1, kAttachmentPrefix + 1));
  for (it->Seek(begin); it->Valid() && it->key().starts_with(begin); it->Next()) {
    const std::string_view row = it->key().substr(1);
    if (row.size() < kNumberBytes) continue;
    const auto found = leases_.find(static_cast<int64_t>(ReadNumber(row) ^ kSignBit));
    if (found != leases_.end()) found->second.size += LeaseSize::Of(row.substr(kNumberBytes));
  }
}

LeaseSizes Lessor::SizeChanges() const {
  LeaseSizes changes =
      SizesIf([](const LeaseSize& size) { return size.keys != 0 || size.key_bytes != 0; });
  changes.insert(changes.end(), unloaded_changes_.begin(), unloaded_changes_.end());
  return changes;
}

void Lessor::AddSizes(const LeaseSizes& changes) {
  for (const auto& [id, change] : changes) {
    if (const auto found = leases_.find(id); found != leases_.end()) found->second.size += change;
  }
}

LeaseSize Lessor::SizeOf(int64_t id) const {
  const auto found = leases_.find(id);
  return found == leases_.end() ? LeaseSize() : found->second.size;
}

LeaseSizes Lessor::SizesIf(absl::FunctionRef<bool(const LeaseSize&)> wanted) const {
  LeaseSizes sizes;
  for (const auto& [id, lease] : leases_) {
    if (wanted(lease.size)) sizes.emplace_back(id, lease.size);
  }
  std::ranges::sort(sizes, {}, &LeaseSizes::value_type::first);
  return sizes;
}

// ---- Reads. ----

bool Lessor::Exists(int64_t id) const {
  if (loading_ == Loading::kOnDemand) LoadOnDemand(id);
  const auto found = leases_.find(id);
  if (found == leases_.end()) return false;
  // A lease that this member's clock has ended is due again only later.
  return !SEEDED_BUG(kLocalTimeInApply) || found->second.due == found->second.expiry;
}

std::optional<std::vector<std::string>> Lessor::KnownKeys(int64_t id) const {
  const Lease& lease = leases_.at(id);
  if (lease.keys_known_in != keys_generation_) return std::nullopt;
  return std::vector<std::string>(lease.only_key.empty() ? 0 : 1, lease.only_key);
}

std::vector<std::string> Lessor::Keys(int64_t id, std::string_view from, size_t limit) const {
  std::vector<std::string> keys;
  EachKeyOf(*engine_, id, from, [&](std::string_view key) {
    keys.emplace_back(key);
    return keys.size() != limit;
  });
  return keys;
}

bool Lessor::EachKeyOf(const EngineReader& engine, int64_t id, std::string_view from,
                       absl::FunctionRef<bool(std::string_view key)> each) {
  const std::string prefix = IdKey(kAttachmentPrefix, id);
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  it->SetBounds(prefix, AttachmentsEnd(id));
  for (it->Seek(AttachmentKey(id, from)); it->Valid() && it->key().starts_with(prefix);
       it->Next()) {
    if (!each(it->key().substr(prefix.size()))) return false;
  }
  return true;
}

bool Lessor::EachKey(const EngineReader& engine,
                     absl::FunctionRef<bool(std::string_view key)> each) {
  const size_t prefix_size = IdKey(kAttachmentPrefix, 0).size();
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek({&kAttachmentPrefix, 1}); it->Valid() && it->key().starts_with(kAttachmentPrefix);
       it->Next()) {
    if (!each(it->key().substr(prefix_size))) return false;
  }
  return true;
}

std::optional<int64_t> Lessor::GrantedTtl(int64_t id) const {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return std::nullopt;
  return found->second.ttl_seconds;
}

std::vector<int64_t> Lessor::List() const {
  // Without clocks every expiry is kNever, which leaves the order of ids.
  std::vector<std::pair<Instant, int64_t>> order;
  order.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) order.emplace_back(lease.expiry, id);
  std::sort(order.begin(), order.end());

  std::vector<int64_t> ids;
  ids.reserve(order.size());
  for (const auto& [expiry, id] : order) ids.push_back(id);
  return ids;
}

// ---- Expiry. ----

void Lessor::SetEnd(int64_t id, Lease& lease, Instant end) {
  lease.taken_over = false;
  lease.end = end;
  lease.expiry = end;
  SetDue(id, lease, end);
}

void Lessor::SetDue(int64_t id, Lease& lease, Instant due) {
  if (lease.due != kNever) by_due_.erase({lease.due, id});
  lease.due = due;
  if (due != kNever) by_due_.insert({due, id});
}

void Lessor::SetLook(int64_t id, Lease& lease, Instant look) {
  if (lease.look != kNever) by_checkpoint_.erase({lease.look, id});
  lease.look = look;
  if (look != kNever) by_checkpoint_.insert({look, id});
}

void Lessor::Promote(Instant now, Duration extend, const CheckpointPace& pace) {
  promoted_ = true;
  pace_ = pace;
  promoted_at_ = now;
  not_started_.clear();
  under_way_.clear();

  std::vector<std::pair<Instant, int64_t>> expiries;
  expiries.reserve(leases_.size());
  for (auto& [id, lease] : leases_) {
    if (SEEDED_BUG(kLeaseClocksNotRestarted) && lease.expiry != kNever) continue;
    if (lease.checkpoint_seconds == kExpired) {
      SetEnd(id, lease, now);
      continue;
    }
    const bool checkpointed =
        lease.checkpoint_seconds != 0 && !SEEDED_BUG(kLeaseCheckpointNotApplied);
    if (checkpointed) SIM_REACHED("lease.promoted_with_checkpoint");
    lease.end = Later(now, Seconds(checkpointed ? lease.checkpoint_seconds : lease.ttl_seconds));
    lease.taken_over = true;
    expiries.emplace_back(checkpointed ? lease.end : Later(lease.end, extend), id);
  }
  std::sort(expiries.begin(), expiries.end());

  // Each runs out at least a second after the one that many places before it, so no second holds
  // more than that.
  for (size_t i = 0; i < expiries.size(); ++i) {
    auto& [expiry, id] = expiries[i];
    if (i >= kExpiriesPerSecondMax) {
      expiry = std::max(expiry, Later(expiries[i - kExpiriesPerSecondMax].first, Seconds(1)));
    }
    Lease& lease = leases_.at(id);
    lease.expiry = expiry;
    SetDue(id, lease, expiry);
    SetLook(id, lease, CheckpointDue(id, lease));
  }
}

void Lessor::Demote() {
  promoted_ = false;
  not_started_.clear();
  if (!SEEDED_BUG(kLeaseClocksNotRestarted)) StopClocks();
}

void Lessor::StopClocks() {
  under_way_.clear();
  by_due_.clear();
  by_checkpoint_.clear();
  for (auto& [id, lease] : leases_) {
    lease.end = kNever;
    lease.expiry = kNever;
    lease.due = kNever;
    lease.look = kNever;
  }
}

absl::StatusOr<int64_t> Lessor::Renew(int64_t id, Instant now) {
  if (!promoted_) return ErrNotPrimaryLessor();
  const auto found = leases_.find(id);
  const bool expiring = Expiring(id, now) && !SEEDED_BUG(kExpiringLeaseRenewed);
  if (found == leases_.end() || expiring) return ErrLeaseNotFound();
  Lease& lease = found->second;
  const bool is_late = lease.taken_over && now - promoted_at_ > Seconds(lease.ttl_seconds) / 2;
  SetEnd(id, lease, Later(now, Seconds(lease.ttl_seconds)));
  if (is_late) CountLateRenewal(now);
  return lease.ttl_seconds;
}

void Lessor::CountLateRenewal(Instant now) {
  if (now - late_since_ >= Seconds(1)) {
    late_since_ = now;
    late_renewals_ = 0;
  }
  if (++late_renewals_ != kLateRenewalsOfFleet) return;
  const Instant until = std::min(now + kFleetGrace, promoted_at_ + kFleetWaitMax);
  for (auto next = by_due_.begin(); next != by_due_.end() && next->first < until;) {
    const int64_t id = next++->second;
    Lease& lease = leases_.at(id);
    // The revoke of a lease that has run out may be under way.
    if (!lease.taken_over || lease.expiry <= now || lease.due != lease.expiry) continue;
    lease.expiry = until;
    SetDue(id, lease, until);
  }
}

std::optional<int64_t> Lessor::Remaining(int64_t id, Instant now) const {
  const auto found = leases_.find(id);
  if (found == leases_.end() || !promoted_) return std::nullopt;
  const Lease& lease = found->second;
  if (lease.checkpoint_seconds == kExpired) return 0;
  if (lease.expiry == kNever) return lease.ttl_seconds;
  return std::chrono::duration_cast<std::chrono::seconds>(lease.expiry - now).count();
}

std::vector<int64_t> Lessor::TakeExpired(Instant now, size_t limit) {
  std::vector<int64_t> expired;
  while (expired.size() < limit && !by_due_.empty() && by_due_.begin()->first <= now) {
    const int64_t id = by_due_.begin()->second;
    expired.push_back(id);
    if (leases_.at(id).due != leases_.at(id).expiry) SIM_REACHED("lease.revoke_tried_again");
    SetDue(id, leases_.at(id), kNever);
  }
  return expired;
}

void Lessor::RetryAt(int64_t id, Instant at) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return;
  const bool handed_out = found->second.due != found->second.expiry;
  if (handed_out) SetDue(id, found->second, at);
}

bool Lessor::Expiring(int64_t id, Instant now) const {
  const auto found = leases_.find(id);
  return found != leases_.end() && found->second.expiry <= now;
}

void Lessor::StartClocks(Instant now) {
  for (const int64_t id : not_started_) {
    const auto found = leases_.find(id);
    // It may have been revoked meanwhile.
    if (found == leases_.end() || found->second.checkpoint_seconds == kExpired) continue;
    Lease& lease = found->second;
    SetEnd(id, lease, Later(now, Seconds(lease.ttl_seconds)));
    SetLook(id, lease, CheckpointDue(id, lease));
  }
  not_started_.clear();
}

Instant Lessor::NextExpiry() const { return by_due_.empty() ? kNever : by_due_.begin()->first; }

// ---- Checkpoints. ----

Instant Lessor::CheckpointDue(int64_t id, const Lease& lease) const {
  if (lease.end == kNever || lease.checkpoint_seconds == kExpired) return kNever;
  const bool first = lease.checkpoint_seconds == 0;
  const Duration ttl = Seconds(lease.ttl_seconds);
  const Duration known = first ? ttl : Seconds(lease.checkpoint_seconds);
  const Instant known_at = lease.end - known;
  Duration step = std::max(pace_.step_min, ttl / (first ? kFirstStepOfTtl : kStepOfTtl));
  const bool hurries = lease.taken_over && pace_.last_tenure != Duration::max();
  if (hurries && !SEEDED_BUG(kLeaseOutlivesLeaders)) {
    step = std::min(step, std::max({kStepMin, pace_.last_tenure / 2, known_at - promoted_at_}));
  }
  if (IsTimerLease(id) && !SEEDED_BUG(kTimerLeaseRestarts)) {
    step = std::min(step, std::clamp(ttl / kTimerStepOfTtl, kStepMin, kTimerStepMax));
  }
  return step < known ? known_at + step : kNever;
}

LeaseCheckpoints Lessor::TakeCheckpoints(Instant now, size_t limit) {
  LeaseCheckpoints taken{.leases = {}, .newest_grant = newest_grant_};
  if (!under_way_.empty()) return taken;
  for (size_t looks = kLooksPerCheckpoint * limit; looks > 0 && taken.leases.size() < limit;
       --looks) {
    if (by_checkpoint_.empty() || by_checkpoint_.begin()->first > now) break;
    const int64_t id = by_checkpoint_.begin()->second;
    Lease& lease = leases_.at(id);
    const Instant due = CheckpointDue(id, lease);
    SetLook(id, lease, due > now ? due : kNever);
    if (due > now || lease.expiry <= now) continue;
    // 0 would mean all of it.
    const int64_t left = std::chrono::ceil<std::chrono::seconds>(lease.end - now).count();
    taken.leases.push_back({id, std::max<int64_t>(left, 1)});
    under_way_.insert(id);
  }
  return taken;
}

void Lessor::DropCheckpoints() {
  for (const int64_t id : std::exchange(under_way_, {})) {
    Lease& lease = leases_.at(id);
    SetLook(id, lease, CheckpointDue(id, lease));
  }
}

Instant Lessor::NextCheckpoint() const {
  return under_way_.empty() && !by_checkpoint_.empty() ? by_checkpoint_.begin()->first : kNever;
}

bool Lessor::Checkpointed(int64_t id) const {
  const auto found = leases_.find(id);
  return found != leases_.end() &&
         (found->second.checkpoint_seconds != 0 || under_way_.contains(id));
}

}  // namespace conclave::kv
