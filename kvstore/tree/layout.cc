#include "kvstore/tree/layout.h"

#include <algorithm>

#include "base/utf8.h"
#include "fmt/format.h"

namespace conclave::kv::tree {
namespace {

constexpr std::string_view kRecordPrefix = kRecordKeys.begin;
constexpr std::string_view kReapPrefix = kReapKeys.begin.substr(0, kReapKeys.begin.size() - 1);

std::string Join(std::string_view a, std::string_view b, std::string_view c = {},
                 std::string_view d = {}) {
  std::string joined;
  joined.reserve(a.size() + b.size() + c.size() + d.size());
  joined.append(a).append(b).append(c).append(d);
  return joined;
}

// Removes one character from the front of `text`. Returns 0 for invalid UTF-8, and for a character
// above U+FFFF, which Java sees as two surrogates.
uint32_t TakeCharacter(std::string_view& text) {
  const auto first = static_cast<uint8_t>(text.front());
  const size_t size = FirstCharacterSize(text);
  if (size == 0 || size == 4) return 0;
  uint32_t character = size == 1 ? first : first & (0x7f >> size);
  for (size_t i = 1; i < size; ++i) character = character << 6 | (text[i] & 0x3f);
  text.remove_prefix(size);
  return character;
}

bool IsValidName(std::string_view name) {
  if (name.empty() || name == "." || name == "..") return false;
  while (!name.empty()) {
    const uint32_t c = TakeCharacter(name);
    if (c < 0x20 || (c >= 0x7f && c <= 0x9f) || (c >= 0xd800 && c <= 0xf8ff) || c >= 0xfff0) {
      return false;
    }
  }
  return true;
}

std::string_view WithoutRoot(std::string_view path) { return path == "/" ? "" : path; }

}  // namespace

bool OverlapsTree(const KeySpan& span) {
  return span.begin < kTreeKeys.end && !span.IsPast(std::max(span.begin, kTreeKeys.begin));
}

bool IsValidPath(std::string_view path) {
  if (!path.starts_with('/')) return false;
  for (path = WithoutRoot(path); !path.empty();) {
    const size_t end = std::min(path.find('/', 1), path.size());
    if (!IsValidName(path.substr(1, end - 1))) return false;
    path.remove_prefix(end);
  }
  return true;
}

std::string_view ParentOf(std::string_view path) {
  return path.substr(0, std::max<size_t>(path.rfind('/'), 1));
}

std::string DataKey(std::string_view path) { return Join("zk", path); }

std::string RecordKey(std::string_view path) {
  if (path == "/") return std::string(kRecordPrefix);
  const size_t slash = path.rfind('/');
  return Join(kRecordPrefix, path.substr(0, slash), "/", path.substr(slash));
}

std::string ReapKey(std::string_view path) { return Join(kReapPrefix, path); }

std::string ChildrenPrefix(std::string_view path) {
  return Join(kRecordPrefix, WithoutRoot(path), "//");
}

std::string DescendantsPrefix(std::string_view path) {
  return Join(kRecordPrefix, WithoutRoot(path), "/");
}

std::string EndOfPrefix(std::string prefix) {
  ++prefix.back();
  return prefix;
}

std::string SessionKey(int64_t session) {
  return fmt::format("{}{:016x}", kSessionKeys.begin, static_cast<uint64_t>(session));
}

std::string ChildKey::Path() const {
  return Join(prefix.substr(kRecordPrefix.size(), prefix.size() - kRecordPrefix.size() - 1), name);
}

std::optional<ChildKey> ParseChildKey(std::string_view key) {
  const size_t slash = key.rfind('/');
  if (!key.starts_with(kRecordPrefix) || slash == key.npos || key[slash - 1] != '/') {
    return std::nullopt;
  }
  return ChildKey{.prefix = key.substr(0, slash + 1), .name = key.substr(slash + 1)};
}

std::string_view PathOfReapKey(std::string_view key) { return key.substr(kReapPrefix.size()); }

}  // namespace conclave::kv::tree
