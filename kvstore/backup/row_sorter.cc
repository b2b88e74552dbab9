#include "kvstore/backup/row_sorter.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {
namespace {

constexpr size_t kHeaderBytes = 8;
constexpr size_t kWriteBytes = 256 << 10;
constexpr size_t kReadBytesMin = 8 << 10;
constexpr size_t kReadBytesMax = 128 << 10;

std::string_view KeyOf(const char* row) { return {row + kHeaderBytes, LoadFixed32(row)}; }
size_t SizeOf(const char* row) {
  return kHeaderBytes + size_t{LoadFixed32(row)} + LoadFixed32(row + 4);
}

// Most comparisons need only `rank`, and so do not touch the rows.
struct SortedRow {
  uint64_t rank = 0;  // eight bytes of the key, after those that all keys have in common
  const char* row = nullptr;

  bool operator<(const SortedRow& other) const {
    if (rank != other.rank) return rank < other.rank;
    const int order = KeyOf(row).compare(KeyOf(other.row));
    return order != 0 ? order < 0 : row < other.row;
  }
};

std::vector<SortedRow> Sorted(const std::string& rows) {
  std::vector<SortedRow> sorted;
  std::string_view common = rows.empty() ? std::string_view() : KeyOf(rows.data());
  for (size_t at = 0; at < rows.size(); at += SizeOf(&rows[at])) {
    sorted.push_back({.row = &rows[at]});
    common = {common.begin(), std::ranges::mismatch(common, KeyOf(&rows[at])).in1};
  }
  for (SortedRow& row : sorted) {
    std::array<char, sizeof(row.rank)> bytes{};
    KeyOf(row.row).copy(bytes.data(), bytes.size(), common.size());
    row.rank = LoadOrdered64(bytes.data());
  }
  std::sort(sorted.begin(), sorted.end());
  return sorted;
}

}  // namespace

void RowSorter::Add(std::string_view key, std::string_view head, std::string_view tail) {
  const size_t bytes = kHeaderBytes + key.size() + head.size() + tail.size();
  if (file_ != nullptr) {
    if (rows_.size() + count_ * sizeof(SortedRow) + bytes > memory_bytes_ / 2) StartRun();
    if (rows_.empty()) rows_.reserve(memory_bytes_ / 2);
  }
  PutFixed32(rows_, static_cast<uint32_t>(key.size()));
  PutFixed32(rows_, static_cast<uint32_t>(head.size() + tail.size()));
  rows_.append(key).append(head).append(tail);
  ++count_;
}

void RowSorter::StartRun() {
  status_.Update(sorting_.Wait());
  full_rows_.swap(rows_);
  rows_.clear();
  count_ = 0;
  has_runs_ = true;
  if (status_.ok()) sorting_.Start([this] { return WriteRun(); });
}

absl::Status RowSorter::WriteRun() {
  Run run{.offset = file_bytes_};
  absl::Status status;
  std::string part;
  const auto write = [&] {
    if (status.ok()) status = file_->WriteAt(file_bytes_, part);
    run.written_crc = ExtendCrc32c(run.written_crc, part);
    file_bytes_ += part.size();
    part.clear();
  };
  for (const SortedRow& row : Sorted(full_rows_)) {
    if (part.append(row.row, SizeOf(row.row)).size() >= kWriteBytes) write();
  }
  write();
  run.end = file_bytes_;
  runs_.push_back(std::move(run));
  return status;
}

void RowSorter::Sort() {
  if (has_runs_) {
    StartRun();
    status_.Update(sorting_.Wait());
  } else {
    std::string& buffer = runs_.emplace_back().buffer;
    buffer.reserve(rows_.size());
    for (const SortedRow& row : Sorted(rows_)) buffer.append(row.row, SizeOf(row.row));
  }
  std::string().swap(rows_);
  std::string().swap(full_rows_);
  for (size_t run = 0; run < runs_.size(); ++run) {
    if (Advance(runs_[run])) heap_.push_back(run);
  }
  std::ranges::make_heap(heap_, std::bind_front(&RowSorter::IsAfter, this));
}

void RowSorter::Next() {
  const auto is_after = [this](size_t run, size_t other) { return IsAfter(run, other); };
  std::ranges::pop_heap(heap_, is_after);
  if (!Advance(runs_[heap_.back()])) return heap_.pop_back();
  std::ranges::push_heap(heap_, is_after);
}

bool RowSorter::IsAfter(size_t run, size_t other) const {
  const int order = runs_[run].key.compare(runs_[other].key);
  return order != 0 ? order > 0 : run > other;
}

bool RowSorter::Advance(Run& run) {
  if (run.used == run.buffer.size() && run.offset == run.end) return false;
  if (!Fill(run, kHeaderBytes) || !Fill(run, SizeOf(&run.buffer[run.used]))) return false;
  const char* const row = &run.buffer[run.used];
  run.key = KeyOf(row);
  run.value = {run.key.data() + run.key.size(), LoadFixed32(row + 4)};
  run.used += SizeOf(row);
  return true;
}

bool RowSorter::Fill(Run& run, size_t bytes) {
  const size_t kept = run.buffer.size() - run.used;
  if (kept >= bytes || !status_.ok()) return status_.ok();
  const size_t share = std::clamp(memory_bytes_ / runs_.size(), kReadBytesMin, kReadBytesMax);
  const size_t wanted = std::min<uint64_t>(std::max(share, bytes - kept), run.end - run.offset);
  run.buffer.erase(0, std::exchange(run.used, 0));
  run.buffer.resize(kept + wanted);
  const absl::StatusOr<size_t> read = file_->ReadInto(run.offset, wanted, &run.buffer[kept]);
  status_.Update(read.status());
  run.offset += wanted;
  run.read_crc = ExtendCrc32c(run.read_crc, std::string_view(run.buffer).substr(kept));
  if (run.buffer.size() < bytes || (run.offset == run.end && run.read_crc != run.written_crc)) {
    status_.Update(absl::DataLossError("a temporary file was read back wrongly; check the disk"));
  }
  return status_.ok();
}

}  // namespace conclave::kv
