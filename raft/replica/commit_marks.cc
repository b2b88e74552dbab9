#include "raft/replica/commit_marks.h"

#include <algorithm>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/seeded_bug.h"

namespace conclave::server {
namespace {

// A command begins with its proposer and its request ID.
constexpr size_t kDigestedBytes = 64;

// Requires an index from the log's start to its end.
CommitMark MarkAt(const raft::MemoryLog& log, raft::LogIndex index) {
  if (index > log.start()) return MarkOf(log.At(index));
  return {.index = index, .term = *log.TermAt(index)};
}

bool IsContradictedBy(const raft::MemoryLog& log, const CommitMark& mark) {
  return Contradict(mark, MarkAt(log, std::clamp(mark.index, log.start(), log.last_index())));
}

}  // namespace

CommitMark MarkOf(const raft::Entry& entry) {
  CommitMark mark{.index = entry.index, .term = entry.term};
  if (!SEEDED_BUG(kEqualTermsTrusted)) {
    mark.digest = Crc32c(entry.payload.view().substr(0, kDigestedBytes)) | 1;
  }
  return mark;
}

// Terms never fall along a log.
bool Contradict(const CommitMark& one, const CommitMark& other) {
  if (one.index == raft::LogIndex(0) || other.index == raft::LogIndex(0)) return false;
  if (one.index < other.index) return one.term > other.term;
  if (one.index > other.index) return one.term < other.term;
  return one.term != other.term ||
         (one.digest != 0 && other.digest != 0 && one.digest != other.digest);
}

bool ReusesTerm(const CommitMark& mark, const raft::MemoryLog& log) {
  return log.TermAt(mark.index) == mark.term && IsContradictedBy(log, mark);
}

void EncodeMarks(const std::vector<CommitMark>& marks, std::string& out) {
  PutVarint(out, marks.size());
  for (const CommitMark& mark : marks) {
    PutVarint(out, mark.index.value());
    PutVarint(out, mark.term.value());
    PutFixed32(out, mark.digest);
  }
}

std::vector<CommitMark> DecodeMarks(std::string_view bytes) {
  ByteReader reader(bytes);
  const uint64_t count = reader.Varint();
  if (count > 2 * CommitMarks::kMarksMax) return {};
  std::vector<CommitMark> marks(count);
  for (CommitMark& mark : marks) {
    mark.index = raft::LogIndex(reader.Varint());
    mark.term = raft::Term(reader.Varint());
    mark.digest = reader.Fixed32();
  }
  return reader.ok() ? marks : std::vector<CommitMark>();
}

CommitMarks::CommitMarks(const std::vector<CommitMark>& marks, const raft::MemoryLog& log) {
  for (const CommitMark& mark : marks) {
    if (mark.index <= log.last_index() && !IsContradictedBy(log, mark)) Insert(mark);
  }
  if (!marks_.empty()) latest_ = marks_.back();
}

bool CommitMarks::Observe(const raft::MemoryLog& log, raft::LogIndex committed) {
  bool added = false;
  while (latest_.index < committed && log.start() <= committed) {
    const CommitMark next = MarkAt(log, std::max(latest_.index.Next(), log.start()));
    if (next.term != latest_.term) {
      added |= Insert(latest_);
      added |= Insert(next);
      awaits_command_ = true;
    }
    if (awaits_command_ && next.index > log.start() &&
        log.At(next.index).kind != raft::EntryKind::kNoop) {
      added |= Insert(next);
      awaits_command_ = false;
    }
    latest_ = awaits_command_ ? next : MarkAt(log, log.LastAtMost(committed, next.term));
  }
  return added;
}

bool CommitMarks::Adopt(const std::vector<CommitMark>& others) {
  bool added = false;
  for (const CommitMark& mark : others) {
    if (mark.index < latest_.index) added |= Insert(mark);
  }
  return added;
}

// A term needs three marks, so further ones replace its last. That bounds the marks of a long term,
// in which restarts and peers keep offering more.
bool CommitMarks::Insert(const CommitMark& mark) {
  const auto place = std::ranges::lower_bound(marks_, mark.index, {}, &CommitMark::index);
  if (mark.index == raft::LogIndex(0) || (place != marks_.end() && place->index == mark.index) ||
      (marks_.size() == kMarksMax && place == marks_.begin())) {
    return false;
  }
  const std::vector<CommitMark> before = marks_;
  marks_.insert(place, mark);
  const auto of_term = std::ranges::equal_range(marks_, mark.term, {}, &CommitMark::term);
  if (of_term.size() > 3) marks_.erase(of_term.begin() + 2);
  if (marks_.size() > kMarksMax) marks_.erase(marks_.begin());
  return marks_ != before;
}

std::optional<CommitMark> CommitMarks::FindContradiction(const std::vector<CommitMark>& others,
                                                         const raft::MemoryLog& log) const {
  for (const CommitMark& other : others) {
    if (Contradict(latest_, other)) return latest_;
    // Only the neighbours can be the first to contradict it.
    const auto after = std::ranges::lower_bound(marks_, other.index, {}, &CommitMark::index);
    if (after != marks_.end() && Contradict(*after, other)) return *after;
    if (after != marks_.begin() && Contradict(*(after - 1), other)) return *(after - 1);
    if (ReusesTerm(other, log)) return MarkAt(log, other.index);
    if (other.index > latest_.index || !log.TermAt(other.index).has_value()) continue;
    if (const CommitMark logged = MarkAt(log, other.index); Contradict(logged, other))
      return logged;
  }
  return std::nullopt;
}

std::vector<CommitMark> CommitMarks::Last(size_t count) const {
  std::vector<CommitMark> all = marks_;
  if (latest_.index > (all.empty() ? raft::LogIndex(0) : all.back().index)) all.push_back(latest_);
  all.erase(all.begin(), all.end() - static_cast<ptrdiff_t>(std::min(count, all.size())));
  return all;
}

}  // namespace conclave::server
