#include "kvstore/mvcc_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/chain.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/compaction.h"
#include "kvstore/mvcc/hash.h"
#include "kvstore/mvcc/history_view.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/key_change.h"
#include "kvstore/mvcc/raise.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/mvcc/range_view.h"
#include "kvstore/mvcc/txn.h"
#include "kvstore/mvcc/txn_view.h"
#include "kvstore/mvcc/value_layout.h"
#include "kvstore/mvcc/write_txn.h"
#include "kvstore/store_state.h"
#include "kvstore/validate.h"

namespace conclave::kv {
namespace {

using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

// More of a drain's results than that do not wait for its end in memory.
constexpr size_t kUnwrittenResultBytesMax = 4 << 20;

// Beside the state and not in it, for the state is the same on all members.
struct Installed {
  uint64_t index = 0;
  std::string configuration;  // that the source has told
};

std::string EncodeInstalled(const Installed& installed) {
  std::string value;
  PutFixed64(value, installed.index);
  return value += installed.configuration;
}

absl::StatusOr<Installed> ReadInstalled(const Engine& engine) {
  const std::optional<std::string> value = engine.Get(kInstalledKey);
  if (!value) return Installed();
  ByteReader in(*value);
  Installed installed;
  installed.index = in.Fixed64();
  if (!in.ok()) return CorruptEntry("state", kInstalledKey, "an index and a configuration");
  installed.configuration = in.Take(in.remaining());
  return installed;
}

absl::Status NoStore() { return CorruptEntry("state", kFormatKey, "the record to exist"); }

absl::Status CheckFormat(std::string_view format) {
  constexpr std::array kKnown = {kFormat, kFormatWithUsers, kFormatWithUserScopes, kFormatWithTree};
  if (std::ranges::count(kKnown, format) > 0) return absl::OkStatus();
  return absl::DataLossError(
      fmt::format("the store has format {}, but this version reads only formats {}, {}, {} and {}; "
                  "start the version of conclave that wrote it, or remove this member and add it "
                  "again with an empty data directory",
                  format, kKnown[0], kKnown[1], kKnown[2], kKnown[3]));
}

// Returns a number that changes whenever a user may have lost a permission. Enabling authentication
// does not raise the revision.
uint64_t PermissionsVersionOf(const AuthStore& auth) {
  return auth.enabled() ? auth.revision() : 0;
}

// Counts a transaction that only reads, once it has an answer.
template <typename Count>
void CountRead(const TxnRequest& request, const TxnResponse& answer, Count& ranges, Count& txns) {
  const int read = answer.succeeded() ? request.success_size() : request.failure_size();
  ranges += static_cast<uint64_t>(read);
  if (read > 1) ++txns;
}

}  // namespace

LevelDbOptions StoreEngineOptions() {
  LevelDbOptions options;
  options.history_from = kHistoryPrefix;
  options.values = StoreValueLayout();
  return options;
}

absl::StatusOr<std::unique_ptr<Store>> Store::Open(
    Engine* engine, const StoreOptions& options, const std::vector<etcdserverpb::Member>& members) {
  auto store = std::make_unique<MvccStore>(engine, options);
  if (absl::Status status = store->Load(members); !status.ok()) return status;
  return store;
}

MvccStore::MvccStore(Engine* engine, const StoreOptions& options, Lessor::Loading leases)
    : options_(options),
      engine_(engine),
      keys_(std::make_unique<KeySpace>(engine, options.record_cache_bytes)),
      lessor_(engine, leases),
      tree_(keys_.get(), &lessor_, {options.long_txn_keys, options.long_txn_bytes},
            options.session_end_nodes_max),
      results_(options.results),
      watches_(WatchHub::New(options.watch, this, options.seed,
                             [this] { return NewHistoryView(*engine_); })) {
  spans_.Attach(keys_.get());
}

// ---- Start. ----

absl::Status MvccStore::Load(const std::vector<etcdserverpb::Member>& members) {
  if (engine_->Get(kFormatKey)) return LoadAll();
  const std::unique_ptr<Iterator> it = engine_->NewIterator();
  it->Seek("");
  if (it->Valid()) return NoStore();
  SetUp(members);
  return results_.Load(engine_);
}

absl::Status MvccStore::LoadAll() {
  const std::optional<std::string> format = engine_->Get(kFormatKey);
  if (!format) return NoStore();
  absl::Status status = CheckFormat(*format);
  if (status.ok()) status = LoadState();
  if (status.ok()) status = LoadCompaction(keys_.get());
  if (status.ok()) status = keys_->totals.Load(*engine_);
  if (status.ok()) status = members_.Load(*engine_);
  if (status.ok()) status = alarms_.Load(*engine_);
  if (status.ok()) status = auth_.Load(*engine_);
  if (status.ok()) status = results_.Load(engine_);
  committed_keys_ = keys_->totals.keys();
  tree_.Load(keys_.get(), *format == kFormatWithTree);
  return status;
}

absl::Status MvccStore::LoadState() {
  absl::StatusOr<StoreState> state = ReadState(*engine_);
  if (!state.ok()) return state.status();
  keys_->revision = state->revision;
  DropEventsAfter(keys_->revision, *engine_);
  chain_ = SEEDED_BUG(kChainForgotten) ? 0 : state->chain;
  const absl::StatusOr<uint64_t> kept_bytes = LoadKeptBytes(*engine_);
  if (!kept_bytes.ok()) return kept_bytes.status();
  keys_->kept_bytes = *kept_bytes;
  position_ = std::move(state->position);
  written_index_ = position_.index;
  absl::StatusOr<Installed> installed = ReadInstalled(*engine_);
  if (!installed.ok()) return installed.status();
  installed_index_ = installed->index;
  if (position_.configuration.empty()) position_.configuration = installed->configuration;
  SIM_REACHED("kv.store.reopened");
  if (SEEDED_BUG(kRevisionReused) && keys_->revision > 1) --keys_->revision;
  return absl::OkStatus();
}

void MvccStore::SetUp(const std::vector<etcdserverpb::Member>& members) {
  WriteBatch& batch = keys_->drain.batch();
  batch.Put(kFormatKey, kFormat);
  batch.Put(kStateKey, EncodeState({.position = {}, .revision = keys_->revision}));
  for (const etcdserverpb::Member& member : members) members_.Set(member, batch);
  keys_->drain.WriteOut(*engine_, keys_->cache);
  // No log can bring the bootstrap members back.
  engine_->Flush();
}

// ---- Drains. ----

void MvccStore::BeginEntry(uint64_t index) {
  CHECK(index == position_.index + 1);
  entry_begin_ = keys_->drain.batch().encoded().size();
  keys_->replaced_sum = 0;
  keys_->drain.SetWantsEvents(watches_->any_streams() || options_.recorder != nullptr);
}

void MvccStore::EndEntry(uint64_t index, uint64_t term, const absl::Status& outcome) {
  position_.index = index;
  position_.term = term;
  chain_ = NextChain(chain_, {.index = index,
                              .term = term,
                              .status_code = outcome.raw_code(),
                              .replaced_sum = keys_->replaced_sum,
                              .effects = keys_->drain.batch().encoded().substr(entry_begin_)});
}

void MvccStore::ApplyNothing(uint64_t index, uint64_t term) {
  BeginEntry(index);
  EndEntry(index, term, absl::OkStatus());
}

ApplyResult MvccStore::Apply(uint64_t index, uint64_t term, std::string_view command,
                             bool want_response) {
  if (auto large = FinishLarge(index, want_response)) return *std::move(large);
  BeginEntry(index);
  ApplyResult result = ApplyEncoded(index, command, want_response);
  EndEntry(index, term, result.status);
  return result;
}

std::optional<ApplyResult> MvccStore::ApplyIfCached(uint64_t index, uint64_t term,
                                                    std::string_view command, bool want_response) {
  if (auto large = FinishLarge(index, want_response)) return large;
  BeginEntry(index);
  may_wait_ = false;
  ApplyResult result = ApplyEncoded(index, command, want_response);
  may_wait_ = true;
  if (large_ != nullptr) {
    large_->index = index;
    large_->term = term;
    large_->command = command;
    large_->want_response = want_response;
  }
  if (std::exchange(cold_, false)) return std::nullopt;
  EndEntry(index, term, result.status);
  return result;
}

ApplyResult MvccStore::ApplyConfiguration(uint64_t index, uint64_t term,
                                          std::string_view configuration, std::string_view context,
                                          bool want_response) {
  BeginEntry(index);
  ApplyResult result;
  // Before the configuration, for a command may have the drain so far written out.
  if (!context.empty()) result = ApplyEncoded(index, context, want_response);
  if (!SEEDED_BUG(kConfigurationNotKept)) {
    keys_->drain.batch().Put(kConfigurationKey, configuration);
  }
  EndEntry(index, term, result.status);
  position_.configuration = configuration;
  return result;
}

ApplyResult MvccStore::ApplyEncoded(uint64_t index, std::string_view command, bool want_response) {
  const absl::StatusOr<Command> decoded = DecodeCommand(command);
  if (!decoded.ok()) {
    Fatal(
        fmt::format("log entry {}: {}; start the newest version of conclave that any member has "
                    "run, or remove this member and add it again with an empty data directory",
                    index, MessageOf(decoded.status())));
  }
  if (auth_.enabled()) {
    if (absl::Status status = Judge(*decoded); !status.ok()) {
      return {.status = std::move(status), .response = {}};
    }
  }
  answer_ = ReadAllowance::OfMemory(options_.answer_memory_max);
  ApplyResult result = decoded->identity.present() ? ApplyOnce(index, *decoded, want_response)
                                                   : ApplyCommand(*decoded, want_response);
  if (!want_response || !result.status.ok()) result.response = std::monostate();
  return result;
}

ApplyResult MvccStore::ApplyOnce(uint64_t index, const Command& command, bool want_response) {
  if (results_.unwritten_bytes() > kUnwrittenResultBytesMax) WriteOut();
  const bool scoped = auth_.upgraded() && command.principal.present() &&
                      !command.principal.is_member() && !SEEDED_BUG(kUsersShareRequestIds);
  const ResultTable::Slot slot = results_.Locate(
      command.identity.id, scoped ? std::optional(command.principal.user) : std::nullopt);
  if (slot.row && !SEEDED_BUG(kResultNotConsulted)) {
    return ResultTable::Repeat(slot, command, want_response);
  }
  // With its response on every member, for it is part of the state, unless that is too large to be
  // kept: where nobody waits for it, it is made no further than that.
  if (!want_response) answer_ = ReadAllowance::OfAnswer(options_.results.response_bytes_max);
  ApplyResult result = ApplyCommand(command, /*want_response=*/true);
  if (cold_) return result;
  results_.Keep(slot, index, command, result, keys_->drain.batch());
  return result;
}

void MvccStore::FinishBatch() {
  keys_->totals.WriteChanged(keys_->drain.batch());
  PutKeptBytes(keys_->kept_bytes, keys_->drain.batch());
  SaveProgress(keys_.get());
  results_.FinishBatch(keys_->drain.batch());
  StoreState state{.position = {}, .revision = keys_->revision, .chain = chain_};
  state.position.index = SEEDED_BUG(kAppliedIndexApart) ? written_index_ : position_.index;
  state.position.term = position_.term;
  keys_->drain.batch().Put(kStateKey, EncodeState(state));
}

void MvccStore::WriteOut() {
  if (written_index_ == position_.index) return;
  FinishBatch();
  keys_->drain.WriteOut(*engine_, keys_->cache);
  keys_->latest.OnWritten();
  lessor_.OnWritten();
  entry_begin_ = 0;
  written_index_ = position_.index;
  BalanceTotals(*keys_);
}

void MvccStore::Commit() {
  WriteOut();
  const std::vector<SharedRevisionEvents> events = keys_->drain.TakeEvents();
  const std::shared_ptr<const LargeCommand> large = std::exchange(unpublished_, nullptr);
  if (large && options_.recorder) options_.recorder(large->events);
  if (!events.empty() && options_.recorder) options_.recorder(events);
  watches_->SetPermissionsVersion(PermissionsVersionOf(auth_));
  committed_keys_ = keys_->totals.keys();
  if (!watches_->any_streams()) {
    watches_->PassOver(keys_->revision);
  } else {
    if (large) watches_->PublishFromHistory(large->revision, {large->changed});
    if (!events.empty()) watches_->Publish(events);
  }
  if (std::exchange(compacted_, false)) watches_->Compacted(keys_->compact_revision);
  tree_.Publish();
}

// ---- Snapshots. ----

absl::Status MvccStore::Adopt(Engine* engine) {
  CHECK_MSG(keys_->drain.empty() && written_index_ == position_.index,
            "a snapshot in the middle of a drain");
  const LogPosition before = std::exchange(position_, {});
  engine_ = engine;
  const OperationCounts counts = keys_->counts;
  keys_ = std::make_unique<KeySpace>(engine, options_.record_cache_bytes);
  keys_->counts = counts;
  spans_.Attach(keys_.get());
  large_ = nullptr;
  members_ = {};
  alarms_ = {};
  if (absl::Status status = LoadAll(); !status.ok()) return status;
  lessor_.Reload(engine);
  CHECK_MSG(position_.index >= before.index, "a snapshot older than the state it replaces");
  watches_->Reload(this);
  watches_->SetPermissionsVersion(PermissionsVersionOf(auth_));
  return absl::OkStatus();
}

absl::StatusOr<LogPosition> Store::MarkInstalled(Engine* incoming, std::string_view configuration) {
  absl::StatusOr<StoreState> state = ReadState(*incoming);
  if (!state.ok()) return state.status();
  WriteBatch batch;
  batch.Put(kInstalledKey, EncodeInstalled({state->position.index, std::string(configuration)}));
  if (!SEEDED_BUG(kInstallNotMarked)) incoming->Write(batch);
  return std::move(state->position);
}

// ---- Reads. ----

absl::Status MvccStore::Range(const etcdserverpb::RangeRequest& request,
                              etcdserverpb::RangeResponse* response) const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  if (absl::Status status = CheckReadable(*keys_, request.revision()); !status.ok()) return status;
  ++keys_->counts.ranges;
  CHECK(ReadRange(SourceOf(*keys_), request, keys_->revision, *response));
  return absl::OkStatus();
}

absl::StatusOr<bool> MvccStore::RangeIfShort(const etcdserverpb::RangeRequest& request,
                                             std::string* response) const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  if (absl::Status status = CheckReadable(*keys_, request.revision()); !status.ok()) return status;
  if (IsLong(*keys_, request, options_.long_range_keys)) {
    SIM_REACHED("kv.range.long");
    return false;
  }
  const bool whole = ReadShortRange(*keys_, request, options_.long_range_bytes, *response);
  if (whole && !CachedOnly::HasMissed()) ++keys_->counts.ranges;
  return whole;
}

uint64_t MvccStore::PairBytes(const KeySpan& span, uint64_t bytes_max) const {
  constexpr uint64_t kPairOverheadBytes = 80;
  uint64_t bytes = 0;
  keys_->latest.Scan(span, Values::kMayOmit, [&](std::string_view key, const RecordView& record) {
    bytes += key.size() + record.value_bytes() + kPairOverheadBytes;
    return bytes < bytes_max;
  });
  return bytes;
}

std::optional<std::string> MvccStore::KeyPast(std::string_view key, int64_t bytes) const {
  const std::optional<std::string_view> past = keys_->totals.Past(key, bytes);
  return past ? std::optional<std::string>(*past) : std::nullopt;
}

absl::StatusOr<std::unique_ptr<RangeView>> MvccStore::ViewRange(
    const etcdserverpb::RangeRequest& request, const RangeProgress& progress,
    bool needs_total) const {
  const int64_t revision = progress.revision > 0 ? progress.revision : request.revision();
  if (absl::Status status = CheckReadable(*keys_, revision); !status.ok()) return status;
  if (progress.revision == 0) ++keys_->counts.ranges;  // else it only goes on
  return std::make_unique<RangeView>(*keys_, request, progress, needs_total);
}

std::unique_ptr<RangeView> MvccStore::ViewCompactedRange(const etcdserverpb::RangeRequest& request,
                                                         const RangeProgress& progress) const {
  return std::make_unique<RangeView>(*keys_, request, progress, /*needs_total=*/false);
}

absl::StatusOr<RangeWork> MvccStore::PrepareRange(const etcdserverpb::RangeRequest& request) const {
  if (absl::Status status = CheckReadable(*keys_, request.revision()); !status.ok()) return status;
  ++keys_->counts.ranges;
  return [range = std::make_unique<LongRange>(*keys_, request)](
             etcdserverpb::RangeResponse* response) { range->Read(*response); };
}

absl::StatusOr<bool> MvccStore::ReadTxnIfShort(const TxnRequest& request,
                                               TxnResponse* response) const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  ReadAllowance allowance =
      ReadAllowance::OfMemory(2 * options_.long_txn_bytes, options_.long_txn_keys);
  const absl::Status status = ReadTxn(
      SourceOf(*keys_, &allowance), {keys_->revision, keys_->compact_revision}, request, response);
  if (!status.ok()) return status;
  if (allowance.spent()) {
    SIM_REACHED("kv.txn.long");
    return false;
  }
  if (IsReadOnly(request) && !CachedOnly::HasMissed()) {  // else it comes again, or is applied
    CountRead(request, *response, keys_->counts.ranges, keys_->counts.txns);
  }
  return true;
}

TxnWork MvccStore::PrepareTxn(const TxnRequest& request) const {
  // What a write reads before it is in the log is counted when it is applied.
  auto counts = IsReadOnly(request) ? counts_behind_ : nullptr;
  return [txn = std::make_unique<TxnView>(*keys_, request), counts = std::move(counts)](
             ReadAllowance& allowance, TxnResponse* response) {
    absl::Status status = txn->Read(allowance, response);
    if (counts != nullptr && status.ok() && !allowance.spent()) {
      CountRead(txn->request(), *response, counts->ranges, counts->txns);
    }
    return status;
  };
}

StoreStats MvccStore::Stats() const {
  StoreStats stats = {.counts = keys_->counts, .keys = keys_->totals.keys()};
  stats.counts.ranges += counts_behind_->ranges;
  stats.counts.txns += counts_behind_->txns;
  return stats;
}

bool Store::IsAlarmOn(etcdserverpb::AlarmType type) const {
  const std::vector<etcdserverpb::AlarmMember> alarms = Alarms();
  return std::any_of(alarms.begin(), alarms.end(),
                     [type](const auto& alarm) { return alarm.alarm() == type; });
}

HashedState MvccStore::StateIn(const EngineReader& view) const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  return {.engine = &view,
          .compact_revision = keys_->compact_revision,
          .removal_finished = keys_->compaction.finished == keys_->compact_revision};
}

absl::StatusOr<HashWork> MvccStore::PrepareHashKv(int64_t revision) const {
  const int64_t up_to = revision == 0 ? keys_->revision : revision;
  if (absl::Status status = CheckReadable(*keys_, up_to); !status.ok()) return status;
  std::unique_ptr<EngineView> view = engine_->NewView();
  const HashedState state = StateIn(*view);
  return [view = std::move(view), state, up_to] {
    return HashResult{.hash = HashHistory(state, up_to),
                      .compact_revision = state.compact_revision,
                      .hash_revision = up_to};
  };
}

LeaseKeysWork MvccStore::PrepareLeaseKeys(int64_t lease) const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  return [view = engine_->NewView(), lease](absl::FunctionRef<bool(std::string_view)> each) {
    return lease == 0 ? Lessor::EachKey(*view, each) : Lessor::EachKeyOf(*view, lease, {}, each);
  };
}

HashWork MvccStore::PrepareHash() const {
  std::unique_ptr<EngineView> view = engine_->NewView();
  const HashedState state = StateIn(*view);
  return [view = std::move(view), state, newest = keys_->revision] {
    return HashResult{.hash = HashAll(state, newest),
                      .compact_revision = state.compact_revision,
                      .hash_revision = newest};
  };
}

StoreView MvccStore::ViewAll() const {
  CHECK_MSG(keys_->drain.empty(), "a read in the middle of a drain");
  return {.engine = engine_->NewView(),
          .revision = keys_->revision,
          .compact_revision = keys_->compact_revision,
          .removed_revision = keys_->compaction.finished,
          .kept_bytes = keys_->kept_bytes,
          .auth_enabled = auth_.enabled(),
          .auth_revision = auth_.revision()};
}

int64_t MvccStore::RevisionBack(int64_t count) const { return CountBack(*keys_, count); }

std::vector<SharedRevisionEvents> MvccStore::ReadEvents(int64_t from, size_t revisions_max,
                                                        size_t bytes_max) const {
  CHECK(from >= keys_->compact_revision);
  return keys_->past.ReadEvents(from, revisions_max, bytes_max);
}

std::optional<Record> MvccStore::RecordAt(std::string_view key, Revision revision) const {
  return keys_->past.RecordAt(key, revision);
}

bool MvccStore::CompactStep() {
  // A large command's batch continues the state in which the command started.
  if (large_ != nullptr) return true;
  return kv::CompactStep(keys_.get(), options_.compaction_batch);
}

}  // namespace conclave::kv
