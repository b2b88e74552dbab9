#include "kvstore/engine/separated_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/hash64.h"
#include "base/probe.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/merged_iterator.h"
#include "kvstore/engine/table_iterator.h"

namespace conclave::kv {

struct SeparatedReader::Sources {
  WriteBuffer::Runs runs;
  std::shared_ptr<const ValueFileList> files;
};

class SeparatedReader::RestoringIterator final : public Iterator {
 public:
  RestoringIterator(const SeparatedReader* reader, Sources sources,
                    std::unique_ptr<Iterator> stored)
      : reader_(reader), sources_(std::move(sources)), stored_(std::move(stored)) {}

  void Seek(std::string_view target) override {
    stored_->Seek(std::max(target, kFirstCallerKey));
    Load();
  }
  void SeekForPrev(std::string_view target) override {
    stored_->SeekForPrev(target);
    LoadBackward();
  }
  [[gnu::flatten]] void Next() override {
    stored_->Next();
    Load();
  }
  void Prev() override {
    stored_->Prev();
    LoadBackward();
  }
  void SetBounds(std::string_view begin, std::string_view end) override {
    stored_->SetBounds(begin, end);
  }
  [[gnu::flatten]] std::string_view value_or_pointer() const override {
    return reader_->WithoutFormatPrefix(key(), stored_->value());
  }
  [[gnu::flatten]] std::string_view value() const override {
    const std::string_view stored = value_or_pointer();
    if (!reader_->IsPointer(key(), stored)) return stored;
    if (!restored_) restored_ = reader_->FollowInView(sources_, key(), stored, row_);
    return restored_ ? row_ : stored;
  }

 private:
  void Load() {
    restored_ = false;
    stored_->Valid() && !CachedOnly::HasMissed() ? StandOn(stored_->key()) : StandNowhere();
  }
  void LoadBackward() {
    Load();
    if (Valid() && key() < kFirstCallerKey) StandNowhere();
  }

  const SeparatedReader* const reader_;
  const Sources sources_;
  const std::unique_ptr<Iterator> stored_;
  mutable std::string row_;
  mutable bool restored_ = false;
};

class SeparatedReader::View : public EngineView {
 public:
  explicit View(const SeparatedReader* reader) : reader_(reader) {
    sources_ = reader->Freeze(
        [this](const WriteBuffer::Runs& runs) { stored_.emplace(runs, reader_->database_); });
  }

  std::optional<std::string> GetValueOrPointer(std::string_view key) const override {
    std::optional<std::string> stored = stored_->Get(key);
    if (stored)
      stored->erase(0, stored->size() - reader_->WithoutFormatPrefix(key, *stored).size());
    return stored;
  }
  std::optional<std::string> Get(std::string_view key) const override {
    std::optional<std::string> stored = GetValueOrPointer(key);
    if (!stored || !reader_->IsPointer(key, *stored)) return stored;
    std::string row;
    if (!reader_->FollowInView(sources_, key, *stored, row)) return std::nullopt;
    return row;
  }
  std::unique_ptr<Iterator> NewIterator() const override {
    return std::make_unique<RestoringIterator>(reader_, sources_, stored_->NewIterator());
  }

 private:
  const SeparatedReader* const reader_;
  std::optional<LevelDbView> stored_;
  Sources sources_;
};

// A file is listed before its rows reach the tables, and is replaced after their deletions have.
// A list that is current both before and after `open` therefore has every value of these rows.
template <typename Open>
SeparatedReader::Sources SeparatedReader::Freeze(Open open) const {
  Sources sources;
  do {
    sources.files = files_->Current();
    sources.runs = buffer_->View();
    open(sources.runs);
  } while (sources.files != files_->Current());
  return sources;
}

std::unique_ptr<EngineView> SeparatedReader::NewView() const {
  return std::make_unique<View>(this);
}

std::unique_ptr<Iterator> SeparatedReader::NewIterator() const {
  std::unique_ptr<Iterator> stored;
  Sources sources = Freeze([&](const WriteBuffer::Runs& runs) {
    stored = MergeOver(runs, NewTableIterator(database_, nullptr, runs));
  });
  return std::make_unique<RestoringIterator>(this, std::move(sources), std::move(stored));
}

std::optional<std::string> SeparatedReader::Restore(std::string_view key,
                                                    std::string stored) const {
  if (key == layout_->format_key) return std::string(WithoutFormatPrefix(key, stored));
  if (!IsPointer(key, stored)) return stored;
  std::string row;
  const absl::Status status = Follow({buffer_->View(), files_->Current()}, key, stored, row);
  // Another thread may have replaced the row and collected its value since the row was read.
  if (absl::IsNotFound(status)) return View(this).Get(key);
  if (!Succeeded(status)) return std::nullopt;
  return row;
}

std::string_view SeparatedReader::WithoutFormatPrefix(std::string_view key,
                                                      std::string_view stored) const {
  const bool prefixed = key == layout_->format_key && stored.starts_with(kValueFilesFormatPrefix);
  return prefixed ? stored.substr(kValueFilesFormatPrefix.size()) : stored;
}

absl::Status SeparatedReader::Follow(const Sources& sources, std::string_view key,
                                     std::string_view pointer, std::string& row) const {
  const std::optional<ValuePointer> parsed = ParseValuePointer(pointer);
  const std::optional<RowValue> value = parsed ? layout_->locate(key, parsed->head) : std::nullopt;
  if (!value || parsed->size > UINT32_MAX) return absl::DataLossError("a value pointer is corrupt");
  row.resize(parsed->head.size() + parsed->size);
  char* const out = std::copy(parsed->head.begin(), parsed->head.end(), row.data());
  absl::Status status =
      database_.env->repair().ReadValue(*files_, *sources.files, value->id, *parsed, out);
  if (absl::IsDataLoss(status) && !database_.env->repair().OnlyRestartRepairs() &&
      CorruptionGuard::Absorb(status)) {
    std::fill_n(out, parsed->size, '\0');
    return absl::OkStatus();
  }
  if (!absl::IsNotFound(status)) return status;
  // Until it is flushed, the value is at the end of its history row.
  std::string_view owner;
  FindIn(sources.runs, layout_->owner_key(value->id), &owner);
  owner.remove_prefix(owner.size() - std::min<size_t>(owner.size(), parsed->size));
  if (owner.size() != parsed->size || Hash64(owner) != parsed->hash) {
    return absl::NotFoundError(fmt::format("no value file has the value of revision {}.{}",
                                           value->id.main, value->id.sub));
  }
  SIM_REACHED("kv.values.read_from_buffer");
  std::copy(owner.begin(), owner.end(), out);
  return absl::OkStatus();
}

// A deleted row may have returned after its value was collected (decision 0039). A command that
// reads it would end the process at every replay, before the scrubber can report the row.
bool SeparatedReader::FollowInView(const Sources& sources, std::string_view key,
                                   std::string_view pointer, std::string& row) const {
  const absl::Status status = Follow(sources, key, pointer, row);
  const std::optional<RowValue> value =
      absl::IsNotFound(status) ? layout_->locate(key, row) : std::nullopt;
  if (!value) return Succeeded(status);
  std::fill(row.data() + value->offset, row.data() + row.size(), '\0');
  const absl::Status lost = absl::DataLossError(status.message());
  const bool tolerated =
      CorruptionGuard::Absorb(lost) || !View(this).GetValueOrPointer(layout_->owner_key(value->id));
  return Succeeded(tolerated ? absl::OkStatus() : lost);
}

bool SeparatedReader::Succeeded(const absl::Status& status) const {
  if (CachedOnly::HasMissed()) return false;
  database_.OrDie(status, "read of a value");
  return true;
}

}  // namespace conclave::kv
