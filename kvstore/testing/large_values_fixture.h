// Large values for tests of a store with value files, and what such tests observe on its disk.
// Test code.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {

inline constexpr size_t kLargeValueBytes = 4096;

// Returns the server's engine options with a small write buffer.
inline LevelDbOptions LargeValueOptions(bool drained = true) {
  LevelDbOptions options = StoreEngineOptions();
  options.write_buffer_bytes = 64 << 10;
  options.drained = drained;
  return options;
}

inline std::string LargeKey(int key) { return fmt::format("key{:04}", key); }

// Returns a value that differs for each key and round.
inline std::string LargeValue(int key, int round) {
  std::string value = fmt::format("{} of round {} ", key, round);
  value.resize(kLargeValueBytes, static_cast<char>('a' + (key + round) % 26));
  return value;
}

// Puts every `step`-th of the first `keys` keys.
inline void PutLargeValues(TestStore& store, int keys, int round, int step = 1) {
  for (int key = 0; key < keys; key += step) {
    ASSERT_TRUE(store.Put(LargeKey(key), LargeValue(key, round)).ok());
  }
}

inline void CompactAll(TestStore& store) {
  ASSERT_TRUE(store.Put("small", "value").ok());
  ASSERT_TRUE(store.Compact(store->revision()).ok());
  store.CompactFully();
}

inline std::vector<std::string> FilesEndingIn(FileSystem& fs, std::string_view suffix) {
  std::vector<std::string> paths;
  const absl::StatusOr<std::vector<std::string>> names = fs.List("db");
  for (const std::string& name : *names) {
    if (name.ends_with(suffix)) paths.push_back("db/" + name);
  }
  return paths;
}

inline uint64_t BytesEndingIn(FileSystem& fs, std::string_view suffix) {
  uint64_t bytes = 0;
  for (const std::string& path : FilesEndingIn(fs, suffix)) {
    // The engine may be removing it.
    if (const auto file = fs.Open(path, OpenMode::kMustExist); file.ok()) {
      bytes += (*file)->Size().value_or(0);
    }
  }
  return bytes;
}

}  // namespace conclave::kv
