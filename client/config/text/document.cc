#include "client/config/text/document.h"

#include <charconv>

#include "absl/status/status.h"
#include "client/config/text/encoding.h"
#include "client/config/text/fault.h"
#include "client/config/text/format.h"
#include "client/config/text/json_reader.h"
#include "client/config/text/yaml_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

// A token of a JSON pointer as the key that it stands for (RFC 6901).
std::string KeyOfToken(std::string_view token) {
  std::string key;
  for (std::size_t at = 0; at < token.size(); ++at) {
    const bool escape = token[at] == '~' && at + 1 < token.size();
    key += escape ? (token[++at] == '1' ? '/' : '~') : token[at];
  }
  return key;
}

}  // namespace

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
  std::size_t part = 0;
  while (pointer.starts_with('/')) {
    pointer.remove_prefix(1);
    const std::string_view token = pointer.substr(0, pointer.find('/'));
    const std::size_t next = Find(part, token);
    if (next == 0) return {part, false};
    part = next;
    pointer.remove_prefix(token.size());
  }
  return {part, true};
}

bool Lines::contains(std::string_view pointer) const {
  return !parts_.empty() && Follow(pointer).second;
}

std::size_t Lines::LineOf(std::string_view pointer) const {
  return parts_.empty() ? 1 : parts_[Follow(pointer).first].line;
}

bool IsYaml(std::string_view name) {
  std::string document(name.substr(0, name.find('@')));
  for (char& c : document) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 'a' - 'A') : c;
  return document.ends_with(".yaml") || document.ends_with(".yml");
}

absl::StatusOr<Document> ParseDocument(std::string_view name, std::string_view text,
                                       std::string_view format) {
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
  const std::string lines = WithLineFeeds(text);
  if (format.empty() ? IsYaml(name) : format == kYamlFormat) return ReadYaml(lines);
  absl::StatusOr<Document> document = ReadJson(lines);
  const std::size_t first = lines.find_first_not_of(" \t\n");
  if (document.ok() || first == std::string::npos || lines[first] == '{' || lines[first] == '[') {
    return document;
  }
  const absl::StatusOr<Document> yaml = ReadYaml(lines);
  if (!yaml.ok() || !yaml->value.is_object()) return document;
  return absl::InvalidArgumentError(
      "the document is YAML, which wants a name that ends in .yaml; others are read as JSON");
}

}  // namespace conclave::config
