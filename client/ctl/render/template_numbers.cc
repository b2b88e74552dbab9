#include "client/ctl/render/template_numbers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

// Quotes belong to a word, so that "1.10" is no number.
bool IsInNumberWord(unsigned char c) {
  return absl::ascii_isalnum(c) || c == '+' || c == '-' || c == '.' || c == '_' || c == '/' ||
         c == '"' || c == '\'';
}

}  // namespace

void FindRespelledNumbers(std::string_view name, std::string_view text, std::string_view format,
                          RespelledNumbers& numbers) {
  std::set<std::string_view> seen;
  std::size_t line = 1;
  while (!text.empty()) {
    const std::string_view word(text.begin(), std::ranges::find_if_not(text, IsInNumberWord));
    if (text.starts_with('\n')) ++line;
    text.remove_prefix(std::max<std::size_t>(1, word.size()));
    const bool may_differ = word.find_first_of("+-.0123456789") == 0 &&
                            word.find_first_not_of("0123456789") != std::string_view::npos;
    if (!may_differ || !seen.insert(word).second) continue;
    const absl::StatusOr<config::Document> parsed = config::ParseDocument(
        name,
        format == config::kTomlFormat ? fmt::format("n = {}", word) : fmt::format("[{}]", word),
        format);
    if (!parsed.ok() || parsed->value.empty() || !parsed->value.front().is_number()) continue;
    const std::string written = parsed->value.front().dump();
    if (written != word) numbers.emplace(written, fmt::format("line {} of {}", line, name));
  }
}

}  // namespace conclave::ctl
