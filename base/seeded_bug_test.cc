#include "base/seeded_bug.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>
#include <string_view>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace conclave {
namespace {

using testing::HasSubstr;
using testing::MatchesRegex;

#if !CONCLAVE_SIMULATION
static_assert(!SEEDED_BUG(kVoteBeforeSync), "no bug in production, and none at run time");
#endif

// vote-before-sync is kVoteBeforeSync.
std::string EnumeratorOf(std::string_view name) {
  std::string enumerator = "k";
  bool capital = true;
  for (const char c : name) {
    if (c != '-') enumerator += capital ? static_cast<char>(c - 'a' + 'A') : c;
    capital = c == '-';
  }
  return enumerator;
}

TEST(SeededBugTest, EveryBugHasItsOwnNumberAndName) {
  int last_number = 0;
  std::set<std::string_view> names;
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_GT(static_cast<int>(entry.bug), last_number) << entry.name;
    last_number = static_cast<int>(entry.bug);
    EXPECT_TRUE(names.insert(entry.name).second) << entry.name;
  }
  EXPECT_GE(last_number, 34);
}

TEST(SeededBugTest, EveryBugSaysWhatItIsAndWhatShouldFindIt) {
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_THAT(std::string(entry.name), MatchesRegex("[a-z]+(-[a-z]+)+"));
    EXPECT_FALSE(entry.description.empty()) << entry.name;
    EXPECT_FALSE(entry.checker.empty()) << entry.name;
  }
}

// Reports show the description alone.
TEST(SeededBugTest, NoTwoAreDescribedAlike) {
  std::set<std::string_view> descriptions;
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_TRUE(descriptions.insert(entry.description).second) << entry.name;
    EXPECT_LE(entry.description.size(), 100u) << entry.name << " takes more than a line";
    EXPECT_FALSE(entry.description.ends_with('.')) << entry.name;
  }
}

// What the simulator cannot find is found by a test that switches it on.
TEST(SeededBugTest, AUnitTestThatFindsOneIsThere) {
  constexpr std::string_view kUnitTest = "unit test: ";
  for (const SeededBugEntry& entry : SeededBugs()) {
    if (!entry.checker.starts_with(kUnitTest)) continue;
    const std::string path(entry.checker.substr(kUnitTest.size()));
    std::ifstream file(CONCLAVE_SOURCE_DIR "/" + path);
    ASSERT_TRUE(path.ends_with("_test.cc")) << entry.name << " names " << path;
    ASSERT_TRUE(file.is_open()) << entry.name << " names the missing file " << path;
    const std::string source{std::istreambuf_iterator<char>(file), {}};
    EXPECT_THAT(source, HasSubstr("SeededBug::" + EnumeratorOf(entry.name))) << path;
  }
}

TEST(SeededBugTest, ZooKeeperMutantsNameAnAnomalyOfTheirChecker) {
  constexpr std::string_view kChecker = "zookeeper: ";
  std::ifstream file(CONCLAVE_SOURCE_DIR "/jepsen-style-tests/checker/zookeeper/rules.h");
  const std::string rules{std::istreambuf_iterator<char>(file), {}};
  int checked = 0;
  for (const SeededBugEntry& entry : SeededBugs()) {
    if (!entry.checker.starts_with(kChecker)) continue;
    const std::string anomaly(entry.checker.substr(kChecker.size()));
    EXPECT_THAT(rules, HasSubstr("//   " + anomaly + " ")) << entry.name;
    ++checked;
  }
  EXPECT_GT(checked, 0);
}

// All that can have a bug switched on, one file after the other: the product, and what its clients
// do.
std::string SourceWithBugs() {
  std::string source;
  for (const char* folder :
       {"base", "raft", "kvstore", "server", "client", "jepsen-style-tests/workload"}) {
    const std::filesystem::path root = std::filesystem::path(CONCLAVE_SOURCE_DIR) / folder;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root)) {
      const std::string name = entry.path().filename().string();
      if (name.ends_with("_test.cc") || !(name.ends_with(".cc") || name.ends_with(".h"))) continue;
      std::ifstream file(entry.path());
      source.append(std::istreambuf_iterator<char>(file), {});
    }
  }
  return source;
}

// One that no code asks for would be looked for in vain.
TEST(SeededBugTest, SomeCodeAsksForEachBug) {
  const std::string source = SourceWithBugs();
  for (const SeededBugEntry& entry : SeededBugs()) {
    const std::string asked = "SEEDED_BUG(" + EnumeratorOf(entry.name) + ")";
    EXPECT_TRUE(source.find(asked) != std::string::npos) << asked;
  }
}

TEST(SeededBugTest, IsFoundByNameAndByNumber) {
  EXPECT_EQ(FindSeededBug("vote-before-sync"), SeededBug::kVoteBeforeSync);
  EXPECT_EQ(FindSeededBug("1"), SeededBug::kVoteBeforeSync);
  EXPECT_EQ(FindSeededBug("ack-before-sync"), SeededBug::kAckBeforeSync);
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_EQ(FindSeededBug(entry.name), entry.bug) << entry.name;
    EXPECT_EQ(FindSeededBug(std::to_string(static_cast<int>(entry.bug))), entry.bug) << entry.name;
  }
  for (const char* unknown : {"", "0", "01", "none", "kVoteBeforeSync", "10000"}) {
    EXPECT_EQ(FindSeededBug(unknown), std::nullopt) << unknown;
  }
}

// Scripts that switch one on know it by either, whatever it has come to stand for meanwhile.
TEST(SeededBugTest, ReleasedNumbersKeepTheirNames) {
  EXPECT_EQ(FindSeededBug("84"), FindSeededBug("full-disk-untold"));
  EXPECT_EQ(FindSeededBug("102"), FindSeededBug("quota-alarm-kept"));
  EXPECT_EQ(FindSeededBug("189"), SeededBug::kWatchOutlivesPermission);
}

#if CONCLAVE_SIMULATION
TEST(SeededBugTest, EachCanBeSwitchedOn) {
  for (const SeededBugEntry& entry : SeededBugs()) {
    SetSeededBug(entry.bug);
    EXPECT_TRUE(IsSeeded(entry.bug)) << entry.name;
  }
  SetSeededBug(SeededBug::kNone);
}

TEST(SeededBugTest, OnlyTheOneSwitchedOnIsThere) {
  EXPECT_EQ(ActiveSeededBug(), SeededBug::kNone);
  EXPECT_FALSE(SEEDED_BUG(kVoteBeforeSync));
  SetSeededBug(SeededBug::kVoteBeforeSync);
  EXPECT_TRUE(SEEDED_BUG(kVoteBeforeSync));
  EXPECT_FALSE(SEEDED_BUG(kAckBeforeSync));
  SetSeededBug(SeededBug::kNone);
  EXPECT_FALSE(SEEDED_BUG(kVoteBeforeSync));
}
#endif

}  // namespace
}  // namespace conclave
