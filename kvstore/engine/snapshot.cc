#include "kvstore/engine/snapshot.h"

#include <algorithm>
#include <optional>

#include "absl/status/statusor.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {
namespace {

constexpr size_t kSumBytes = 4;
constexpr size_t kReservedBytesMax = 8 << 20;
enum class ChunkKind : uint8_t { kMoreFollow = 0, kLast = 1 };

void PutPiece(std::string& out, std::string_view piece) {
  PutVarint(out, piece.size());
  out.append(piece);
}

struct Row {
  std::string_view key;
  std::string_view value;
};

// Rows enter the totals as they are encoded in a chunk.
void AddRows(std::string_view encoded, uint64_t count, SnapshotTotals& totals) {
  totals.rows += count;
  totals.crc32c = ExtendCrc32c(totals.crc32c, encoded);
}

// What a chunk says; points into it.
struct Chunk {
  std::string_view after_key;
  std::string_view rows;
  uint64_t count = 0;                    // of rows
  std::optional<SnapshotTotals> totals;  // of the last one
};

// nullopt at the end of the rows, and where there is none.
std::optional<Row> ReadRow(ByteReader& in) {
  Row row;
  row.key = in.Take(in.Varint());
  if (row.key.empty()) return std::nullopt;
  row.value = in.Take(in.Varint());
  if (!in.ok()) return std::nullopt;
  return row;
}

absl::Status Damaged() { return absl::DataLossError("corrupt snapshot chunk"); }

absl::StatusOr<Chunk> Parse(std::string_view bytes) {
  ByteReader in(bytes);
  const uint32_t sum = in.Fixed32();
  if (!in.ok() || Crc32c(bytes.substr(kSumBytes)) != sum) return Damaged();
  const auto kind = static_cast<ChunkKind>(in.Byte());
  Chunk chunk;
  chunk.after_key = in.Take(in.Varint());
  const size_t begin = in.offset();
  size_t end = begin;
  std::string_view previous = chunk.after_key;
  while (const std::optional<Row> row = ReadRow(in)) {
    if (row->key <= previous) return Damaged();
    previous = row->key;
    ++chunk.count;
    end = in.offset();
  }
  chunk.rows = bytes.substr(begin, end - begin);
  if (kind == ChunkKind::kLast) {
    const uint64_t rows = in.Fixed64();
    chunk.totals = {.rows = rows, .crc32c = in.Fixed32()};
  }
  if (!in.finished() || kind > ChunkKind::kLast) return Damaged();
  return chunk;
}

}  // namespace

// ---- Reading. ----

std::string_view SnapshotReader::RowAt(const Iterator& it) const {
  if (it.key() >= owners_from_) return it.value();
  const std::string_view stored = it.value_or_pointer();
  const std::optional<ValuePointer> pointer = ParseValuePointer(stored);
  if (!pointer || pointer->size < pointer_bytes_min_) return it.value();
  SIM_REACHED("kv.snapshot.pointer_sent");
  return stored;
}

std::string SnapshotReader::Next(std::string_view after_key, size_t bytes_max) {
  if (after_key < handed_out_) SIM_REACHED("kv.snapshot.resumed");
  const std::string after(std::min(after_key, std::string_view(handed_out_)));
  std::string chunk(kSumBytes + 1, '\0');
  chunk.reserve(std::min(bytes_max, kReservedBytesMax) * 9 / 8);
  PutPiece(chunk, after);
  last_key_ = after;

  const std::unique_ptr<Iterator> it = view_->NewIterator();
  it->Seek(after);
  if (it->Valid() && it->key() == after) it->Next();
  const bool resumed = after < handed_out_;
  if (SEEDED_BUG(kSnapshotResumeSkipsRow) && resumed && it->Valid()) it->Next();
  size_t new_from = chunk.size();  // the rows from here on were never handed out
  uint64_t new_rows = 0;
  for (bool first = true; it->Valid() && (first || chunk.size() - kSumBytes < bytes_max);
       it->Next()) {
    if (SEEDED_BUG(kResultsNotInSnapshot) && it->key().starts_with('q')) continue;
    PutPiece(chunk, it->key());
    PutPiece(chunk, RowAt(*it));
    last_key_ = it->key();
    if (new_rows > 0 || last_key_ > handed_out_) {
      ++new_rows;
    } else {
      new_from = chunk.size();
    }
    first = false;
  }
  if (new_rows > 0) handed_out_ = last_key_;
  AddRows(std::string_view(chunk).substr(new_from), new_rows, totals_);
  PutVarint(chunk, 0);
  if (!it->Valid()) {
    chunk[kSumBytes] = static_cast<char>(ChunkKind::kLast);
    PutFixed64(chunk, totals_.rows);
    PutFixed32(chunk, totals_.crc32c);
  }
  StoreFixed32(chunk.data(), Crc32c(std::string_view(chunk).substr(kSumBytes)));
  return chunk;
}

// ---- Writing. ----

absl::Status SnapshotWriter::Write(std::string_view chunk) {
  const absl::StatusOr<Chunk> parsed = Parse(chunk);
  if (!parsed.ok()) return parsed.status();
  if (finished_ || parsed->after_key != last_key_) {
    SIM_REACHED("kv.snapshot.chunk_out_of_turn");
    return absl::FailedPreconditionError("snapshot chunk received out of order");
  }

  SnapshotTotals totals = totals_;
  AddRows(parsed->rows, parsed->count, totals);
  if (parsed->totals && *parsed->totals != totals) {
    return absl::DataLossError("the snapshot's rows do not match the sender's totals");
  }
  std::string_view last = last_key_;
  for (ByteReader in(parsed->rows); !in.finished();) {
    const std::optional<Row> row = ReadRow(in);
    CHECK(row);
    loader_->Add(row->key, row->value);
    last = row->key;
  }
  if (absl::Status status = loader_->EndBatch(); !status.ok()) return status;
  last_key_ = last;
  totals_ = totals;
  finished_ = parsed->totals.has_value();
  return absl::OkStatus();
}

}  // namespace conclave::kv
