#include "server/config/config_text.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>

#include "client/documents/text/encoding.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

struct Lookalike {
  std::string_view bytes;  // in UTF-8
  std::string_view name;
};

constexpr std::array<Lookalike, 13> kLookalikes = {{
    {"\u00a0", "a no-break space (U+00A0)"},
    {"\u2007", "a figure space (U+2007)"},
    {"\u2009", "a thin space (U+2009)"},
    {"\u202f", "a narrow no-break space (U+202F)"},
    {"\u3000", "an ideographic space (U+3000)"},
    {"\u200b", "a zero-width space (U+200B)"},
    {"\ufeff", "a zero-width no-break space (U+FEFF)"},
    {"\u2028", "a line separator (U+2028)"},
    {"\u0085", "a next-line character (U+0085)"},
    {"\u201c", "a curly quote (U+201C)"},
    {"\u201d", "a curly quote (U+201D)"},
    {"\u2018", "a curly quote (U+2018)"},
    {"\u2019", "a curly quote (U+2019)"},
}};

// The part of a line that counts: without its comment, and without what is in quotes.
std::string Bare(std::string_view line) {
  std::string bare;
  char quote = 0;
  for (size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    const bool after_space = i == 0 || line[i - 1] == ' ' || line[i - 1] == '\t';
    if (quote != 0) {
      if (c == quote) quote = 0;
    } else if (c == '#' && after_space) {
      break;
    } else if ((c == '"' || c == '\'') &&
               (after_space || line[i - 1] == '[' || line[i - 1] == ',')) {
      quote = c;
    } else {
      bare += c;
    }
  }
  return bare;
}

// "name=m1" and "name:m1", which YAML takes for a text.
bool LacksSpaceAfterColon(std::string_view bare) {
  const size_t end = bare.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-");
  return end != std::string_view::npos && end > 0 && end + 1 < bare.size() &&
         (bare[end] == '=' || (bare[end] == ':' && bare[end + 1] != ' ' && bare[end + 1] != '\t'));
}

std::string HarmIn(std::string_view line) {
  const std::string bare = Bare(line);
  const size_t text = bare.find_first_not_of(" \t");
  if (text == std::string::npos) return "";
  if (bare.substr(0, text).find('\t') != std::string::npos) {
    return "is indented with a tab: expected spaces";
  }
  if (bare.compare(text, 3, "```") == 0)
    return "is a Markdown code fence: expected only the text between the fences";
  if (bare.compare(text, 2, "//") == 0) return "begins with //: expected # before a comment";
  const std::string lookalike = FindLookalike(bare);
  return lookalike.empty()
             ? ""
             : fmt::format("has {}: expected plain ASCII; retype the character", lookalike);
}

std::string MissingIn(std::string_view line) {
  const std::string bare = Bare(line);
  const size_t text = bare.find_first_not_of(" \t");
  if (text == std::string::npos || !LacksSpaceAfterColon(std::string_view(bare).substr(text))) {
    return "";
  }
  return "has no colon with a space after it: expected a setting as in \"name: m1\"";
}

// "line 3 ...", of the first line that `judge` has something to say of.
std::string FindLine(std::string_view text, int lines_max, std::string (*judge)(std::string_view)) {
  for (int line = 1; !text.empty() && line <= lines_max; ++line) {
    const std::string_view one = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), one.size() + 1));
    if (const std::string what = judge(one); !what.empty()) {
      return fmt::format("line {} {}", line, what);
    }
  }
  return "";
}

}  // namespace

absl::StatusOr<std::string> DecodeConfigText(std::string_view bytes) {
  const absl::StatusOr<std::string> decoded = config::DecodeUnicode(bytes);
  if (!decoded.ok()) return decoded.status();
  std::string text = config::WithLineFeeds(*decoded);
  if (const size_t nul = text.find('\0'); nul != std::string::npos) {
    return absl::InvalidArgumentError(fmt::format(
        "line {} has a NUL byte: save the file as UTF-8 text",
        1 + std::count(text.begin(), text.begin() + static_cast<ptrdiff_t>(nul), '\n')));
  }
  return text;
}

std::string FindHarmfulLine(std::string_view text, int lines_max) {
  return FindLine(text, lines_max, HarmIn);
}

std::string FindLineWithoutSetting(std::string_view text) {
  return FindLine(text, std::numeric_limits<int>::max(), MissingIn);
}

std::string FindLookalike(std::string_view text) {
  const Lookalike* first = nullptr;
  size_t least = std::string_view::npos;
  for (const Lookalike& lookalike : kLookalikes) {
    if (const size_t at = text.find(lookalike.bytes); at < least) {
      least = at;
      first = &lookalike;
    }
  }
  return first == nullptr ? "" : std::string(first->name);
}

std::string FindLookalikeAround(std::string_view text) {
  for (const Lookalike& lookalike : kLookalikes) {
    if (text.starts_with(lookalike.bytes) || text.ends_with(lookalike.bytes)) {
      return std::string(lookalike.name);
    }
  }
  return "";
}

}  // namespace conclave::server
