// Versions as sem_ver compares them: those of semver.org, and with flagd's providers also "v1.2"
// for 1.2.0. Pure functions, any thread.
#pragma once

#include <array>
#include <compare>
#include <optional>
#include <string_view>

namespace conclave::flags {

// Points into the text that it was parsed from.
struct Version {
  std::array<std::string_view, 3> numbers = {"0", "0",
                                             "0"};  // of any length, without leading zeros
  std::string_view pre_release = {};
};

std::optional<Version> ParseVersion(std::string_view text);

// By semver.org's precedence: 1.0.0-rc.2 < 1.0.0-rc.10 < 1.0.0.
std::strong_ordering Compare(const Version& a, const Version& b);

bool IsVersionOperator(std::string_view name);
// By one of "=", "!=", "<", "<=", ">", ">=", "^" (the same major version) and "~" (the same minor).
bool Matches(const Version& version, std::string_view name, const Version& target);

}  // namespace conclave::flags
