#include "server/kerberos/name_rules.h"

#include <re2/re2.h>

#include <cstddef>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"

namespace conclave::server::kerberos {
namespace {

// Returns a replacement of Java's, such as "$1", in the syntax of RE2.
std::string RewriteOf(std::string_view replacement) {
  std::string rewrite;
  for (size_t i = 0; i < replacement.size(); ++i) {
    if (replacement[i] == '$') {
      rewrite += '\\';
      continue;
    }
    if (replacement[i] == '\\' && i + 1 < replacement.size()) ++i;
    rewrite.append(replacement[i] == '\\' ? 2 : 1, replacement[i]);
  }
  return rewrite;
}

}  // namespace

class NameRules::Rule {
 public:
  // The parts of a rule's text. `match` and `substitution` are empty if the rule lacks them.
  struct Parts {
    size_t components = 0;
    std::string format;
    std::string match;  // with its parentheses
    std::string substitution;
    std::string from;
    std::string to;
    std::string repeat;
  };

  explicit Rule(Parts parts)
      : parts_(std::move(parts)),
        match_(parts_.match, RE2::Quiet),
        from_(parts_.from, RE2::Quiet),
        rewrite_(RewriteOf(parts_.to)) {}

  // Returns the reason why the rule cannot be used, or an empty string.
  std::string Problem() const {
    if (!match_.ok()) return match_.error();
    if (!from_.ok()) return from_.error();
    if (std::string error; !from_.CheckRewriteString(rewrite_, &error)) {
      return "a $ in the replacement must be followed by the number of a group";
    }
    const std::string& format = parts_.format;
    for (size_t at = format.find('$'); at != format.npos; at = format.find('$', at + 1)) {
      const bool one_digit = absl::ascii_isdigit(static_cast<unsigned char>(format[at + 1])) &&
                             !absl::ascii_isdigit(static_cast<unsigned char>(format[at + 2]));
      if (!one_digit || static_cast<size_t>(format[at + 1] - '0') > parts_.components) {
        return fmt::format("the format may use only $0 to ${}", parts_.components);
      }
    }
    return "";
  }

  // `fields` are the realm and the components. Returns nullopt if the rule does not apply.
  std::optional<std::string> Apply(const std::vector<std::string>& fields) const {
    if (fields.size() - 1 != parts_.components) return std::nullopt;
    std::string name;
    const std::string& format = parts_.format;
    for (size_t i = 0; i < format.size(); ++i) {
      if (format[i] == '$') {
        name += fields[static_cast<size_t>(format[++i] - '0')];
      } else {
        name += format[i];
      }
    }
    if (!parts_.match.empty() && !RE2::FullMatch(name, match_)) return std::nullopt;
    if (!parts_.repeat.empty()) {
      RE2::GlobalReplace(&name, from_, rewrite_);
    } else if (!parts_.substitution.empty()) {
      RE2::Replace(&name, from_, rewrite_);
    }
    return name;
  }

 private:
  const Parts parts_;
  const RE2 match_;
  const RE2 from_;
  const std::string rewrite_;
};

absl::StatusOr<NameRules> NameRules::Parse(std::string_view text, Removed removed) {
  const RE2 space(R"(\s*)");
  const RE2 default_rule("DEFAULT");
  const RE2 rule_syntax(R"(RULE:\[(\d):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g)?)?)");
  NameRules rules;
  rules.removed_ = removed;
  re2::StringPiece rest(text.data(), text.size());
  while (RE2::Consume(&rest, space) && !rest.empty()) {
    if (RE2::Consume(&rest, default_rule)) {
      rules.rules_.emplace_back();
      continue;
    }
    const std::string_view here(rest.data(), rest.size());
    std::string problem = "expected DEFAULT or RULE:[COUNT:FORMAT](REGEX)s/FROM/TO/";
    Rule::Parts parts;
    if (RE2::Consume(&rest, rule_syntax, &parts.components, &parts.format, &parts.match,
                     &parts.substitution, &parts.from, &parts.to, &parts.repeat)) {
      problem = rules.rules_.emplace_back(std::make_shared<Rule>(std::move(parts)))->Problem();
    }
    if (!problem.empty()) {
      return absl::InvalidArgumentError(fmt::format(
          "invalid rule \"{}\": {}", here.substr(0, here.find_first_of(" \t\r\n")), problem));
    }
  }
  return rules;
}

std::string NameRules::Shorten(const std::string& principal,
                               const std::string& default_realm) const {
  // A backslash marks a separator that is part of a component, so such a name is not taken apart.
  const RE2 syntax(R"(([^/@\\]+)(?:/([^/@\\]+))?@([^/@\\]+))");
  std::string first;
  std::string host;
  std::string realm;
  if (!RE2::FullMatch(principal, syntax, &first, &host, &realm)) return principal;
  std::vector<std::string> fields = {realm, first};
  if (!host.empty()) fields.push_back(host);
  for (const std::shared_ptr<const Rule>& rule : rules_) {
    if (rule == nullptr && realm != default_realm) continue;
    std::optional<std::string> name = rule == nullptr ? first : rule->Apply(fields);
    if (!name) continue;
    if (name->empty() || name->find_first_of("/@") != std::string::npos) break;
    if (!removed_.host && !host.empty()) *name += "/" + host;
    if (!removed_.realm) *name += "@" + realm;
    return *name;
  }
  return principal;
}

}  // namespace conclave::server::kerberos
