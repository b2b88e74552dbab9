#include "kvstore/engine/leveldb_compaction.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace conclave::kv {
namespace {

constexpr int64_t kTablesMax = 4;
constexpr int64_t kMebibytesMax = 10;

constexpr uint64_t kPaceMin = 32'000'000;
constexpr int64_t kTablesUnpaced = 7;

}  // namespace

uint64_t CompactionPace(int64_t level0_tables) {
  if (level0_tables >= kTablesUnpaced) return 0;
  return kPaceMin << std::max<int64_t>(level0_tables - kTablesMax, 0);
}

bool IsReclaimWorthwhile(size_t rows, uint64_t value_bytes, uint64_t engine_bytes,
                         uint64_t free_bytes) {
  constexpr uint64_t kRowBytes = 128;  // the key, the event and its deletion, without the value
  return rows * kRowBytes + value_bytes >= std::min(engine_bytes, free_bytes) / 8;
}

bool IsSizeCompactionDue(std::string_view stats) {
  for (const absl::string_view line :
       absl::StrSplit(absl::string_view(stats.data(), stats.size()), '\n')) {
    const std::vector<absl::string_view> columns = absl::StrSplit(line, ' ', absl::SkipEmpty());
    int level = 0;
    int64_t tables = 0;
    int64_t mebibytes = 0;
    if (columns.size() < 3 || !absl::SimpleAtoi(columns[0], &level) ||
        !absl::SimpleAtoi(columns[1], &tables) || !absl::SimpleAtoi(columns[2], &mebibytes)) {
      continue;  // a title
    }
    int64_t mebibytes_max = kMebibytesMax;
    for (int next = 1; next < level; ++next) mebibytes_max *= 10;
    if (level == 0 ? tables >= kTablesMax : mebibytes >= mebibytes_max) return true;
  }
  return false;
}

}  // namespace conclave::kv
