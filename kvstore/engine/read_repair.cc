#include "kvstore/engine/read_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/hash64.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/table_file.h"

namespace conclave::kv {
namespace {

// Leaves the repair to the thread that repeats the read and may wait.
bool DeferRepair() {
  CachedOnly* const cached_only = CachedOnly::Current();
  if (cached_only != nullptr) cached_only->Miss();
  return cached_only != nullptr;
}

}  // namespace

void ReadRepair::SetSource(std::shared_ptr<RepairSource> source, const ValueLayout& layout) {
  const std::lock_guard lock(mutex_);
  source_ = std::move(source);
  layout_ = layout;
  if (report_.repaired > 0) source_->Log("repaired corrupt data: " + report_.last_repair);
  for (const auto& [part, corruption] : report_.unrepaired) {
    source_->Log("found corrupt data: " + corruption.text);
  }
}

std::shared_ptr<RepairSource> ReadRepair::source() const {
  const std::lock_guard lock(mutex_);
  return CorruptionGuard::MayAskPeers() ? source_ : nullptr;
}

absl::Status ReadRepair::ReadValue(const ValueFiles& files, const ValueFileList& list, ValueId id,
                                   const ValuePointer& pointer, char* out) {
  absl::Status status = files.Read(list, id, pointer, out);
  if (!absl::IsDataLoss(status) || DeferRepair()) return status;
  const auto file = std::ranges::find_if(list, [id](const auto& f) { return id <= f->info.last; });
  return RereadValue(files.PathOf((*file)->info.number), (*file)->info, id, pointer, out);
}

// Repairs are not synced. If a crash undoes one, the checksum finds the corruption again.
absl::Status ReadRepair::RereadValue(const std::string& path, const ValueFileInfo& info, ValueId id,
                                     const ValuePointer& pointer, char* out) {
  const CorruptPart part{.value = id};
  const UncachedValueFile file(*fs_, path, info);
  absl::Status status = file.Read(id, pointer, out);
  if (status.ok()) Remove(part);
  if (!absl::IsDataLoss(status)) return status;
  const auto accept = [&](const std::vector<std::string>& copies) {
    if (copies.front().size() != pointer.size) return false;
    if (Hash64(copies.front()) != pointer.hash && !SEEDED_BUG(kRepairNotVerified)) {
      SIM_REACHED("kv.repair.wrong_copy_rejected");
      return false;
    }
    std::ranges::copy(copies.front(), out);
    return true;
  };
  const std::shared_ptr<RepairSource> peers = source();
  const bool fetched = peers != nullptr && peers->Fetch({&id, 1}, accept);
  // A bad sector may reject the write, or accept it and stay unreadable.
  if (fetched && file.Overwrite(id, {out, pointer.size}).ok() &&
      file.Read(id, pointer, std::string(pointer.size, '\0').data()).ok()) {
    SIM_REACHED("kv.repair.value");
    Remove(part);
    CountRepair(std::string(MessageOf(status)));
  } else {
    Add(part, {.text = std::string(MessageOf(status)), .readable = fetched});
  }
  return fetched ? absl::OkStatus() : status;
}

absl::Status ReadRepair::RereadBlock(File& file, const std::string& path, uint64_t offset,
                                     std::span<char> block) {
  if (DeferRepair()) return absl::UnavailableError("");
  const std::string_view bytes(block.data(), block.size());
  absl::Status status = ReadBlock(file, path, offset, block);
  if (status.ok() ? IsIntactBlock(bytes) : !absl::IsDataLoss(status)) return status;
  const bool corrected = status.ok() && (CorrectFlippedBit(block) || ReplaceValuesInBlock(block));
  status.Update(absl::DataLossError(
      fmt::format("{}: checksum mismatch in the block at offset {}", path, offset)));
  const auto overwrite = [&] {
    // `file` may be shared with other threads, which allows only reads.
    const auto own = fs_->Open(path, OpenMode::kMustExist);
    return own.ok() && (*own)->WriteAt(offset, bytes).ok() && (*own)->Sync().ok();
  };
  if (corrected && overwrite()) {
    CountRepair(std::string(MessageOf(status)));
  } else if (fs_->Exists(path)) {  // LevelDB may have removed the table under the scrubber
    Add({.table = path}, {std::string(MessageOf(status)), offset, corrected});
  }
  return corrected ? absl::OkStatus() : status;
}

// Each member has other blocks, but the same values. The block's checksum verifies the result.
bool ReadRepair::ReplaceValuesInBlock(std::span<char> block) {
  const std::shared_ptr<RepairSource> peers = source();
  const auto entries = ParseBlock({block.data(), block.size()});
  if (peers == nullptr || !entries) return false;
  std::vector<ValueId> ids;
  std::vector<std::string_view> values;
  for (const TableEntry& entry : *entries) {
    if (!layout_.has_values(entry.key) || IsValuePointer(entry.value)) continue;
    const std::optional<RowValue> value = layout_.locate(entry.key, entry.value);
    if (!value || value->offset == entry.value.size()) continue;
    ids.push_back(value->id);
    values.push_back(entry.value.substr(value->offset));
  }
  // The peer's block may be corrupt in another value, so each copy is also tried alone.
  const auto accept = [&](const std::vector<std::string>& copies) {
    std::string with_all(block.begin(), block.end());
    for (size_t i = 0; i < values.size(); ++i) {
      if (copies[i].size() != values[i].size() || copies[i] == values[i]) continue;
      std::string with_one(block.begin(), block.end());
      for (std::string* const candidate : {&with_one, &with_all}) {
        std::ranges::copy(copies[i], candidate->begin() + (values[i].data() - block.data()));
        if (!IsIntactBlock(*candidate)) continue;
        std::ranges::copy(*candidate, block.begin());
        return true;
      }
    }
    return false;
  };
  return !ids.empty() && peers->Fetch(ids, accept);
}

void ReadRepair::CountRepair(std::string text) {
  const std::lock_guard lock(mutex_);
  if (source_ != nullptr) source_->Log("repaired corrupt data: " + text);
  ++report_.repaired;
  report_.last_repair = std::move(text);
}

void ReadRepair::Add(const CorruptPart& part, const Corruption& corruption) {
  const std::lock_guard lock(mutex_);
  if (const auto known = report_.unrepaired.find(part); known != report_.unrepaired.end()) {
    // A read that may not ask the peers cannot tell whether they have a copy.
    const bool conclusive = CorruptionGuard::MayAskPeers();
    if (conclusive && known->second.offset == corruption.offset) known->second = corruption;
  } else if (report_.unrepaired.size() < RepairReport::kListedMax) {
    report_.unrepaired.emplace(part, corruption);
    if (source_ != nullptr) source_->Log("found corrupt data: " + corruption.text);
  }
}

void ReadRepair::Remove(const CorruptPart& part) {
  const std::lock_guard lock(mutex_);
  report_.unrepaired.erase(part);
}

void ReadRepair::OnRewritten(ValueId first, ValueId last) {
  for (const auto& [part, corruption] : report().unrepaired) {
    if (!part.table.empty() || part.value < first || last < part.value) continue;
    SIM_REACHED("kv.repair.value_file");
    Remove(part);
    CountRepair(corruption.text);
  }
}

RepairReport ReadRepair::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

bool ReadRepair::MayHaveLostValue(ValueId first, ValueId last) const {
  return std::ranges::any_of(report().unrepaired, [&](const auto& entry) {
    const auto& [table, value] = entry.first;
    return !entry.second.readable && (!table.empty() || (first <= value && value <= last));
  });
}

bool ReadRepair::OnlyRestartRepairs() const {
  const std::shared_ptr<RepairSource> peers = source();
  return peers != nullptr && peers->OnlyRestartRepairs();
}

bool ReadRepair::MayDiscardStore() const {
  const std::shared_ptr<RepairSource> peers = source();
  return peers == nullptr || peers->CanRebuild();
}

}  // namespace conclave::kv
