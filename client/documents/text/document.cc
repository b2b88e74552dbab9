#include "client/documents/text/document.h"

#include <charconv>

#include "absl/status/status.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/key_values.h"
#include "client/documents/text/toml_reader.h"
#include "client/documents/text/yaml_reader.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::config {
namespace {

// Returns the error of a text that is not JSON, with the format that would read it.
absl::Status WithFormatHint(std::string_view text, const absl::Status& error) {
  const auto with = [&](std::string_view hint) {
    return absl::InvalidArgumentError(fmt::format("{}; {}", std::string(error.message()), hint));
  };
  const std::size_t first = text.find_first_not_of(" \t\n");
  if (first == std::string_view::npos) return error;
  if (ReadJsonWithComments(text).ok()) {
    return with("to allow comments and trailing commas, publish with --format jsonc");
  }
  if (text[first] == '{' || text[first] == '"') return error;
  if (text[first] != '[') {
    const absl::StatusOr<Document> yaml = ReadYaml(text, {});
    if (yaml.ok() && yaml->value.is_object()) {
      return absl::InvalidArgumentError(
          "the document is YAML, but is read as JSON: publish it with --format yaml, or under a "
          "name that ends in .yaml");
    }
  }
  // Lines such as a=1 mean different things in these formats, so the user has to choose.
  const bool assigns = text.find('=') != std::string_view::npos;
  if (assigns && (text[first] != '[' || text.find('"') > text.find('='))) {
    return with("if this is not JSON, publish it with --format properties, env, toml or text");
  }
  const bool has_words = text.find(' ', first) < text.find_last_not_of(" \n");
  if (text[first] == '[' || !has_words) return error;
  return with("to store a file without parsing it, publish with --format text");
}

}  // namespace

std::string KeyOfToken(std::string_view token) {
  std::string key;
  for (std::size_t at = 0; at < token.size(); ++at) {
    const bool escape = token[at] == '~' && at + 1 < token.size();
    key += escape ? (token[++at] == '1' ? '/' : '~') : token[at];
  }
  return key;
}

void Lines::Begin(std::string_view key, std::size_t line) {
  open_.push_back(static_cast<std::uint32_t>(parts_.size()));
  parts_.push_back({.line = static_cast<std::uint32_t>(line),
                    .end = 0,
                    .key = static_cast<std::uint32_t>(keys_.size()),
                    .key_size = static_cast<std::uint32_t>(key.size())});
  keys_ += key;
}

void Lines::End() {
  parts_[open_.back()].end = static_cast<std::uint32_t>(parts_.size());
  open_.pop_back();
}

void Lines::Append(const Lines& later) {
  const auto parts = static_cast<std::uint32_t>(parts_.size());
  for (Part part : later.parts_) {
    part.end += parts;
    part.key += static_cast<std::uint32_t>(keys_.size());
    parts_.push_back(part);
  }
  keys_ += later.keys_;
}

std::size_t Lines::Find(std::size_t parent, std::string_view token) const {
  const std::string key = KeyOfToken(token);
  std::size_t index = parts_.size();
  std::from_chars(token.data(), token.data() + token.size(), index);
  std::size_t passed = 0;
  for (std::size_t at = parent + 1; at < parts_[parent].end; at = parts_[at].end, ++passed) {
    const Part& part = parts_[at];
    // Only items have no key, but for one that is empty; then the index does not matter.
    const bool found = part.key_size > 0 || key.empty()
                           ? std::string_view(keys_).substr(part.key, part.key_size) == key
                           : passed == index;
    if (found) return at;
  }
  return 0;
}

std::pair<std::size_t, bool> Lines::Follow(std::string_view pointer) const {
  std::size_t best = 0;
  std::size_t least_rest = pointer.size() + 1;
  for (std::size_t root = 0; root < parts_.size(); root = parts_[root].end) {
    std::size_t part = root;
    std::string_view rest = pointer;
    while (rest.starts_with('/')) {
      const std::string_view token = rest.substr(1, rest.find('/', 1) - 1);
      const std::size_t next = Find(part, token);
      if (next == 0) break;
      part = next;
      rest.remove_prefix(1 + token.size());
    }
    if (rest.size() > least_rest) continue;
    best = part;
    least_rest = rest.size();
  }
  return {best, least_rest == 0 || !pointer.starts_with('/')};
}

bool Lines::contains(std::string_view pointer) const {
  return !parts_.empty() && Follow(pointer).second;
}

std::size_t Lines::LineOf(std::string_view pointer) const {
  return parts_.empty() ? 1 : parts_[Follow(pointer).first].line;
}

std::vector<std::pair<std::string_view, std::size_t>> Lines::Within(std::size_t part) const {
  std::vector<std::pair<std::string_view, std::size_t>> within;
  const std::size_t end = part == kWholeText ? parts_.size() : parts_[part].end;
  for (std::size_t at = part == kWholeText ? 0 : part + 1; at < end; at = parts_[at].end) {
    within.emplace_back(std::string_view(keys_).substr(parts_[at].key, parts_[at].key_size), at);
  }
  return within;
}

bool IsYaml(std::string_view name) {
  std::string document(name.substr(0, name.find('@')));
  for (char& c : document) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 'a' - 'A') : c;
  return document.ends_with(".yaml") || document.ends_with(".yml");
}

absl::StatusOr<Document> ParseDocument(std::string_view name, std::string_view text,
                                       std::string_view format,
                                       const std::vector<std::string>& profiles) {
  if (const absl::Status status = CheckFormat(format); !status.ok() && !format.empty()) {
    return absl::InvalidArgumentError(fmt::format(
        "the recorded format {} is unknown to this release: upgrade, or publish with one of {}",
        Quoted(format), fmt::join(kFormats, ", ")));
  }
  if (text.size() > kTextMax) {
    return absl::InvalidArgumentError(
        fmt::format("the document has {} bytes; at most {} are read", text.size(), kTextMax));
  }
  const Encoding encoding = EncodingOf(text);
  if (encoding.name != kUtf8) {
    return absl::InvalidArgumentError(
        fmt::format("the document is {}, not UTF-8: save it as UTF-8", encoding.name));
  }
  text.remove_prefix(encoding.mark_size);
  if (const absl::Status status = CheckUtf8(text); !status.ok()) return status;
  if (format == kTextFormat) {
    Document document{.value = text};
    document.lines.Begin("", 1);
    document.lines.End();
    return document;
  }
  const std::string lines = WithLineFeeds(text);
  if (format.empty() && IsYaml(name)) return ReadUnrecordedYaml(lines);
  if (format == kYamlFormat) return ReadYaml(lines, profiles);
  if (format == kTomlFormat) return ReadToml(lines);
  if (format == kJsoncFormat) return ReadJsonWithComments(lines);
  if (format == kPropertiesFormat) return ReadProperties(lines, profiles);
  if (format == kEnvFormat) return ReadEnv(lines);
  absl::StatusOr<Document> document = ReadJson(lines);
  if (!document.ok()) return WithFormatHint(lines, document.status());
  return document;
}

}  // namespace conclave::config
