#include "server/config/flags.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "base/edit_distance.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/duration.h"
#include "server/config/feature_gates.h"

namespace conclave::server {
namespace {

constexpr std::string_view kExperimental = "experimental-";

absl::Status Expected(std::string_view value, std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("bad value \"{}\": expected {}", value, what));
}

std::vector<std::string_view> Split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (true) {
    const size_t at = text.find(separator);
    parts.push_back(text.substr(0, at));
    if (at == std::string_view::npos) return parts;
    text.remove_prefix(at + 1);
  }
}

std::string BoundsText(const Flag& flag) {
  const bool low = flag.min != std::numeric_limits<int64_t>::min();
  const bool high = flag.max != std::numeric_limits<int64_t>::max();
  if (low && high) return fmt::format(" from {} to {}", flag.min, flag.max);
  if (low) return fmt::format(" of at least {}", flag.min);
  return high ? fmt::format(" of at most {}", flag.max) : "";
}

bool ParseWholeNumber(std::string_view text, int64_t& number) {
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && stop == end;
}

// "2s" -> 2000.
bool ParseMilliseconds(std::string_view text, int64_t& number) {
  constexpr Duration kUnit = Milliseconds(1);
  const absl::StatusOr<Duration> duration = ParseDuration(text);
  if (!duration.ok() || *duration % kUnit != Duration::zero()) return false;
  number = *duration / kUnit;
  return true;
}

absl::StatusOr<int64_t> ParseInteger(const Flag& flag, std::string_view text) {
  int64_t number = 0;
  const bool good =
      ParseWholeNumber(text, number) || (flag.in_milliseconds && ParseMilliseconds(text, number));
  if (good && number >= flag.min && number <= flag.max) return number;
  return Expected(
      text, (flag.in_milliseconds ? "milliseconds, an integer" : "an integer") + BoundsText(flag));
}

// The choice that is meant, in whatever case; any text if the table names no choices.
absl::StatusOr<std::string> ParseChoice(const Flag& flag, std::string_view text) {
  if (flag.choices.empty()) return std::string(text);
  std::string meant(TrimSpace(text));
  for (char& c : meant) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  const std::vector<std::string_view> choices = Split(flag.choices, '|');
  if (std::find(choices.begin(), choices.end(), meant) != choices.end()) return meant;
  return Expected(text, choices.size() == 1 ? std::string(choices[0])
                                            : fmt::format("one of {}", fmt::join(choices, ", ")));
}

// Whether two well-formed texts are the same value: "0s" and "0" are, as durations.
bool SameValue(FlagSyntax syntax, std::string_view left, std::string_view right) {
  if (left == right) return true;
  if (syntax == FlagSyntax::kBoolean) return *ParseBoolean(left) == *ParseBoolean(right);
  if (syntax == FlagSyntax::kDuration) return *ParseDuration(left) == *ParseDuration(right);
  return false;
}

// Takes a value into the member that the flag's target points to.
struct Setter {
  const Flag& flag;
  std::string_view value;
  ServerConfig& config;
  std::vector<std::string>& warnings;

  absl::Status operator()(const OnlyDefault& target) const {
    if (absl::Status status = CheckSyntax(target.syntax); !status.ok()) return status;
    if (SameValue(target.syntax, value, target.value)) return absl::OkStatus();
    return absl::UnimplementedError(fmt::format(
        "not supported by this version of conclave: expected its default \"{}\"; omit --{}",
        target.value, flag.name));
  }
  absl::Status operator()(const NoEffect& target) const {
    if (absl::Status status = CheckSyntax(target.syntax); !status.ok()) return status;
    warnings.push_back(fmt::format("--{} has no effect in conclave: {}", flag.name, target.why));
    return absl::OkStatus();
  }
  absl::Status operator()(const AlwaysDone& target) const {
    if (absl::Status status = CheckSyntax(target.syntax); !status.ok()) return status;
    if (SameValue(target.syntax, value, target.value)) return absl::OkStatus();
    warnings.push_back(fmt::format("--{} changes nothing: {}", flag.name, target.what));
    return absl::OkStatus();
  }
  absl::Status operator()(const FeatureGates&) const {
    return TakeFeatureGates(value, config, warnings);
  }
  absl::Status operator()(const Directive&) const { return absl::OkStatus(); }
  absl::Status operator()(bool ServerConfig::*field) const {
    return Store(field, ParseBoolean(value));
  }
  absl::Status operator()(int64_t ServerConfig::*field) const {
    return Store(field, ParseInteger(flag, value));
  }
  absl::Status operator()(Duration ServerConfig::*field) const {
    absl::StatusOr<Duration> parsed = ParseDuration(value);
    if (parsed.ok() && parsed->count() < flag.min) {
      return Expected(value, "at least " + FormatDuration(Duration(flag.min)));
    }
    return Store(field, std::move(parsed));
  }
  absl::Status operator()(std::string ServerConfig::*field) const {
    return Store(field, ParseChoice(flag, value));
  }
  absl::Status operator()(std::vector<std::string> ServerConfig::*field) const {
    std::vector<std::string> parts;
    for (std::string_view part : SplitList(value)) parts.emplace_back(part);
    config.*field = std::move(parts);
    return absl::OkStatus();
  }
  absl::Status operator()(std::vector<Url> ServerConfig::*field) const {
    if (flag.may_be_empty && value.empty())
      return Store(field, absl::StatusOr<std::vector<Url>>(std::vector<Url>()));
    return Store(field, ParseUrls(value));
  }
  absl::Status operator()(std::vector<ClusterMember> ServerConfig::*field) const {
    return Store(field, ParseInitialCluster(value));
  }

  // For flags whose value goes nowhere.
  absl::Status CheckSyntax(FlagSyntax syntax) const {
    switch (syntax) {
      case FlagSyntax::kBoolean:
        return ParseBoolean(value).status();
      case FlagSyntax::kInteger:
        return ParseInteger(flag, value).status();
      case FlagSyntax::kDuration:
        return ParseDuration(value).status();
      case FlagSyntax::kText:
      case FlagSyntax::kList:
      case FlagSyntax::kAnything:
        return absl::OkStatus();
    }
    return absl::OkStatus();
  }

  template <typename T>
  absl::Status Store(T ServerConfig::*field, absl::StatusOr<T> parsed) const {
    if (!parsed.ok()) return parsed.status();
    config.*field = *std::move(parsed);
    return absl::OkStatus();
  }
};

// Writes a member's value.
struct Printer {
  const ServerConfig& config;

  std::string operator()(const OnlyDefault& target) const { return std::string(target.value); }
  std::string operator()(const NoEffect&) const { return ""; }
  std::string operator()(const AlwaysDone& target) const { return std::string(target.value); }
  std::string operator()(const FeatureGates&) const { return ""; }
  std::string operator()(const Directive& target) const {
    return target.syntax == FlagSyntax::kBoolean ? "false" : "";
  }
  std::string operator()(bool ServerConfig::*field) const {
    return config.*field ? "true" : "false";
  }
  std::string operator()(int64_t ServerConfig::*field) const {
    return fmt::format("{}", config.*field);
  }
  std::string operator()(Duration ServerConfig::*field) const {
    return FormatDuration(config.*field);
  }
  std::string operator()(std::string ServerConfig::*field) const { return config.*field; }
  std::string operator()(std::vector<std::string> ServerConfig::*field) const {
    return fmt::format("{}", fmt::join(config.*field, ","));
  }
  std::string operator()(std::vector<Url> ServerConfig::*field) const {
    return fmt::format("{}", fmt::join(ToStrings(config.*field), ","));
  }
  std::string operator()(std::vector<ClusterMember> ServerConfig::*field) const {
    return FormatInitialCluster(config.*field);
  }
};

}  // namespace

FlagSyntax Flag::syntax() const {
  return std::visit(
      [](const auto& to) {
        using To = std::decay_t<decltype(to)>;
        if constexpr (std::is_class_v<To>) {
          return to.syntax;
        } else if constexpr (std::is_same_v<To, bool ServerConfig::*>) {
          return FlagSyntax::kBoolean;
        } else if constexpr (std::is_same_v<To, int64_t ServerConfig::*>) {
          return FlagSyntax::kInteger;
        } else if constexpr (std::is_same_v<To, Duration ServerConfig::*>) {
          return FlagSyntax::kDuration;
        } else if constexpr (std::is_same_v<To, std::vector<std::string> ServerConfig::*>) {
          return FlagSyntax::kList;
        } else {
          return FlagSyntax::kText;  // URL lists too: in YAML they are one text
        }
      },
      target);
}

bool Flag::TakesList() const {
  return syntax() == FlagSyntax::kList ||
         std::holds_alternative<std::vector<Url> ServerConfig::*>(target) ||
         std::holds_alternative<std::vector<ClusterMember> ServerConfig::*>(target);
}

std::string_view Flag::YamlKey() const {
  if (yaml_key == "-") return "";
  return yaml_key.empty() ? name : yaml_key;
}

absl::StatusOr<bool> ParseBoolean(std::string_view text) {
  for (std::string_view yes : {"true", "1", "t", "T", "TRUE", "True"}) {
    if (text == yes) return true;
  }
  for (std::string_view no : {"false", "0", "f", "F", "FALSE", "False"}) {
    if (text == no) return false;
  }
  return Expected(text, "true or false");
}

size_t DistanceOfTypos(std::string_view unknown) { return std::max<size_t>(2, unknown.size() / 3); }

const Flag* FindFlag(std::string_view name) {
  for (const Flag& flag : AllFlags()) {
    if (flag.name == name) return &flag;
    if (flag.was_experimental && name.starts_with(kExperimental) &&
        flag.name == name.substr(kExperimental.size())) {
      return &flag;
    }
  }
  return nullptr;
}

std::string_view NearestFlag(std::string_view name) {
  std::string_view nearest;
  size_t least = DistanceOfTypos(name) + 1;
  for (const Flag& flag : AllFlags()) {
    if (flag.group == FlagGroup::kRetired) continue;
    if (const size_t distance = EditDistance(name, flag.name); distance < least) {
      least = distance;
      nearest = flag.name;
    }
  }
  return nearest;
}

absl::Status SetFlag(const Flag& flag, std::string_view value, ServerConfig& config,
                     std::vector<std::string>& warnings) {
  const Setter setter{flag, value, config, warnings};
  if (absl::Status status = std::visit(setter, flag.target); !status.ok()) return status;
  config.given.insert(std::string(flag.name));
  return absl::OkStatus();
}

std::string FlagText(const Flag& flag, const ServerConfig& config) {
  return std::visit(Printer{config}, flag.target);
}

absl::StatusOr<std::vector<ClusterMember>> ParseInitialCluster(std::string_view text) {
  std::vector<ClusterMember> members;
  const absl::Status malformed = Expected(text, "name=URL,name=URL as in m1=http://10.0.0.1:2380");
  for (std::string_view part : SplitList(text)) {
    const size_t equals = part.find('=');
    if (equals == std::string_view::npos || equals == 0) return malformed;
    const std::string_view name = part.substr(0, equals);
    absl::StatusOr<Url> url = ParseUrl(part.substr(equals + 1));
    if (!url.ok()) return url.status();
    auto it = std::find_if(members.begin(), members.end(),
                           [&](const ClusterMember& member) { return member.name == name; });
    if (it == members.end()) it = members.insert(it, ClusterMember{std::string(name), {}});
    it->peer_urls.push_back(*std::move(url));
  }
  if (members.empty()) return malformed;
  return members;
}

std::string FormatInitialCluster(const std::vector<ClusterMember>& members) {
  std::vector<std::string> parts;
  for (const ClusterMember& member : members) {
    for (const Url& url : member.peer_urls) {
      parts.push_back(fmt::format("{}={}", member.name, url.ToString()));
    }
  }
  return fmt::format("{}", fmt::join(parts, ","));
}

}  // namespace conclave::server
