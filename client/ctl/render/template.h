// Mustache templates for configuration files, with conditions and filters. Only filters escape, and
// a variable that has no printable value is an error. configuration-formats.md describes the syntax
// and the limits. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/render/template_numbers.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

struct TemplateSyntax;

// The inputs of a rendering other than the configuration and the sources.
struct TemplateContext {
  nlohmann::json environment = {};  // the variables of --env by name; null for an unset one
  RespelledNumbers respelled = {};
  bool has_configuration = true;
  bool has_unused_source = false;  // no template of the command mentions it
};

class Template {
 public:
  // Returns InvalidArgument for a syntax error, or if the template is too large or too deep.
  // Messages start with `name` and the line.
  static absl::StatusOr<Template> Parse(std::string name, std::string text);

  // Returns the text for `value`. Names that `value` lacks are looked up in `sources`. Adds the
  // tags whose meaning is doubtful to `warnings`, if that is not null. InvalidArgument names the
  // tag that failed, or the limit that was exceeded.
  absl::StatusOr<std::string> Render(const nlohmann::json& value,
                                     const nlohmann::json& sources = nlohmann::json(),
                                     std::vector<std::string>* warnings = nullptr,
                                     const TemplateContext& context = {}) const;

  // Returns true if a tag has `name` as a word.
  bool Mentions(std::string_view name) const;
  // Returns true if a tag such as {{@json}} uses the whole value.
  bool UsesRoot() const;

 private:
  std::shared_ptr<const TemplateSyntax> syntax_;
};

}  // namespace conclave::ctl
