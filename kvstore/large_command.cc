#include "kvstore/large_command.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/key_change.h"
#include "kvstore/mvcc_store.h"

namespace conclave::kv {
namespace {

// Copying this many bytes takes about as long as deleting a short key.
constexpr size_t kBytesPerKey = 1024;
// A large command first waits for the flush of this many buffered bytes. Otherwise two large
// deletes in a row would be in memory together.
constexpr uint64_t kBufferedBytesMax = 16 << 20;

// Lets a store open on a view. That store must not write.
class ReadOnlyEngine final : public Engine {
 public:
  explicit ReadOnlyEngine(const EngineView* view) : view_(view) {}

  std::optional<std::string> Get(std::string_view key) const override { return view_->Get(key); }
  std::optional<std::string> GetValueOrPointer(std::string_view key) const override {
    return view_->GetValueOrPointer(key);
  }
  std::unique_ptr<Iterator> NewIterator() const override { return view_->NewIterator(); }
  void Write(const WriteBatch& batch) override { CHECK(batch.empty()); }
  std::unique_ptr<EngineView> NewView() const override {
    CHECK_MSG(false, "applying a command takes no view");
  }
  void Flush() override {}
  void Reclaim(std::string_view /*begin*/, std::string_view /*end*/) override {}
  uint64_t SizeBytes() const override { return 0; }

 private:
  const EngineView* const view_;
};

// Returns the smallest range that has all keys which `batch` puts or deletes.
KeyRange ChangedKeys(const WriteBatch& batch) {
  std::string_view first;
  std::string_view last;
  for (const WriteBatch::Operation& operation : batch.operations()) {
    if (!operation.key.starts_with(kLatestPrefix)) continue;
    const std::string_view key = operation.key.substr(1);
    first = first.empty() ? key : std::min(first, key);
    last = std::max(last, key);
  }
  KeyRange range{.begin = std::string(first), .end = std::string(last)};
  if (!SEEDED_BUG(kLargeDeleteNotWatched)) range.end.push_back('\0');
  return range;
}

}  // namespace

bool DeletesMany(const Latest& latest, const RequestKeys& keys, size_t limit) {
  size_t work = 0;
  for (const UsedKeys& used : keys.uses) {
    if (used.use != KeyUse::kDelete || used.span.single) continue;
    latest.Scan(used.span, Values::kMayOmit, [&](std::string_view key, const RecordView& record) {
      const size_t value_bytes = used.previous ? record.value_bytes() : record.value.size();
      work += 1 + (key.size() + value_bytes) / kBytesPerKey;
      return work < limit;
    });
    if (work >= limit) return true;
  }
  return false;
}

bool DeletesMany(const std::vector<std::string>& lease_keys, size_t limit) {
  size_t work = 0;
  // A key counts twice, because its record takes a lookup of its own.
  for (const std::string& key : lease_keys) work += 2 * (1 + key.size() / kBytesPerKey);
  return work >= limit;
}

bool MvccStore::DeferDelete(bool large, std::optional<int64_t> revoked_lease) {
  if (may_wait_) return false;
  if (large) {
    large_ = std::make_shared<LargeCommand>();
    large_->revoked_lease = revoked_lease;
  }
  const int64_t deleted = committed_keys_ - keys_->totals.keys();
  cold_ = large || std::cmp_greater_equal(deleted, options_.large_delete_keys);
  return cold_;
}

bool MvccStore::IsLarge(const RequestKeys& keys) const {
  return !may_wait_ && DeletesMany(keys_->latest, keys, options_.large_delete_keys);
}

ColdRead MvccStore::StartLarge() const {
  CHECK(written_index_ == position_.index);
  large_->started = true;
  StoreOptions options = options_;
  options.record_cache_bytes = 0;
  const bool flushes = engine_->BufferedBytes() > kBufferedBytesMax;
  return [large = large_, engine = engine_, view = flushes ? nullptr : engine_->NewView(),
          options]() mutable {
    if (view == nullptr) {
      // A view would keep the buffer in memory. Nothing is written until the command has finished.
      engine->Flush();
      view = engine->NewView();
    }
    ReadOnlyEngine frozen(view.get());
    WriteBatch batch = MvccStore(&frozen, options, Lessor::Loading::kOnDemand).RunLarge(*large);
    large->write = engine->PrepareWrite(std::move(batch));
    large->finished = true;
  };
}

WriteBatch MvccStore::RunLarge(LargeCommand& large) {
  if (const absl::Status loaded = LoadAll(); !loaded.ok()) Fatal(MessageOf(loaded));
  large.result = Apply(large.index, large.term, large.command, large.want_response);
  FinishBatch();
  BalanceTotals(*keys_, keys_->drain.batch());
  large.revision = keys_->revision;
  large.chain = chain_;
  large.kept_bytes = keys_->kept_bytes;
  large.totals = std::move(keys_->totals);
  large.counts = keys_->counts;
  large.lease_changes = lessor_.SizeChanges();
  large.changed = ChangedKeys(keys_->drain.batch());
  large.events = keys_->drain.TakeEvents();
  return std::move(keys_->drain.batch());
}

std::optional<ApplyResult> MvccStore::FinishLarge(uint64_t index, bool want_response) {
  const std::shared_ptr<LargeCommand> large = std::exchange(large_, nullptr);
  if (large == nullptr || !large->finished) return std::nullopt;
  CHECK(large->index == index && written_index_ + 1 == index);
  CHECK(large->want_response || !want_response);
  SIM_REACHED("kv.apply.large");
  large->write();
  position_.index = index;
  position_.term = large->term;
  written_index_ = index;
  chain_ = large->chain;
  if (const absl::Status loaded = results_.Load(engine_); !loaded.ok()) Fatal(MessageOf(loaded));
  if (large->revoked_lease && !SEEDED_BUG(kLargeRevokeKeepsLease)) {
    SIM_REACHED("kv.apply.large_revoke");
    lessor_.Forget(*large->revoked_lease);
  }
  if (!SEEDED_BUG(kLargeDeleteKeepsLeaseKey)) lessor_.ForgetKnownKeys();
  lessor_.AddSizes(large->lease_changes);
  keys_->counts += large->counts;
  if (large->revision != keys_->revision) {
    keys_->revision = large->revision;
    keys_->kept_bytes = large->kept_bytes;
    keys_->totals = std::move(large->totals);
    spans_.Attach(keys_.get());
    keys_->latest.OnWritten();
    if (!SEEDED_BUG(kLargeDeleteKeepsCache)) keys_->cache.Clear();
    unpublished_ = large;
  }
  if (!want_response) large->result.response = std::monostate();
  return std::move(large->result);
}

}  // namespace conclave::kv
