#include "client/documents/schema/secret_edits.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "client/documents/schema/secret_spans.h"
#include "client/documents/text/document.h"
#include "client/documents/text/encoding.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

std::string NumberedMask(std::size_t index) {
  return fmt::format("{} {}>", kSecretMaskStart, index + 1);
}

// A valid text with LF line endings and without a byte-order mark, and its secrets.
struct SpannedText {
  std::string text = {};
  std::vector<SecretSpan> spans = {};

  std::string_view At(const SecretSpan& span) const {
    return std::string_view(text).substr(span.begin, span.end - span.begin);
  }
};

absl::StatusOr<SpannedText> WithSpans(const Secrets& secrets, const SecretText& given) {
  SpannedText result{.text = WithLineFeeds(given.text.substr(EncodingOf(given.text).mark_size))};
  if (result.text.find_first_not_of(" \t\n") == std::string::npos) return result;
  if (const auto parsed = ParseDocument(given.name, given.text, given.format); !parsed.ok()) {
    return absl::InvalidArgumentError(
        secrets.MaskSyntaxError(std::string(parsed.status().message())));
  }
  SecretFinder finder = secrets.Finder();
  auto spans = FindSecretSpans(finder, given.name, result.text, given.format);
  if (!spans.has_value()) return absl::InvalidArgumentError("cannot find the secrets in the text");
  result.spans = *std::move(spans);
  return result;
}

// Returns what each mask stands for: a line of a secret, without its indentation. Line numbers are
// then the same with and without masks.
std::vector<SecretSpan> MaskedLines(const SpannedText& original) {
  const std::string& text = original.text;
  std::vector<SecretSpan> lines;
  for (const SecretSpan& span : original.spans) {
    const std::string_view upto = std::string_view(text).substr(0, span.end);
    for (std::size_t at = upto.find_first_not_of(" \t\n", span.begin); at < span.end;) {
      const std::size_t end = std::min(upto.find('\n', at), span.end);
      lines.push_back({at, end, span.id});
      at = upto.find_first_not_of(" \t\n", end);
    }
  }
  return lines;
}

absl::Status FaultInLine(std::string_view text, std::size_t offset, std::string_view message) {
  const auto line = 1 + std::ranges::count(text.substr(0, offset), '\n');
  return absl::InvalidArgumentError(fmt::format("line {}: {}", line, message));
}

struct RestoredText {
  std::string text = {};
  std::vector<SecretSpan> lines = {};  // where the masks were, with the ids of their old places
};

absl::StatusOr<RestoredText> ReplaceMasks(const SpannedText& original, std::string_view edited) {
  const std::vector<SecretSpan> lines = MaskedLines(original);
  RestoredText restored;
  std::size_t copied = 0;
  for (std::size_t at = edited.find(kSecretMaskStart); at != std::string_view::npos;
       at = edited.find(kSecretMaskStart, copied)) {
    const std::string_view digits =
        edited.substr(std::min(at + kSecretMaskStart.size() + 1, edited.size()));
    std::size_t number = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), number);
    const std::size_t index = number - 1;
    if (index >= lines.size() || !edited.substr(at).starts_with(NumberedMask(index))) {
      return FaultInLine(edited, at, "this mask stands for no secret of the text; undo the edit");
    }
    restored.text += edited.substr(copied, at - copied);
    const std::size_t begin = restored.text.size();
    restored.text += original.At(lines[index]);
    if (restored.text.size() > kTextMax) return FaultInLine(edited, at, "the text is too long");
    restored.lines.push_back({begin, restored.text.size(), lines[index].id});
    copied = at + NumberedMask(index).size();
  }
  restored.text += edited.substr(copied);
  return restored;
}

// A secret of the result is one of the original, byte for byte, or a new one. A typed value in the
// place of a secret that is gone may be the rest of a damaged mask, so it does not count as new.
absl::Status CheckSecretsKept(const SpannedText& original, const SpannedText& result,
                              const std::vector<SecretSpan>& restored) {
  std::set<std::string_view> known;
  std::set<std::uint64_t> gone;
  for (const SecretSpan& span : original.spans) {
    known.insert(original.At(span));
    gone.insert(span.id);
  }
  for (const SecretSpan& line : restored) gone.erase(line.id);
  auto line = restored.begin();
  for (const SecretSpan& span : result.spans) {
    if (line != restored.end() && line->end <= span.begin) break;
    bool has_mask = false;
    bool covers = true;
    for (; line != restored.end() && line->begin < span.end; ++line) {
      has_mask = true;
      covers = covers && span.begin <= line->begin && line->end <= span.end;
    }
    const bool typed = !has_mask && !gone.contains(span.id) &&
                       result.At(span).find(kSecretMaskStart.substr(1)) == std::string_view::npos;
    // Without a mask, a correct guess must fail like a wrong one.
    if (typed || (has_mask && covers && known.contains(result.At(span)))) continue;
    return FaultInLine(result.text, span.begin,
                       "the edit changes a secret; undo it, or show the secrets to change one");
  }
  if (line == restored.end()) return absl::OkStatus();
  return FaultInLine(result.text, line->begin,
                     "the schema marks no secret here, so the masked value would become visible; "
                     "undo the edit, or show the secrets");
}

// Gives `text` the line endings of `model`.
std::string WithEndingsOf(std::string_view model, std::string text) {
  if (model.find("\r\n") != std::string_view::npos) absl::StrReplaceAll({{"\n", "\r\n"}}, &text);
  return text;
}

}  // namespace

std::string MaskForEditing(const Secrets& secrets, const SecretText& original) {
  const absl::StatusOr<SpannedText> spanned = WithSpans(secrets, original);
  if (!spanned.ok() || spanned->spans.empty()) {
    return secrets.MaskText(original.name, original.text, original.format);
  }
  std::string masked;
  std::size_t copied = 0;
  std::size_t index = 0;
  for (const SecretSpan& line : MaskedLines(*spanned)) {
    masked.append(spanned->text, copied, line.begin - copied);
    masked += NumberedMask(index++);
    copied = line.end;
  }
  masked.append(spanned->text, copied);
  return WithEndingsOf(original.text, std::move(masked));
}

absl::StatusOr<std::string> UnmaskEdited(const Secrets& secrets, const SecretText& original,
                                         std::string_view edited) {
  const absl::StatusOr<SpannedText> before = WithSpans(secrets, original);
  if (!before.ok()) {
    return absl::InvalidArgumentError(
        "the text before the edit is invalid, so all of it is masked; show the secrets to edit it");
  }
  const absl::StatusOr<RestoredText> restored =
      ReplaceMasks(*before, WithLineFeeds(edited.substr(EncodingOf(edited).mark_size)));
  if (!restored.ok()) return restored.status();
  const absl::StatusOr<SpannedText> after =
      WithSpans(secrets, {original.name, original.format, restored->text});
  if (!after.ok()) return after.status();
  if (absl::Status kept = CheckSecretsKept(*before, *after, restored->lines); !kept.ok()) {
    return kept;
  }
  const std::string_view mark = original.text.substr(0, EncodingOf(original.text).mark_size);
  return std::string(mark) + WithEndingsOf(original.text, after->text);
}

}  // namespace conclave::config
