#include "client/ctl/config/names.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/ctl/failure.h"
#include "client/ctl/tool.h"
#include "client/documents/keys.h"
#include "client/documents/schema/similar.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

constexpr std::int64_t kSuggestedKeysMax = 5000;

std::string WithoutExtension(const std::string& name) {
  const std::size_t dot = name.rfind('.');
  if (dot == std::string::npos || dot == 0) return name;
  return config::FormatOfExtension(name.substr(dot)).empty() ? name : name.substr(0, dot);
}

std::string WithoutDigits(std::string name) {
  std::erase_if(name, [](unsigned char c) { return absl::ascii_isdigit(c); });
  return name;
}

bool IsInFolder(const std::string& path, const std::string& name) {
  return path.ends_with("/" + name);
}

// Compares only the parts of the paths that differ. A shared folder would make short names, such as
// t/a and t/s, long enough to count as similar.
bool IsTypoOf(const std::string& name, const std::string& other) {
  const std::vector<std::string> parts = absl::StrSplit(name, '/');
  const std::vector<std::string> other_parts = absl::StrSplit(other, '/');
  if (parts.size() != other_parts.size()) return !config::SuggestionFor(name, {other}).empty();
  std::string differing;
  std::string other_differing;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (parts[i] == other_parts[i]) continue;
    differing += parts[i];
    other_differing += other_parts[i];
  }
  return !config::SuggestionFor(differing, {other_differing}).empty();
}

std::string AsSuggestion(const std::string& similar) {
  return similar.empty() ? "" : fmt::format("; do you mean \"{}\"?", similar);
}

}  // namespace

std::set<std::string> NamesToSuggest(const Client& client, const std::string& name) {
  const std::string stem = WithoutExtension(name);
  std::vector<Keys> ranges{Keys::Prefix(config::DocumentKey("")),
                           Keys::Prefix(config::DocumentKey(name.substr(0, name.rfind('/') + 1)))};
  for (const char* const extension : {"", ".yaml", ".yml", ".toml", ".properties", ".env"}) {
    ranges.emplace_back(config::DocumentKey(stem + extension));
  }
  std::set<std::string> names;
  for (const Keys& keys : ranges) {
    const auto listing = client.List(keys, {.limit = kSuggestedKeysMax, .keys_only = true}).Wait();
    if (absl::IsPermissionDenied(listing.status())) continue;
    if (!listing.ok()) break;
    for (const KeyValue& pair : listing->pairs) {
      std::string found = pair.key.substr(config::DocumentKey("").size());
      if (config::CheckName(found).ok()) names.insert(std::move(found));
    }
    if (!keys.end().empty() && !listing->more) break;
  }
  return names;
}

std::string SimilarName(const std::string& name, const std::set<std::string>& names) {
  const std::string stem = WithoutExtension(name);
  const std::string letters = WithoutDigits(name);
  std::string in_folder;
  std::string misspelt;
  for (const std::string& each : names) {
    if (each == name) continue;
    const std::string other = WithoutExtension(each);
    if (other == stem) return each;
    if (in_folder.empty() && (IsInFolder(other, stem) || IsInFolder(stem, other))) in_folder = each;
    if (!misspelt.empty() || WithoutDigits(each) == letters) continue;
    if (IsTypoOf(stem, other)) misspelt = each;
  }
  return in_folder.empty() ? misspelt : in_folder;
}

std::string NameSuggestion(const Client& client, const std::string& name) {
  return AsSuggestion(SimilarName(name, NamesToSuggest(client, name)));
}

void WarnOfUnusedPrefix(const Client& client, const std::string& prefix) {
  const Keys keys = Keys::Prefix(config::DocumentKey(prefix));
  const auto listing = client.List(keys, {.limit = 1, .keys_only = true}).Wait();
  if (!listing.ok() || !listing->pairs.empty()) return;
  std::set<std::string> known;
  for (const std::string& name : NamesToSuggest(client, prefix)) {
    known.insert(name);
    for (std::size_t slash = name.find('/'); slash != std::string::npos;
         slash = name.find('/', slash + 1)) {
      known.insert(name.substr(0, prefix.ends_with('/') ? slash + 1 : slash));
    }
  }
  Warn(fmt::format("no name starts with \"{}\"{}", prefix,
                   AsSuggestion(SimilarName(prefix, known))));
}

bool SaysNotStored(const std::string& message, const std::string& name) {
  return message == config::DocumentKey(name) + " is not in the store";
}

void CheckKnownName(const Client& client, const std::string& name) {
  if (!config::CheckName(name).ok()) return;
  for (const std::string& key : {config::DocumentKey(name), config::LogKey(name)}) {
    const auto listing = client.List(key, {.count_only = true}).Wait();
    if (!listing.ok() || listing->count > 0) return;
  }
  throw Failure(kError, "there is no document " + name);
}

}  // namespace conclave::ctl
