#include "client/documents/text/json_reader.h"

#include <algorithm>
#include <array>
#include <string>

#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::string_view kWordCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+-.";

std::size_t SkipSpace(std::string_view text, std::size_t at) {
  return std::min(text.find_first_not_of(" \t\n", at), text.size());
}

bool StartsAt(std::string_view text, std::size_t at, std::string_view what) {
  return text.substr(at).starts_with(what);
}

// The character that is there, for a message.
std::string CharacterAt(std::string_view text, std::size_t at) {
  const std::string_view rest = text.substr(at);
  std::string_view after = rest;
  TakeCharacter(after);
  return Quoted(rest.substr(0, rest.size() - after.size()));
}

std::size_t LineAt(std::string_view text, std::size_t at) {
  const std::string_view before = text.substr(0, at);
  return 1 + static_cast<std::size_t>(std::count(before.begin(), before.end(), '\n'));
}

// Of a text that begins at `at` and cannot be read on at `stopped`.
absl::Status FaultInText(std::string_view text, std::size_t at, std::size_t stopped) {
  if (stopped >= text.size() || text[stopped] == '\n') {
    return FaultAt(text, at, "the string has no closing quote in its line");
  }
  if (static_cast<unsigned char>(text[stopped]) < 0x20) {
    return FaultAt(text, stopped,
                   fmt::format("a string contains a control character: write it as \\u{:04x}",
                               static_cast<int>(text[stopped])));
  }
  const std::size_t escape = text.rfind('\\', stopped);
  if (escape == std::string_view::npos || escape <= at) {
    return FaultAt(text, stopped, "invalid character in a string");
  }
  // The second half of a pair is the one that is missed where the first has been read.
  const auto is_half = [&](std::size_t from) {
    return StartsAt(text, from, "\\u") && from + 3 < text.size() &&
           (text[from + 2] == 'd' || text[from + 2] == 'D') && text[from + 3] >= '8';
  };
  if (is_half(escape)) {
    return FaultAt(text, escape, "this \\u escape is half of a surrogate pair");
  }
  if (escape >= at + 7 && is_half(escape - 6)) {
    return FaultAt(text, escape - 6, "this \\u escape is half of a surrogate pair");
  }
  if (StartsAt(text, escape, "\\u")) {
    return FaultAt(text, escape, "\\u needs four hexadecimal digits after it");
  }
  if (stopped > escape + 1) {
    return FaultAt(text, escape, "this \\u escape is half of a surrogate pair");
  }
  return FaultAt(
      text, escape,
      fmt::format("a backslash before {} is not a valid escape: write \\\\ for a backslash",
                  CharacterAt(text, escape + 1)));
}

// The word of JSON that one of another language stands for.
std::string_view WordFor(std::string_view word) {
  struct Pair {
    std::string_view other;
    std::string_view json;
  };
  constexpr std::array<Pair, 8> kWords = {{{"True", "true"},
                                           {"TRUE", "true"},
                                           {"False", "false"},
                                           {"FALSE", "false"},
                                           {"None", "null"},
                                           {"Null", "null"},
                                           {"NULL", "null"},
                                           {"undefined", "null"}}};
  for (const Pair& pair : kWords) {
    if (pair.other == word) return pair.json;
  }
  return "";
}

// What is no key or value, whatever was wanted.
absl::Status FaultInToken(std::string_view text, std::size_t at, std::string_view wanted) {
  if (text[at] == '/' || text[at] == '#') {
    return FaultAt(text, at,
                   text[at] == '#' ? "JSON has no comments after #" : "JSON has no comments");
  }
  if (text[at] == '\'' || StartsAt(text, at, "\u201c") || StartsAt(text, at, "\u201d")) {
    return FaultAt(text, at, "strings need straight double quotes, as in \"a\"");
  }
  if (StartsAt(text, at, "```")) {
    return FaultAt(text, at, "unexpected Markdown code fence: keep only its content");
  }
  const std::string_view word =
      text.substr(at, std::min(text.find_first_not_of(kWordCharacters, at), text.size()) - at);
  return FaultAt(text, at,
                 fmt::format("expected {}, but found {}", wanted,
                             word.empty() ? CharacterAt(text, at) : Quoted(word)));
}

absl::Status FaultInValue(std::string_view text, std::size_t at, std::size_t stopped) {
  if (text[at] == '"') return FaultInText(text, at, std::max(at, stopped));
  const std::string_view word =
      text.substr(at, std::min(text.find_first_not_of(kWordCharacters, at), text.size()) - at);
  const std::string_view bare = word.substr(std::min(word.find_first_not_of("+-"), word.size()));
  if (bare == "NaN" || bare == "nan" || bare == "Infinity" || bare == "inf") {
    return FaultAt(text, at, fmt::format("{} is not a valid JSON number", Quoted(word)));
  }
  if (const std::string_view json = WordFor(word); !json.empty()) {
    return FaultAt(text, at, fmt::format("{} is written {} in JSON", Quoted(word), json));
  }
  if (!bare.empty() && (bare[0] == '.' || (bare[0] >= '0' && bare[0] <= '9'))) {
    return FaultAt(text, at,
                   fmt::format("{} is not a valid JSON number: write numbers like -1, 0.5 or 1e6",
                               Quoted(word)));
  }
  return FaultInToken(text, at, "a value");
}

}  // namespace

absl::Status JsonFault(std::string_view text, const JsonProgress& progress, std::size_t stopped) {
  using Last = JsonProgress::Last;
  const bool in_object = progress.within == '{';
  const char closing = in_object ? '}' : ']';
  std::size_t at = SkipSpace(text, progress.end);
  const auto ended = [&] {
    if (progress.within == '\0') return absl::InvalidArgumentError("the document is empty");
    return FaultAt(text, text.size(),
                   fmt::format("the document ends, but the {} of line {} is not closed",
                               progress.within, LineAt(text, progress.open)));
  };
  if (at == text.size()) return ended();
  if (progress.last == Last::kValue) {
    if (progress.within == '\0') {
      return FaultAt(
          text, at,
          fmt::format("expected the end of the document, but found {}", CharacterAt(text, at)));
    }
    if (text[at] != ',') {
      // A number such as 01 is read as far as it goes.
      if (at == progress.end && at > 0 &&
          kWordCharacters.find(text[at]) != std::string_view::npos &&
          kWordCharacters.find(text[at - 1]) != std::string_view::npos) {
        const std::size_t begin = text.find_last_not_of(kWordCharacters, at) + 1;
        return FaultInValue(text, begin, stopped);
      }
      return FaultInToken(text, at, fmt::format("a comma or {}", closing));
    }
    const std::size_t comma = at;
    at = SkipSpace(text, at + 1);
    if (at == text.size()) return ended();
    if (text[at] == closing) {
      return FaultAt(text, comma,
                     fmt::format("a trailing comma is not allowed before {}", closing));
    }
  }
  if (progress.last == Last::kKey) {
    if (text[at] != ':') return FaultInToken(text, at, "a colon after the key");
    at = SkipSpace(text, at + 1);
    if (at == text.size()) return ended();
  } else if (in_object) {
    if (text[at] == '"') return FaultInText(text, at, std::max(at, stopped));
    return FaultInToken(text, at, "a key in double quotes");
  }
  return FaultInValue(text, at, stopped);
}

}  // namespace conclave::config
