#include "server/config/config_file.h"

#include <yaml-cpp/yaml.h>

#include <charconv>
#include <cmath>
#include <limits>
#include <optional>

#include "absl/status/statusor.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/config/config_text.h"
#include "server/config/flags.h"
#include "server/config/load_yaml.h"

namespace conclave::server {
namespace {

// Helm and other programs that write YAML and JSON turn 8589934592 into 8.589934592e+09.
std::string WithoutExponent(const std::string& text) {
  constexpr double kExactMax = 9007199254740992;  // 2^53: beyond, a double is no integer of its own
  double number = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  const bool whole = error == std::errc() && stop == end && std::abs(number) <= kExactMax &&
                     number == std::trunc(number);
  return whole ? fmt::format("{}", static_cast<int64_t>(number)) : text;
}

bool IsInteger(const std::string& text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
}

// etcd takes nanoseconds only; a duration with its unit is what people write.
std::string DurationText(const std::string& text) {
  const std::string number = WithoutExponent(text);
  return IsInteger(number) ? number + "ns" : text;
}

absl::StatusOr<std::string> ListText(const YAML::Node& list) {
  std::string text;
  for (const YAML::Node& item : list) {
    if (!item.IsScalar()) return absl::InvalidArgumentError("expected a list of single values");
    if (!text.empty()) text += ',';
    text += item.Scalar();
  }
  return text;
}

// A node as the flag would be written on the command line.
absl::StatusOr<std::string> TextOf(const YAML::Node& node, const Flag& flag) {
  if (flag.TakesList() && node.IsSequence()) return ListText(node);
  if (!node.IsScalar()) return absl::InvalidArgumentError("expected a single value");
  if (const std::string lookalike = FindLookalikeAround(node.Scalar()); !lookalike.empty()) {
    return absl::InvalidArgumentError(
        fmt::format("bad value \"{}\": it has {} around it: expected plain ASCII; retype the value",
                    node.Scalar(), lookalike));
  }
  if (flag.syntax() == FlagSyntax::kDuration) return DurationText(node.Scalar());
  if (flag.syntax() == FlagSyntax::kInteger) return WithoutExponent(node.Scalar());
  bool truth = false;  // YAML has more words for it than Go
  if (flag.syntax() == FlagSyntax::kBoolean && YAML::convert<bool>::decode(node, truth)) {
    return std::string(truth ? "true" : "false");
  }
  return node.Scalar();
}

class Reader {
 public:
  Reader(const std::string& path, ServerConfig& config, std::vector<std::string>& warnings,
         Problems& problems)
      : path_(path), config_(config), warnings_(warnings), problems_(problems) {}

  // Takes all settings of a mapping whose keys start with `section`.
  void Read(const YAML::Node& mapping, const std::string& section) {
    for (const auto& entry : mapping) {
      const YAML::Node& key_node = entry.first;
      const YAML::Node& value = entry.second;
      const std::string key = section + (key_node.IsScalar() ? key_node.Scalar() : "?");
      if (IsYamlSection(key) && (value.IsMap() || value.IsNull())) {
        if (value.IsMap()) Read(value, key + ".");
        continue;
      }
      const Flag* flag = FindYamlKey(key);
      if (flag == nullptr) {
        warnings_.push_back(fmt::format("{}: unknown key \"{}\" is ignored{}", Place(key_node), key,
                                        HintForYamlKey(key)));
      } else if (!value.IsNull()) {
        Take(*flag, key, value);
      }
    }
  }

 private:
  void Take(const Flag& flag, const std::string& key, const YAML::Node& value) {
    const std::string origin = fmt::format("--{} (from {})", flag.name, Place(value));
    if (config_.IsGiven(std::string(flag.name))) {
      return problems_.Add(origin, absl::InvalidArgumentError("expected to be set once"));
    }
    if (key.starts_with("experimental-") && flag.was_experimental) {
      warnings_.push_back(
          fmt::format("{}: {} is deprecated, use {}", Place(value), key, flag.name));
    }
    const absl::StatusOr<std::string> text = TextOf(value, flag);
    if (!text.ok()) return problems_.Add(origin, text.status());
    WarnOfNanoseconds(flag, value, *text);
    problems_.Add(origin, SetFlag(flag, *text, config_, warnings_));
  }

  // Who writes 20 means seconds, not that many nanoseconds.
  void WarnOfNanoseconds(const Flag& flag, const YAML::Node& value, const std::string& text) {
    constexpr size_t kDigitsOfMicroseconds = 6;
    const bool bare = flag.syntax() == FlagSyntax::kDuration && IsInteger(value.Scalar());
    if (!bare || value.Scalar() == "0" || value.Scalar().size() > kDigitsOfMicroseconds) return;
    warnings_.push_back(
        fmt::format("{}: {} is {}, because a number without a unit means nanoseconds: expected a "
                    "unit, as in {}s",
                    Place(value), flag.name, text, value.Scalar()));
  }

  std::string Place(const YAML::Node& node) const {
    return fmt::format("{} line {}", path_, node.Mark().line + 1);
  }

  const std::string& path_;
  ServerConfig& config_;
  std::vector<std::string>& warnings_;
  Problems& problems_;
};

std::string WhyNoSettings(const std::string& text) {
  std::string why = FindHarmfulLine(text, std::numeric_limits<int>::max());
  if (why.empty()) why = FindLineWithoutSetting(text);
  return why.empty() ? why : ", but " + why;
}

}  // namespace

absl::Status ReadConfigFile(const std::string& path, std::string_view bytes, ServerConfig& config,
                            std::vector<std::string>& warnings, Problems& problems) {
  const absl::StatusOr<std::string> text = DecodeConfigText(bytes);
  const absl::StatusOr<YAML::Node> root = text.ok() ? LoadYaml(*text) : text.status();
  if (!root.ok()) {
    return absl::InvalidArgumentError(fmt::format(
        "--config-file: expected YAML or JSON in {}, but {}", path, MessageOf(root.status())));
  }
  if (root->IsNull()) return absl::OkStatus();
  if (!root->IsMap()) {
    return absl::InvalidArgumentError(fmt::format(
        "--config-file: expected settings as \"name: value\" in {}{}", path, WhyNoSettings(*text)));
  }
  Reader(path, config, warnings, problems).Read(*root, "");
  return absl::OkStatus();
}

}  // namespace conclave::server
