// Reads LevelDB's table format (its doc/table_format.md) block by block, which LevelDB's interface
// does not offer. A "block" here includes its trailer. Tables are not compressed. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"

namespace conclave::kv {

inline constexpr size_t kTableFooterBytes = 48;

// Returns the checksum that LevelDB stores for `bytes`.
uint32_t MaskedCrc(std::string_view bytes);

// Returns true if the block matches its checksum.
bool IsIntactBlock(std::string_view block);

// Locates one flipped bit with the checksum and flips it back. Returns false, and changes nothing,
// if no single bit explains the mismatch, the result is malformed, or the block exceeds 16 KiB.
bool CorrectFlippedBit(std::span<char> block);

struct TableEntry {
  std::string key;
  uint64_t sequence = 0;  // higher for a later write
  bool is_delete = false;
  std::string_view value;  // points into the block
};

// A TableEntry whose key is valid until the next one.
struct TableEntryView {
  std::string_view key;
  uint64_t sequence = 0;
  bool is_delete = false;
  std::string_view value;
};

// Visits the entries of a block until `visit` returns false. `scratch` holds their keys. Returns
// false if an entry is malformed. Does not verify the checksum.
bool VisitBlock(std::string_view block, std::string& scratch,
                absl::FunctionRef<bool(const TableEntryView&)> visit);

// Returns the entries of a data or index block, or nothing if it is malformed. Does not verify the
// checksum.
std::optional<std::vector<TableEntry>> ParseBlock(std::string_view block);

// Reads a whole block. Returns the file's errors, or DataLoss if it ends too early. Does not verify
// the checksum.
absl::Status ReadBlock(File& file, const std::string& path, uint64_t offset, std::span<char> block);

struct TableBlock {
  uint64_t offset = 0;
  uint64_t size = 0;
  std::string limit;  // at least its last key, and at most the next block's first
};

// Returns the index block, or nothing if the footer is malformed or points outside the file.
std::optional<TableBlock> ParseFooter(std::string_view footer, uint64_t file_bytes);

// Reads and verifies a block.
using BlockReader = absl::FunctionRef<absl::Status(uint64_t offset, std::span<char> block)>;

// Returns the data blocks of a table in order. Returns the errors of the file and of `read`, or
// DataLoss if the footer or the index is malformed.
absl::StatusOr<std::vector<TableBlock>> ReadTableIndex(File& file, const std::string& path,
                                                       BlockReader read);

// Finds the data blocks of a table without its index, by their checksums. If the data ends early,
// the last result is an empty block that stands for all remaining keys.
std::vector<TableBlock> FindDataBlocks(std::string_view table);

// Returns the path of a table.
std::string TablePath(const std::string& directory, uint64_t number);

}  // namespace conclave::kv
