// The latest records that were written or read lately, in memory: a put reads the record before it,
// most gets are of few keys, and a lookup in LevelDB costs more than all the rest of a get. Holds
// what the engine holds, possibly as a value pointer: changes of the drain under way come in when
// they are written out. Part of KeySpace; apply lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace conclave::kv {

class RecordCache {
 public:
  static constexpr size_t kPrefetchMax = 16;

  // 0 bytes: remembers nothing. Of the hashes of keys only the bits in the mask are looked at, so
  // that a test has keys that share one.
  explicit RecordCache(size_t bytes_max, uint64_t hash_mask = ~uint64_t{0})
      : bytes_max_(bytes_max), hash_mask_(hash_mask) {}
  RecordCache(const RecordCache&) = delete;
  RecordCache& operator=(const RecordCache&) = delete;

  // What the engine holds for the key, nothing if that is no record; good until the next Put. False
  // if it is not remembered.
  bool Find(std::string_view key, std::optional<std::string_view>& record);
  // Has the processor fetch what is held of these keys, for all at a time: a Find waits for the
  // memory three times, one after the other. At most kPrefetchMax of them.
  void Prefetch(std::span<const std::string_view> keys) const;
  // The engine now holds this. Others are forgotten for it, those not asked for lately first; a
  // record that is large beside the bound is not remembered.
  void Put(std::string_view key, std::optional<std::string_view> record);
  // Forgets all records.
  void Clear();

  // At most bytes_max; what an entry takes is counted with its share of the containers.
  size_t bytes() const { return bytes_; }

 private:
  // A slot of the clock: the hand passes over an entry that was used since it came by last.
  struct Entry {
    std::string bytes;  // the key, then the record: whoever compares the one has fetched the other
    uint64_t hash = 0;
    uint32_t key_size = 0;
    bool has_record = false;
    bool live = false;
    bool used = false;

    std::string_view key() const { return std::string_view(bytes).substr(0, key_size); }
    std::string_view record() const { return std::string_view(bytes).substr(key_size); }
  };
  struct AsItIs {
    size_t operator()(uint64_t hash) const { return hash; }
  };

  uint64_t HashOf(std::string_view key) const;
  static size_t BytesOf(const Entry& entry);
  static void Set(Entry& entry, std::string_view key, std::optional<std::string_view> record);
  void MakeRoom(size_t bytes);
  void Forget(uint32_t slot);
  uint32_t FreeSlot();

  const size_t bytes_max_;
  const uint64_t hash_mask_;
  size_t bytes_ = 0;
  std::deque<Entry> entries_;
  // Slots by the hash of their key, so that no entry is touched to find one. Of two keys with the
  // same hash the later is remembered.
  absl::flat_hash_map<uint64_t, uint32_t, AsItIs> slots_;
  std::vector<uint32_t> free_;
  uint32_t hand_ = 0;
};

}  // namespace conclave::kv
