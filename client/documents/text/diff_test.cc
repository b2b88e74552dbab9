// Diffs must be right, whatever they cost: a test applies each to the text that it begins from.
#include "client/documents/text/diff.h"

#include <gtest/gtest.h>

#include <ctime>
#include <sstream>
#include <string>
#include <vector>

#include "base/random.h"

namespace conclave::config {
namespace {

// What `patch` does: lines of the text, with the diff's in their places.
std::string Patched(const std::string& text, const std::string& diff) {
  std::istringstream before(text), changes(diff);
  std::string result, line, old;
  std::size_t at = 0;
  const auto copy = [&] {
    std::getline(before, old);
    result += old + (before.eof() ? "" : "\n");
    ++at;
  };
  std::getline(changes, line);
  std::getline(changes, line);
  while (std::getline(changes, line)) {
    if (line.starts_with("@@")) {
      std::size_t first = std::stoul(line.substr(4));
      const std::string range = line.substr(4, line.find(' ', 4) - 4);
      if (range.ends_with(",0")) ++first;
      while (at + 1 < first) copy();
    } else if (line[0] == ' ') {
      copy();
      EXPECT_EQ(line.substr(1), old);
    } else if (line[0] == '-') {
      std::getline(before, old);
      ++at;
      EXPECT_EQ(line.substr(1), old);
    } else if (line[0] == '+') {
      result += line.substr(1) + '\n';
    } else if (!result.empty() && result.back() == '\n') {
      // "\ No newline at end of file", of the line before it.
      result.pop_back();
    }
  }
  while (before.peek() != EOF) copy();
  return result;
}

TEST(DiffTest, ShowsThreeLinesAroundEachChange) {
  EXPECT_EQ(DiffLines("a\n", "a\n", "x", "y"), "");
  EXPECT_EQ(DiffLines("1\n2\n3\n4\n5\n6\n7\n8\n9\n", "1\n2\n3\n4\nfive\n6\n7\n8\n9\n", "x", "y"),
            "--- x\n+++ y\n@@ -2,7 +2,7 @@\n 2\n 3\n 4\n-5\n+five\n 6\n 7\n 8\n");
  EXPECT_EQ(DiffLines("", "a\nb\n", "x", "y"), "--- x\n+++ y\n@@ -0,0 +1,2 @@\n+a\n+b\n");
  EXPECT_EQ(DiffLines("a\n", "", "x\nz", "y"), "--- x?z\n+++ y\n@@ -1 +0,0 @@\n-a\n");
  EXPECT_EQ(DiffLines("a", "a\n", "x", "y"),
            "--- x\n+++ y\n@@ -1 +1 @@\n-a\n\\ No newline at end of file\n+a\n");
  std::string before, after;
  for (int i = 1; i <= 20; ++i) {
    before += std::to_string(i) + '\n';
    after += (i == 2 || i == 19 ? "new" : std::to_string(i)) + '\n';
  }
  EXPECT_EQ(DiffLines(before, after, "x", "y"),
            "--- x\n+++ y\n@@ -1,5 +1,5 @@\n 1\n-2\n+new\n 3\n 4\n 5\n"
            "@@ -16,5 +16,5 @@\n 16\n 17\n 18\n-19\n+new\n 20\n");
}

TEST(DiffTest, PatchesMakeOneTextOfTheOther) {
  Random random(1);
  for (int i = 0; i < 3000; ++i) {
    const auto text = [&random] {
      std::string lines;
      for (std::uint64_t left = random.Below(30); left > 0; --left) {
        lines += std::string(1, static_cast<char>('a' + random.Below(6))) + '\n';
      }
      return lines;
    };
    const std::string before = text();
    std::string after = random.OneIn(2) ? text() : before;
    if (!after.empty()) after.insert(2 * random.Below(after.size() / 2), "new\n");
    const std::string diff = DiffLines(before, after, "x", "y");
    EXPECT_EQ(diff.empty() ? before : Patched(before, diff), after) << diff;
  }
}

TEST(DiffTest, LargeTextsTakeBoundedTime) {
  constexpr std::size_t kSize = 500'000;
  Random random(2);
  const auto text = [&random](std::uint64_t kinds) {
    std::string lines;
    while (lines.size() < kSize) lines += std::to_string(random.Below(kinds)) + '\n';
    return lines;
  };
  for (const std::uint64_t kinds : {1, 2, 10, 1000, 100'000, 1'000'000'000}) {
    const std::string before = text(kinds), after = text(kinds) + "x\n";
    const std::clock_t begun = std::clock();  // CPU time, which other processes do not affect
    const std::string diff = DiffLines(before, after, "x", "y");
    EXPECT_LT((std::clock() - begun) / CLOCKS_PER_SEC, 30) << kinds;
    EXPECT_EQ(Patched(before, diff), after) << kinds;
  }
}

}  // namespace
}  // namespace conclave::config
