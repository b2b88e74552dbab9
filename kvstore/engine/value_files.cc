#include "kvstore/engine/value_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/check.h"
#include "base/coding.h"
#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::kv {
namespace {

leveldb::Slice ReaderKey(const uint64_t& number) {
  return {reinterpret_cast<const char*>(&number), sizeof(number)};
}

// Returns the file whose range has the id, or null.
ValueFile* FileOf(const ValueFileList& list, ValueId id) {
  const auto found = std::partition_point(list.begin(), list.end(),
                                          [id](const auto& file) { return file->info.last < id; });
  return found == list.end() || id < (*found)->info.first ? nullptr : found->get();
}

std::optional<ValueFileList> ParseList(std::string_view stored) {
  ValueFileList list;
  for (ByteReader in(stored); !in.finished();) {
    ValueFile file;
    file.info.number = in.Varint();
    for (ValueId* id : {&file.info.first, &file.info.last}) {
      id->main = in.Varint();
      id->sub = static_cast<uint32_t>(in.Varint());
    }
    file.info.count = in.Varint();
    file.info.value_bytes = in.Varint();
    file.dead_bytes = in.Varint();
    if (!in.ok()) return std::nullopt;
    list.push_back(std::make_shared<ValueFile>(file));
  }
  return list;
}

}  // namespace

std::string ValueFileName(uint64_t number) {
  return fmt::format("{:06}{}", number, kValueFileSuffix);
}

ValueFiles::ValueFiles(FileSystem* fs, leveldb::Cache* block_cache, size_t open_files_max)
    : fs_(fs), block_cache_(block_cache), readers_(leveldb::NewLRUCache(open_files_max)) {}

std::string ValueFiles::PathOf(uint64_t number) const {
  return directory_ + "/" + ValueFileName(number);
}

absl::Status ValueFiles::Open(const std::string& directory, std::string_view stored_list) {
  directory_ = directory;
  std::optional<ValueFileList> list = ParseList(stored_list);
  if (!list) return absl::DataLossError("the list of value files is corrupt");
  if (absl::Status status = RemoveLeftovers(*list); !status.ok()) return status;
  for (const std::shared_ptr<ValueFile>& file : *list) {
    size_bytes_ += file->info.FileBytes();
    next_number_ = std::max<uint64_t>(next_number_, file->info.number + 1);
  }
  current_ = std::make_shared<const ValueFileList>(*std::move(list));
  return absl::OkStatus();
}

absl::Status ValueFiles::RemoveLeftovers(const ValueFileList& list) {
  const absl::StatusOr<std::vector<std::string>> names = fs_->List(directory_);
  if (!names.ok()) return names.status();
  std::set<std::string> leftovers(names->begin(), names->end());
  for (const std::shared_ptr<ValueFile>& file : list) {
    if (leftovers.erase(ValueFileName(file->info.number)) == 0) {
      return absl::DataLossError(PathOf(file->info.number) + " is missing");
    }
  }
  for (const std::string& name : leftovers) {
    if (!name.ends_with(kValueFileSuffix)) continue;
    SIM_REACHED("kv.values.leftover_removed");
    if (absl::Status status = fs_->RemoveGradually(directory_ + "/" + name); !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

std::shared_ptr<const ValueFileList> ValueFiles::Current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

absl::Status ValueFiles::Read(const ValueFileList& list, ValueId id, const ValuePointer& pointer,
                              char* out) const {
  const ValueFile* const file = FileOf(list, id);
  if (file == nullptr) return absl::NotFoundError("");
  const ValueFileInfo& info = file->info;
  leveldb::Cache::Handle* handle = readers_->Lookup(ReaderKey(info.number));
  if (handle == nullptr) {
    auto reader =
        ValueFileReader::Open(*fs_, PathOf(info.number), info, block_cache_, &read_ahead_);
    if (!reader.ok()) return reader.status();
    handle = readers_->Insert(
        ReaderKey(info.number), reader->release(), 1,
        [](const leveldb::Slice&, void* cached) { delete static_cast<ValueFileReader*>(cached); });
  }
  SIM_REACHED("kv.values.read_from_file");
  absl::Status status =
      static_cast<const ValueFileReader*>(readers_->Value(handle))->Read(id, pointer, out);
  readers_->Release(handle);
  return status;
}

ValueFileWriter ValueFiles::NewWriter(ValueFileWriter::WithSpace with_space) {
  const uint64_t number = next_number_++;
  return {fs_, PathOf(number), number, std::move(with_space)};
}

// A file that cannot be removed now is a leftover for the next Open.
void ValueFiles::Discard(const ValueFileInfo& unfinished) {
  fs_->RemoveGradually(PathOf(unfinished.number)).IgnoreError();
}

bool ValueFiles::RemoveUnused() {
  std::vector<ValueFileInfo> unused;
  std::unique_lock lock(mutex_);
  std::erase_if(removable_, [&](const Replaced& file) {
    if (!file.second.expired()) return false;
    unused.push_back(file.first);
    return true;
  });
  const bool in_use = !removable_.empty();
  lock.unlock();
  if (in_use) SIM_REACHED("kv.values.kept_for_reader");
  for (const ValueFileInfo& info : unused) {
    readers_->Erase(ReaderKey(info.number));
    Discard(info);
    size_bytes_ -= info.FileBytes();
  }
  return in_use;
}

void ValueFiles::Publish(ValueFileList list) {
  changed_ = true;
  auto published = std::make_shared<const ValueFileList>(std::move(list));
  const std::lock_guard lock(mutex_);
  current_.swap(published);
}

void ValueFiles::Append(const ValueFileInfo& info) {
  ValueFileList list = *Current();
  CHECK_MSG(list.empty() || list.back()->info.last < info.first, "history written out of order");
  list.push_back(std::make_shared<ValueFile>(ValueFile{.info = info}));
  size_bytes_ += info.FileBytes();
  Publish(std::move(list));
}

bool ValueFiles::CountDead(ValueId id, uint64_t bytes) {
  ValueFile* const file = FileOf(*Current(), id);
  if (file == nullptr) return false;
  file->dead_bytes = std::min(file->dead_bytes + bytes, file->info.value_bytes);
  changed_ = true;
  return true;
}

void ValueFiles::Replace(std::span<const std::shared_ptr<ValueFile>> old,
                         std::optional<ValueFile> merged) {
  ValueFileList list = *Current();
  const auto first = std::find(list.begin(), list.end(), old.front());
  CHECK(list.end() - first >= std::ssize(old));
  const auto gap = list.erase(first, first + std::ssize(old));
  if (merged) {
    list.insert(gap, std::make_shared<ValueFile>(*merged));
    size_bytes_ += merged->info.FileBytes();
  }
  Publish(std::move(list));
  for (const std::shared_ptr<ValueFile>& file : old) still_stored_.emplace_back(file->info, file);
  if (SEEDED_BUG(kValueFileRemovedEarly)) OnListStored();
}

std::optional<std::string> ValueFiles::TakeChangedList() {
  if (!std::exchange(changed_, false)) return std::nullopt;
  std::string stored;
  const std::shared_ptr<const ValueFileList> list = Current();
  for (const std::shared_ptr<ValueFile>& file : *list) {
    const ValueFileInfo& info = file->info;
    for (const uint64_t number :
         {info.number, info.first.main, uint64_t{info.first.sub}, info.last.main,
          uint64_t{info.last.sub}, info.count, info.value_bytes, file->dead_bytes}) {
      PutVarint(stored, number);
    }
  }
  return stored;
}

void ValueFiles::OnListStored() {
  const std::lock_guard lock(mutex_);
  removable_.insert(removable_.end(), still_stored_.begin(), still_stored_.end());
  still_stored_.clear();
}

}  // namespace conclave::kv
