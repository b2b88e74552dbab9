#include "base/memory_file_content.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace conclave {

void MemoryFileContent::Overlay(uint64_t offset, std::string_view bytes) {
  if (offset > bytes_.size()) bytes_.resize(offset);
  const uint64_t within = std::min<uint64_t>(bytes_.size() - offset, bytes.size());
  bytes.copy(bytes_.data() + offset, within);
  bytes_.append(bytes.substr(within));
}

void MemoryFileContent::Write(uint64_t number, uint64_t offset, std::string_view bytes) {
  if (bytes.empty()) return;
  Change& change = unsynced_.emplace_back();
  change.number = number;
  change.offset = offset;
  change.size = bytes.size();
  change.old_size = bytes_.size();
  if (offset < bytes_.size()) change.other = bytes_.substr(offset, bytes.size());
  Overlay(offset, bytes);
  unreadable_.erase(unreadable_.lower_bound(offset / kBlockBytes * kBlockBytes),
                    unreadable_.lower_bound(offset + bytes.size()));
}

void MemoryFileContent::Truncate(uint64_t number, uint64_t size) {
  unreadable_.erase(unreadable_.lower_bound(size), unreadable_.end());
  Change& change = unsynced_.emplace_back();
  change.number = number;
  change.offset = size;
  change.old_size = bytes_.size();
  change.truncation = true;
  if (size < bytes_.size()) change.other = bytes_.substr(size);
  bytes_.resize(size);
}

void MemoryFileContent::TakeBack(Change& change) {
  if (change.truncation) {
    bytes_.resize(std::min(bytes_.size(), change.old_size));
    bytes_ += change.other;
    return;
  }
  std::string own = bytes_.substr(change.offset, change.size);
  bytes_.resize(change.old_size);
  if (!change.other.empty()) Overlay(change.offset, change.other);
  change.other = std::move(own);
}

std::vector<MemoryFileContent::Change> MemoryFileContent::TakeAllBack() {
  for (auto change = unsynced_.rbegin(); change != unsynced_.rend(); ++change) TakeBack(*change);
  return std::exchange(unsynced_, {});
}

void MemoryFileContent::TakeBackAfter(uint64_t number) {
  for (; !unsynced_.empty() && unsynced_.back().number > number; unsynced_.pop_back()) {
    TakeBack(unsynced_.back());
  }
}

void MemoryFileContent::PutMediumInto(std::string& bytes) const {
  for (size_t i = 0; i < std::min(bytes.size(), missing_.size()); ++i) {
    if (missing_[i]) bytes[i] = medium_[i];
  }
}

std::vector<MemoryFileContent::Change> MemoryFileContent::LeaveDurable() {
  std::vector<Change> changes = TakeAllBack();
  PutMediumInto(bytes_);
  missing_.clear();
  medium_.clear();
  return changes;
}

void MemoryFileContent::Sync() {
  for (const Change& change : std::exchange(unsynced_, {})) {
    if (missing_.empty()) continue;
    if (change.truncation) {
      missing_.resize(std::min<uint64_t>(missing_.size(), change.offset));
    }
    const uint64_t end = std::min<uint64_t>(change.offset + change.size, missing_.size());
    for (uint64_t i = change.offset; i < end; ++i) missing_[i] = false;
  }
  if (std::find(missing_.begin(), missing_.end(), true) == missing_.end()) missing_.clear();
}

// Sizes are metadata, which a file system writes by other ways.
void MemoryFileContent::FailSync(Random* random) {
  std::string read = bytes_;
  const std::vector<Change> changes = TakeAllBack();
  PutMediumInto(bytes_);
  medium_ = std::exchange(bytes_, std::move(read));
  medium_.resize(bytes_.size());
  missing_.resize(bytes_.size());
  for (const Change& change : changes) {
    const uint64_t change_end = std::min<uint64_t>(change.offset + change.size, bytes_.size());
    for (uint64_t at = change.offset; at < change_end;) {
      const uint64_t end = std::min((at / kSectorBytes + 1) * kSectorBytes, change_end);
      const bool written = random != nullptr && random->OneIn(2);
      for (; at < end; ++at) missing_[at] = !written;
    }
  }
}

void MemoryFileContent::KeepNothing() { LeaveDurable(); }

void MemoryFileContent::KeepSome(Random& random, uint64_t lost_of_16) {
  for (const Change& change : LeaveDurable()) {
    if (change.truncation && random.OneIn(2)) bytes_.resize(change.offset);
    for (uint64_t at = change.offset; at < change.offset + change.size;) {
      const uint64_t sector_end = (at / kSectorBytes + 1) * kSectorBytes;
      const uint64_t end = std::min(sector_end, change.offset + change.size);
      if (random.Below(16) >= lost_of_16) {
        Overlay(at, std::string_view(change.other).substr(at - change.offset, end - at));
      }
      at = end;
    }
  }
}

void MemoryFileContent::KeepFirst(const std::map<uint64_t, uint64_t>& kept_bytes) {
  for (const Change& change : LeaveDurable()) {
    if (change.truncation) {
      bytes_.resize(change.offset);
    } else if (const uint64_t kept = kept_bytes.at(change.number); kept > 0) {
      Overlay(change.offset, std::string_view(change.other).substr(0, kept));
    }
  }
}

void MemoryFileContent::Damage(uint64_t offset, std::string_view bytes) {
  CHECK(synced() && offset + bytes.size() <= bytes_.size());
  Overlay(offset, bytes);
}

void MemoryFileContent::MakeUnreadable(uint64_t offset) {
  const uint64_t begin = offset / kBlockBytes * kBlockBytes;
  const uint64_t size = std::min<uint64_t>(kBlockBytes, bytes_.size() - begin);
  Damage(begin, std::string(size, '\0'));
  unreadable_.insert(begin);
}

bool MemoryFileContent::IsReadable(uint64_t offset, uint64_t size) const {
  const auto block = unreadable_.lower_bound(offset / kBlockBytes * kBlockBytes);
  return size == 0 || block == unreadable_.end() || *block >= offset + size;
}

bool MemoryFileContent::IsWritable(uint64_t offset, uint64_t size) const {
  const uint64_t end = offset + size;
  const auto whole = [&](uint64_t block) {
    return offset <= block && end >= std::min<uint64_t>(block + kBlockBytes, bytes_.size());
  };
  return IsReadable(offset, size) ||
         std::all_of(unreadable_.lower_bound(offset / kBlockBytes * kBlockBytes),
                     unreadable_.lower_bound(end), whole);
}

std::map<uint64_t, uint64_t> MemoryFileContent::unsynced_sizes() const {
  std::map<uint64_t, uint64_t> sizes;
  for (const Change& change : unsynced_) {
    if (!change.truncation) sizes[change.number] = change.size;
  }
  return sizes;
}

}  // namespace conclave
