// The kit finds flaws that need a grown state, an earlier snapshot, a held view, a query or a
// callback, and passes the correct state machines that resemble them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include "conclave/raft_testing.h"

namespace conclave::raft {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

enum class Kind {
  kCorrect,
  kCorrectWithoutView,
  kCorrectRejectsEarlierState,
  kCorrectNeedsRisingIndexes,
  kOrderOfIdsLost,
  kEmptySnapshotIgnored,
  kEmptySectionIgnored,
  kSharedRowChanged,
  kSharedRowChangedInLargeState,
  kQueryInserts,
  kQueryReordersIds,
  kCacheOutlivesRestore,
  kApplyReadsLeadership,
  kCallbackChangesRows,
  kOtherRelease,
};

constexpr size_t kIdsMax = 1000;

// A command is "VERB KEY ID". "set" replaces a row, "bump" increments it, and "get" returns it.
// The last IDs are remembered, so that a retry has no effect.
struct Ledger : StateMachine {
  explicit Ledger(Kind which) : kind(which) {}

  std::string Apply(uint64_t index, std::string_view command) override {
    if (Is(Kind::kCorrectNeedsRisingIndexes) && index <= std::exchange(last_index, index))
      return "old";
    const size_t space = command.find(' ');
    const char key = command[space + 1];
    if (!Remember(std::stoi(std::string(command.substr(space + 3))))) return "retry";
    if (command.starts_with("get")) return std::to_string(Get(key));
    cached_sum.reset();
    const bool in_place = Is(Kind::kSharedRowChanged) ||
                          (Is(Kind::kSharedRowChangedInLargeState) && ids.size() == kIdsMax);
    const int step = (Is(Kind::kApplyReadsLeadership) && leading) || Is(Kind::kOtherRelease);
    if (command.starts_with("set")) {
      rows[key] = std::make_shared<int>(1);
    } else if (in_place && rows.contains(key)) {
      ++*rows[key];
    } else {
      rows[key] = std::make_shared<int>(Get(key) + 1 + step);
    }
    return "";
  }

  bool Remember(int id) {
    if (!ids.try_emplace(id, true).second) return false;
    oldest_first.push_back(id);
    id_sum += id;
    if (oldest_first.size() <= kIdsMax) return true;
    ids.erase(oldest_first.front());
    id_sum -= oldest_first.front();
    oldest_first.pop_front();
    return true;
  }

  absl::Status Save(std::ostream& out) const override {
    if (ids.empty()) return absl::OkStatus();
    out << rows.size();
    for (const auto& [key, row] : rows) out << ' ' << key << ' ' << *row;
    if (Is(Kind::kOrderOfIdsLost)) {
      for (const auto& [id, known] : ids) out << ' ' << id;
    } else {
      for (const int id : oldest_first) out << ' ' << id;
    }
    return absl::OkStatus();
  }

  std::function<absl::Status(std::ostream&)> SaveInBackground() const override {
    if (Is(Kind::kCorrectWithoutView)) return nullptr;
    return [copy = *this](std::ostream& out) { return copy.Save(out); };
  }

  absl::Status Restore(std::istream& in) override {
    Ledger read(kind);
    size_t count = 0;
    if (!(in >> count) && Is(Kind::kEmptySnapshotIgnored)) return absl::OkStatus();
    char key = 0;
    for (int value = 0; count > 0 && in >> key >> value; --count)
      read.rows[key] = std::make_shared<int>(value);
    for (int id = 0; in >> id;) read.Remember(id);
    if (Is(Kind::kCorrectRejectsEarlierState) && read.ids.size() < ids.size())
      return absl::FailedPreconditionError("the snapshot is older than the state");
    if (Is(Kind::kEmptySectionIgnored) && read.rows.empty()) read.rows = rows;
    if (Is(Kind::kCacheOutlivesRestore)) read.cached_sum = cached_sum;
    read.leading = leading;
    read.last_index = last_index;
    *this = std::move(read);
    return absl::OkStatus();
  }

  // Throws for some keys.
  std::string Query(char key) {
    if (Is(Kind::kQueryInserts)) rows.try_emplace(key, std::make_shared<int>(0));
    if (Is(Kind::kQueryReordersIds) && !ids.empty())
      std::swap(oldest_first.front(), oldest_first.back());
    if (!cached_sum) {
      cached_sum = 0;
      for (const auto& [name, row] : rows) *cached_sum += *row;
    }
    return std::to_string(*rows.at(key)) + " of " + std::to_string(*cached_sum);
  }

  int Get(char key) const { return rows.contains(key) ? *rows.at(key) : 0; }
  bool Is(Kind which) const { return kind == which; }

  Kind kind;
  std::map<char, std::shared_ptr<int>> rows;
  std::map<int, bool> ids;
  std::deque<int> oldest_first;
  int64_t id_sum = 0;
  // These belong to one member.
  std::optional<int> cached_sum;
  bool leading = false;
  uint64_t last_index = 0;
};

Simulation<Ledger> LedgerSimulation(Kind kind) {
  Simulation<Ledger> simulation{.seeds = 1, .long_history = 3000};
  simulation.command = [](std::mt19937_64& random) {
    const char* const verbs[] = {"set ", "bump ", "get "};
    std::string command = verbs[random() % 3];
    command += static_cast<char>('a' + random() % 8);
    return command + " " + std::to_string(random() % 100'000);
  };
  simulation.digest = [](const Ledger& ledger) {
    std::string digest = std::to_string(ledger.id_sum);
    for (const auto& [key, row] : ledger.rows) digest += key + std::to_string(*row);
    return digest;
  };
  simulation.create = [kind] { return std::make_unique<Ledger>(kind); };
  simulation.query = [](Ledger& ledger, std::mt19937_64& random) {
    return ledger.Query(static_cast<char>('a' + random() % 10));
  };
  simulation.on_leader_change = [](Ledger& ledger, uint64_t, uint64_t) { ledger.leading = false; };
  simulation.on_leader_ready = [](Ledger& ledger, uint64_t) {
    ledger.leading = true;
    if (ledger.Is(Kind::kCallbackChangesRows)) ledger.rows.clear();
  };
  return simulation;
}

std::string Report(Kind kind, uint64_t seed = 1) {
  Simulation<Ledger> simulation = LedgerSimulation(kind);
  simulation.first_seed = seed;
  return Simulate(simulation).ToString();
}

auto Blames(const std::string& cause, const std::string& verb) {
  return AllOf(HasSubstr(cause), ContainsRegex("at command [0-9]+: \"" + verb),
               Not(HasSubstr("Last events")));
}

TEST(LongHistoryTest, PassesACacheALeaderFlagAndAQueryThatThrows) {
  EXPECT_EQ(Report(Kind::kCorrect), "OK");
  EXPECT_EQ(Report(Kind::kCorrectWithoutView), "OK");
}

TEST(LongHistoryTest, PassesMachinesThatRelyOnTheLogMovingForward) {
  EXPECT_EQ(Report(Kind::kCorrectRejectsEarlierState), "OK");
  EXPECT_EQ(Report(Kind::kCorrectNeedsRisingIndexes), "OK");
}

TEST(LongHistoryTest, PassesARestoreThatOnlyAddsToAStateThatOnlyGrows) {
  struct Names : StateMachine {
    std::string Apply(uint64_t, std::string_view name) override {
      return all.emplace(name).second ? "new" : "known";
    }
    absl::Status Save(std::ostream& out) const override {
      for (const std::string& name : all) out << name << ' ';
      return absl::OkStatus();
    }
    absl::Status Restore(std::istream& in) override {
      for (std::string name; in >> name;) all.insert(name);
      return absl::OkStatus();
    }
    std::set<std::string> all;
  };
  const Simulation<Names> simulation{
      .command = [](std::mt19937_64& random) { return std::to_string(random() % 1000); },
      .digest = [](const Names& names) { return std::to_string(names.all.size()); },
      .seeds = 1,
      .long_history = 3000};
  EXPECT_EQ(Simulate(simulation), absl::OkStatus());
}

TEST(LongHistoryTest, FindsAnOrderThatMattersOnlyInAGrownState) {
  EXPECT_THAT(Report(Kind::kOrderOfIdsLost), Blames("a restored state behaves", ""));
}

TEST(LongHistoryTest, FindsARestoreThatIgnoresWhatIsEmpty) {
  EXPECT_THAT(Report(Kind::kEmptySnapshotIgnored),
              AllOf(HasSubstr("Restore keeps"), HasSubstr("in the initial state")));
  EXPECT_THAT(Report(Kind::kEmptySectionIgnored), HasSubstr("Restore keeps"));
}

TEST(LongHistoryTest, BlamesTheCommandThatChangesASharedRow) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    EXPECT_THAT(Report(Kind::kSharedRowChanged, seed), Blames("shares with the view", "bump"));
  }
  EXPECT_THAT(Report(Kind::kSharedRowChangedInLargeState), Blames("shares with the view", "bump"));
}

TEST(LongHistoryTest, FindsAQueryThatChangesTheState) {
  EXPECT_THAT(Report(Kind::kQueryInserts), HasSubstr("a query changes the state"));
  EXPECT_THAT(Report(Kind::kQueryReordersIds), Blames("a query changes the state", ""));
}

TEST(LongHistoryTest, FindsACacheThatRestoreKeeps) {
  EXPECT_THAT(Report(Kind::kCacheOutlivesRestore), HasSubstr("expected answers"));
}

TEST(LongHistoryTest, FindsAStateThatDependsOnLeadership) {
  EXPECT_THAT(Report(Kind::kApplyReadsLeadership), Blames("a leadership callback", "bump"));
  EXPECT_THAT(Report(Kind::kCallbackChangesRows), HasSubstr("a leadership callback"));
}

TEST(LongHistoryTest, RejectsAQueryThatAlwaysThrows) {
  Simulation<Ledger> simulation = LedgerSimulation(Kind::kCorrect);
  simulation.query = [](Ledger& ledger, std::mt19937_64&) { return ledger.Query('z'); };
  EXPECT_THAT(Simulate(simulation).ToString(),
              HasSubstr("INVALID_ARGUMENT: `query` threw an exception in every call"));
}

enum class Io {
  kCorrectReturnsError,
  kCorrectThrows,
  kCorrectAsksForSizeFirst,
  kFailedSaveLosesState,
  kFailedViewStaysBusy,
  kRestoreReadsOneBuffer,
};

// Adds up its commands. Ledger is the correct machine that ignores a failed stream.
struct Sum : StateMachine {
  Sum(Io which, int* counter) : io(which), earlier_restores(counter) {}

  std::string Apply(uint64_t, std::string_view command) override {
    return std::to_string(total += std::stoull(std::string(command)));
  }

  absl::Status Save(std::ostream& out) const override {
    if (io == Io::kCorrectThrows) out.exceptions(std::ios::badbit);
    if (out << total) return absl::OkStatus();
    if (io == Io::kFailedSaveLosesState) total = 0;
    return absl::DataLossError("cannot write");
  }

  std::function<absl::Status(std::ostream&)> SaveInBackground() const override {
    if (io != Io::kFailedViewStaysBusy) return nullptr;
    return [value = total, busy = busy](std::ostream& out) {
      if (std::exchange(*busy, true)) return absl::AbortedError("a save is in progress");
      if (out << value) *busy = false;
      return absl::OkStatus();
    };
  }

  absl::Status Restore(std::istream& in) override {
    const uint64_t before = total;
    if (io == Io::kRestoreReadsOneBuffer || io == Io::kCorrectAsksForSizeFirst) {
      // Before the first read, readsome returns the whole snapshot.
      if (io == Io::kRestoreReadsOneBuffer) in.peek();
      std::string text(100, '\0');
      text.resize(in.readsome(text.data(), std::ssize(text)));
      std::istringstream(text) >> total;
    } else {
      in.get();
      in.unget() >> total;
    }
    *earlier_restores += total < before;
    return absl::OkStatus();
  }

  Io io;
  int* earlier_restores;
  mutable uint64_t total = 0;
  std::shared_ptr<bool> busy = std::make_shared<bool>(false);
};

class LongHistoryStreamTest : public ::testing::Test {
 protected:
  std::string Report(Io io, uint64_t long_history = 3000) {
    const Simulation<Sum> simulation{
        .command = [](std::mt19937_64& random) { return std::to_string(random() % 1000); },
        .digest = [](const Sum& sum) { return std::to_string(sum.total); },
        .create = [this, io] { return std::make_unique<Sum>(io, &earlier_restores_); },
        .seeds = 1,
        .long_history = long_history};
    return Simulate(simulation).ToString();
  }

  int earlier_restores_ = 0;
};

TEST_F(LongHistoryStreamTest, PassesASaveThatReturnsAnErrorOrThrowsWhenItsStreamFails) {
  EXPECT_EQ(Report(Io::kCorrectReturnsError), "OK");
  EXPECT_EQ(Report(Io::kCorrectThrows), "OK");
}

TEST_F(LongHistoryStreamTest, FindsAFailedSaveThatChangesTheStateOrBreaksTheNextSave) {
  EXPECT_THAT(Report(Io::kFailedSaveLosesState),
              AllOf(HasSubstr("a save whose stream fails"), HasSubstr("actual digest: \"0\"")));
  EXPECT_THAT(Report(Io::kFailedViewStaysBusy),
              AllOf(HasSubstr("a save whose stream fails"), HasSubstr("a save is in progress")));
}

TEST_F(LongHistoryStreamTest, FindsARestoreThatReadsOnlyOneBuffer) {
  EXPECT_THAT(Report(Io::kRestoreReadsOneBuffer), HasSubstr("depends on the stream's buffer"));
  EXPECT_EQ(Report(Io::kCorrectAsksForSizeFirst), "OK");
}

TEST_F(LongHistoryStreamTest, RestoresNoEarlierSnapshotIfTheLongHistoryIsOff) {
  EXPECT_EQ(Report(Io::kCorrectReturnsError, /*long_history=*/0), "OK");
  EXPECT_EQ(earlier_restores_, 0);
  EXPECT_EQ(Report(Io::kCorrectReturnsError), "OK");
  EXPECT_GT(earlier_restores_, 0);
}

TEST(LongHistoryTest, RepeatsAFailure) {
  EXPECT_EQ(Report(Kind::kOrderOfIdsLost, 7), Report(Kind::kOrderOfIdsLost, 7));
}

TEST(LongHistoryTest, FindsAReleaseThatReadsACommandDifferently) {
  Simulation<Ledger> simulation = LedgerSimulation(Kind::kCorrect);
  simulation.create = [created = 0]() mutable {
    return std::make_unique<Ledger>(++created % 2 == 0 ? Kind::kCorrect : Kind::kOtherRelease);
  };
  EXPECT_THAT(Simulate(simulation).ToString(), Blames("not deterministic", "bump"));
}

}  // namespace
}  // namespace conclave::raft
