#include "client/documents/text/diff.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <unordered_map>
#include <utility>
#include <vector>

#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kContext = 3;
// Of the table that compares two stretches line by line, and of all such tables.
constexpr std::size_t kTableMax = std::size_t{1} << 22;
constexpr std::size_t kTablesMax = std::size_t{1} << 24;
constexpr int kNestingMax = 32;

// With their ends, so that a last line without one differs from one that has it.
std::vector<std::string_view> LinesOf(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::size_t size = std::min(text.find('\n'), text.size() - 1) + 1;
    lines.push_back(text.substr(0, size));
    text.remove_prefix(size);
  }
  return lines;
}

struct Range {
  std::size_t begin;
  std::size_t end;
  std::size_t size() const { return end - begin; }
};

// Finds the lines that both texts have in the same order. Lines are numbers here, equal if the
// lines are.
class Matcher {
 public:
  Matcher(const std::vector<std::uint32_t>& before, const std::vector<std::uint32_t>& after,
          std::size_t kinds)
      : before_(before), after_(after), kept_(before.size(), kNone), seen_(kinds) {
    Match({0, before.size()}, {0, after.size()}, 0);
  }

  static constexpr std::size_t kNone = static_cast<std::size_t>(-1);
  // For each line of `before` the one of `after` that it is, or kNone.
  const std::vector<std::size_t>& kept() const { return kept_; }

 private:
  using Pair = std::pair<std::size_t, std::size_t>;
  struct Seen {
    std::uint32_t before = 0;  // how often
    std::uint32_t after = 0;
    std::size_t at = 0;  // last, in `after`
  };

  void Match(Range before, Range after, int nesting) {
    while (before.size() > 0 && after.size() > 0 && before_[before.begin] == after_[after.begin]) {
      kept_[before.begin++] = after.begin++;
    }
    while (before.size() > 0 && after.size() > 0 &&
           before_[before.end - 1] == after_[after.end - 1]) {
      kept_[--before.end] = --after.end;
    }
    if (before.size() == 0 || after.size() == 0) return;
    const std::size_t cells = (before.size() + 1) * (after.size() + 1);
    if (cells <= kTableMax && cells <= kTablesMax - cells_) {
      cells_ += cells;
      MatchByTable(before, after);
      return;
    }
    if (nesting == kNestingMax) return;
    const std::vector<Pair> anchors = Anchors(before, after);
    if (anchors.empty()) return;
    for (const auto& [from, to] : anchors) {
      Match({before.begin, from}, {after.begin, to}, nesting + 1);
      kept_[from] = to;
      before.begin = from + 1;
      after.begin = to + 1;
    }
    Match(before, after, nesting + 1);
  }

  // Lines that stand once in each range: the most of them that have the same order in both.
  std::vector<Pair> Anchors(Range before, Range after) {
    for (std::size_t i = before.begin; i < before.end; ++i) seen_[before_[i]] = {};
    for (std::size_t i = after.begin; i < after.end; ++i) seen_[after_[i]] = {};
    for (std::size_t i = before.begin; i < before.end; ++i) ++seen_[before_[i]].before;
    for (std::size_t i = after.begin; i < after.end; ++i) {
      ++seen_[after_[i]].after;
      seen_[after_[i]].at = i;
    }
    std::vector<Pair> once;
    for (std::size_t i = before.begin; i < before.end; ++i) {
      const Seen& seen = seen_[before_[i]];
      if (seen.before == 1 && seen.after == 1) once.emplace_back(i, seen.at);
    }
    return LongestRising(once);
  }

  static std::vector<Pair> LongestRising(const std::vector<Pair>& pairs) {
    std::vector<std::size_t> ends;  // of the best row of each length
    std::vector<std::size_t> previous(pairs.size(), kNone);
    for (std::size_t i = 0; i < pairs.size(); ++i) {
      const auto place =
          std::lower_bound(ends.begin(), ends.end(), pairs[i].second,
                           [&](std::size_t end, std::size_t to) { return pairs[end].second < to; });
      if (place != ends.begin()) previous[i] = *std::prev(place);
      if (place == ends.end()) {
        ends.push_back(i);
      } else {
        *place = i;
      }
    }
    std::vector<Pair> rising;
    for (std::size_t i = ends.empty() ? kNone : ends.back(); i != kNone; i = previous[i]) {
      rising.push_back(pairs[i]);
    }
    std::reverse(rising.begin(), rising.end());
    return rising;
  }

  // The longest common subsequence.
  void MatchByTable(Range before, Range after) {
    const std::size_t width = after.size() + 1;
    std::vector<std::uint32_t> longest((before.size() + 1) * width);
    for (std::size_t i = before.size(); i-- > 0;) {
      for (std::size_t j = after.size(); j-- > 0;) {
        const bool same = before_[before.begin + i] == after_[after.begin + j];
        longest[i * width + j] =
            same ? longest[(i + 1) * width + j + 1] + 1
                 : std::max(longest[(i + 1) * width + j], longest[i * width + j + 1]);
      }
    }
    for (std::size_t i = 0, j = 0; i < before.size() && j < after.size();) {
      if (before_[before.begin + i] == after_[after.begin + j]) {
        kept_[before.begin + i++] = after.begin + j++;
      } else if (longest[(i + 1) * width + j] >= longest[i * width + j + 1]) {
        ++i;
      } else {
        ++j;
      }
    }
  }

  const std::vector<std::uint32_t>& before_;
  const std::vector<std::uint32_t>& after_;
  std::vector<std::size_t> kept_;
  std::vector<Seen> seen_;
  std::size_t cells_ = 0;
};

struct Change {
  Range before;
  Range after;
};

std::vector<Change> ChangesBetween(const std::vector<std::string_view>& before,
                                   const std::vector<std::string_view>& after) {
  std::unordered_map<std::string_view, std::uint32_t> kinds;
  const auto numbers = [&kinds](const std::vector<std::string_view>& lines) {
    std::vector<std::uint32_t> result;
    result.reserve(lines.size());
    for (const std::string_view line : lines) {
      result.push_back(kinds.emplace(line, static_cast<std::uint32_t>(kinds.size())).first->second);
    }
    return result;
  };
  const std::vector<std::uint32_t> from = numbers(before);
  const std::vector<std::uint32_t> to = numbers(after);
  const Matcher matcher(from, to, kinds.size());
  std::vector<Change> changes;
  Range left = {0, 0};
  Range right = {0, 0};
  for (; left.end <= before.size(); ++left.end) {
    const bool last = left.end == before.size();
    const std::size_t kept = last ? after.size() : matcher.kept()[left.end];
    if (kept == Matcher::kNone) continue;
    right.end = kept;
    if (left.size() > 0 || right.size() > 0) changes.push_back({left, right});
    left.begin = left.end + 1;
    right.begin = right.end + 1;
  }
  return changes;
}

void AppendLines(std::string& diff, char mark, const std::vector<std::string_view>& lines,
                 Range range) {
  for (std::size_t i = range.begin; i < range.end; ++i) {
    diff += mark;
    diff += lines[i];
    if (!lines[i].ends_with('\n')) diff += "\n\\ No newline at end of file\n";
  }
}

// "12,3": the first line, from 1, and how many; of no lines the one before them.
std::string PlaceOf(Range range) {
  if (range.size() == 1) return fmt::format("{}", range.begin + 1);
  return fmt::format("{},{}", range.begin + (range.size() > 0 ? 1 : 0), range.size());
}

// A name must not end the line that it stands in.
std::string OneLine(std::string_view name) {
  std::string line(name);
  std::replace_if(
      line.begin(), line.end(), [](char c) { return static_cast<unsigned char>(c) < 0x20; }, '?');
  return line;
}

}  // namespace

std::string DiffLines(std::string_view before, std::string_view after, std::string_view before_name,
                      std::string_view after_name) {
  if (before == after) return "";
  const std::vector<std::string_view> left = LinesOf(before);
  const std::vector<std::string_view> right = LinesOf(after);
  const std::vector<Change> changes = ChangesBetween(left, right);
  std::string diff = fmt::format("--- {}\n+++ {}\n", OneLine(before_name), OneLine(after_name));
  for (std::size_t first = 0, next = 0; first < changes.size(); first = next) {
    // Changes whose context would meet are shown together.
    for (next = first + 1; next < changes.size(); ++next) {
      if (changes[next].before.begin - changes[next - 1].before.end > 2 * kContext) break;
    }
    const Change& last = changes[next - 1];
    const std::size_t lead = std::min(kContext, changes[first].before.begin);
    const std::size_t trail = std::min(kContext, left.size() - last.before.end);
    const Range from = {changes[first].before.begin - lead, last.before.end + trail};
    const Range to = {changes[first].after.begin - lead, last.after.end + trail};
    diff += fmt::format("@@ -{} +{} @@\n", PlaceOf(from), PlaceOf(to));
    std::size_t shown = from.begin;
    for (std::size_t i = first; i < next; ++i) {
      AppendLines(diff, ' ', left, {shown, changes[i].before.begin});
      AppendLines(diff, '-', left, changes[i].before);
      AppendLines(diff, '+', right, changes[i].after);
      shown = changes[i].before.end;
    }
    AppendLines(diff, ' ', left, {shown, from.end});
  }
  return diff;
}

}  // namespace conclave::config
