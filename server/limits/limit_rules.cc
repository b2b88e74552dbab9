#include "server/limits/limit_rules.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "kvstore/tree/layout.h"
#include "server/config/config_text.h"
#include "server/config/load_yaml.h"
#include "server/limits/limited_methods.h"
#include "server/limits/printable.h"
#include "server/limits/quota_text.h"

namespace conclave::server {
namespace {

constexpr size_t kProblemsMax = 5;  // more are rarely read
constexpr size_t kShownMax = 60;    // of what is quoted in a message

absl::Status Problem(std::string_view what) { return absl::InvalidArgumentError(ToAbsl(what)); }

// A text of the file as messages show it.
std::string Shown(std::string_view text) {
  if (!IsPrintable(text)) return "a string with unprintable characters";
  const std::string_view cut = text.substr(0, kShownMax);
  return fmt::format("\"{}{}\"", cut.substr(0, Utf8PrefixSize(cut)),
                     cut.size() < text.size() ? "..." : "");
}

absl::StatusOr<std::string> TextOf(const YAML::Node& node) {
  if (!node.IsScalar() || node.Scalar().empty()) return Problem("expected a string");
  if (const std::string lookalike = FindLookalikeAround(node.Scalar()); !lookalike.empty()) {
    return Problem(fmt::format("{} has {} around it: expected plain ASCII; retype the value",
                               Shown(node.Scalar()), lookalike));
  }
  return node.Scalar();
}

// The items of a list, or of a text with commas between them, which people write as well.
absl::StatusOr<std::vector<std::string>> ItemsOf(const YAML::Node& node) {
  std::vector<std::string> items;
  const auto add = [&](const YAML::Node& item) {
    const absl::StatusOr<std::string> text = TextOf(item);
    if (!text.ok()) return text.status();
    for (size_t at = 0; at <= text->size();) {
      const size_t comma = std::min(text->find(',', at), text->size());
      const size_t begin = std::min(text->find_first_not_of(' ', at), comma);
      const size_t end = text->find_last_not_of(' ', comma - 1) + 1;
      if (begin == comma) return Problem("expected a value before and after each comma");
      items.push_back(text->substr(begin, end - begin));
      at = comma + 1;
    }
    return absl::OkStatus();
  };
  if (!node.IsSequence()) {
    if (absl::Status status = add(node); !status.ok()) return status;
    return items;
  }
  for (const YAML::Node& item : node) {
    if (absl::Status status = add(item); !status.ok()) return status;
  }
  if (items.empty()) return Problem("the list is empty: expected at least one item");
  return items;
}

absl::Status ReadPer(const YAML::Node& node, LimitRule& rule) {
  constexpr std::pair<std::string_view, LimitPer> kNames[] = {
      {"all", LimitPer::kAll},
      {"user", LimitPer::kUser},
      {"certificate", LimitPer::kCertificate},
      {"address", LimitPer::kAddress}};
  for (const auto& [name, per] : kNames) {
    if (node.IsScalar() && node.Scalar() == name) {
      rule.per = per;
      return absl::OkStatus();
    }
  }
  return Problem("expected user, certificate, address or all");
}

absl::Status ReadName(const YAML::Node& node, std::string& name) {
  absl::StatusOr<std::string> text = TextOf(node);
  if (!text.ok()) return text.status();
  name = *std::move(text);
  return absl::OkStatus();
}

absl::Status ReadAddress(const YAML::Node& node, LimitRule& rule) {
  const absl::StatusOr<std::string> text = TextOf(node);
  if (!text.ok()) return text.status();
  absl::StatusOr<kv::IpNetwork> network = kv::ParseNetwork(*text);
  if (!network.ok()) {
    return Problem(fmt::format("{}: {}", Shown(*text), MessageOf(network.status())));
  }
  rule.address = *std::move(network);
  return absl::OkStatus();
}

absl::Status ReadMethods(const YAML::Node& node, LimitRule& rule) {
  const absl::StatusOr<std::vector<std::string>> names = ItemsOf(node);
  if (!names.ok()) return names.status();
  std::set<std::string> paths;
  for (const std::string& name : *names) {
    const absl::StatusOr<std::vector<std::string>> found = LimitedMethodsOf(name);
    if (!found.ok()) {
      return Problem(fmt::format("{}: {}", Shown(name), MessageOf(found.status())));
    }
    paths.insert(found->begin(), found->end());
  }
  rule.methods.assign(paths.begin(), paths.end());
  rule.methods_text = fmt::format("{}", fmt::join(*names, ", "));
  return absl::OkStatus();
}

absl::Status ReadQuotas(const YAML::Node& node, QuotaOf of, std::vector<Quota>& quotas) {
  const absl::StatusOr<std::vector<std::string>> texts = ItemsOf(node);
  if (!texts.ok()) return texts.status();
  if (texts->size() > LimitRules::kQuotasMax) {
    return Problem(
        fmt::format("there are {}: expected {} at most", texts->size(), LimitRules::kQuotasMax));
  }
  for (const std::string& text : *texts) {
    const absl::StatusOr<Quota> quota = ParseQuota(of, text);
    if (!quota.ok()) {
      return Problem(fmt::format("{}: {}", Shown(text), MessageOf(quota.status())));
    }
    quotas.push_back(*quota);
  }
  return absl::OkStatus();
}

absl::Status ReadSetting(const std::string& key, const YAML::Node& value, LimitRule& rule) {
  if (key == "per") return ReadPer(value, rule);
  if (key == "user") return ReadName(value, rule.user);
  if (key == "certificate") return ReadName(value, rule.certificate);
  if (key == "address") return ReadAddress(value, rule);
  if (key == "methods") return ReadMethods(value, rule);
  if (key == "requests") return ReadQuotas(value, QuotaOf::kRequests, rule.requests);
  if (key == "bytes") return ReadQuotas(value, QuotaOf::kBytes, rule.bytes);
  return Problem(
      "unknown setting: expected per, user, certificate, address, methods, requests or bytes");
}

absl::Status ReadQuotaName(const YAML::Node& node, PrefixQuota& quota) {
  if (!quota.name.empty()) return Problem("expected either prefix or zookeeper, but not both");
  if (!quota.is_zookeeper && (node.IsNull() || (node.IsScalar() && node.Scalar().empty()))) {
    return Problem("the prefix is empty; --quota-backend-bytes limits the whole store");
  }
  if (absl::Status status = ReadName(node, quota.name); !status.ok()) return status;
  if (!IsPrintable(quota.name) || quota.name.size() > PrefixQuota::kNameBytesMax) {
    return Problem(
        fmt::format("expected printable text of at most {} bytes", PrefixQuota::kNameBytesMax));
  }
  if (quota.name.ends_with('*')) {
    return Problem(fmt::format("{}: wildcards are not supported; remove the *", Shown(quota.name)));
  }
  if (quota.is_zookeeper && !kv::tree::IsValidPath(quota.name)) {
    return Problem(fmt::format("{}: expected a path such as /kafka, without a slash at its end",
                               Shown(quota.name)));
  }
  return absl::OkStatus();
}

absl::Status ReadAmount(const YAML::Node& node, QuotaOf of, int64_t& amount) {
  const absl::StatusOr<int64_t> parsed = ParseTotal(of, node.IsScalar() ? node.Scalar() : "");
  if (parsed.ok()) amount = *parsed;
  return parsed.status();
}

absl::Status ReadSetting(const std::string& key, const YAML::Node& value, PrefixQuota& quota) {
  if (key == "keys") return ReadAmount(value, QuotaOf::kRequests, quota.keys);
  if (key == "bytes") return ReadAmount(value, QuotaOf::kBytes, quota.bytes);
  if (key != "prefix" && key != "zookeeper") {
    return Problem("unknown setting: expected prefix, zookeeper, keys or bytes");
  }
  quota.is_zookeeper = key == "zookeeper";
  return ReadQuotaName(value, quota);
}

// Reads a whole file and notes what is wrong with it.
class LimitsReader {
 public:
  void Read(const YAML::Node& root) {
    if (!root.IsMap() || (!root["limits"].IsDefined() && !root["quotas"].IsDefined())) {
      return Note(
          root, "expected \"limits:\" or \"quotas:\" and below it a list of rules, or [] for none");
    }
    std::set<std::string> seen;
    for (const auto& entry : root) {
      const std::string key = entry.first.IsScalar() ? entry.first.Scalar() : "";
      if (key != "limits" && key != "exempt" && key != "quotas") {
        Note(entry.first, "unknown section: expected limits, exempt or quotas");
      } else if (!seen.insert(key).second) {
        Note(entry.first, key + ": expected to be set once");
      } else if (key == "exempt") {
        ReadExemptions(entry.first, entry.second);
      } else {
        ReadRules(entry.first, entry.second);
      }
    }
  }

  absl::StatusOr<LimitRules> Result() && {
    if (problems_.empty()) return std::move(rules_);
    const size_t more = problems_.size() - std::min(problems_.size(), kProblemsMax);
    problems_.resize(problems_.size() - more);
    return Problem(fmt::format("{}{}", fmt::join(problems_, "; "),
                               more == 0 ? "" : fmt::format("; and {} more", more)));
  }

 private:
  void ReadRules(const YAML::Node& key, const YAML::Node& list) {
    if (!list.IsSequence()) {
      return Note(key, key.Scalar() +
                           ": expected a list, each rule with a hyphen before it, or [] for none");
    }
    if (list.size() > LimitRules::kRulesMax) {
      return Note(list, fmt::format("there are {} rules: expected {} at most", list.size(),
                                    LimitRules::kRulesMax));
    }
    for (const YAML::Node& rule : list) key.Scalar() == "limits" ? ReadRule(rule) : ReadQuota(rule);
  }

  void ReadExemptions(const YAML::Node& key, const YAML::Node& settings) {
    constexpr std::string_view kExpected = "exempt: expected users or roles, as in roles: [root]";
    if (!settings.IsMap()) return Note(key, kExpected);
    for (const auto& entry : settings) {
      const std::string kind = entry.first.IsScalar() ? entry.first.Scalar() : "";
      if (kind != "users" && kind != "roles") return Note(entry.first, kExpected);
      const absl::StatusOr<std::vector<std::string>> names = ItemsOf(entry.second);
      if (!names.ok()) {
        return Note(entry.first, fmt::format("{}: {}", kind, MessageOf(names.status())));
      }
      std::vector<std::string>& all = kind == "users" ? rules_.exempt.users : rules_.exempt.roles;
      all.insert(all.end(), names->begin(), names->end());
    }
  }

  // Returns false after a problem, from which others may follow.
  template <typename Rule>
  bool ReadSettings(const YAML::Node& node, Rule& rule) {
    std::set<std::string> seen;
    const size_t problems_before = problems_.size();
    for (const auto& entry : node) {
      const std::string key = entry.first.IsScalar() ? entry.first.Scalar() : "";
      const absl::Status status = seen.insert(key).second ? ReadSetting(key, entry.second, rule)
                                                          : Problem("expected to be set once");
      if (status.ok()) continue;
      Note(entry.first, fmt::format("{}: {}", IsPrintable(key) ? key.substr(0, kShownMax) : "?",
                                    MessageOf(status)));
    }
    return problems_.size() == problems_before;
  }

  void ReadQuota(const YAML::Node& node) {
    if (!node.IsMap()) {
      return Note(node, R"(expected a quota as in "- prefix: /jobs/" and below it "keys: 1000")");
    }
    PrefixQuota quota;
    if (!ReadSettings(node, quota)) return;
    if (quota.name.empty())
      return Note(node, "the quota selects no keys: expected prefix or zookeeper");
    if (quota.keys == 0 && quota.bytes == 0) {
      return Note(node, "the quota has no limit: expected keys or bytes");
    }
    if (std::ranges::any_of(rules_.quotas, std::bind_front(&PrefixQuota::HasSameKeys, &quota))) {
      return Note(node, fmt::format("{} has a quota already: expected one with all its limits",
                                    Shown(quota.name)));
    }
    rules_.quotas.push_back(std::move(quota));
  }

  void ReadRule(const YAML::Node& node) {
    if (!node.IsMap()) {
      return Note(node, "expected a rule as in \"- per: user\" and below it \"requests: 100/s\"");
    }
    LimitRule rule;
    if (!ReadSettings(node, rule)) return;
    const bool for_some =
        !rule.user.empty() || !rule.certificate.empty() || rule.address.has_value();
    if (!node["per"].IsDefined() && !for_some) {
      return Note(node,
                  "the rule selects no clients: expected per: user, certificate, address or all, "
                  "or one of the settings user:, certificate: and address:");
    }
    if (rule.quotas() == 0) return Note(node, "the rule has no limit: expected requests or bytes");
    if (rule.methods.empty()) rule.methods = all_methods_;
    rules_.rules.push_back(std::move(rule));
  }

  void Note(const YAML::Node& node, std::string_view what) {
    problems_.push_back(fmt::format("line {}: {}", std::max(node.Mark().line, 0) + 1, what));
  }

  const std::vector<std::string> all_methods_ = AllLimitedMethods();
  LimitRules rules_;
  std::vector<std::string> problems_;
};

absl::Status CheckUtf8(std::string_view text) {
  const size_t good = Utf8PrefixSize(text);
  if (good == text.size()) return absl::OkStatus();
  const auto end = text.begin() + static_cast<ptrdiff_t>(good);
  return Problem(fmt::format("line {} has a character that is not in UTF-8: save the file as UTF-8",
                             1 + std::count(text.begin(), end, '\n')));
}

}  // namespace

absl::StatusOr<LimitRules> ParseLimits(std::string_view text) {
  if (text.size() > LimitRules::kFileBytesMax) {
    return Problem(fmt::format("the file is too large: expected {} KiB at most",
                               LimitRules::kFileBytesMax >> 10));
  }
  const absl::StatusOr<std::string> decoded = DecodeConfigText(text);
  if (!decoded.ok()) return decoded.status();
  if (absl::Status status = CheckUtf8(*decoded); !status.ok()) return status;
  const absl::StatusOr<YAML::Node> root = LoadYaml(*decoded);
  if (!root.ok()) {
    return Problem(fmt::format("expected YAML or JSON, but {}", MessageOf(root.status())));
  }
  LimitsReader reader;
  reader.Read(*root);
  return std::move(reader).Result();
}

}  // namespace conclave::server
