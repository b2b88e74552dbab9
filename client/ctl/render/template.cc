#include "client/ctl/render/template.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/ctl/render/template_syntax.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;

// Nested sections multiply the output and the steps. A step is a part of the template, a pass of a
// loop, a lookup, a value that a filter handles, or kBytesPerStep bytes of a name or a value.
constexpr std::size_t kTemplateOutputMax = std::size_t{64} << 20;
constexpr std::size_t kTemplateStepsMax = 20'000'000;
constexpr std::size_t kBytesPerStep = 8;
// A value that a filter handles is allocated, and may be kept for a whole section.
constexpr std::size_t kStepsPerValue = 8;
constexpr std::size_t kTemplateWarningsMax = 20;

// Returns the name before a suffix such as ".@json", or "." if the suffix stands alone.
std::optional<std::string_view> NameBefore(std::string_view name, std::string_view suffix) {
  if (name == suffix.substr(1)) return ".";
  if (!name.ends_with(suffix)) return std::nullopt;
  return name.substr(0, name.size() - suffix.size());
}

bool TagsMention(const TemplateSyntax& syntax, std::string_view name) {
  return std::ranges::any_of(syntax.parts, [&](const TemplatePart& part) {
    if (part.kind == TemplatePart::Kind::kText || part.kind == TemplatePart::Kind::kSilent) {
      return false;
    }
    const std::string_view text = syntax.TextOf(part);
    for (std::size_t at = 0, end = 0; at < text.size(); at = end + 1) {
      end = std::min(text.size(), text.find_first_of(" \t\r\n.|=!<>", at));
      if (text.substr(at, end - at) == name) return true;
    }
    return false;
  });
}

bool DifferOnlyInPadding(const json& left, const json& right) {
  return left.is_string() && right.is_string() && left != right &&
         absl::StripAsciiWhitespace(left.get_ref<const std::string&>()) ==
             absl::StripAsciiWhitespace(right.get_ref<const std::string&>());
}

// Ends the rendering. Template::Render turns it into a status.
class RenderError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

class TemplateRenderer {
 public:
  TemplateRenderer(const TemplateSyntax& syntax, std::vector<std::string>* warnings,
                   const TemplateContext& context)
      : syntax_(syntax),
        parts_(syntax.parts.data()),
        warnings_(warnings),
        context_(context),
        respelled_(context.respelled) {}

  std::string Run(const json& value, const json& sources) {
    scopes_ = {{.value = &sources}, {.value = &value}};
    has_sources_ = !sources.empty();
    VisitParts(0, syntax_.parts.size());
    EndLine("");
    if (unknown_tag_) RejectMisnamedSource(*unknown_tag_);
    // A branch that was not taken would fail with later values.
    for (const auto& [tag, operand] : syntax_.operands) {
      if (operand.ok() || syntax_.TextOf(parts_[tag]).find(" |") == std::string_view::npos)
        continue;
      WarnAbout(tag, std::string(operand.status().message()));
    }
    return std::move(output_);
  }

 private:
  using Kind = TemplatePart::Kind;

  struct Scope {
    const json* value = nullptr;
    const json* key = nullptr;    // in a loop over entries
    const json* last = nullptr;   // in any loop
    const json* index = nullptr;  // in any loop
  };

  [[noreturn]] void Fail(std::size_t tag, std::string_view cause) const {
    throw RenderError(syntax_.MessageFor(parts_[tag], cause));
  }

  [[noreturn]] void FailAsMissing(std::size_t tag) const {
    const std::string_view name = syntax_.TextOf(parts_[tag]);
    if (LooksLikeGoTag(name)) Fail(tag, kGoTagMessage);
    if (name.starts_with("@env.")) Fail(tag, "is not set in the environment");
    Fail(tag, has_sources_ ? "is not in the configuration or the sources"
                           : "is not in the configuration");
  }

  template <typename T>
  T OrFail(std::size_t tag, absl::StatusOr<T> result) const {
    if (!result.ok()) Fail(tag, std::string(result.status().message()));
    return *std::move(result);
  }

  void WarnAbout(std::size_t tag, std::string_view text) {
    if (warnings_ == nullptr || warned_.size() == kTemplateWarningsMax) return;
    if (warned_.insert(tag).second) warnings_->push_back(syntax_.MessageFor(parts_[tag], text));
  }

  void Charge(std::size_t steps) {
    steps_ += steps;
    if (steps_ <= kTemplateStepsMax) return;
    throw RenderError(syntax_.name +
                      ": rendering takes more than 20 million steps; nest fewer loops");
  }

  void ChargeFor(const json& value) {
    Charge(kStepsPerValue +
           (value.is_string() ? value.get_ref<const std::string&>().size() / kBytesPerStep : 0));
    if (!value.is_structured()) return;
    for (auto item = value.begin(); item != value.end(); ++item) {
      if (value.is_object()) Charge(item.key().size() / kBytesPerStep);
      ChargeFor(*item);
    }
  }

  const json* Member(const json& object, std::string_view key) {
    Charge(1 + key.size() / kBytesPerStep);
    if (!object.is_object()) return nullptr;
    const auto& members = object.get_ref<const json::object_t&>();
    const auto found = members.find(key);
    return found == members.end() ? nullptr : &found->second;
  }

  // Follows a dotted name. A key may itself contain dots, as in a .properties file.
  const json* FollowName(const json& value, std::string_view name) {
    if (const json* whole = Member(value, name); whole != nullptr || !value.is_object()) {
      return whole;
    }
    for (std::size_t dot = name.find('.'); dot != std::string_view::npos;
         dot = name.find('.', dot + 1)) {
      const json* part = Member(value, name.substr(0, dot));
      if (part == nullptr) continue;
      if (const json* found = FollowName(*part, name.substr(dot + 1))) return found;
    }
    return nullptr;
  }

  const json* Find(std::string_view name) {
    if (name == ".") return scopes_.back().value;
    const std::string_view first = name.substr(0, name.find('.'));
    const json* index = nullptr;
    for (std::size_t level = scopes_.size(); level-- > 0;) {
      const Scope& scope = scopes_[level];
      if (scope.key != nullptr && name == "@key") return scope.key;
      if (scope.last != nullptr && name == "@last") return scope.last;
      if (index == nullptr) index = scope.index;
      if (const json* found = FollowName(*scope.value, name)) return found;
      // The first part of the name hides the outer scopes.
      if (first.size() != name.size() && Member(*scope.value, first) != nullptr) break;
    }
    return name == "@index" ? index : nullptr;
  }

  // As Find, but also reads the environment, and reports a missing name that is a likely mistake.
  const json* Resolve(std::size_t tag, std::string_view name) {
    if (const json* found = Find(name)) return found;
    const std::string_view first = name.substr(0, name.find('.'));
    const std::string_view rest = name.substr(std::min(name.size(), first.size() + 1));
    if (first == "@env") {
      const json* variable = Member(context_.environment, rest);
      if (variable == nullptr) Fail(tag, "reads a variable that no --env names");
      return variable->is_null() ? nullptr : variable;
    }
    if (const std::size_t at = name.rfind(".@"); at != std::string_view::npos &&
                                                 Find(name.substr(0, at)) != nullptr &&
                                                 name.substr(at) != ".@entries") {
      WarnAbout(tag, "has an unknown name after @, so it counts as missing");
    }
    if (!has_sources_) return nullptr;
    const json& sources = *scopes_.front().value;
    const json* named = Member(sources, first);
    for (const json& source : sources) {
      if (&source != named && &source != scopes_.back().value) continue;
      if (Member(source, fmt::format("/{}", &source == named ? rest : name)) == nullptr) continue;
      Fail(tag, "misses its key, because --prefix lacks the final /");
    }
    // Within a section, the name may be an optional key of the item.
    const json* root = scopes_[1].value;
    if (named == nullptr && scopes_.back().value == root && Member(*root, first) == nullptr &&
        parts_[tag].kind != Kind::kVariable) {
      if (!unknown_tag_) unknown_tag_ = tag;
      if (!context_.has_configuration) WarnAbout(tag, "names no source, so it counts as missing");
    }
    return nullptr;
  }

  // A section may name an optional key, or a source that only some hosts have. So it is an error
  // only with further signs of a mistake.
  void RejectMisnamedSource(std::size_t tag) const {
    bool uses_source = false;
    std::string names;
    for (const auto& source : scopes_.front().value->items()) {
      uses_source = uses_source || TagsMention(syntax_, source.key());
      names += (names.empty() ? "" : ", ") + source.key();
    }
    const bool emptied = !uses_source && absl::StripAsciiWhitespace(output_).empty();
    const bool has_unused = context_.has_unused_source;
    if (context_.has_configuration ? emptied && has_unused : emptied || has_unused) {
      Fail(tag, "names none of the sources, which are: " + names);
    }
  }

  // The warning quotes no number, because it may be a secret.
  void WarnIfRespelled(std::size_t tag, const json& value) {
    if (respelled_.empty()) return;
    if (value.is_structured()) {
      for (const json& item : value) WarnIfRespelled(tag, item);
    }
    const auto found = value.is_number() ? respelled_.find(value.dump()) : respelled_.end();
    if (found == respelled_.end()) return;
    WarnAbout(tag,
              fmt::format(
                  "writes a number that {} spells differently; quote it there to keep its spelling",
                  found->second));
  }

  // Returns null for a missing value. The result may point to `made`.
  const json* Evaluate(std::size_t tag, const TemplateOperand& operand, json& made) {
    const json* value = operand.name.empty() ? &operand.literal : Resolve(tag, operand.name);
    for (const TemplateOperand::Call& call : operand.calls) {
      const TemplateFilter& filter = *call.filter;
      ChargeFor(call.argument);
      if (filter.apply == nullptr) {
        if (value == nullptr || value->is_null()) value = &call.argument;
      } else if (value != nullptr) {
        if (filter.name != "length") {
          ChargeFor(*value);
          WarnIfRespelled(tag, *value);
        }
        if (filter.name == "fromjson" && value->is_string()) {
          FindRespelledNumbers("the input of fromjson", value->get_ref<const std::string&>(),
                               config::kJsonFormat, respelled_);
        }
        absl::StatusOr<json> result =
            filter.apply(*value, TextOfScalar(call.argument).value_or(""));
        if (!result.ok()) {
          Fail(tag, fmt::format("failed: the filter {} {}", filter.name,
                                std::string(result.status().message())));
        }
        made = *std::move(result);
        ChargeFor(made);
        value = &made;
      }
    }
    return value;
  }

  // Returns the value of a variable or a section, as Evaluate does.
  const json* ValueOfTag(std::size_t tag, std::string_view name, json& made) {
    const auto operand = syntax_.operands.find(tag);
    if (operand == syntax_.operands.end()) return Resolve(tag, name);
    if (const json* found = Find(name)) return found;
    if (operand->second.ok()) return Evaluate(tag, *operand->second, made);
    const std::string cause(operand->second.status().message());
    // {{#a|b}} is plain Mustache for an optional key, unless `a` exists.
    if (parts_[tag].kind == Kind::kVariable || name.find(' ') != std::string_view::npos ||
        Find(name.substr(0, name.find('|'))) != nullptr) {
      Fail(tag, LooksLikeGoTag(name) ? kGoTagMessage : cause);
    }
    WarnAbout(tag, "counts as a missing key, because it " + cause);
    return nullptr;
  }

  bool Holds(std::size_t tag, const TemplateComparison& comparison) {
    json made_left;
    json made_right;
    Charge(1);
    const json* left = Evaluate(tag, comparison.left, made_left);
    if (comparison.relation.empty()) {
      return (left != nullptr && IsTruthy(*left)) != comparison.negated;
    }
    const json* right = Evaluate(tag, comparison.right, made_right);
    if (left == nullptr || right == nullptr) {
      Fail(tag, fmt::format("compares {}, which is missing; give it a | default",
                            (left == nullptr ? comparison.left : comparison.right).name));
    }
    const bool result = OrFail(tag, CompareValues(*left, comparison.relation, *right));
    ChargeFor(*left);
    ChargeFor(*right);
    if (DifferOnlyInPadding(*left, *right)) {
      WarnAbout(tag, "compares strings that differ only in white space at their ends; use | trim");
    }
    return result != comparison.negated;
  }

  // Returns true if the branch that starts at this `if` or `else` applies.
  bool Applies(std::size_t tag) {
    const auto condition = syntax_.conditions.find(tag);
    if (condition == syntax_.conditions.end()) return true;
    return std::ranges::any_of(condition->second, [&](const auto& all) {
      return std::ranges::all_of(all, [&](const auto& each) { return Holds(tag, each); });
    });
  }

  void Write(std::string_view text) {
    written_ += text.size();
    if (written_ > kTemplateOutputMax) {
      throw RenderError(syntax_.name + ": the output exceeds 64 MiB");
    }
    output_ += text;
  }

  // Drops a line that has only white space and tags that print nothing, as Mustache specifies.
  void EndLine(std::string_view line_end) {
    Write(line_end);
    if (has_silent_tag_ && !has_content_) output_.resize(line_start_);
    line_start_ = output_.size();
    has_silent_tag_ = has_content_ = false;
  }

  void WriteWithinLine(std::string_view text) {
    Write(text);
    has_content_ = has_content_ || text.find_first_not_of(" \t") != std::string_view::npos;
  }

  // Only the first and the last line of a text can have a tag.
  void Text(std::string_view text) {
    const std::size_t first = text.find_first_of("\r\n");
    WriteWithinLine(text.substr(0, first));
    if (first == std::string_view::npos) return;
    const std::size_t second = first + (text.substr(first).starts_with("\r\n") ? 2 : 1);
    const std::size_t last = text.find_last_of("\r\n") + 1;
    EndLine(text.substr(first, second - first));
    EndLine(text.substr(second, last - second));
    WriteWithinLine(text.substr(last));
  }

  void Variable(std::size_t tag) {
    const std::string_view name = syntax_.TextOf(parts_[tag]);
    const std::optional<std::string_view> as_json = NameBefore(name, ".@json");
    json made;
    const json* value = ValueOfTag(tag, as_json.value_or(name), made);
    if (value == nullptr) FailAsMissing(tag);
    const std::optional<std::string> text =
        as_json ? OrFail(tag, JsonOfTemplateValue(*value)) : TextOfScalar(*value);
    if (!text) Fail(tag, fmt::format("is of type {}; use a section or .@json", value->type_name()));
    WarnIfRespelled(tag, *value);
    Write(*text);
    has_content_ = true;
  }

  void Section(std::size_t tag) {
    const std::string_view name = syntax_.TextOf(parts_[tag]);
    const std::optional<std::string_view> entries = NameBefore(name, ".@entries");
    json made;
    const json* value = ValueOfTag(tag, entries.value_or(name), made);
    if (entries && value == nullptr) FailAsMissing(tag);
    if (entries && !value->is_object()) Fail(tag, "needs an object");
    if (value != nullptr && value->is_string() &&
        !SpelledBoolean(value->get_ref<const std::string&>()).value_or(true)) {
      WarnAbout(tag,
                "is a string that spells false, but a section takes every string as true; "
                "test it with {{#if NAME}} ... {{/if}}");
    }
    const bool is_loop = value != nullptr && (entries || value->is_array());
    const bool is_false = value == nullptr || value->is_null() ||
                          (value->is_boolean() && !value->get<bool>()) ||
                          (is_loop && value->empty());
    if (parts_[tag].kind == Kind::kInverted) {
      if (is_false) Enter(tag, {.value = scopes_.back().value});
    } else if (is_loop) {
      Loop(tag, *value);
    } else if (!is_false) {
      Enter(tag, {.value = value});
    }
  }

  void Loop(std::size_t tag, const json& items) {
    std::size_t index = 0;
    const std::size_t size = items.size();
    const bool has_keys = items.is_object();
    for (auto item = items.begin(); index < size; ++item, ++index) {
      if (has_keys) Charge(item.key().size() / kBytesPerStep);
      const json key = has_keys ? json(item.key()) : json();
      const json last = index + 1 == size;
      const json number = index;
      Charge(2);
      Enter(tag, {&*item, has_keys ? &key : nullptr, &last, &number});
    }
  }

  void Enter(std::size_t section, Scope scope) {
    scopes_.push_back(scope);
    VisitParts(section + 1, parts_[section].next);
    scopes_.pop_back();
    has_silent_tag_ = true;  // its end tag
  }

  void Branches(std::size_t tag) {
    const std::size_t end = parts_[tag].next;
    for (std::size_t branch = tag; branch < end;) {
      std::size_t next = branch + 1;
      for (; next < end && parts_[next].kind != Kind::kElse; next = parts_[next].next) Charge(1);
      if (Applies(branch)) {
        VisitParts(branch + 1, next);
        break;
      }
      branch = next;
    }
    has_silent_tag_ = true;
  }

  void VisitParts(std::size_t begin, std::size_t end) {
    for (std::size_t index = begin; index < end; index = parts_[index].next) {
      Charge(1);
      const Kind kind = parts_[index].kind;
      if (kind == Kind::kText) {
        Text(syntax_.TextOf(parts_[index]));
      } else if (kind == Kind::kVariable) {
        Variable(index);
      } else if (kind == Kind::kPartial) {
        Fail(index, "is a partial, which is not supported");
      } else {
        has_silent_tag_ = true;
        if (kind == Kind::kIf) Branches(index);
        if (kind == Kind::kSection || kind == Kind::kInverted) Section(index);
      }
    }
  }

  const TemplateSyntax& syntax_;
  const TemplatePart* const parts_;
  std::vector<std::string>* const warnings_;
  const TemplateContext& context_;
  RespelledNumbers respelled_;
  std::optional<std::size_t> unknown_tag_;  // the first section or condition on an unknown name
  std::set<std::size_t> warned_;
  bool has_sources_ = false;
  std::vector<Scope> scopes_;
  std::string output_;
  std::size_t written_ = 0;  // includes the lines that were dropped
  std::size_t steps_ = 0;
  std::size_t line_start_ = 0;
  bool has_silent_tag_ = false;  // in the current line
  bool has_content_ = false;
};

}  // namespace

absl::StatusOr<Template> Template::Parse(std::string name, std::string text) {
  absl::StatusOr<TemplateSyntax> syntax = ParseTemplateSyntax(std::move(name), std::move(text));
  if (!syntax.ok()) return syntax.status();
  Template result;
  result.syntax_ = std::make_shared<const TemplateSyntax>(*std::move(syntax));
  return result;
}

absl::StatusOr<std::string> Template::Render(const nlohmann::json& value,
                                             const nlohmann::json& sources,
                                             std::vector<std::string>* warnings,
                                             const TemplateContext& context) const {
  try {
    return TemplateRenderer(*syntax_, warnings, context).Run(value, sources);
  } catch (const RenderError& error) {
    return absl::InvalidArgumentError(error.what());
  }
}

bool Template::Mentions(std::string_view name) const { return TagsMention(*syntax_, name); }

bool Template::UsesRoot() const {
  const std::vector<TemplatePart>& parts = syntax_->parts;
  for (std::size_t i = 0; i < parts.size();
       i = parts[i].kind == TemplatePart::Kind::kSection ? parts[i].next : i + 1) {
    if (parts[i].kind == TemplatePart::Kind::kText) continue;
    const std::string_view name = syntax_->TextOf(parts[i]);
    if (name.starts_with('.') || name == "@json" || name == "@entries") return true;
  }
  return false;
}

}  // namespace conclave::ctl
