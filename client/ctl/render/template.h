// Mustache templates for configuration files. Nothing is escaped, and a variable that has no
// printable value is an error. configuration-render.md describes the syntax. Any thread.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

class Template {
 public:
  // Returns InvalidArgument for a syntax error. Messages start with `name` and the line.
  static absl::StatusOr<Template> Parse(std::string name, std::string text);

  // Returns the text for `value`, or InvalidArgument with the variable that cannot be printed.
  absl::StatusOr<std::string> Render(const nlohmann::json& value) const;

 private:
  struct Parsed;
  class Renderer;

  std::shared_ptr<const Parsed> parsed_;
};

}  // namespace conclave::ctl
