#include "client/documents/schema/secrets.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/documents/json_text.h"
#include "client/documents/schema/secret_finder.h"
#include "client/documents/schema/secret_spans.h"
#include "client/documents/text/document.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::size_t kCopyBytesMin = 4;
// The limit on the number of secrets times the bytes in which their copies are searched.
constexpr std::size_t kCopySearchMax = 200'000'000;

// The text of a document, with the places of its secrets.
class LocatedSecrets {
 public:
  LocatedSecrets(SecretFinder& finder, std::string_view name, std::string_view text,
                 std::string_view format)
      : original_(text) {
    if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) {
      spans_.emplace();
    } else if (ParseDocument(name, text, format).ok()) {
      text_ = WithLineFeeds(text.substr(EncodingOf(text).mark_size));
      spans_ = FindSecretSpans(finder, name, text_, format);
    }
  }

  // Returns the masked text. Marks the secrets that differ from those of `earlier`, unless that is
  // null.
  std::string Masked(const LocatedSecrets* earlier) const {
    if (!spans_.has_value()) {
      const bool changed = earlier != nullptr && earlier->original_ != original_;
      return fmt::format("{} (the text cannot be parsed, so all of it is masked)\n",
                         changed ? kChangedSecretMask : kSecretMask);
    }
    if (spans_->empty()) return std::string(original_);
    std::multimap<std::uint64_t, std::string_view> known;  // in the order of the text
    if (earlier != nullptr && earlier->spans_.has_value()) {
      for (const SecretSpan& span : *earlier->spans_) known.emplace(span.id, earlier->At(span));
    }
    std::string masked;
    std::size_t copied = 0;
    for (const SecretSpan& span : *spans_) {
      bool changed = false;
      if (const auto old = known.lower_bound(span.id);
          old != known.end() && old->first == span.id) {
        changed = old->second != At(span);
        known.erase(old);
      }
      masked.append(text_, copied, span.begin - copied);
      AppendMasks(At(span), changed, masked);
      copied = span.end;
    }
    masked.append(text_, copied);
    if (original_.find("\r\n") != std::string_view::npos) {
      absl::StrReplaceAll({{"\n", "\r\n"}}, &masked);
    }
    return masked;
  }

 private:
  std::string_view At(const SecretSpan& span) const {
    return std::string_view(text_).substr(span.begin, span.end - span.begin);
  }

  // Keeps the line breaks and the indentation, so that line numbers stay right.
  static void AppendMasks(std::string_view secret, bool changed, std::string& to) {
    for (std::size_t at = 0; at < secret.size();) {
      const std::size_t begin = std::min(secret.find_first_not_of(" \t\n", at), secret.size());
      to += secret.substr(at, begin - at);
      if (begin == secret.size()) return;
      to += std::exchange(changed, false) ? kChangedSecretMask : kSecretMask;
      at = secret.find('\n', begin);
    }
  }

  std::string_view original_;
  std::string text_;                              // with LF, and without a byte-order mark
  std::optional<std::vector<SecretSpan>> spans_;  // nullopt: all of the text is masked
};

json WithMasks(const json& value, const SecretParts& secrets) {
  if (secrets.Hides(value)) return kSecretMask;
  if (!value.is_structured()) return value;
  json masked(value.type());
  for (auto part = value.begin(); part != value.end(); ++part) {
    (value.is_object() ? masked[part.key()] : masked.emplace_back()) = WithMasks(*part, secrets);
  }
  return masked;
}

// Returns the ways in which a message may spell the secrets.
std::set<std::string> SpellingsOf(const SecretParts& secrets) {
  std::set<std::string> spellings;
  for (const std::string& secret : secrets.texts()) {
    spellings.insert(Quoted(secret));
    if (secret.size() < kCopyBytesMin) continue;
    const std::string escaped = JsonText(secret);
    spellings.insert({secret, escaped.substr(1, escaped.size() - 2)});
    for (const auto line : absl::StrSplit(secret, '\n')) {
      std::string trimmed(absl::StripAsciiWhitespace(line));
      if (trimmed.size() >= kCopyBytesMin) spellings.insert(std::move(trimmed));
    }
  }
  return spellings;
}

std::string WithoutSpellings(const std::string& text, const std::set<std::string>& spellings) {
  std::vector<bool> hidden(text.size());
  for (const std::string& spelling : spellings) {
    for (std::size_t at = text.find(spelling); at != std::string::npos;
         at = text.find(spelling, at + spelling.size())) {
      std::fill_n(hidden.begin() + static_cast<std::ptrdiff_t>(at), spelling.size(), true);
    }
  }
  std::string masked;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (!hidden[at]) {
      masked += text[at];
    } else if (at == 0 || !hidden[at - 1]) {
      masked += kSecretMask;
    }
  }
  return masked;
}

// Returns the offset of the first quote that does not belong to a parser's own wording.
std::size_t FirstQuotation(std::string_view message) {
  constexpr std::array<std::string_view, 10> kWording = {
      R"(contain ": ")",     R"(as in "a")",        R"("key: value")", R"(or "null")",
      "expected ',' or ']'", "expected ',' or '}'", "expected ':'",    "expected '-'",
      "expected '='",        "expected ']'"};
  for (std::size_t at = 0; at < message.size(); ++at) {
    if (message[at] == '"' || message[at] == '\'') return at;
    const auto* const wording = std::ranges::find_if(
        kWording, [&](std::string_view each) { return message.substr(at).starts_with(each); });
    if (wording != kWording.end()) at += wording->size() - 1;
  }
  return std::string_view::npos;
}

// Returns the end of the result of Quoted that begins at `begin`.
std::size_t EndOfQuoted(std::string_view message, std::size_t begin) {
  std::size_t at = begin + 1;
  while (at < message.size() && message[at] != '"') at += message[at] == '\\' ? 2 : 1;
  return std::min(at + 1, message.size());
}

}  // namespace

Secrets::Secrets(const Schema& schema) {
  if (schema.graph().has_secrets) schemas_.push_back(schema);
}

void Secrets::AddSchema(const std::optional<std::string>& schema) {
  if (!schema.has_value()) return;
  const bool mentions = schema->find("writeOnly") != std::string::npos;
  // Most schemas need not be compiled. An escape could spell the keyword in another way.
  if (!mentions && schema->find("\\u") == std::string::npos) return;
  const absl::StatusOr<Document> document = ParseDocument("schema", *schema);
  const absl::StatusOr<Schema> compiled =
      document.ok() ? Schema::Compile(document->value) : document.status();
  if (!compiled.ok()) {
    marks_all_ = marks_all_ || mentions;
  } else if (compiled->graph().has_secrets) {
    schemas_.push_back(*compiled);
  }
}

SecretFinder Secrets::Finder() const {
  std::vector<const SchemaGraph*> graphs;
  graphs.reserve(schemas_.size());
  for (const Schema& schema : schemas_) graphs.push_back(&schema.graph());
  return {std::move(graphs), marks_all_};
}

bool Secrets::FoundIn(const json& value) const {
  SecretFinder finder = Finder();
  SecretParts parts;
  parts.Add(finder, value);
  return parts.found();
}

bool Secrets::Covers(std::string_view pointer) const {
  SecretFinder finder = Finder();
  SecretPlace place = finder.Root();
  while (pointer.starts_with('/') && !place.secret && place.matters()) {
    const std::string_view token = pointer.substr(1, pointer.find('/', 1) - 1);
    pointer.remove_prefix(1 + token.size());
    // A pointer does not tell an index from a key.
    SecretPlace member = finder.Member(place, KeyOfToken(token));
    std::size_t index = 0;
    const auto number = std::from_chars(token.data(), token.data() + token.size(), index);
    if (token == "-" || number.ec == std::errc()) {
      const SecretPlace item = finder.Item(place, index);
      member.secret = member.secret || item.secret;
      member.nodes.insert(member.nodes.end(), item.nodes.begin(), item.nodes.end());
    }
    place = std::move(member);
  }
  return place.secret;
}

json Secrets::MaskValue(const json& value, const std::vector<json>& sources) const {
  SecretFinder finder = Finder();
  SecretParts parts;
  parts.Add(finder, value);
  for (const json& source : sources) parts.Add(finder, source);
  return WithMasks(value, parts);
}

std::string Secrets::MaskText(std::string_view name, std::string_view text,
                              std::string_view format) const {
  if (empty()) return std::string(text);
  SecretFinder finder = Finder();
  return LocatedSecrets(finder, name, text, format).Masked(nullptr);
}

void Secrets::MaskChange(std::map<std::string, std::string>& before, std::string_view before_format,
                         std::map<std::string, std::string>& after,
                         std::string_view after_format) const {
  if (empty()) return;
  SecretFinder finder = Finder();
  for (auto& [name, text] : after) {
    if (before.contains(name)) continue;
    text = LocatedSecrets(finder, name, text, after_format).Masked(nullptr);
  }
  for (auto& [name, text] : before) {
    const LocatedSecrets earlier(finder, name, text, before_format);
    std::string masked = earlier.Masked(nullptr);
    if (const auto later = after.find(name); later != after.end()) {
      const bool differs = later->second != text;
      later->second = LocatedSecrets(finder, name, later->second, after_format).Masked(&earlier);
      if (differs && later->second == masked) {
        later->second += "(the line endings or the byte-order mark have changed)\n";
      }
    }
    text = std::move(masked);
  }
}

std::string Secrets::MaskCopies(std::string text, const json& value) const {
  MaskCopies(std::vector{&text}, value);
  return text;
}

void Secrets::MaskCopies(const std::vector<std::string*>& texts, const json& value) const {
  if (empty() || texts.empty()) return;
  SecretFinder finder = Finder();
  SecretParts parts;
  parts.Add(finder, value);
  const std::set<std::string> spellings = SpellingsOf(parts);
  std::size_t work = 0;
  for (std::string* text : texts) {
    work += spellings.size() * text->size();
    *text = work > kCopySearchMax ? std::string(kSecretMask) : WithoutSpellings(*text, spellings);
  }
}

std::string Secrets::MaskSyntaxError(std::string_view message) const {
  if (empty()) return std::string(message);
  std::size_t begin = FirstQuotation(message);
  std::size_t end = message.find_last_of("\"'") + 1;
  if (message.find("invalid TOML") != std::string_view::npos) {
    // toml++ cuts long messages, and quotes no numbers after "saw".
    constexpr std::string_view kSaw = ", saw ";
    const std::size_t saw = message.find(kSaw);
    if (saw != std::string_view::npos) begin = std::min(begin, saw + kSaw.size());
    end = message.size();
  }
  if (begin == std::string_view::npos) return std::string(message);
  // The YAML reader puts a value before the reason, and escapes the quotes in it.
  const bool follows_position = message.find(": ", message.find(", column ")) == begin - 2;
  if (begin >= 2 && follows_position && message[begin] == '"') {
    return fmt::format("{}{}{}", message.substr(0, begin), kSecretMask,
                       MaskSyntaxError(message.substr(EndOfQuoted(message, begin))));
  }
  return fmt::format("{}{}{}", message.substr(0, begin), kSecretMask, message.substr(end));
}

}  // namespace conclave::config
