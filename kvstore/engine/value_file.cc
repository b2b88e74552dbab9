#include "kvstore/engine/value_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/hash64.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/cached_only.h"

namespace conclave::kv {
namespace {

constexpr size_t kIdBytes = 12;
constexpr size_t kIndexEntryBytes = kIdBytes + 4;
constexpr size_t kCrcBytes = 4;
constexpr size_t kEntriesPerBlock = 128;
constexpr size_t kIndexBlockBytes = kEntriesPerBlock * kIndexEntryBytes + kCrcBytes;

// Smaller values are gathered into writes of this size.
constexpr size_t kGatheredBytes = 256 << 10;
// The disk gets a file in parts, so that a sync of the WAL waits behind one part at most.
constexpr uint64_t kWriteBackBytes = 1 << 20;

void PutId(std::string& out, ValueId id) {
  PutFixed64(out, id.main);
  PutFixed32(out, id.sub);
}

ValueId LoadId(const char* at) { return {LoadFixed64(at), LoadFixed32(at + 8)}; }

uint64_t BlocksOf(const ValueFileInfo& info) {
  return (info.count + kEntriesPerBlock - 1) / kEntriesPerBlock;
}

uint64_t DirectoryOffset(const ValueFileInfo& info) {
  return info.value_bytes + info.count * kIndexEntryBytes + BlocksOf(info) * kCrcBytes;
}

absl::StatusOr<uint32_t> FindInBlock(const std::string& block, ValueId id) {
  size_t begin = 0;
  size_t end = block.size() / kIndexEntryBytes;
  while (begin < end) {
    const size_t middle = begin + (end - begin) / 2;
    const char* const entry = block.data() + middle * kIndexEntryBytes;
    const ValueId found = LoadId(entry);
    if (found == id) return LoadFixed32(entry + kIdBytes);
    if (found < id) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  return absl::NotFoundError("");
}

}  // namespace

uint64_t ValueFileInfo::FileBytes() const {
  return DirectoryOffset(*this) + BlocksOf(*this) * kIdBytes + kCrcBytes;
}

// Tries each number of values, until the first index block matches its checksum or the directory.
std::vector<std::pair<ValueId, uint32_t>> GuessValueIndex(std::string_view file) {
  std::vector<std::pair<ValueId, uint32_t>> entries;
  for (ValueFileInfo info{.count = 1}; info.FileBytes() + info.count <= file.size(); ++info.count) {
    const std::string_view index = file.substr(file.size() - info.FileBytes());
    if (LoadFixed32(index.data() + kIdBytes) != 0) continue;  // the first value's offset
    const size_t first_bytes = std::min<size_t>(info.count, kEntriesPerBlock) * kIndexEntryBytes;
    const bool intact =
        Crc32c(index.substr(0, first_bytes)) == LoadFixed32(index.data() + first_bytes);
    const bool in_directory = LoadId(index.data()) != ValueId() &&
                              index.starts_with(index.substr(DirectoryOffset(info), kIdBytes));
    if (!intact && !in_directory) continue;
    entries.clear();
    for (size_t i = 0; i < info.count; ++i) {
      const char* const entry =
          index.data() + i * kIndexEntryBytes + i / kEntriesPerBlock * kCrcBytes;
      entries.emplace_back(LoadId(entry), LoadFixed32(entry + kIdBytes));
    }
    if (intact) break;
  }
  return entries;
}

ValueFileWriter::ValueFileWriter(FileSystem* fs, std::string path, uint64_t number,
                                 WithSpace with_space)
    : fs_(fs),
      path_(std::move(path)),
      with_space_(std::move(with_space)),
      info_{.number = number},
      write_back_(kWriteBackBytes) {}

absl::Status ValueFileWriter::Add(ValueId id, std::string_view value) {
  CHECK(info_.count == 0 || info_.last < id);
  CHECK(info_.value_bytes <= std::numeric_limits<uint32_t>::max());
  if (info_.count == 0) info_.first = id;
  if (info_.count % kEntriesPerBlock == 0) PutId(directory_, id);
  PutId(index_, id);
  PutFixed32(index_, static_cast<uint32_t>(info_.value_bytes));
  info_.last = id;
  info_.value_bytes += value.size();
  if (++info_.count % kEntriesPerBlock == 0) EndIndexBlock();
  return Append(value);
}

void ValueFileWriter::EndIndexBlock() {
  PutFixed32(index_, Crc32c(std::string_view(index_).substr(block_begin_)));
  block_begin_ = index_.size();
}

absl::Status ValueFileWriter::Finish() {
  CHECK(info_.count > 0);
  if (block_begin_ < index_.size()) EndIndexBlock();
  PutFixed32(directory_, Crc32c(directory_));
  buffer_.append(index_).append(directory_);
  absl::Status status = WriteBuffer();
  if (status.ok() && !SEEDED_BUG(kValueFileNotSynced)) status = file_->Sync();
  return status.ok() ? fs_->SyncDirectory(DirectoryOf(path_)) : status;
}

absl::Status ValueFileWriter::Append(std::string_view bytes) {
  if (bytes.size() < kGatheredBytes / 2) {
    buffer_.append(bytes);
    return buffer_.size() < kGatheredBytes ? absl::OkStatus() : WriteBuffer();
  }
  const absl::Status status = WriteBuffer();
  return status.ok() ? Write(bytes) : status;
}

absl::Status ValueFileWriter::WriteBuffer() {
  absl::Status status = buffer_.empty() ? absl::OkStatus() : Write(buffer_);
  buffer_.clear();
  return status;
}

absl::Status ValueFileWriter::Write(std::string_view bytes) {
  absl::Status status = with_space_([&] {
    if (file_ == nullptr) {
      absl::StatusOr<std::unique_ptr<File>> opened = fs_->Open(path_, OpenMode::kCreateOrKeep);
      if (!opened.ok()) return opened.status();
      file_ = *std::move(opened);
    }
    return file_->WriteAt(written_, bytes);
  });
  if (!status.ok()) return status;
  written_ += bytes.size();
  const uint64_t started = write_back_.started();
  status = write_back_.OnWritten(*file_, written_);
  if (write_back_.started() > started) written_back_ = started;  // the new part is on its way
  return status;
}

ValueFileReader::ValueFileReader(std::unique_ptr<File> file, std::string path,
                                 const ValueFileInfo& info, leveldb::Cache* cache, ReadAhead* ahead)
    : file_(std::move(file)),
      path_(std::move(path)),
      info_(info),
      cache_(cache),
      cache_id_(cache->NewId()),
      ahead_(ahead) {}

absl::StatusOr<std::unique_ptr<ValueFileReader>> ValueFileReader::Open(FileSystem& fs,
                                                                       std::string path,
                                                                       const ValueFileInfo& info,
                                                                       leveldb::Cache* cache,
                                                                       ReadAhead* ahead) {
  if (CachedOnly* const cached_only = CachedOnly::Current(); cached_only != nullptr) {
    cached_only->Miss();
    return absl::UnavailableError("");
  }
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kReadOnly);
  if (absl::IsNotFound(file.status())) return absl::DataLossError(path + " is missing");
  if (!file.ok()) return file.status();
  std::unique_ptr<ValueFileReader> reader(
      new ValueFileReader(*std::move(file), std::move(path), info, cache, ahead));
  const absl::StatusOr<std::string> directory =
      reader->ReadChecked(DirectoryOffset(info), BlocksOf(info) * kIdBytes);
  if (!directory.ok()) return directory.status();
  for (size_t at = 0; at < directory->size(); at += kIdBytes) {
    reader->directory_.push_back(LoadId(directory->data() + at));
  }
  return reader;
}

absl::Status ValueFileReader::Read(ValueId id, const ValuePointer& pointer, char* out) const {
  const absl::StatusOr<uint32_t> offset = OffsetOf(id);
  if (!offset.ok()) return offset.status();
  absl::Status status = ReadExactly(*offset, pointer.size, out);
  if (!status.ok() || Hash64({out, pointer.size}) == pointer.hash) return status;
  return absl::DataLossError(
      fmt::format("{}: checksum mismatch in the value of revision {}.{}", path_, id.main, id.sub));
}

absl::Status ValueFileReader::Overwrite(FileSystem& fs, ValueId id, std::string_view value) const {
  const absl::StatusOr<uint32_t> offset = OffsetOf(id);
  if (!offset.ok()) return offset.status();
  const absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path_, OpenMode::kMustExist);
  if (!file.ok()) return file.status();
  const absl::Status written = (*file)->WriteAt(*offset, value);
  return written.ok() ? (*file)->Sync() : written;
}

absl::StatusOr<uint32_t> ValueFileReader::OffsetOf(ValueId id) const {
  const auto after = std::upper_bound(directory_.begin(), directory_.end(), id);
  if (after == directory_.begin()) return absl::NotFoundError("");
  const auto block = static_cast<uint64_t>(after - directory_.begin() - 1);
  // The same form as the keys of LevelDB's blocks, with which these share the cache.
  std::array<char, 16> key_bytes;
  StoreFixed64(key_bytes.data(), cache_id_);
  StoreFixed64(key_bytes.data() + 8, block);
  const leveldb::Slice key(key_bytes.data(), key_bytes.size());
  leveldb::Cache::Handle* handle = cache_->Lookup(key);
  if (handle == nullptr) {
    const size_t entries = std::min(kEntriesPerBlock, info_.count - block * kEntriesPerBlock);
    absl::StatusOr<std::string> bytes =
        ReadChecked(info_.value_bytes + block * kIndexBlockBytes, entries * kIndexEntryBytes);
    if (!bytes.ok()) return bytes.status();
    handle = cache_->Insert(
        key, new std::string(*std::move(bytes)), kIndexBlockBytes,
        [](const leveldb::Slice&, void* cached) { delete static_cast<std::string*>(cached); });
  }
  absl::StatusOr<uint32_t> offset =
      FindInBlock(*static_cast<const std::string*>(cache_->Value(handle)), id);
  cache_->Release(handle);
  return offset;
}

absl::StatusOr<std::string> ValueFileReader::ReadChecked(uint64_t offset, size_t size) const {
  std::string bytes(size + kCrcBytes, '\0');
  if (absl::Status status = ReadExactly(offset, bytes.size(), bytes.data()); !status.ok()) {
    return status;
  }
  const uint32_t crc = LoadFixed32(bytes.data() + size);
  bytes.resize(size);
  if (Crc32c(bytes) == crc) return bytes;
  return absl::DataLossError(
      fmt::format("{}: checksum mismatch in the index at offset {}", path_, offset));
}

absl::Status ValueFileReader::ReadExactly(uint64_t offset, size_t size, char* out) const {
  CachedOnly* const cached_only = CachedOnly::Current();
  absl::StatusOr<size_t> read = 0;
  if (cached_only != nullptr) {
    read = file_->ReadIfCached(offset, size, out);
  } else if (offset < info_.value_bytes) {
    read = ahead_.Read(*file_, offset, size, out);
  } else {
    read = file_->ReadInto(offset, size, out);
  }
  if (cached_only != nullptr && absl::IsUnavailable(read.status())) cached_only->Miss();
  if (!read.ok() || *read == size) return read.status();
  return absl::DataLossError(
      fmt::format("{} is truncated: expected {} bytes", path_, info_.FileBytes()));
}

}  // namespace conclave::kv
