#include "client/documents/flags/sem_ver.h"

#include <algorithm>
#include <cstddef>

namespace conclave::flags {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr std::string_view kOperators[] = {"=", "!=", "<", "<=", ">", ">=", "^", "~"};

bool IsDigits(std::string_view text) {
  return !text.empty() && text.find_first_not_of(kDigits) == std::string_view::npos;
}

bool IsWholeNumber(std::string_view text) {
  return IsDigits(text) && (text.size() == 1 || text.front() != '0');
}

// Removes what comes before the separator, and the separator itself.
std::string_view Split(std::string_view* text, char separator) {
  const size_t end = std::min(text->find(separator), text->size());
  const std::string_view first = text->substr(0, end);
  text->remove_prefix(std::min(end + 1, text->size()));
  return first;
}

// Identifiers between dots. Of those in a pre-release, numbers have no leading zeros.
bool AreIdentifiers(std::string_view text, bool is_pre_release) {
  if (text.ends_with('.')) return false;
  do {
    const std::string_view one = Split(&text, '.');
    const bool is_word = std::ranges::all_of(one, [](char c) {
      return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-';
    });
    if (one.empty() || !is_word) return false;
    if (is_pre_release && IsDigits(one) && !IsWholeNumber(one)) return false;
  } while (!text.empty());
  return true;
}

std::strong_ordering CompareDigits(std::string_view a, std::string_view b) {
  return a.size() != b.size() ? a.size() <=> b.size() : a <=> b;
}

std::strong_ordering CompareIdentifiers(std::string_view a, std::string_view b) {
  if (IsDigits(a) != IsDigits(b)) return IsDigits(b) <=> IsDigits(a);  // numbers come first
  return IsDigits(a) ? CompareDigits(a, b) : a <=> b;
}

std::strong_ordering ComparePreReleases(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty()) return a.empty() <=> b.empty();  // the release itself comes last
  while (!a.empty() && !b.empty()) {
    const auto order = CompareIdentifiers(Split(&a, '.'), Split(&b, '.'));
    if (order != 0) return order;
  }
  return b.empty() <=> a.empty();
}

}  // namespace

std::optional<Version> ParseVersion(std::string_view text) {
  if (text.starts_with('v') || text.starts_with('V')) text.remove_prefix(1);
  const size_t plus = text.find('+');
  if (plus != std::string_view::npos && !AreIdentifiers(text.substr(plus + 1), false)) return {};
  text = text.substr(0, plus);

  Version version;
  const size_t hyphen = text.find('-');
  if (hyphen != std::string_view::npos) {
    version.pre_release = text.substr(hyphen + 1);
    if (!AreIdentifiers(version.pre_release, true)) return {};
  }
  text = text.substr(0, hyphen);

  if (text.ends_with('.')) return {};
  for (std::string_view& number : version.numbers) {
    number = Split(&text, '.');
    if (!IsWholeNumber(number)) return {};
    if (text.empty()) return version;
  }
  return {};
}

std::strong_ordering Compare(const Version& a, const Version& b) {
  for (size_t i = 0; i < a.numbers.size(); ++i) {
    const auto order = CompareDigits(a.numbers[i], b.numbers[i]);
    if (order != 0) return order;
  }
  return ComparePreReleases(a.pre_release, b.pre_release);
}

bool IsVersionOperator(std::string_view name) {
  return std::ranges::find(kOperators, name) != std::end(kOperators);
}

bool Matches(const Version& version, std::string_view name, const Version& target) {
  const bool same_major = version.numbers[0] == target.numbers[0];
  if (name == "^") return same_major;
  if (name == "~") return same_major && version.numbers[1] == target.numbers[1];
  const auto order = Compare(version, target);
  if (name == "=") return order == 0;
  if (name == "!=") return order != 0;
  if (name == "<") return order < 0;
  if (name == "<=") return order <= 0;
  if (name == ">") return order > 0;
  return order >= 0;
}

}  // namespace conclave::flags
