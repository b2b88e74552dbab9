// Marks of one history never contradict each other, and those of a rolled-back majority do.
#include "raft/replica/commit_marks.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"

namespace conclave::server {
namespace {

using raft::LogIndex;
using Entries = std::vector<raft::Entry>;

// Appends a term of a no-op and `commands` commands with random payloads.
void AppendTerm(Entries& entries, uint64_t term, uint64_t commands, Random& random) {
  for (uint64_t i = 0; i <= commands; ++i) {
    entries.push_back({.term = raft::Term(term),
                       .index = LogIndex(entries.size() + 1),
                       .kind = i == 0 ? raft::EntryKind::kNoop : raft::EntryKind::kCommand,
                       .payload = Bytes::Copy(i == 0 ? "" : std::to_string(random.Next()))});
  }
}

void AppendTerms(Entries& entries, uint64_t count, Random& random) {
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t last_term = entries.empty() ? 0 : entries.back().term.value();
    AppendTerm(entries, last_term + random.Between(1, 2), random.Between(1, 20), random);
  }
}

// A member that commits `entries` in random steps, compacts its log and restarts.
struct MarkedLog {
  MarkedLog(const Entries& entries, Random& random, bool installs_snapshots) {
    while (log.last_index().value() < entries.size()) {
      const uint64_t end =
          std::min(entries.size(), log.last_index().value() + random.Between(1, 30));
      if (installs_snapshots && random.OneIn(5)) {
        log = raft::MemoryLog(LogIndex(end), entries[end - 1].term, {});
      }
      while (log.last_index().value() < end) log.Append(entries[log.last_index().value()]);
      marks.Observe(log, log.last_index());
      log.CompactTo(log.last_index());
      if (random.OneIn(3)) marks = CommitMarks(marks.Last(), log);
    }
  }
  bool Contradicts(const MarkedLog& other) const {
    return marks.FindContradiction(other.marks.Last(), log).has_value();
  }

  raft::MemoryLog log{LogIndex(0), raft::Term(0), {}};
  CommitMarks marks;
};

TEST(CommitMarksTest, MembersOfOneHistoryAgreeHoweverFarOneLags) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    Entries entries;
    AppendTerms(entries, random.Between(1, 8), random);
    const MarkedLog ahead(entries, random, /*installs_snapshots=*/true);
    entries.resize(random.Below(entries.size() + 1));
    MarkedLog behind(entries, random, /*installs_snapshots=*/true);
    ASSERT_FALSE(behind.Contradicts(ahead)) << seed;
    behind.marks.Adopt(ahead.marks.Last());
    ASSERT_FALSE(ahead.Contradicts(behind)) << seed;
    ASSERT_FALSE(behind.marks.Adopt(ahead.marks.Last())) << "seed " << seed << " never settles";
  }
}

// Half of the forks use the same term number on both sides.
TEST(CommitMarksTest, BothSidesOfAForkSeeItAfterTheirLogsAreCompacted) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    Entries original;
    AppendTerms(original, random.Between(1, 4), random);
    Entries rolled_back = original;
    if (random.OneIn(3)) rolled_back.resize(random.Between(1, original.size()));
    AppendTerms(original, random.Between(1, 4), random);
    AppendTerms(rolled_back, random.Between(1, 40), random);
    const MarkedLog intact(original, random, /*installs_snapshots=*/false);
    const MarkedLog majority(rolled_back, random, /*installs_snapshots=*/false);
    ASSERT_TRUE(intact.Contradicts(majority)) << seed;
    ASSERT_TRUE(majority.Contradicts(intact)) << seed;
  }
}

// A member that is killed can have acknowledged entries after its latest mark.
TEST(CommitMarksTest, AnUnmarkedEntryIsContradictedOnlyByAnotherEntryOfItsTerm) {
  Random random(1);
  Entries common;
  AppendTerm(common, 1, 5, random);
  const CommitMarks marks = MarkedLog(common, random, /*installs_snapshots=*/false).marks;
  Entries own = common;
  AppendTerm(own, 2, 5, random);
  const raft::MemoryLog log(LogIndex(0), raft::Term(0), own);
  const auto is_contradicted_by = [&](const Entries& committed) {
    const MarkedLog peer(committed, random, /*installs_snapshots=*/false);
    return marks.FindContradiction(peer.marks.Last(), log).has_value();
  };
  EXPECT_FALSE(is_contradicted_by(own));
  for (const uint64_t term : {2, 3}) {
    Entries other = common;
    AppendTerm(other, term, 5, random);
    EXPECT_EQ(is_contradicted_by(other), term == 2);
  }
}

TEST(CommitMarksTest, TheNumberOfMarksIsBounded) {
  Random random(1);
  Entries entries;
  AppendTerms(entries, 500, random);
  const MarkedLog member(entries, random, /*installs_snapshots=*/false);
  EXPECT_EQ(member.marks.Last(SIZE_MAX).back().index, entries.back().index);
  EXPECT_LE(member.marks.Last(SIZE_MAX).size(), CommitMarks::kMarksMax + 1);
}

TEST(CommitMarksTest, MarksThatAreNewerThanTheLogAreDropped) {
  Random random(1);
  Entries entries;
  AppendTerm(entries, 1, 5, random);
  const raft::MemoryLog older(LogIndex(0), raft::Term(0), entries);
  AppendTerm(entries, 2, 5, random);
  const MarkedLog member(entries, random, /*installs_snapshots=*/false);
  EXPECT_EQ(CommitMarks(member.marks.Last(), older).latest().index, older.last_index());
}

TEST(CommitMarksTest, OnlyAWholeEncodingIsDecoded) {
  const std::vector<CommitMark> marks = {{LogIndex(7), raft::Term(2), 9},
                                         {LogIndex(1000), raft::Term(300), 0}};
  std::string bytes;
  EncodeMarks(marks, bytes);
  EXPECT_EQ(DecodeMarks(bytes), marks);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_TRUE(DecodeMarks(bytes.substr(0, size)).empty()) << size;
  }
}

}  // namespace
}  // namespace conclave::server
