#include "kvstore/backup/history_loader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/coding.h"
#include "kvstore/backup/row_sorter.h"
#include "kvstore/backup/second_thread.h"
#include "kvstore/engine/value_pointer.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/key_change.h"
#include "kvstore/mvcc/past.h"

namespace conclave::kv {
namespace {

constexpr uint64_t kChangesPerReport = 256;
constexpr size_t kBatchBytes = 1 << 20;
// New keys do not split a bucket of this size at once, and deletes do not join it.
constexpr int64_t kKeysPerBucket = (KeyTotals::kSplitInto + KeyTotals::kSplitAbove) / 2;

// The part of the work that a step takes, in thousandths.
struct Step {
  uint64_t from;
  uint64_t to;
};
constexpr Step kSorting{0, 250};
constexpr Step kWritingKeys{250, 450};
constexpr Step kWritingEvents{450, 1000};

class HistoryLoader {
 public:
  HistoryLoader(const HistorySource& source, EngineLoader& loader)
      : source_(source), loader_(loader), result_{.sum = source.sum} {}

  absl::StatusOr<LoadedHistory> Run() {
    absl::Status status = Open(by_key_, source_.sort_bytes);
    if (status.ok()) status = Open(links_, source_.sort_bytes / 4);
    if (status.ok()) status = Open(attachments_, source_.sort_bytes / 4);
    if (status.ok()) status = source_.read([this](const EventView& one) { return AddChange(one); });
    if (status.ok()) status = WriteKeys();
    if (status.ok()) status = WriteAttachments();
    if (status.ok()) status = WriteEvents();
    if (status.ok()) status = LoadBatch();
    status.Update(loading_.Wait());
    if (!status.ok()) return status;
    return result_;
  }

 private:
  absl::Status Open(std::optional<RowSorter>& sorter, size_t memory_bytes) {
    absl::StatusOr<std::unique_ptr<File>> file = loader_.NewScratchFile();
    if (!file.ok()) return file.status();
    sorter.emplace(*std::move(file), memory_bytes);
    return absl::OkStatus();
  }

  // Hands the rows so far to the second thread. Returns the loader's error for the earlier ones.
  absl::Status LoadBatch() {
    if (absl::Status status = loading_.Wait(); !status.ok()) return status;
    std::swap(batch_, loaded_);
    batch_.Clear();
    loading_.Start([this] {
      for (const WriteBatch::Operation& row : loaded_.operations()) loader_.Add(row.key, row.value);
      return loader_.EndBatch();
    });
    return absl::OkStatus();
  }
  absl::Status LoadBatchIfFull() {
    return batch_.size_bytes() < kBatchBytes ? absl::OkStatus() : LoadBatch();
  }

  absl::Status OnChangeDone(Step step, uint64_t done, uint64_t total) {
    if (source_.progress && ++steps_ % kChangesPerReport == 0) {
      const uint64_t part = (step.to - step.from) * done / std::max(done, total);
      source_.progress(step.from + part, kWritingEvents.to);
    }
    return LoadBatchIfFull();
  }

  // A row of by_key_ has 1 for a delete or else 0, and then the record as it is to be stored.
  absl::Status AddChange(const EventView& change) {
    std::string_view value = change.record.value;
    read_bytes_ += BytesOfEvent(change.key, value.size());
    SetRecordHead(change.record, row_);
    const size_t pointer_bytes_min = loader_.pointer_bytes_min();
    if (pointer_bytes_min != 0 && value.size() >= pointer_bytes_min) {
      SetValuePointer(row_, std::exchange(value, {}), key_);
      row_.swap(key_);
    }
    by_key_->Add(change.key, row_.insert(0, 1, change.is_delete ? 1 : 0), value);
    ++changes_;
    absl::Status status = OnChangeDone(kSorting, read_bytes_, source_.bytes);
    status.Update(by_key_->status());
    return status;
  }

  absl::Status WriteKeys() {
    std::string key;
    std::string record;
    ReplacedRecord latest;
    uint64_t done = 0;
    absl::Status status;
    for (by_key_->Sort(); by_key_->Valid() && status.ok(); by_key_->Next()) {
      if (by_key_->key() != key) {
        WriteLatest(key, std::exchange(latest, {}), record);
        key = by_key_->key();
      }
      record = by_key_->value().substr(1);
      const EventView change{.is_delete = by_key_->value().front() != 0,
                             .key = key,
                             .record = ReadRecord(record, key),
                             .previous = latest.mod,
                             .previous_value_bytes = latest.value_bytes};
      Link(change);
      latest = change.is_delete ? ReplacedRecord() : ReplacedRecord(key, change.record);
      status = OnChangeDone(kWritingKeys, ++done, changes_);
    }
    WriteLatest(key, latest, record);
    if (bucket_.keys > 0) WriteBucket();
    status.Update(by_key_->status());
    by_key_.reset();
    return status;
  }

  // The deleted version may be compacted, and the delete be kept for watches from the compacted
  // revision on. Any other delete without an earlier version is of no use.
  bool IsUseless(const EventView& change) const {
    const int64_t revision = change.record.mod.main;
    return change.is_delete && change.previous.main == 0 &&
           (revision < source_.compaction.removed || revision > source_.compaction.revision);
  }

  // Notes what a change replaces, and writes its history pointer.
  void Link(const EventView& change) {
    if (change.previous.main != 0) {
      SetHistoryKey(change.record.mod, key_);
      row_.clear();
      PutVarint(row_, static_cast<uint64_t>(change.previous.main));
      PutVarint(row_, static_cast<uint64_t>(change.previous.sub));
      PutVarint(row_, change.previous_value_bytes);
      links_->Add(key_, row_);
    }
    const bool is_removed = change.record.mod.main <= source_.compaction.removed;
    if (!HasPointer(change) || is_removed || IsUseless(change)) return;
    SetPointer(change.previous, row_);
    batch_.Put(PointerKey(change.key, change.record.mod), row_);
  }

  void WriteLatest(std::string_view key, const ReplacedRecord& latest, std::string_view record) {
    if (!latest.exists()) return;
    SetLatestKey(key, key_);
    batch_.Put(key_, record);
    // The lease of an old record may be gone.
    if (latest.lease != 0 && source_.has_lease(latest.lease)) {
      attachments_->Add(AttachmentKey(latest.lease, key), {});
    }
    if (bucket_.keys == kKeysPerBucket) {
      WriteBucket();
      bucket_start_ = key;
    }
    bucket_ += {.keys = 1, .bytes = latest.listed_bytes};
  }

  void WriteBucket() { PutTotals(batch_, bucket_start_, std::exchange(bucket_, {})); }

  absl::Status WriteAttachments() {
    absl::Status status;
    for (attachments_->Sort(); attachments_->Valid() && status.ok(); attachments_->Next()) {
      batch_.Put(attachments_->key(), {});
      status = LoadBatchIfFull();
    }
    status.Update(attachments_->status());
    attachments_.reset();
    return status;
  }

  absl::Status WriteEvents() {
    links_->Sort();
    uint64_t done = 0;
    absl::Status status = source_.read([&](const EventView& change) {
      WriteEvent(change);
      return OnChangeDone(kWritingEvents, ++done, changes_);
    });
    status.Update(links_->status());
    if (done != changes_ || links_->Valid()) {
      status.Update(absl::DataLossError("the snapshot changed while it was being restored"));
    }
    return status;
  }

  void WriteEvent(EventView event) {
    SetHistoryKey(event.record.mod, key_);
    if (links_->Valid() && links_->key() == key_) {
      ByteReader in(links_->value());
      event.previous.main = static_cast<int64_t>(in.Varint());
      event.previous.sub = static_cast<int64_t>(in.Varint());
      event.previous_value_bytes = in.Varint();
      links_->Next();
    }
    result_.revision = event.record.mod.main;
    if (IsUseless(event)) return;
    result_.sum.AddChange(event);
    result_.kept_bytes += BytesOfEvent(event.key, event.record.value.size());
    SetEventHead(event, row_);
    batch_.Put(key_, row_, event.record.value);
  }

  const HistorySource& source_;
  EngineLoader& loader_;
  std::optional<RowSorter> by_key_;
  std::optional<RowSorter> links_;  // by history key: the revision and size that a change replaces
  std::optional<RowSorter> attachments_;
  uint64_t changes_ = 0;
  uint64_t read_bytes_ = 0;
  uint64_t steps_ = 0;
  std::string bucket_start_;
  Totals bucket_;
  std::string key_;  // scratch, like row_
  std::string row_;
  LoadedHistory result_;
  WriteBatch batch_;
  WriteBatch loaded_;  // the second thread's, like the loader
  SecondThread loading_;
};

}  // namespace

absl::StatusOr<LoadedHistory> LoadHistory(const HistorySource& source, EngineLoader& loader) {
  return HistoryLoader(source, loader).Run();
}

}  // namespace conclave::kv
