// Mustache templates for configuration files, with conditions and filters. Only filters escape, and
// a variable that has no printable value is an error. configuration-formats.md describes the syntax
// and the limits. Any thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

struct TemplateSyntax;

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
                                     std::vector<std::string>* warnings = nullptr) const;

 private:
  std::shared_ptr<const TemplateSyntax> syntax_;
};

}  // namespace conclave::ctl
