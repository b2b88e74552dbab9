#include "base/seeded_bug.h"

#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <iterator>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <string_view>

#include "base/seeded_bug_table.h"
#include "base/source_path.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace conclave {
namespace {

using testing::HasSubstr;
using testing::MatchesRegex;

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
    EXPECT_GT(entry.number, last_number) << entry.name;
    last_number = entry.number;
    EXPECT_TRUE(names.insert(entry.name).second) << entry.name;
  }
  EXPECT_GE(last_number, 34);
}

// Two bugs with one hash would be switched on together.
TEST(SeededBugTest, NoTwoNamesHaveTheSameHash) {
  std::map<SeededBug, std::string_view> names = {{SeededBug::kNone, "none"}};
  for (const SeededBugEntry& entry : SeededBugs()) {
    const auto [first, added] = names.emplace(entry.bug, entry.name);
    EXPECT_TRUE(added) << entry.name << " has the hash of " << first->second << "; rename it";
  }
}

TEST(SeededBugTest, EveryBugSaysWhatItIsAndWhatShouldFindIt) {
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_THAT(entry.name, MatchesRegex("[a-z]+(-[a-z]+)+"));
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
    std::ifstream file(SourcePath(path));
    ASSERT_TRUE(path.ends_with("_test.cc")) << entry.name << " names " << path;
    ASSERT_TRUE(file.is_open()) << entry.name << " names the missing file " << path;
    const std::string source{std::istreambuf_iterator<char>(file), {}};
    EXPECT_THAT(source, HasSubstr("SeededBug::" + EnumeratorOf(entry.name))) << path;
  }
}

TEST(SeededBugTest, ZooKeeperMutantsNameAnAnomalyOfTheirChecker) {
  constexpr std::string_view kChecker = "zookeeper: ";
  std::ifstream file(SourcePath("jepsen-style-tests/checker/zookeeper/rules.h"));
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

// Returns each argument of SEEDED_BUG in these folders, with the files that use it.
std::multimap<std::string, std::string> BugsUsedIn(std::initializer_list<const char*> folders) {
  constexpr std::string_view kUse = "SEEDED_BUG(";
  std::multimap<std::string, std::string> used;
  for (const char* folder : folders) {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(SourcePath(folder))) {
      const std::string name = entry.path().filename().string();
      if (!name.ends_with(".cc") || name == "seeded_bug_test.cc") continue;  // .ci/tidy checks .h
      std::ostringstream text;
      text << std::ifstream(entry.path()).rdbuf();
      const std::string source = text.str();
      for (size_t at = source.find(kUse); at != std::string::npos; at = source.find(kUse, at)) {
        at = source.find_first_not_of(" \n", at + kUse.size());
        used.emplace(source.substr(at, source.find(')', at) - at), entry.path().string());
      }
    }
  }
  return used;
}

// One that no code asks for would be looked for in vain.
TEST(SeededBugTest, SomeCodeAsksForEachBug) {
  auto used =
      BugsUsedIn({"base", "raft", "kvstore", "server", "client", "jepsen-style-tests/workload"});
  std::erase_if(used, [](const auto& use) { return use.second.ends_with("_test.cc"); });
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_TRUE(used.contains(EnumeratorOf(entry.name))) << entry.name;
  }
}

// The compiler accepts any name, and a bug that the table lacks could never be switched on.
TEST(SeededBugTest, TheTableListsEveryNameThatTheCodeUses) {
  auto used = BugsUsedIn({"base", "raft", "kvstore", "server", "client", "jepsen-style-tests"});
  for (const SeededBugEntry& entry : SeededBugs()) used.erase(EnumeratorOf(entry.name));
  EXPECT_THAT(used, testing::IsEmpty()) << "base/seeded_bug_table.h lacks these names";
}

TEST(SeededBugTest, IsFoundByNameAndByNumber) {
  EXPECT_EQ(FindSeededBug("vote-before-sync"), SeededBug::kVoteBeforeSync);
  EXPECT_EQ(FindSeededBug("1"), SeededBug::kVoteBeforeSync);
  EXPECT_EQ(FindSeededBug("ack-before-sync"), SeededBug::kAckBeforeSync);
  for (const SeededBugEntry& entry : SeededBugs()) {
    EXPECT_EQ(FindSeededBug(entry.name), entry.bug) << entry.name;
    EXPECT_EQ(FindSeededBug(std::to_string(entry.number)), entry.bug) << entry.name;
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

}  // namespace
}  // namespace conclave
