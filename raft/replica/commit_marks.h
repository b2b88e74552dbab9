// A sample of the entries that a cluster has committed, which outlasts the compaction of the log.
// Two members whose marks contradict each other have committed different entries at one index. That
// happens only if a majority has lost acknowledged entries, as when its disks are rolled back.
//
// The marks are the first entry, the first command and the last entry of each recent term. The
// command tells two terms with the same number apart, because its request ID is random. Each mark
// is a fact on its own, so a gap can hide a contradiction but never causes one. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/core/memory_log.h"

namespace conclave::server {

struct CommitMark {
  raft::LogIndex index;
  raft::Term term;
  uint32_t digest = 0;  // of the entry's payload, or 0 if that is unknown

  friend bool operator==(const CommitMark&, const CommitMark&) = default;
};

// The digests of entries are odd.
inline constexpr uint32_t kDigestOfNoEntry = 2;

// Returns the mark of `entry`.
CommitMark MarkOf(const raft::Entry& entry);
// Returns true if no log can hold both entries.
bool Contradict(const CommitMark& one, const CommitMark& other);
// Returns true if `log` has another entry with the index and term of `mark`. Then the term had two
// leaders, which proves a rollback even if this member does not know its entry as committed.
bool ReusesTerm(const CommitMark& mark, const raft::MemoryLog& log);

// Appends the encoding of `marks` to `out`.
void EncodeMarks(const std::vector<CommitMark>& marks, std::string& out);
// Returns the marks in `bytes`, or none if EncodeMarks did not write them.
std::vector<CommitMark> DecodeMarks(std::string_view bytes);

class CommitMarks {
 public:
  // The oldest marks are dropped beyond this number.
  static constexpr size_t kMarksMax = 300;

  CommitMarks() = default;
  // Takes the marks that `log` holds or has compacted. A copy of a running member's directory can
  // have marks that are newer than its log.
  CommitMarks(const std::vector<CommitMark>& marks, const raft::MemoryLog& log);

  // Extends the marks to the entry `committed` of `log`. Returns true if it has added a mark, and
  // false if it has at most moved the latest one.
  bool Observe(const raft::MemoryLog& log, raft::LogIndex committed);
  // Adds a peer's marks of the entries before the latest, which this member may have skipped with a
  // snapshot. None may be contradicted. Returns true if it has added a mark.
  bool Adopt(const std::vector<CommitMark>& others);
  // Returns an entry of this member that contradicts one of `others`. It is committed, or of a term
  // that was used twice.
  std::optional<CommitMark> FindContradiction(const std::vector<CommitMark>& others,
                                              const raft::MemoryLog& log) const;

  // Returns the last committed entry, which has the index 0 if there is none.
  const CommitMark& latest() const { return latest_; }
  // Returns the last `count` marks, by ascending index. The last one is latest().
  std::vector<CommitMark> Last(size_t count = kMarksMax) const;

 private:
  bool Insert(const CommitMark& mark);

  std::vector<CommitMark> marks_;  // by ascending index
  CommitMark latest_;
  bool awaits_command_ = true;  // of the term of `latest_`
};

}  // namespace conclave::server
