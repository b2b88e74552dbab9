#include "kvstore/engine/leveldb_engine.h"

#include <fmt/format.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "base/check.h"
#include "base/posix_executor.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/compaction_gate.h"
#include "kvstore/engine/key_index.h"
#include "kvstore/engine/leveldb_compaction.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/merged_iterator.h"
#include "kvstore/engine/scrubber.h"
#include "kvstore/engine/separated_reader.h"
#include "kvstore/engine/separated_writer.h"
#include "kvstore/engine/span_search.h"
#include "kvstore/engine/split_deletes.h"
#include "kvstore/engine/sweeper.h"
#include "kvstore/engine/table_iterator.h"
#include "kvstore/engine/value_collector.h"
#include "kvstore/engine/write_buffer.h"
#include "leveldb/cache.h"
#include "leveldb/db.h"
#include "leveldb/filter_policy.h"
#include "leveldb/write_batch.h"

namespace conclave::kv {
namespace {

// The least that LevelDB takes. A memtable that has more is written out before the next write: one
// table for each part of a flush, for a write is never parted.
constexpr size_t kMemtableBytes = 64 << 10;
constexpr size_t kPinnedBytesMax = 1 << 20;  // a smaller flush is not worth a memtable of its own

// Deleted values and replaced value files wait at most this long for the flush that frees them.
constexpr Duration kFreeSpaceAfter = Seconds(1);
// An own row without meaning, see WriteTable.
constexpr std::string_view kPaddingKey{"\0padding", 8};

// Any thread.
void RunAfter(Executor& executor, Duration delay, Task task) {
  executor.Post([&executor, delay, task = std::move(task)]() mutable {
    executor.RunAt(executor.Now() + delay, std::move(task));
  });
}

class LevelDbEngine : public Engine {
 public:
  LevelDbEngine(FileSystem* fs, const LevelDbOptions& options)
      : env_(fs, options.drained, options.write_back_bytes),
        drained_(options.drained),
        buffer_bytes_max_(options.write_buffer_bytes),
        history_from_(options.history_from),
        layout_(options.values),
        damaged_(options.damaged),
        space_given_up_(!options.waits_for_space),
        logger_(options.log),
        cache_(NewCountingCache(options.block_cache_bytes)),
        filter_(leveldb::NewBloomFilterPolicy(kBloomBitsPerKey)),
        index_(fs, {history_from_, static_cast<size_t>(options.open_files_max) / 2, !drained_}),
        value_files_(fs, cache_.get(), static_cast<size_t>(options.open_value_files_max)),
        open_bytes_max_(buffer_bytes_max_) {}

  ~LevelDbEngine() override {
    StopWaitingForSpace();
    if (sweeper_) sweeper_->Stop();
    EndFlushes();
    flusher_.reset();
    if (collector_) collector_->Stop();
    env_.RefuseTables();
    sweeper_.reset();
    collector_.reset();
    reclaimer_.reset();
    gate_.OpenForGood();
  }

  absl::Status Open(const std::string& directory, const LevelDbOptions& options);
  void StartSweeper(FileSystem* fs, const std::string& directory);

  void Write(const WriteBatch& batch) override;
  absl::AnyInvocable<void()> PrepareWrite(WriteBatch batch) override;
  bool HasRoom() const override;
  void AwaitRoom(absl::AnyInvocable<void()> then) override;
  std::optional<std::string> Get(std::string_view key) const override {
    std::optional<std::string> stored = GetStored(key);
    return stored && separated_ ? separated_->Restore(key, *std::move(stored)) : std::move(stored);
  }
  std::optional<std::string> GetValueOrPointer(std::string_view key) const override {
    return key == layout_.format_key ? Get(key) : GetStored(key);
  }
  std::unique_ptr<Iterator> NewIterator() const override {
    if (separated_) return separated_->NewIterator();
    const WriteBuffer::Runs runs = buffer_.View();
    return MergeOver(runs, NewTableIterator(database(), nullptr, runs));
  }
  std::unique_ptr<EngineView> NewView() const override {
    if (separated_) return separated_->NewView();
    return std::make_unique<LevelDbView>(buffer_.View(), database());
  }
  Scrubber* scrubber() override { return scrubber_ ? &*scrubber_ : nullptr; }
  void Flush() override;
  void StopWaitingForSpace() override {
    space_given_up_ = true;
    env_.SetWaitsForSpace(false);
  }
  absl::Status CheckSpace() const override { return env_.SpaceStatus(); }
  void Reclaim(std::string_view begin, std::string_view end) override;
  PurgeResult Purge() override { return sweeper_ ? sweeper_->Purge() : Engine::Purge(); }
  uint64_t BufferedBytes() const override { return buffer_.size_bytes(); }
  uint64_t MergeBytes() const override { return SpaceForMerges(*db_, env_.SizeBytes()); }
  uint64_t SizeBytes() const override {
    return env_.SizeBytes() + value_files_.SizeBytes() + buffer_.size_bytes();
  }

 private:
  Database database() const { return {&env_, db_.get(), &damaged_, &readers_, &index_}; }
  std::optional<std::string> GetStored(std::string_view key) const;
  // Adds a run that was made of a batch of `bytes` to the buffer. Waits as Write does.
  void AddRun(std::shared_ptr<const SortedRun> run, size_t bytes, const LargeValues& large);
  // What Open says of an error of LevelDB's.
  absl::Status OpeningError(const std::string& directory, const leveldb::Status& status) const;
  // False if there was no space and it was not to be waited for; every other failure ends the
  // process.
  bool Succeeded(const leveldb::Status& status, std::string_view what) const;

  // Has what is in the buffer flushed, after the flush under way if there is one; the number of the
  // flush with which all of it is durable. With mutex_ held, as `lock`.
  uint64_t RequestFlush(std::unique_lock<std::mutex>& lock);
  // These with mutex_ held.
  bool StartFlush();
  bool HasRoomLocked() const;
  bool flushing() const { return flushes_started_ != flushes_ended_; }
  void FlushSealed();
  // Returns false if there was no space and it was not to be waited for.
  bool WriteSeparated(const SortedRun& sealed);
  bool WriteTables(const SortedRun& sealed, bool urgent);
  // Allows the buffer to grow to so many bytes during the flush under way.
  void PaceWrites(size_t open_bytes_max);
  // Releases `lock`, and notifies the writers that wait for room.
  void NotifyWriters(std::unique_lock<std::mutex>& lock);
  void OnFlushed(bool written);
  // Has a flush start within kFreeSpaceAfter, even if nothing else is written.
  void FlushSoon();
  // Makes the next flush store the list of value files even if nothing else is written.
  void TouchBuffer();
  absl::Status OpenValueFiles(const std::string& directory);
  // None begins by itself any more.
  void EndFlushes();
  // The rows of the sealed run that are history, or the others, become a table.
  bool WriteTable(const SortedRun& sealed, bool history, bool urgent);
  // Of a memtable with so many bytes. Tells no error: the next write does.
  void FinishTable(size_t bytes);
  void ReclaimHistory();

  mutable LevelDbEnv env_;
  const bool drained_;
  std::mutex table_writes_;  // see TableMerger
  mutable CompactionGate gate_{&env_, &table_writes_, drained_};
  const size_t buffer_bytes_max_;
  const std::string history_from_;
  const ValueLayout layout_;
  const std::function<void()> damaged_;
  std::atomic<bool> space_given_up_;
  LevelDbLogger logger_;
  const std::unique_ptr<leveldb::Cache> cache_;
  const std::unique_ptr<const leveldb::FilterPolicy> filter_;
  const std::unique_ptr<const leveldb::Comparator> comparator_ = NewCountingComparator();
  mutable TableReaders readers_;
  mutable KeyIndex index_;
  ValueFiles value_files_;
  std::unique_ptr<leveldb::DB> db_;  // after all it uses
  WriteBuffer buffer_;

  mutable std::mutex mutex_;
  std::condition_variable flushed_;
  uint64_t flushes_started_ = 0;  // guarded by mutex_, like all below
  uint64_t flushes_ended_ = 0;
  bool another_wanted_ = false;  // once the flush under way is over
  uint64_t flush_due_ = 0;       // by its number, see FlushSoon
  bool flush_timer_set_ = false;
  size_t open_bytes_max_;  // while a flush is under way, see PaceWrites
  bool ending_ = false;
  bool failed_ = false;  // a flush, for want of space: nothing may be written any more
  absl::AnyInvocable<void()> room_awaited_;

  // If the layout has values.
  std::optional<SeparatedReader> separated_;
  std::optional<Scrubber> scrubber_;
  std::optional<ValueCollector> collector_;

  // Unless drained.
  std::unique_ptr<PosixExecutor> flusher_;
  std::unique_ptr<PosixExecutor> reclaimer_;
  std::optional<Sweeper> sweeper_;
  // The flusher's: kept for its buffer, which is as large as what is flushed.
  leveldb::WriteBatch flushed_batch_;
  // Likewise: rows of history that were deleted since their space was last asked for.
  size_t history_deletes_ = 0;
  uint64_t deleted_table_bytes_ = 0;   // of their values
  uint64_t deleted_inline_bytes_ = 0;  // of large values that an earlier release left in tables
  std::string last_history_delete_;
  std::atomic<bool> reclaiming_ = false;
  std::atomic<bool> reclaim_missed_ = false;  // another one became due during it
};

absl::Status LevelDbEngine::Open(const std::string& directory, const LevelDbOptions& options) {
  leveldb::Options opening;
  opening.create_if_missing = !options.must_exist;
  opening.comparator = comparator_.get();
  opening.env = &env_;
  opening.info_log = &logger_;
  opening.write_buffer_size = kMemtableBytes;
  opening.block_cache = cache_.get();
  opening.filter_policy = filter_.get();
  opening.max_open_files = options.open_files_max;
  opening.max_file_size = options.table_bytes;
  // Small values do not shrink much, and what is spent on them is spent again by every compaction
  // and read.
  opening.compression = leveldb::kNoCompression;

  env_.SetManifestObserver(std::bind_front(&KeyIndex::OnManifestSynced, &index_));
  leveldb::DB* db = nullptr;
  const leveldb::Status opened = leveldb::DB::Open(opening, directory, &db);
  if (!opened.ok()) return OpeningError(directory, opened);
  db_.reset(db);
  const leveldb::Status repeated = RepeatSplitDeletes(env_.repair().fs(), directory, *db, env_);
  if (!repeated.ok()) env_.RefuseTables();  // closing needs the gate, but must merge nothing
  gate_.Attach(db);
  env_.Drain();
  if (!repeated.ok()) return OpeningError(directory, repeated);
  // The collector cannot do this while it waits for the lock of a flush that waits for space.
  env_.SetWhileFull([this] { value_files_.RemoveUnused(); });
  // Not while drained: the caller would wait with it.
  env_.SetWaitsForSpace(options.waits_for_space && !drained_);
  if (!drained_) {
    flusher_ = std::make_unique<PosixExecutor>("engine-flush", Scheduling::kBulk);
    reclaimer_ = std::make_unique<PosixExecutor>("engine-reclaim", Scheduling::kBulk);
    RunAfter(*reclaimer_, options.first_compaction_after, [this] { gate_.EndStartup(); });
  }
  const leveldb::Status learned = env_.LearnFiles(directory);
  if (!learned.ok()) return OpeningError(directory, learned);
  return layout_.locate == nullptr ? absl::OkStatus() : OpenValueFiles(directory);
}

absl::Status LevelDbEngine::OpenValueFiles(const std::string& directory) {
  std::string list;
  leveldb::Status status = db_->Get(leveldb::ReadOptions(), ToSlice(kValueFileListKey), &list);
  env_.Drain();
  if (status.ok() || status.IsNotFound()) status = ToLevelDb(value_files_.Open(directory, list));
  if (!status.ok()) return OpeningError(directory, status);
  separated_.emplace(&layout_, &buffer_, &value_files_, database());
  const auto replaced = [this] {
    TouchBuffer();
    FlushSoon();
  };
  collector_.emplace(ValueCollector::Parts{.files = &value_files_,
                                           .layout = &layout_,
                                           .database = database(),
                                           .buffer = &buffer_,
                                           .file_bytes = kLargeValueDiscount * buffer_bytes_max_,
                                           .replaced = replaced},
                     /*own_thread=*/!drained_);
  scrubber_.emplace(Scrubber::Parts{this, db_.get(), &value_files_, &layout_, &env_.repair(),
                                    &*collector_, directory});
  return absl::OkStatus();
}

void LevelDbEngine::StartSweeper(FileSystem* fs, const std::string& directory) {
  const std::lock_guard lock(mutex_);  // publishes it to the flushes that the collector requests
  sweeper_.emplace(Sweeper::Parts{this, fs, directory, database(), &gate_, &table_writes_,
                                  &buffer_.dead_spans(), &value_files_,
                                  collector_ ? &*collector_ : nullptr});
}

absl::Status LevelDbEngine::OpeningError(const std::string& directory,
                                         const leveldb::Status& status) const {
  const std::string text = fmt::format("storage engine in {}: {}", directory, status.ToString());
  if (status.IsCorruption() || status.IsInvalidArgument()) return absl::DataLossError(text);
  if (!env_.SpaceStatus().ok()) return absl::ResourceExhaustedError(text);
  return absl::FailedPreconditionError(text);
}

bool LevelDbEngine::Succeeded(const leveldb::Status& status, std::string_view what) const {
  if (space_given_up_ && !env_.SpaceStatus().ok()) return false;
  database().OrDie(status, what);
  return true;
}

std::optional<std::string> LevelDbEngine::GetStored(std::string_view key) const {
  std::string value;
  const WriteBuffer::Found found = buffer_.Get(key, &value);
  if (found == WriteBuffer::Found::kValue) return value;
  if (found == WriteBuffer::Found::kDelete) return std::nullopt;
  return GetFromTables(database(), key, [this] { gate_.CountLookup(); });
}

void LevelDbEngine::Write(const WriteBatch& batch) {
  if (batch.empty()) return;
  LargeValues large = separated_ ? FindLargeValues(layout_, batch) : LargeValues();
  WriteBatch stored = large.with_pointers ? *std::move(large.with_pointers) : WriteBatch(batch);
  const size_t bytes = stored.size_bytes();
  AddRun(std::make_shared<const SortedRun>(std::move(stored)), bytes, large);
}

absl::AnyInvocable<void()> LevelDbEngine::PrepareWrite(WriteBatch batch) {
  if (batch.empty()) return [] {};
  LargeValues large = separated_ ? FindLargeValues(layout_, batch) : LargeValues();
  if (large.with_pointers) batch = *std::exchange(large.with_pointers, std::nullopt);
  const size_t bytes = batch.size_bytes();
  auto run = std::make_shared<const SortedRun>(std::move(batch));
  auto spans = FindSpansBeforeWrite(database(), buffer_, run);
  return [this, run = std::move(run), bytes, large, spans = std::move(spans)]() mutable {
    AddRun(std::move(run), bytes, large);
    buffer_.dead_spans().AddAll(*spans);
  };
}

void LevelDbEngine::AddRun(std::shared_ptr<const SortedRun> run, size_t bytes,
                           const LargeValues& large) {
  std::unique_lock lock(mutex_);
  const size_t bytes_max = 2 * buffer_bytes_max_;
  flushed_.wait(lock, [&] { return HasRoomLocked() || buffer_.open_bytes() < bytes_max; });
  lock.unlock();
  // History is deleted below all history that is put.
  const size_t oldest = run->LowerBound(history_from_);
  const bool deletes_history = oldest < run->size() && run->is_delete(oldest);
  buffer_.Add(std::move(run), bytes, large.put_bytes - large.put_bytes / kLargeValueDiscount);
  if (deletes_history && sweeper_) sweeper_->OnHistoryDeleted();
  if (large.any_deleted) FlushSoon();
  if (buffer_.open_bytes() < buffer_bytes_max_) return;
  lock.lock();
  RequestFlush(lock);
}

bool LevelDbEngine::HasRoomLocked() const {
  return failed_ || !flushing() || buffer_.open_bytes() < open_bytes_max_;
}

bool LevelDbEngine::HasRoom() const {
  const std::lock_guard lock(mutex_);
  return HasRoomLocked();
}

void LevelDbEngine::AwaitRoom(absl::AnyInvocable<void()> then) {
  {
    const std::lock_guard lock(mutex_);
    if (!HasRoomLocked()) {
      room_awaited_ = std::move(then);
      return;
    }
  }
  then();
}

void LevelDbEngine::Flush() {
  std::unique_lock lock(mutex_);
  const uint64_t flush = RequestFlush(lock);
  flushed_.wait(lock, [&] { return failed_ || ending_ || flushes_ended_ >= flush; });
}

uint64_t LevelDbEngine::RequestFlush(std::unique_lock<std::mutex>& lock) {
  if (flushing()) {
    another_wanted_ = true;
    return flushes_started_ + 1;
  }
  if (failed_ || ending_ || !StartFlush()) return flushes_started_;
  const uint64_t flush = flushes_started_;
  if (drained_) {
    lock.unlock();
    FlushSealed();
    lock.lock();
  }
  return flush;
}

bool LevelDbEngine::StartFlush() {
  if (!buffer_.Seal()) return false;
  ++flushes_started_;
  if (!drained_) flusher_->Post([this] { FlushSealed(); });
  return true;
}

void LevelDbEngine::OnFlushed(bool written) {
  std::unique_lock lock(mutex_);
  ++flushes_ended_;
  failed_ = !written;
  if (std::exchange(another_wanted_, false) && written && !ending_ && !StartFlush()) {
    // Nothing was written since, so all is durable that this one was asked for.
    ++flushes_started_;
    ++flushes_ended_;
  }
  NotifyWriters(lock);
}

void LevelDbEngine::PaceWrites(size_t open_bytes_max) {
  std::unique_lock lock(mutex_);
  open_bytes_max_ = open_bytes_max;
  NotifyWriters(lock);
}

void LevelDbEngine::NotifyWriters(std::unique_lock<std::mutex>& lock) {
  absl::AnyInvocable<void()> awaited;
  if (HasRoomLocked()) awaited = std::exchange(room_awaited_, nullptr);
  flushed_.notify_all();
  lock.unlock();
  if (awaited) awaited();
}

void LevelDbEngine::EndFlushes() {
  const std::lock_guard lock(mutex_);
  ending_ = true;
  flushed_.notify_all();
}

// History first: after a crash in between, some of it is newer than the state, and the owner knows
// what to do (LevelDbOptions::history_from). The other way round it would be missing.
void LevelDbEngine::FlushSealed() {
  const std::shared_ptr<const SortedRun> sealed = buffer_.Sealed();
  FindSpansBeforeFlush(database(), buffer_, *sealed, history_from_);
  const bool written = separated_ ? WriteSeparated(*sealed) : WriteTables(*sealed, false);
  if (written) buffer_.DropSealed();
  if (written && !drained_) ReclaimHistory();
  if (written && collector_) collector_->Wake();
  OnFlushed(written);
}

bool LevelDbEngine::WriteTables(const SortedRun& sealed, bool urgent) {
  const std::lock_guard lock(table_writes_);
  // The pinned iterators keep the current memtable for as long as their views are open.
  if (readers_.BeforeFlush() && buffer_.size_bytes() > kPinnedBytesMax) {
    gate_.FillMemtable(kPaddingKey, 2 * kMemtableBytes);
  }
  const bool history_first = !SEEDED_BUG(kHistoryFlushedLast);
  return WriteTable(sealed, history_first, urgent) && WriteTable(sealed, !history_first, urgent);
}

// The value file is durable before any table points into it. The list of value files is written
// with the state, so after a crash the file counts exactly if the state does.
bool LevelDbEngine::WriteSeparated(const SortedRun& sealed) {
  ValueFileWriter writer = value_files_.NewWriter([this](const auto& operation) {
    const leveldb::Status written = env_.WithSpace([&] {
      absl::Status status = operation();
      // The wait may be long, and the deletes that make space need the whole buffer.
      if (absl::IsResourceExhausted(status)) PaceWrites(buffer_bytes_max_);
      return status;
    });
    return written.ok() ? absl::OkStatus() : env_.SpaceStatus();
  });
  WriteBatch rows;
  // The buffer may fill as fast as the disk takes the values. Its first quarter absorbs bursts, and
  // its last quarter is left for the time that the tables take.
  const auto pace = [this](uint64_t done, uint64_t total) {
    PaceWrites(buffer_bytes_max_ / 4 + buffer_bytes_max_ / 2 * done / total);
  };
  const absl::Status status = WriteLargeValues(layout_, sealed, writer, rows, pace);
  PaceWrites(buffer_bytes_max_);
  if (!Succeeded(ToLevelDb(status), "write of a value file")) return false;

  const std::unique_lock lock = value_files_.LockChanges();
  {
    const LevelDbView tables({}, database());
    deleted_inline_bytes_ += CountDeadValues(layout_, sealed, tables, value_files_);
    RecordFlush(layout_, sealed, writer.info(), tables, value_files_, rows);
  }
  const bool urgent = !drained_ && writer.info().value_bytes >= buffer_bytes_max_ / 2;
  const bool written = rows.empty()
                           ? WriteTables(sealed, urgent)
                           : WriteTables(SortedRun(SortedRun(std::move(rows)), sealed), urgent);
  if (written) value_files_.OnListStored();
  return written;
}

void LevelDbEngine::TouchBuffer() {
  WriteBatch batch;
  batch.Delete(kPaddingKey);
  buffer_.Add(std::move(batch));
}

void LevelDbEngine::FlushSoon() {
  const std::lock_guard lock(mutex_);
  flush_due_ = flushes_started_ + 1;
  if (drained_ || ending_ || std::exchange(flush_timer_set_, true)) return;
  RunAfter(*flusher_, kFreeSpaceAfter, [this] {
    std::unique_lock relocked(mutex_);
    flush_timer_set_ = false;
    if (!ending_ && flushes_started_ < flush_due_) RequestFlush(relocked);
  });
}

bool LevelDbEngine::WriteTable(const SortedRun& sealed, bool history, bool urgent) {
  // One huge command must not pin its memory.
  leveldb::WriteBatch huge;
  leveldb::WriteBatch& batch =
      buffer_.size_bytes() > 3 * kLargeValueDiscount * buffer_bytes_max_ ? huge : flushed_batch_;
  batch.Clear();
  bool empty = true;
  const size_t history_begin =
      history_from_.empty() ? sealed.size() : sealed.LowerBound(history_from_);
  // From the last row to the first: LevelDB's memtable finds the place before all others at once,
  // and the one behind them by a walk.
  for (size_t row = sealed.size(); row-- > (history ? history_begin : 0);) {
    if (row >= history_begin && sealed.is_delete(row) == history) continue;
    empty = false;
    if (sealed.is_delete(row)) {
      batch.Delete(ToSlice(sealed.key(row)));
      if (row >= history_begin) {
        ++history_deletes_;
        const size_t value_bytes = sealed.deleted_bytes(row);
        if (value_bytes < layout_.bytes_min) deleted_table_bytes_ += value_bytes;
        if (last_history_delete_ < sealed.key(row)) last_history_delete_ = sealed.key(row);
      }
    } else {
      batch.Put(ToSlice(sealed.key(row)), ToSlice(sealed.value(row)));
    }
  }
  if (empty) return true;
  // LevelDB could place this table between two inputs of a CompactRange, whose output would then
  // overlap it. A table with the lowest key fits in no such gap, and neither does new history.
  if (!history && gate_.compacts_range()) batch.Delete(ToSlice(kPaddingKey));
  // FinishTable has to wait for a running compaction if the table is small. An urgent flush avoids
  // that: a small history joins the other rows, and those are padded.
  const bool small = urgent && batch.ApproximateSize() <= 2 * kMemtableBytes;
  if (small && !history) batch.Put(ToSlice(kPaddingKey), std::string(2 * kMemtableBytes, '\0'));
  env_.Drain();  // what reads have scheduled since would compete with this
  env_.RunBackground();
  if (!Succeeded(db_->Write(leveldb::WriteOptions(), &batch), "write")) return false;
  if (small && history) return true;
  FinishTable(batch.ApproximateSize());
  env_.Drain();
  leveldb::WriteBatch asks;
  return Succeeded(db_->Write(leveldb::WriteOptions(), &asks), "flush");
}

void LevelDbEngine::FinishTable(size_t bytes) {
  if (bytes > 2 * kMemtableBytes) {
    leveldb::WriteBatch nothing;
    db_->Write(leveldb::WriteOptions(), &nothing);
    return env_.AwaitFlush();
  }
  gate_.WriteMemtable();
}

// Deletes of history lie in the tables of the rest, and would come to the tables that they empty
// only with those, level by level.
void LevelDbEngine::ReclaimHistory() {
  const uint64_t free = separated_ ? value_files_.FreeBytes() : UINT64_MAX;
  // The latest records that held those large values are dead as well. Their replacements are small,
  // so LevelDB would take very long to merge them by itself.
  const bool all = deleted_inline_bytes_ > 0 &&
                   IsReclaimWorthwhile(0, 2 * deleted_inline_bytes_, SizeBytes(), free);
  const bool history =
      history_deletes_ >= kReclaimedRowsMin &&
      IsReclaimWorthwhile(history_deletes_, deleted_table_bytes_, SizeBytes(), free);
  if (!all && !history) return;
  reclaim_missed_ = true;
  if (reclaiming_.exchange(true)) return;
  reclaim_missed_ = false;
  history_deletes_ = 0;
  deleted_table_bytes_ = 0;
  if (all) deleted_inline_bytes_ = 0;
  reclaimer_->Post([this, begin = all ? "" : history_from_, end = last_history_delete_] {
    gate_.CompactRange(begin, end);
    reclaiming_ = false;
    // Deletes that were flushed meanwhile may be the last ones. The next flush looks at them.
    if (reclaim_missed_.exchange(false)) {
      TouchBuffer();
      FlushSoon();
    }
  });
}

void LevelDbEngine::Reclaim(std::string_view begin, std::string_view end) {
  Flush();
  if (!drained_) gate_.CompactRange(begin, end);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> OpenLevelDbEngine(FileSystem* fs,
                                                          const std::string& directory,
                                                          const LevelDbOptions& options) {
  if (absl::Status status = fs->CreateDirectory(directory); !status.ok()) return status;
  auto engine = std::make_unique<LevelDbEngine>(fs, options);
  if (absl::Status status = engine->Open(directory, options); !status.ok()) return status;
  if (!options.drained) engine->StartSweeper(fs, directory);
  return engine;
}

}  // namespace conclave::kv
