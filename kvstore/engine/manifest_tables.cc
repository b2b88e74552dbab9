#include "kvstore/engine/manifest_tables.h"

#include <string_view>
#include <utility>

#include "base/coding.h"
#include "kvstore/engine/leveldb_manifest.h"
#include "kvstore/engine/table_file.h"

namespace conclave::kv {
namespace {

// Applies one of LevelDB's VersionEdit records. Returns false if it is malformed.
bool ApplyEdit(std::string_view edit, ManifestTables& tables) {
  enum Tag : uint8_t { kComparator = 1, kCompactPointer = 5, kRemoved = 6, kAdded = 7 };
  ByteReader in(edit);
  const auto read_key = [&in] {
    const std::string_view key = in.Take(in.Varint());
    return std::string(key.substr(0, key.size() - 8));
  };
  while (in.ok() && !in.finished()) {
    const uint64_t tag = in.Varint();
    const uint64_t number = in.Varint();  // the level, for the last three tags
    if (tag == kComparator) in.Take(number);
    if (tag == kCompactPointer) read_key();
    if (tag == kRemoved) tables.erase(in.Varint());
    if (tag != kAdded) continue;
    ManifestTable& table = tables[in.Varint()];
    table.level = number;
    table.bytes = in.Varint();
    table.first = read_key();
    table.last = read_key();
  }
  return in.ok();
}

}  // namespace

// LevelDB's doc/log_format.md describes the file.
bool ApplyManifestRecords(std::string_view records, uint64_t offset, ManifestTables& tables) {
  constexpr size_t kLogBlockBytes = 32768;
  constexpr size_t kLogHeaderBytes = 7;
  std::string edit;
  for (ByteReader in(records); !in.finished();) {
    const size_t left = kLogBlockBytes - (offset + in.offset()) % kLogBlockBytes;
    if (left < kLogHeaderBytes) in.Take(left);
    const uint32_t crc = in.Fixed32();
    const size_t low = in.Byte();
    const std::string_view piece = in.Take(1 + low + size_t{256} * in.Byte());
    if (!in.ok() || MaskedCrc(piece) != crc) return false;
    edit.append(piece.substr(1));
    const bool ends_record = piece.front() == 1 || piece.front() == 4;
    if (ends_record && !ApplyEdit(std::exchange(edit, {}), tables)) return false;
  }
  return edit.empty();
}

std::optional<ManifestTables> ReadManifest(FileSystem& fs, const std::string& directory) {
  const std::string current = ReadFile(fs, directory + "/CURRENT").value_or("");
  const auto log = ReadFile(fs, directory + "/" + current.substr(0, current.find('\n')));
  // An incomplete last record may have added a table whose entries the WAL no longer has.
  if (!log.ok() || log->empty() || EndOfManifest(*log) != log->size()) return std::nullopt;
  ManifestTables tables;
  if (!ApplyManifestRecords(*log, 0, tables)) return std::nullopt;
  return tables;
}

}  // namespace conclave::kv
