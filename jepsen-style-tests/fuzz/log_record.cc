// The payload of a record of the log whose sums are right: what the disk gives back is not always
// what this version has written.
#include <string>
#include <variant>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "raft/core/overloaded.h"
#include "raft/wal/record.h"
#include "raft/wal/testing/wal_world.h"

namespace conclave::fuzz::log_record {
namespace {

using raft::LogIndex;
using raft::RecordType;

constexpr uint32_t kIdSum = 0xc1;

void CheckIndexes(const raft::Batch& batch) {
  LogIndex next = batch.last_index + 1 - batch.entries.size();
  CHECK(next > LogIndex(0));
  for (const raft::Entry& entry : batch.entries) {
    CHECK(entry.index == next && next <= batch.last_index);
    ++next;
  }
}

// As the log writes it.
std::string Encoded(RecordType type, const raft::RecordContent& content) {
  std::string out;
  const auto encode_batch = [&](const raft::Batch& batch) {
    CheckIndexes(batch);
    raft::EncodeBatch(batch.hard_state, batch.last_index.Next(), batch.entries, out);
  };
  std::visit(raft::Overloaded{
                 [&](const raft::SegmentHeader& header) { EncodeSegmentHeader(header, out); },
                 [&](const raft::Batch& batch) {
                   if (type == RecordType::kLossyBatch) EncodeLostThrough(batch.lost_through, out);
                   encode_batch(batch);
                 },
                 [&](const raft::Release& release) { EncodeRelease(release, out); },
                 [&](const raft::Reset& reset) {
                   // Who plays the records sees to it that the batch goes on where the log starts.
                   CheckIndexes(reset.batch);
                   EncodeReset(reset.start, reset.batch.lost_through, reset.batch.hard_state,
                               reset.batch.entries, out);
                 },
                 [&](const raft::Completion& completion) { EncodeCompletion(completion, out); },
             },
             content);
  return out;
}

bool IsOtherVersion(const raft::RecordContent& content) {
  const auto* header = std::get_if<raft::SegmentHeader>(&content);
  return header != nullptr && header->version != raft::kWalFormatVersion;
}

bool GoesOnElsewhere(const raft::RecordContent& content) {
  const auto* reset = std::get_if<raft::Reset>(&content);
  return reset != nullptr && reset->batch.entries.empty() &&
         reset->batch.last_index != reset->start.index;
}

void Run(std::string_view input) {
  constexpr int kTypes = static_cast<int>(raft::kLastRecordType);
  const auto type = static_cast<RecordType>(1 + TakeByte(&input) % kTypes);
  std::string segment;
  raft::RecordWriter writer(segment);
  segment += input;
  writer.Finish(type, kIdSum, /*offset=*/0, /*write_start=*/0);
  const auto header = raft::ReadRecordHeader(segment, 0, kIdSum);
  CHECK(header && raft::ReadRecordPayload(segment, 0, *header) == input);

  const auto content = raft::DecodeRecord(Bytes::Copy(segment), 0, *header);
  if (!content.ok() || IsOtherVersion(*content) || GoesOnElsewhere(*content)) return;
  CHECK(Encoded(type, *content) == input);
}

std::vector<std::string> Seeds() {
  const raft::HardState hard_state{raft::Term(2), raft::NodeId(1)};
  const std::vector<raft::Entry> entries = raft::Entries(5, 6, 2);
  const raft::LogStart start{LogIndex(4), raft::Term(1), raft::ThreeVoters()};
  raft::SegmentHeader header{
      .id = {0xc1, raft::NodeId(0xa1), 3}, .previous_end = 64, .file_bytes = 512, .start = {}};
  header.start = {.hard_state = hard_state,
                  .last_index = LogIndex(6),
                  .last_term = raft::Term(2),
                  .lost_through = {},
                  .snapshot_index = start.index,
                  .snapshot_term = start.term,
                  .configuration = start.configuration};
  const raft::Release release{hard_state, LogIndex(6), LogIndex(0), start};
  const auto seed = [](RecordType type, const raft::RecordContent& content) {
    return static_cast<char>(static_cast<int>(type) - 1) + Encoded(type, content);
  };
  const raft::Batch batch{hard_state, LogIndex(6), LogIndex(0), entries};
  return {seed(RecordType::kSegmentHeader, header),
          seed(RecordType::kBatch, batch),
          seed(RecordType::kBatch, raft::Batch{hard_state, LogIndex(6), LogIndex(0), {}}),
          seed(RecordType::kLossyBatch, raft::Batch{hard_state, LogIndex(6), LogIndex(9), entries}),
          seed(RecordType::kRelease, release),
          seed(RecordType::kReset, raft::Reset{start, batch}),
          seed(RecordType::kComplete, raft::Completion{hard_state, LogIndex(6)})};
}

const AddTarget added({.name = "log_record", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::log_record
