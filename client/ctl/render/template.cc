// kainjow's library parses the template. Its renderer prints nothing for a missing variable, a
// boolean or an object, and cannot report them, so this file walks the parsed tags.
#include "client/ctl/render/template.h"

#include <fmt/format.h>

#include <algorithm>
#include <kainjow/mustache.hpp>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;
using Component = kainjow::mustache::component<std::string>;
using TagType = kainjow::mustache::tag_type;

// Bytes of output plus tags visited. Nested sections multiply both.
constexpr std::size_t kTemplateWorkMax = std::size_t{64} << 20;

// Follows a dotted name. A key may itself contain dots, as in a .properties file.
const json* FollowName(const json& value, std::string_view name) {
  if (!value.is_object()) return nullptr;
  if (const auto whole = value.find(std::string(name)); whole != value.end()) return &*whole;
  for (std::size_t dot = name.find('.'); dot != std::string_view::npos;
       dot = name.find('.', dot + 1)) {
    const auto part = value.find(std::string(name.substr(0, dot)));
    if (part == value.end()) continue;
    if (const json* found = FollowName(*part, name.substr(dot + 1))) return found;
  }
  return nullptr;
}

// Returns the name before a suffix such as ".@json", or "." if the suffix stands alone.
std::optional<std::string_view> NameBefore(std::string_view name, std::string_view suffix) {
  if (name == suffix.substr(1)) return ".";
  if (!name.ends_with(suffix)) return std::nullopt;
  return name.substr(0, name.size() - suffix.size());
}

}  // namespace

struct Template::Parsed {
  std::string name;
  std::string text;
  Component root;

  absl::Status ErrorAt(std::size_t offset, std::string_view message) const {
    const std::string_view before = std::string_view(text).substr(0, offset);
    return absl::InvalidArgumentError(
        fmt::format("{}:{}: {}", name, 1 + std::ranges::count(before, '\n'), message));
  }
};

class Template::Renderer {
 public:
  explicit Renderer(const Parsed& parsed) : parsed_(parsed) {}

  absl::StatusOr<std::string> Run(const json& value) {
    if (absl::Status status = Enter(parsed_.root, {.value = &value}); !status.ok()) return status;
    EndLine("");
    return std::move(output_);
  }

 private:
  struct Scope {
    const json* value = nullptr;
    const json* key = nullptr;   // in a loop over entries
    const json* last = nullptr;  // in any loop
  };

  const json* Find(std::string_view name) const {
    if (name == ".") return scopes_.back().value;
    const std::string first(name.substr(0, name.find('.')));
    for (auto scope = scopes_.rbegin(); scope != scopes_.rend(); ++scope) {
      if (name == "@key" && scope->key != nullptr) return scope->key;
      if (name == "@last" && scope->last != nullptr) return scope->last;
      if (const json* found = FollowName(*scope->value, name)) return found;
      if (scope->value->contains(first)) break;  // it hides the outer scopes
    }
    return nullptr;
  }

  absl::Status Error(const Component& tag, std::string_view cause) const {
    return parsed_.ErrorAt(tag.position, fmt::format("{{{{{}}}}} {}", tag.tag.name, cause));
  }

  // Drops a line that has only white space and tags that print nothing, as Mustache specifies.
  void EndLine(const std::string& line_end) {
    if (has_silent_tag_ && !has_content_) {
      output_.resize(line_start_);
    } else {
      output_ += line_end;
    }
    line_start_ = output_.size();
    has_silent_tag_ = has_content_ = false;
  }

  absl::Status Variable(const Component& tag) {
    const std::optional<std::string_view> as_json = NameBefore(tag.tag.name, ".@json");
    const json* value = Find(as_json.value_or(tag.tag.name));
    if (value == nullptr) return Error(tag, "is not in the configuration");
    if (!as_json && (value->is_null() || value->is_structured())) {
      return Error(tag, fmt::format("is of type {}; use a section or .@json", value->type_name()));
    }
    output_ += !as_json && value->is_string() ? value->get<std::string>() : value->dump();
    has_content_ = true;
    return absl::OkStatus();
  }

  absl::Status Section(const Component& tag) {
    const std::optional<std::string_view> entries = NameBefore(tag.tag.name, ".@entries");
    const json* value = Find(entries.value_or(tag.tag.name));
    if (entries && value == nullptr) return Error(tag, "is not in the configuration");
    if (entries && !value->is_object()) return Error(tag, "needs an object");
    const bool is_loop = value != nullptr && (entries || value->is_array());
    const bool is_false =
        value == nullptr || value->is_null() || *value == false || (is_loop && value->empty());
    if (tag.tag.type == TagType::section_begin_inverted) {
      return is_false ? Enter(tag, {.value = scopes_.back().value}) : absl::OkStatus();
    }
    if (is_false) return absl::OkStatus();
    if (!is_loop) return Enter(tag, {.value = value});
    std::size_t left = value->size();
    for (const auto& item : value->items()) {
      const json key = item.key();
      const json last = --left == 0;
      absl::Status status = Enter(tag, {&item.value(), entries ? &key : nullptr, &last});
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::Status Enter(const Component& section, Scope scope) {
    steps_ += 1 + section.children.size();
    scopes_.push_back(scope);
    absl::Status status;
    for (auto child = section.children.begin(); status.ok(); ++child) {
      if (steps_ + output_.size() > kTemplateWorkMax) {
        status = absl::InvalidArgumentError(parsed_.name + ": the output exceeds 64 MiB");
      } else if (child == section.children.end()) {
        break;
      } else {
        status = Visit(*child);
      }
    }
    scopes_.pop_back();
    if (section.tag.is_section_begin()) has_silent_tag_ = true;  // its end tag
    return status;
  }

  absl::Status Visit(const Component& part) {
    const TagType type = part.tag.type;
    if (type == TagType::variable || type == TagType::unescaped_variable) return Variable(part);
    if (type == TagType::partial) return Error(part, "is a partial, which is not supported");
    if (part.is_newline()) {
      EndLine(part.text);
    } else if (part.is_text()) {
      output_ += part.text;
      has_content_ = has_content_ || !part.is_non_newline_whitespace();
    } else {
      has_silent_tag_ = true;
      if (part.tag.is_section_begin()) return Section(part);
    }
    return absl::OkStatus();
  }

  const Parsed& parsed_;
  std::vector<Scope> scopes_;
  std::string output_;
  std::size_t steps_ = 0;
  std::size_t line_start_ = 0;
  bool has_silent_tag_ = false;  // in the current line
  bool has_content_ = false;
};

absl::StatusOr<Template> Template::Parse(std::string name, std::string text) {
  auto parsed = std::make_shared<Parsed>(Parsed{std::move(name), std::move(text), {}});
  kainjow::mustache::context<std::string> context;
  kainjow::mustache::context_internal<std::string> state(context);
  std::string error;
  const kainjow::mustache::parser<std::string> parser(parsed->text, state, parsed->root, error);
  if (!error.empty()) {
    // The library's messages end with " at OFFSET".
    const std::size_t at = error.rfind(" at ");
    std::size_t offset = 0;
    if (at == std::string::npos || !absl::SimpleAtoi(error.substr(at + 4), &offset)) {
      return absl::InvalidArgumentError(parsed->name + ": " + error);
    }
    return parsed->ErrorAt(offset, error.substr(0, at));
  }
  Template result;
  result.parsed_ = std::move(parsed);
  return result;
}

absl::StatusOr<std::string> Template::Render(const json& value) const {
  return Renderer(*parsed_).Run(value);
}

}  // namespace conclave::ctl
