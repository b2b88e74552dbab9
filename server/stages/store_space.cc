#include "server/stages/store_space.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/space_survey.h"

namespace conclave::server {
namespace {

constexpr int64_t kLowDiskHeadroomMin = 64 << 20;
// The reserve may grow by this much between two checks of a disk without headroom.
constexpr int64_t kUncheckedCleanupBytes = 8 << 20;
// A rewrite with less free space would wait for more, and hold up the flushes.
constexpr uint64_t kFreeBytesForReclaim = 32 << 20;
constexpr Duration kReclaimRetry = Seconds(10);
// A delete of this size fits into the write buffer, even on a disk without any space.
constexpr uint64_t kAlwaysDeletableBytes = 1 << 20;

}  // namespace

void StoreSpace::OnApplied(size_t bytes) {
  const uint64_t before = std::exchange(kept_, store_->KeptBytes());
  written_ += std::max<uint64_t>(bytes, kept_ - std::min(kept_, before));
}

bool StoreSpace::NeedsDiskCheck() const {
  const uint64_t growth_max = kv::kCleanupPerKeptByteMax * (written_ - written_at_check_);
  return static_cast<int64_t>(growth_max) > std::max(disk_headroom(), kUncheckedCleanupBytes);
}

void StoreSpace::OnDiskChecked(uint64_t free, uint64_t needed) {
  const bool was_enough = disk_headroom() >= 0;
  free_ = std::min(free, kUnlimitedBytes);
  needed += (*parts_.engine)->MergeBytes();
  const int64_t expected = available_ - 2 * static_cast<int64_t>(written_ - written_at_check_);
  available_ = static_cast<int64_t>(free_) - static_cast<int64_t>(needed);
  // The temporary copies of a purge must not raise the alarm.
  if (purge_ && was_enough) available_ = std::max(available_, expected);
  written_at_check_ = written_;
  SurveyIfNeeded();
  MeasureLeftovers();
  ReclaimIfNeeded();
}

int64_t StoreSpace::LowDiskHeadroom() const {
  return std::max(kLowDiskHeadroomMin, static_cast<int64_t>(store_->SizeBytes() / 4));
}

void StoreSpace::Measure(absl::AnyInvocable<uint64_t(const kv::EngineReader&)> read,
                         absl::AnyInvocable<void(std::optional<uint64_t>)> done) {
  const auto result = std::make_shared<std::optional<uint64_t>>();
  parts_.reads->Run(
      [view = (*parts_.engine)->NewView(), read = std::move(read), result]() mutable {
        *result = read(*view);
      },
      [done = std::move(done), result](const absl::Status&) mutable { done(*result); });
}

void StoreSpace::SurveyIfNeeded() {
  const int64_t keys = store_->Stats().keys;
  uint64_t cleanup_max = kv::kCleanupPerKeptByteMax * store_->KeptBytes();
  if (!survey_.engine.expired()) {
    const uint64_t growth_max = kv::kCleanupPerKeptByteMax * (written_ - survey_.written);
    cleanup_max = std::min(cleanup_max, survey_.cleanup + growth_max);
  }
  // Deleted keys have used their part of the reserve.
  cleanup_ = keys < survey_.keys ? survey_.cleanup / survey_.keys * keys : survey_.cleanup;
  cleanup_ = std::min(cleanup_, cleanup_max);
  // A survey is needed only if the headroom may have crossed its next limit.
  const int64_t limit = std::clamp<int64_t>(disk_headroom() / 2, 0, LowDiskHeadroom());
  const bool is_ample = available_ - static_cast<int64_t>(cleanup_max) >= limit;
  if (is_ample || surveying_ || survey_.revision == store_->revision()) return;
  surveying_ = true;
  const Survey survey{
      .revision = store_->revision(), .keys = keys, .written = written_, .engine = *parts_.engine};
  Measure(kv::EstimateCleanupBytes, [this, survey](std::optional<uint64_t> cleanup) {
    surveying_ = false;
    if (!cleanup) return;
    survey_ = survey;
    cleanup_ = survey_.cleanup = *cleanup;
    parts_.changed();
  });
}

absl::Status StoreSpace::CheckDeletedKeys(int64_t keys) const {
  if (HasReserve()) return absl::OkStatus();
  const uint64_t bytes_per_key = 1 + survey_.cleanup / std::max<int64_t>(survey_.keys, 1);
  const uint64_t keys_max = 1 + std::max(free_ / 2, kAlwaysDeletableBytes) / bytes_per_key;
  if (std::cmp_less_equal(keys, keys_max)) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      fmt::format("{}: the disk is too full to delete {} keys at once; delete at most {}, compact, "
                  "and repeat",
                  MessageOf(kv::ErrNoSpace()), keys, keys_max));
}

uint64_t StoreSpace::ChargedBytes() const {
  const uint64_t kept = store_->KeptBytes();
  const bool has_leftovers = leftover_revision_ == store_->compacted_physically();
  return kept - std::min(kept, SparedEventBytes() + (has_leftovers ? leftover_bytes_ : 0));
}

void StoreSpace::Spare(const std::vector<kv::LargeDelete>& deletes) {
  std::erase_if(spared_, [this](const kv::LargeDelete& each) {
    return each.last <= store_->compacted_physically();
  });
  spared_.insert(spared_.end(), deletes.begin(), deletes.end());
}

int64_t StoreSpace::FirstSpared(int64_t after) const {
  const auto found = std::ranges::upper_bound(spared_, after, {}, &kv::LargeDelete::last);
  return found == spared_.end() ? INT64_MAX : found->first;
}

uint64_t StoreSpace::SparedEventBytes() const {
  const int64_t compacted = store_->compacted_physically();
  uint64_t bytes = 0;
  for (auto each = spared_.rbegin(); each != spared_.rend() && each->last > compacted; ++each) {
    bytes += each->event_bytes;
  }
  return bytes;
}

bool StoreSpace::Admit(uint64_t bytes) {
  if (ChargedBytes() + bytes < quota_) return true;
  if (postponed_.revision > store_->compacted_physically() &&
      ChargedBytes() + SparedEventBytes() + bytes < quota_ + postponed_.freed) {
    return true;
  }
  if (ChargedBytes() >= quota_ && bytes < grace_bytes_) {
    grace_bytes_ -= bytes;
    return true;
  }
  rejected_ = std::max(rejected_, bytes);
  return false;
}

void StoreSpace::MeasureLeftovers() {
  const int64_t revision = store_->compacted_physically();
  if (quota_ == 0 || store_->KeptBytes() <= quota_ / 2 || revision == leftover_revision_) return;
  leftover_revision_ = revision;
  leftover_bytes_ = 0;
  Measure([revision](const kv::EngineReader& view) { return kv::BytesOfDeletesAt(view, revision); },
          [this, revision](std::optional<uint64_t> bytes) {
            if (revision != leftover_revision_) return;
            if (!bytes) leftover_revision_ = -1;
            leftover_bytes_ = bytes.value_or(0);
          });
}

bool StoreSpace::Reclaim(int64_t revision) {
  reclaim_wanted_ = std::max(reclaim_wanted_, revision);
  return reclaimed_ >= revision || (reclaim_failed_ && disk_headroom() < 0);
}

// Without puts, nothing else makes the engine merge its tables. No run remembers an earlier run's
// rewrite, so a restart repeats one that it has interrupted.
void StoreSpace::ReclaimIfNeeded() {
  const Instant now = parts_.executor->Now();
  if (purge_) {
    const std::optional<absl::Status> result = purge_();
    if (!result) return;
    purge_ = nullptr;
    reclaim_failed_ = !result->ok();
    if (reclaim_failed_) next_reclaim_ = now + kReclaimRetry;
    return;
  }
  // Only this check has read the free space after the end of the purge.
  if (!reclaim_failed_) reclaimed_ = reclaiming_;
  const int64_t revision = store_->compacted_physically();
  if (disk_headroom() < 0) Reclaim(revision);
  if (disk_headroom() >= LowDiskHeadroom()) reclaim_wanted_ = reclaimed_;
  if (reclaim_wanted_ <= reclaimed_ || revision < reclaim_wanted_ || now < next_reclaim_) return;
  kv::Engine& engine = **parts_.engine;
  reclaim_failed_ = free_ <= std::min(kFreeBytesForReclaim, 2 * engine.SizeBytes());
  if (reclaim_failed_) return;
  reclaiming_ = revision;
  parts_.flush();
  purge_ = engine.Purge();
}

}  // namespace conclave::server
