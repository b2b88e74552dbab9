// The key that records a raise of the revision in the history. A raise skips revisions, puts this
// key with the previous revision as its value, and deletes it in the next revision. The newest
// revision therefore has an event, which watchers and snapshot files rely on. Pure functions.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>
#include <system_error>

namespace conclave::kv {

inline constexpr char kRaiseMarkerKey[] = "conclave/revision-raised";
// A raise goes no further. The rest of 14 digits lasts for three years of 100,000 writes a second.
inline constexpr int64_t kRaisedRevisionMax = 90'000'000'000'000;

// Returns the revision before the raise if this is the marker's put, and otherwise nullopt.
inline std::optional<int64_t> RevisionBeforeRaise(std::string_view key, std::string_view value) {
  if (key != kRaiseMarkerKey) return std::nullopt;
  int64_t revision = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), revision);
  const bool valid = error == std::errc() && end == value.data() + value.size() && revision > 0;
  return valid ? std::optional(revision) : std::nullopt;
}

}  // namespace conclave::kv
