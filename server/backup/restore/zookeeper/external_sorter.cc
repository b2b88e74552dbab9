#include "server/backup/restore/zookeeper/external_sorter.h"

#include <algorithm>
#include <queue>

#include "base/coding.h"

namespace conclave::server {
namespace {

constexpr size_t kItemHeadBytes = 8;
constexpr size_t kRunReadBytes = 16 << 10;
constexpr size_t kRunWriteBytes = 256 << 10;

// Reads one run. It holds only the key of its current item, because values can be large.
class RunCursor {
 public:
  RunCursor(File* file, FileRange run) : file_(file), unread_(run) {}

  bool at_end() const { return used_ == chunk_.size() && unread_.begin == unread_.end; }
  const std::string& key() const { return key_; }

  absl::Status ReadKey() {
    if (absl::Status status = Read(kItemHeadBytes, key_); !status.ok()) return status;
    value_bytes_ = LoadFixed32(key_.data() + 4);
    return Read(LoadFixed32(key_.data()), key_);
  }
  absl::Status ReadValue(std::string& value) { return Read(value_bytes_, value); }

 private:
  absl::Status Read(size_t size, std::string& out) {
    out.clear();
    while (out.size() < size) {
      if (used_ == chunk_.size()) {
        chunk_.resize(std::min<uint64_t>(kRunReadBytes, unread_.end - unread_.begin));
        const absl::StatusOr<size_t> read =
            file_->ReadInto(unread_.begin, chunk_.size(), chunk_.data());
        if (!read.ok()) return read.status();
        if (*read == 0 || *read < chunk_.size()) {
          return absl::DataLossError("cannot sort the nodes: the temporary file is truncated");
        }
        unread_.begin += *read;
        used_ = 0;
      }
      const size_t part = std::min(size - out.size(), chunk_.size() - used_);
      out.append(chunk_, used_, part);
      used_ += part;
    }
    return absl::OkStatus();
  }

  File* file_;
  FileRange unread_;
  std::string chunk_;
  size_t used_ = 0;  // of `chunk_`
  std::string key_;
  size_t value_bytes_ = 0;
};

}  // namespace

void ExternalSorter::Add(std::string_view key, std::string_view value) {
  const size_t bytes = kItemHeadBytes + key.size() + value.size();
  if (status_.ok() && buffer_.size() + bytes > memory_bytes_) status_ = WriteRun();
  if (!status_.ok()) return;
  offsets_.push_back(buffer_.size());
  PutFixed32(buffer_, static_cast<uint32_t>(key.size()));
  PutFixed32(buffer_, static_cast<uint32_t>(value.size()));
  buffer_.append(key).append(value);
}

absl::Status ExternalSorter::Scan(Visit visit) {
  if (status_.ok() && !runs_.empty()) status_ = WriteRun();
  if (!status_.ok()) return status_;
  if (!runs_.empty()) return Merge(visit);
  SortBuffer();
  for (const size_t offset : offsets_) {
    const std::string_view key = KeyAt(offset);
    absl::Status status = visit(key, ItemAt(offset).substr(kItemHeadBytes + key.size()));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

std::string_view ExternalSorter::KeyAt(size_t offset) const {
  const char* const item = buffer_.data() + offset;
  return {item + kItemHeadBytes, LoadFixed32(item)};
}

std::string_view ExternalSorter::ItemAt(size_t offset) const {
  const char* const item = buffer_.data() + offset;
  return {item, kItemHeadBytes + LoadFixed32(item) + LoadFixed32(item + 4)};
}

void ExternalSorter::SortBuffer() {
  std::ranges::stable_sort(offsets_, [this](size_t a, size_t b) { return KeyAt(a) < KeyAt(b); });
}

absl::Status ExternalSorter::WriteRun() {
  if (offsets_.empty()) return absl::OkStatus();
  if (file_ == nullptr) {
    absl::StatusOr<std::unique_ptr<File>> file = fs_->Open(path_, OpenMode::kMustNotExist);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    if (absl::Status status = fs_->Remove(path_); !status.ok()) return status;
  }
  SortBuffer();
  const uint64_t begin = runs_.empty() ? 0 : runs_.back().end;
  uint64_t end = begin;
  std::string chunk;
  for (const size_t offset : offsets_) {
    chunk += ItemAt(offset);
    if (chunk.size() < kRunWriteBytes && offset != offsets_.back()) continue;
    if (absl::Status status = file_->WriteAt(end, chunk); !status.ok()) return status;
    end += chunk.size();
    chunk.clear();
  }
  runs_.push_back({begin, end});
  buffer_.clear();
  offsets_.clear();
  return absl::OkStatus();
}

absl::Status ExternalSorter::Merge(Visit visit) {
  std::vector<RunCursor> cursors;
  const auto is_later = [&cursors](size_t a, size_t b) {
    const int order = cursors[a].key().compare(cursors[b].key());
    return order != 0 ? order > 0 : a > b;
  };
  std::priority_queue<size_t, std::vector<size_t>, decltype(is_later)> next(is_later);
  for (const FileRange& run : runs_) {
    absl::Status status = cursors.emplace_back(file_.get(), run).ReadKey();
    if (!status.ok()) return status;
    next.push(cursors.size() - 1);
  }
  std::string value;
  while (!next.empty()) {
    const size_t index = next.top();
    next.pop();
    RunCursor& cursor = cursors[index];
    absl::Status status = cursor.ReadValue(value);
    if (status.ok()) status = visit(cursor.key(), value);
    if (!status.ok()) return status;
    if (cursor.at_end()) continue;
    if (status = cursor.ReadKey(); !status.ok()) return status;
    next.push(index);
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
