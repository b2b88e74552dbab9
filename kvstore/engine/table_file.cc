#include "kvstore/engine/table_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"

namespace conclave::kv {
namespace {

constexpr size_t kTrailerBytes = 5;  // the compression (1) and the checksum (4)
constexpr size_t kKeyTagBytes = 8;   // the sequence number and the kind
constexpr uint32_t kCrcMask = 0xa282ead8;
constexpr uint32_t kCrcPolynomial = 0x82f63b78;
constexpr uint64_t kTableMagic = 0xdb4775248b80fb57;
// The chance that other corruption looks like one flipped bit grows with the number of bits.
constexpr size_t kCorrectedBytesMax = 16 << 10;

uint32_t Masked(uint32_t crc) { return std::rotr(crc, 15) + kCrcMask; }

// A CRC is linear, so the difference of two checksums depends only on the flipped bit's distance
// from the end.
std::optional<size_t> FindFlippedBit(std::string_view block) {
  const std::string_view content = block.substr(0, block.size() - 4);
  const uint32_t stored = LoadFixed32(block.data() + content.size());
  if (const uint32_t flipped = stored ^ MaskedCrc(content); std::has_single_bit(flipped)) {
    return 8 * content.size() + std::countr_zero(flipped);
  }
  const uint32_t difference = std::rotl(stored - kCrcMask, 15) ^ Crc32c(content);
  uint32_t effect = kCrcPolynomial;
  for (size_t bit = 8 * content.size(); bit-- > 0;) {
    if (effect == difference) return bit;
    effect = (effect >> 1) ^ ((effect & 1) != 0 ? kCrcPolynomial : 0);
  }
  return std::nullopt;
}

std::optional<TableBlock> ReadHandle(ByteReader& in, uint64_t file_bytes) {
  TableBlock block;
  block.offset = in.Varint();
  block.size = in.Varint();
  if (!in.ok() || block.offset > file_bytes || block.size > file_bytes - block.offset) {
    return std::nullopt;
  }
  block.size += kTrailerBytes;
  return block;
}

}  // namespace

uint32_t MaskedCrc(std::string_view bytes) { return Masked(Crc32c(bytes)); }

bool IsIntactBlock(std::string_view block) {
  if (block.size() < kTrailerBytes) return false;
  const size_t content = block.size() - 4;
  return LoadFixed32(block.data() + content) == MaskedCrc(block.substr(0, content));
}

bool CorrectFlippedBit(std::span<char> block) {
  if (block.size() < kTrailerBytes || block.size() > kCorrectedBytesMax) return false;
  std::string corrected(block.begin(), block.end());
  const std::optional<size_t> bit = FindFlippedBit(corrected);
  if (!bit) return false;
  corrected[*bit / 8] = static_cast<char>(corrected[*bit / 8] ^ (1 << (*bit % 8)));
  if (!ParseBlock(corrected)) return false;
  std::ranges::copy(corrected, block.begin());
  return true;
}

[[gnu::flatten]] bool VisitBlock(std::string_view block, std::string& scratch,
                                 absl::FunctionRef<bool(const TableEntryView&)> visit) {
  if (block.size() < kTrailerBytes + 4) return false;
  const size_t end = block.size() - kTrailerBytes - 4;
  const uint64_t restart_bytes = uint64_t{4} * LoadFixed32(block.data() + end);
  if (restart_bytes == 0 || restart_bytes > end) return false;
  size_t tagged_bytes = 0;  // of the previous key
  for (ByteReader in(block.substr(0, end - restart_bytes)); !in.finished();) {
    const uint64_t shared = in.Varint();
    const uint64_t own_bytes = in.Varint();
    const uint64_t value_bytes = in.Varint();
    const std::string_view own = in.Take(own_bytes);
    const std::string_view value = in.Take(value_bytes);
    if (!in.ok() || shared > tagged_bytes || shared + own.size() < kKeyTagBytes) return false;
    tagged_bytes = shared + own.size();
    if (scratch.size() < tagged_bytes) scratch.resize(tagged_bytes);
    std::ranges::copy(own, scratch.data() + shared);
    const std::string_view key(scratch.data(), tagged_bytes - kKeyTagBytes);
    const uint64_t tag = LoadFixed64(key.data() + key.size());
    if ((tag & 0xff) > 1) return false;
    if (!visit({key, tag >> 8, (tag & 0xff) == 0, value})) break;
  }
  return true;
}

std::optional<std::vector<TableEntry>> ParseBlock(std::string_view block) {
  std::vector<TableEntry> entries;
  std::string scratch;
  const bool parsed = VisitBlock(block, scratch, [&entries](const TableEntryView& entry) {
    entries.push_back({std::string(entry.key), entry.sequence, entry.is_delete, entry.value});
    return true;
  });
  if (!parsed || !std::ranges::is_sorted(entries, {}, &TableEntry::key)) return std::nullopt;
  return entries;
}

absl::Status ReadBlock(File& file, const std::string& path, uint64_t offset,
                       std::span<char> block) {
  const absl::StatusOr<size_t> read = file.ReadInto(offset, block.size(), block.data());
  if (!read.ok() || *read == block.size()) return read.status();
  return absl::DataLossError(path + " is truncated");
}

std::optional<TableBlock> ParseFooter(std::string_view footer, uint64_t file_bytes) {
  if (footer.size() != kTableFooterBytes) return std::nullopt;
  if (LoadFixed64(footer.data() + footer.size() - 8) != kTableMagic) return std::nullopt;
  ByteReader in(footer);
  const std::optional<TableBlock> filter_index = ReadHandle(in, file_bytes);
  return filter_index ? ReadHandle(in, file_bytes) : std::nullopt;
}

absl::StatusOr<std::vector<TableBlock>> ReadTableIndex(File& file, const std::string& path,
                                                       BlockReader read) {
  const absl::Status malformed = absl::DataLossError(path + " has no valid footer or index");
  const absl::StatusOr<uint64_t> size = file.Size();
  if (!size.ok()) return size.status();
  if (*size < kTableFooterBytes) return malformed;
  std::string footer(kTableFooterBytes, '\0');
  absl::Status status = ReadBlock(file, path, *size - footer.size(), footer);
  if (!status.ok()) return status;
  const std::optional<TableBlock> handle = ParseFooter(footer, *size);
  if (!handle) return malformed;
  std::string index(handle->size, '\0');
  status = read(handle->offset, index);
  if (!status.ok()) return status;
  std::optional<std::vector<TableEntry>> entries = ParseBlock(index);
  if (!entries) return malformed;
  std::vector<TableBlock> blocks;
  for (TableEntry& entry : *entries) {
    ByteReader value(entry.value);
    const std::optional<TableBlock> block = ReadHandle(value, *size);
    if (!block) return malformed;
    blocks.push_back({block->offset, block->size, std::move(entry.key)});
  }
  return blocks;
}

std::vector<TableBlock> FindDataBlocks(std::string_view table) {
  std::vector<TableBlock> blocks;
  size_t begin = 0;
  uint32_t crc = 0;
  for (size_t at = 0; at + kTrailerBytes <= table.size();) {
    crc = ExtendCrc32c(crc, table.substr(at++, 1));
    if (table[at - 1] != '\0' || Masked(crc) != LoadFixed32(table.data() + at)) continue;
    at += 4;
    const auto entries = ParseBlock(table.substr(begin, at - begin));
    if (!entries || entries->empty()) return blocks;  // the filter, which follows the data
    blocks.push_back({begin, at - begin, entries->back().key});
    begin = at;
    crc = 0;
  }
  blocks.push_back({begin, 0, "\xff"});
  return blocks;
}

std::string TablePath(const std::string& directory, uint64_t number) {
  return fmt::format("{}/{:06}.ldb", directory, number);
}

}  // namespace conclave::kv
