// Every small AppendRequest that could be written down, sound or not, for every small log: what is
// refused is just what no leader can have sent, by the rules of the thesis, and it changes nothing.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "raft/core/core.h"
#include "raft/core/testing/small_logs.h"

namespace conclave::raft {
namespace {

constexpr NodeId kSelf{1}, kLeader{2};
constexpr uint64_t kOwnTerm = 2;

struct Case {
  Terms log;               // of the follower, in term 2
  uint64_t committed = 0;  // of it
  uint64_t term = 0;       // of the message
  uint64_t prev = 0;
  uint64_t prev_term = 0;
  Terms entries;     // their terms, which may be any
  bool gap = false;  // before the last of them
};

LogIndex IndexOf(const Case& c, size_t entry) {
  const bool after_gap = c.gap && entry + 1 == c.entries.size();
  return LogIndex(c.prev + entry + 1 + (after_gap ? 1 : 0));
}

AppendRequest RequestOf(const Case& c) {
  AppendRequest request;
  request.prev_index = LogIndex(c.prev);
  request.prev_term = Term(c.prev_term);
  for (size_t i = 0; i < c.entries.size(); ++i) {
    request.entries.push_back({Term(c.entries[i]), IndexOf(c, i), EntryKind::kCommand, {}});
  }
  return request;
}

// A log has no gaps, its terms begin with 1 and never fall (3.5), and no leader has an entry of a
// later term than its own.
bool IsPartOfALog(const Case& c) {
  Terms terms = {std::max<uint64_t>(c.prev_term, 1)};
  terms.insert(terms.end(), c.entries.begin(), c.entries.end());
  const bool gap = c.gap && !c.entries.empty();
  if (c.prev == 0 && c.prev_term > 0) return false;
  return !gap && std::is_sorted(terms.begin(), terms.end()) && terms.back() <= c.term &&
         c.prev_term <= c.term;
}

// What is committed is in the log of every later leader (3.6.3).
bool ContradictsCommitted(const Case& c) {
  if (c.term < kOwnTerm) return false;  // an earlier leader may not know
  const bool fits = c.prev == 0 || (c.prev <= c.log.size() && c.log[c.prev - 1] == c.prev_term);
  for (uint64_t index = c.prev + 1; fits && index <= c.committed; ++index) {
    const size_t entry = index - c.prev - 1;
    if (entry < c.entries.size() && c.entries[entry] != c.log[index - 1]) return true;
  }
  return false;
}

RecoveredState Recovered(const Case& c) {
  RecoveredState recovered;
  recovered.configuration.voters = {kSelf, kLeader, NodeId(3)};
  recovered.hard_state.term = Term(kOwnTerm);
  recovered.entries = EntriesOf(c.log, 0, c.log.size());
  recovered.applied = LogIndex(c.committed);
  return recovered;
}

void Check(const Case& c, uint64_t& refusals) {
  Core core({.id = kSelf}, Recovered(c), 1, Instant{});
  core.Step(Instant{}, Received{{kLeader, kSelf, Term(c.term), RequestOf(c)}});
  const Output output = core.TakeOutput();
  ASSERT_EQ(core.CheckInvariants(), std::nullopt);
  ASSERT_EQ(output.refused.size(), !IsPartOfALog(c) || ContradictsCommitted(c) ? 1u : 0u);
  if (output.refused.empty()) return;
  ++refusals;
  ASSERT_EQ(output.refused[0].from, kLeader);
  ASSERT_EQ(core.last_index(), LogIndex(c.log.size()));
  ASSERT_EQ(core.commit(), LogIndex(c.committed));
  ASSERT_TRUE(output.messages.empty()) << "nobody is told that it was heard";
  for (uint64_t index = 1; index <= c.log.size(); ++index) {
    const std::optional<LogStart> at = core.LogStartAt(LogIndex(index));
    ASSERT_TRUE(at.has_value() && at->term == Term(c.log[index - 1]));
  }
}

// Every list of up to `length_max` numbers up to `max`, in any order.
std::vector<Terms> AnyTerms(size_t length_max, uint64_t max) {
  std::vector<Terms> all = {{}};
  for (size_t next = 0; next < all.size(); ++next) {
    if (all[next].size() == length_max) continue;
    for (uint64_t term = 0; term <= max; ++term) {
      Terms longer = all[next];
      longer.push_back(term);
      all.push_back(longer);
    }
  }
  return all;
}

TEST(MessageCheckPropertyTest, JustWhatNoLeaderCanHaveSentIsRefused) {
  uint64_t cases = 0;
  uint64_t refusals = 0;
  for (const Terms& log : AllLogs(2, kOwnTerm)) {
    for (const Terms& entries : AnyTerms(2, 4)) {
      for (uint64_t rest = 0; rest < 3 * 3 * 3 * 4 * 2; ++rest) {
        const Case c{.log = log,
                     .committed = rest % 3,
                     .term = 1 + rest / 3 % 3,
                     .prev = rest / 9 % 3,
                     .prev_term = rest / 27 % 4,
                     .entries = entries,
                     .gap = rest / 108 > 0};
        if (c.committed > log.size()) continue;
        Check(c, refusals);
        if (testing::Test::HasFatalFailure()) {
          FAIL() << testing::PrintToString(log) << testing::PrintToString(entries) << ", " << rest;
        }
        ++cases;
      }
    }
  }
  EXPECT_GT(refusals, 5000u);
  EXPECT_GT(cases - refusals, 1000u);
}

}  // namespace
}  // namespace conclave::raft
