// The files of a log as a disk gives them back. Whatever they hold, the log is refused or goes on:
// what is written to it then, and what it had, is there the next time.
#include <algorithm>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "raft/wal/testing/wal_world.h"

namespace conclave::fuzz::whole_log {
namespace {

using raft::LogIndex;
using raft::Model;
using raft::WalWorld;

// An input is a choice and the segments, one after the other. The choice is the sequence number of
// the first, and whether the sums are mended.
constexpr size_t kSegmentBytes = raft::kSegmentBytesMin;
constexpr uint8_t kMended = 0x80;

// The segment with the right sums in each record: nobody finds those of changed bytes by chance.
std::string Mended(const WalWorld& world, uint64_t sequence, std::string_view segment) {
  const uint32_t id_sum = raft::SumOf({world.options.cluster_id, world.options.member, sequence});
  std::string mended;
  while (segment.size() - mended.size() >= raft::kRecordHeaderBytes) {
    const uint64_t offset = mended.size();
    const char* const header = segment.data() + offset;
    const uint32_t payload = LoadFixed32(header + 8);
    const uint32_t type = LoadFixed32(header + 12);
    const uint64_t write_start = LoadFixed64(header + 16);
    const bool fits = raft::RecordBytes(payload) <= segment.size() - offset;
    if (type == 0 || !fits || write_start > offset) break;
    raft::RecordWriter writer(mended);
    mended += segment.substr(offset + raft::kRecordHeaderBytes, payload);
    writer.Finish(static_cast<raft::RecordType>(type), id_sum, offset, write_start);
  }
  return mended.append(segment.substr(mended.size()));
}

void Store(uint8_t choice, std::string_view segments, WalWorld& world) {
  CHECK(world.fs.CreateDirectory(world.options.directory).ok());
  for (uint64_t sequence = choice % kMended; !segments.empty(); ++sequence) {
    const std::string_view segment = segments.substr(0, kSegmentBytes);
    const bool mended = (choice & kMended) != 0;
    const std::string bytes = mended ? Mended(world, sequence, segment) : std::string(segment);
    CHECK(ReplaceFile(world.fs, world.path(sequence), bytes).ok());
    segments.remove_prefix(segment.size());
  }
}

// What a leader of the log's last term sends next.
raft::AppendTask Next(const Model& log) {
  raft::Term term = std::max(log.hard_state.term, log.snapshot_term);
  if (!log.entries.empty()) term = std::max(term, log.entries.back().term);
  const uint64_t next = log.last_index().value() + 1;
  raft::AppendTask task = raft::TaskOf(raft::Entries(next, next, term.value()));
  task.complete = log.lost_through > LogIndex(0) && log.lost_through <= LogIndex(next);
  return task;
}

// False if the log is refused.
bool GoesOn(std::string_view input) {
  const uint8_t choice = TakeByte(&input);
  WalWorld world(kSegmentBytes);
  Store(choice, input, world);
  const absl::Status status = world.Open();
  // It may say that it is another member's.
  CHECK(status.ok() || absl::IsDataLoss(status) || absl::IsFailedPrecondition(status) ||
        absl::IsNotFound(status));
  if (!status.ok()) return false;
  Model log = raft::ModelOf(world.contents);
  const raft::AppendTask task = Next(log);
  world.Write(task);
  CHECK(world.durable == 1);
  log.Append(task);
  world.fs.CrashAndLose();
  const absl::Status again = world.Open();
  CHECK_MSG(again.ok(), MessageOf(again));
  CHECK(raft::ModelOf(world.contents) == log);
  return true;
}

std::string InputOf(WalWorld& world) {
  const absl::StatusOr<std::vector<std::string>> names = world.fs.List(world.options.directory);
  std::string input;
  for (const std::string& name : *names) {
    const std::optional<uint64_t> sequence = raft::SequenceOfSegment(name);
    if (!sequence) continue;
    if (input.empty()) input += static_cast<char>(*sequence);
    input += world.fs.Contents(world.path(*sequence));
    CHECK(input.size() % kSegmentBytes == 1);
  }
  CHECK(GoesOn(input));
  return input;
}

std::vector<std::string> Seeds() {
  WalWorld plain(kSegmentBytes), reset(kSegmentBytes);
  plain.Start();
  plain.Write(raft::TaskOf(raft::HardState{raft::Term(1), raft::NodeId(2)}));
  for (uint64_t index = 1; index <= 6; ++index) {
    plain.Write(raft::TaskOf(raft::Entries(index, index, 1)));
  }
  plain.Write(raft::TaskOf(raft::Entries(5, 6, 2)));
  reset.Start();
  reset.Write(raft::TaskOf(raft::Entries(1, 2, 1)));
  reset.Write(raft::ResetTo(9, 2, raft::Entries(10, 10, 2)));
  reset.Release(10, 2);
  reset.Write(raft::TaskOf(raft::Entries(11, 11, 2)));
  std::vector<std::string> seeds;
  for (WalWorld* world : {&plain, &reset}) {
    const std::string whole = InputOf(*world);
    seeds.push_back(whole);
    seeds.push_back(whole);
    seeds.back().front() = static_cast<char>(whole.front() | kMended);
    // Without the file that was made ready, and the last one in use lacks its end; then its header.
    const size_t last = whole.size() - 2 * kSegmentBytes;
    seeds.push_back(whole.substr(0, last + kSegmentBytes - 16));
    seeds.push_back(seeds.back());
    seeds.back()[last] = static_cast<char>(~whole[last]);
  }
  return seeds;
}

const AddTarget added({.name = "whole_log", .seeds = Seeds, .run = [](std::string_view input) {
                         GoesOn(input);
                       }});

}  // namespace
}  // namespace conclave::fuzz::whole_log
