#include "kvstore/engine/key_index.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "base/hash64.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/engine/table_file.h"

namespace conclave::kv {
namespace {

// Indexing so many bytes of a table takes about as long as one lookup by LevelDB.
constexpr uint64_t kBytesPerLookup = 16 << 10;
constexpr size_t kReadBytes = 128 << 10;  // at a time, while indexing

// A slot has 16 bits of a key's hash, and the number of its block plus one. An empty slot is 0.
constexpr uint32_t kBlockBits = 16;
constexpr uint32_t kBlockMask = (1 << kBlockBits) - 1;

uint32_t FingerprintOf(uint64_t hash) { return static_cast<uint32_t>(hash) & ~kBlockMask; }

// The keys of one table, in a hash table with linear probing.
class TableKeys {
 public:
  // Reads the whole table. Returns null if it is corrupt, unreadable or too large.
  static std::unique_ptr<TableKeys> Read(FileSystem& fs, const std::string& path,
                                         std::string_view keys_end);

  void Prefetch(uint64_t hash) const { __builtin_prefetch(&slots_[HomeOf(hash)]); }
  // Returns nothing if the table has no version of the key.
  std::optional<KeyIndex::Found> Find(std::string_view key, uint64_t hash,
                                      std::string& value) const;

 private:
  struct Key {
    uint64_t hash;
    uint32_t block;
  };

  size_t HomeOf(uint64_t hash) const { return (hash >> 32) * slots_.size() >> 32; }
  size_t After(size_t slot) const { return slot + 1 == slots_.size() ? 0 : slot + 1; }
  size_t SizeOf(size_t block) const { return offsets_[block + 1] - offsets_[block]; }
  bool ReadOffsets(const std::string& path);
  std::optional<std::vector<Key>> ReadKeys(const std::string& path, std::string_view keys_end);

  std::unique_ptr<File> file_;
  std::vector<uint32_t> offsets_ = {0};  // of the data blocks, and of their end
  std::vector<uint32_t> slots_;
};

std::unique_ptr<TableKeys> TableKeys::Read(FileSystem& fs, const std::string& path,
                                           std::string_view keys_end) {
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return nullptr;
  auto table = std::make_unique<TableKeys>();
  table->file_ = *std::move(file);
  const auto keys = table->ReadOffsets(path) ? table->ReadKeys(path, keys_end) : std::nullopt;
  if (!keys) return nullptr;
  table->slots_.resize(keys->size() + keys->size() / 4 + 1);
  // Keys are added in the table's order, so a probe meets the newest version of a row first.
  for (const Key& key : *keys) {
    size_t slot = table->HomeOf(key.hash);
    while (table->slots_[slot] != 0) slot = table->After(slot);
    table->slots_[slot] = FingerprintOf(key.hash) | (key.block + 1);
  }
  return table;
}

bool TableKeys::ReadOffsets(const std::string& path) {
  const auto read = [&](uint64_t offset, std::span<char> block) {
    const absl::Status status = ReadBlock(*file_, path, offset, block);
    return IsIntactBlock({block.data(), block.size()}) ? status : absl::DataLossError(path);
  };
  const absl::StatusOr<std::vector<TableBlock>> blocks = ReadTableIndex(*file_, path, read);
  if (!blocks.ok() || blocks->size() >= kBlockMask) return false;
  for (const TableBlock& block : *blocks) {
    if (block.offset != offsets_.back() || block.offset + block.size > UINT32_MAX) return false;
    offsets_.push_back(static_cast<uint32_t>(block.offset + block.size));
  }
  offsets_.shrink_to_fit();
  return true;
}

std::optional<std::vector<TableKeys::Key>> TableKeys::ReadKeys(const std::string& path,
                                                               std::string_view keys_end) {
  std::vector<Key> keys;
  std::string part;
  size_t part_begin = 0;
  std::string scratch;
  for (uint32_t block = 0; block + 1 < offsets_.size(); ++block) {
    if (offsets_[block + 1] > part_begin + part.size()) {
      part_begin = offsets_[block];
      part.resize(std::clamp<size_t>(kReadBytes, SizeOf(block), offsets_.back() - part_begin));
      if (!ReadBlock(*file_, path, part_begin, part).ok()) return std::nullopt;
    }
    const std::string_view bytes(part.data() + offsets_[block] - part_begin, SizeOf(block));
    const auto add = [&](const TableEntryView& entry) {
      if (!keys_end.empty() && entry.key >= keys_end) return false;
      keys.push_back({Hash64(entry.key), block});
      return true;
    };
    if (!IsIntactBlock(bytes) || !VisitBlock(bytes, scratch, add)) return std::nullopt;
  }
  return keys;
}

std::optional<KeyIndex::Found> TableKeys::Find(std::string_view key, uint64_t hash,
                                               std::string& value) const {
  for (size_t slot = HomeOf(hash); slots_[slot] != 0; slot = After(slot)) {
    if ((slots_[slot] & ~kBlockMask) != FingerprintOf(hash)) continue;
    const size_t block = (slots_[slot] & kBlockMask) - 1;
    const size_t size = SizeOf(block);
    const auto bytes = std::make_unique_for_overwrite<char[]>(size);
    engine_steps += kStepsPerBlock;
    // The block may be on the disk or corrupt, or a compaction may be removing the table.
    const bool intact =
        file_->ReadIfCached(offsets_[block], size, bytes.get()).value_or(0) == size &&
        IsIntactBlock({bytes.get(), size});
    std::optional<KeyIndex::Found> found;
    const auto search = [&](const TableEntryView& entry) {
      if (entry.key != key) return entry.key < key;
      found = entry.is_delete ? KeyIndex::Found::kAbsent : KeyIndex::Found::kValue;
      value = entry.value;
      return false;
    };
    std::string scratch;
    if (!intact || !VisitBlock({bytes.get(), size}, scratch, search)) {
      return KeyIndex::Found::kUnknown;
    }
    if (found) return found;
  }
  return std::nullopt;
}

}  // namespace

class KeyIndex::Table {
 public:
  Table(std::string path, const ManifestTable& listed)
      : path_(std::move(path)),
        first_(listed.first),
        last_(listed.last),
        lookups_until_due_(static_cast<int64_t>(listed.bytes / kBytesPerLookup) + 1) {}

  const std::string& first() const { return first_; }
  const std::string& last() const { return last_; }
  // Returns null until the table is indexed.
  const TableKeys* keys() const { return keys_.load(std::memory_order_acquire); }
  // Counts a lookup that LevelDB has to answer. Returns true once, when indexing pays off.
  bool CountLookup() { return --lookups_until_due_ == 0; }

  // Call it once at most. After an error the table has no index.
  void Index(FileSystem& fs, std::string_view keys_end) {
    lookups_until_due_ = 0;
    owned_ = TableKeys::Read(fs, path_, keys_end);
    keys_.store(owned_.get(), std::memory_order_release);
  }

 private:
  const std::string path_;
  const std::string first_;
  const std::string last_;
  std::atomic<int64_t> lookups_until_due_;
  std::unique_ptr<const TableKeys> owned_;
  std::atomic<const TableKeys*> keys_ = nullptr;
};

KeyIndex::KeyIndex(FileSystem* fs, Options options) : fs_(fs), options_(std::move(options)) {}

// Without the tables, the indexer skips those that wait for it.
KeyIndex::~KeyIndex() {
  tables_.clear();
  runs_ = nullptr;
  indexer_ = nullptr;
}

void KeyIndex::OnManifestSynced(const std::string& path, uint64_t offset,
                                std::string_view records) {
  if (offset == 0) listed_.emplace();  // a manifest begins with all tables
  if (listed_ && !ApplyManifestRecords(records, offset, *listed_)) listed_.reset();
  const auto is_covered = [this](const auto& table) { return Covers(table.second.first); };
  const bool is_usable = listed_ && std::cmp_less_equal(std::ranges::count_if(*listed_, is_covered),
                                                        options_.tables_max);
  const bool knows_older_tables = offset != 0 && Current() != nullptr;
  std::map<uint64_t, std::shared_ptr<Table>> tables;
  if (is_usable) {
    for (const auto& [number, listed] : *listed_) {
      if (!Covers(listed.first) || tables.insert(tables_.extract(number)).inserted) continue;
      tables[number] = std::make_shared<Table>(TablePath(DirectoryOf(path), number), listed);
      if (knows_older_tables) tables[number]->Index(*fs_, options_.keys_end);
    }
  }
  tables_.swap(tables);
  std::shared_ptr<const Runs> runs = is_usable ? ListRuns() : nullptr;
  const std::lock_guard lock(mutex_);
  runs_.swap(runs);
}

std::shared_ptr<const KeyIndex::Runs> KeyIndex::Current() {
  const std::lock_guard lock(mutex_);
  return runs_;
}

std::shared_ptr<const KeyIndex::Runs> KeyIndex::ListRuns() const {
  Runs runs;
  std::map<uint64_t, Runs::value_type> levels;
  for (auto it = tables_.rbegin(); it != tables_.rend(); ++it) {
    const uint64_t level = listed_->at(it->first).level;
    (level == 0 ? runs.emplace_back() : levels[level]).push_back(it->second);
  }
  for (auto& [level, run] : levels) {
    std::ranges::sort(run, [](const auto& a, const auto& b) { return a->first() < b->first(); });
    // Earlier releases could split the versions of a row. Only LevelDB knows their order.
    const auto touch = [](const auto& a, const auto& b) { return a->first() == b->first(); };
    if (std::ranges::adjacent_find(run, touch) != run.end()) return nullptr;
    runs.push_back(std::move(run));
  }
  return std::make_shared<const Runs>(std::move(runs));
}

KeyIndex::Found KeyIndex::Find(std::string_view key, std::string& value) {
  const std::shared_ptr<const Runs> runs = Covers(key) ? Current() : nullptr;
  if (runs == nullptr) return Found::kUnknown;
  const uint64_t hash = Hash64(key);
  absl::InlinedVector<const TableKeys*, 16> candidates;
  bool is_complete = true;
  for (const auto& run : *runs) {
    const auto table =
        std::ranges::partition_point(run, [key](const auto& one) { return one->last() < key; });
    if (table == run.end() || key < (*table)->first()) continue;
    const TableKeys* const keys = (*table)->keys();
    if (keys == nullptr) {
      if ((*table)->CountLookup()) IndexSoon(*table);
      is_complete = is_complete && SEEDED_BUG(kUnindexedTableIsEmpty);
    } else if (is_complete) {
      keys->Prefetch(hash);
      candidates.push_back(keys);
    }
  }
  for (const TableKeys* keys : candidates) {
    if (const std::optional<Found> found = keys->Find(key, hash, value)) return *found;
  }
  return is_complete ? Found::kAbsent : Found::kUnknown;
}

void KeyIndex::IndexSoon(const std::shared_ptr<Table>& table) {
  SIM_REACHED("kv.index.older_table");
  if (!options_.own_thread) return table->Index(*fs_, options_.keys_end);
  const std::lock_guard lock(mutex_);
  if (indexer_ == nullptr) {
    indexer_ = std::make_unique<PosixExecutor>("engine-index", Scheduling::kBulk);
  }
  indexer_->Post([this, weak = std::weak_ptr(table)] {
    if (const std::shared_ptr<Table> live = weak.lock()) live->Index(*fs_, options_.keys_end);
  });
}

}  // namespace conclave::kv
