// Parses a template into a flat list of parts, in time and memory that are proportional to its
// size. Pure functions, which any thread may call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/render/template_expression.h"

namespace conclave::ctl {

inline constexpr std::size_t kTemplateBytesMax = std::size_t{8} << 20;
inline constexpr std::size_t kTemplateDepthMax = 100;
// The total size of the tags that have a condition or a filter.
inline constexpr std::size_t kTemplateExpressionBytesMax = std::size_t{256} << 10;

struct TemplatePart {
  enum class Kind : std::uint8_t {
    kText,
    kVariable,
    kSection,
    kInverted,
    kIf,
    kElse,     // with or without a condition
    kSilent,   // a comment or a change of delimiters
    kPartial,  // an error if it is rendered
  };

  Kind kind = Kind::kText;
  std::uint32_t position = 0;  // in the template
  std::uint32_t begin = 0;     // of the text, or of the tag's name
  std::uint32_t size = 0;
  // The index of the first part after this one and its content. An `else` has no content.
  std::uint32_t next = 0;
};

struct TemplateSyntax {
  std::string name = {};
  std::string text = {};
  std::vector<TemplatePart> parts = {};
  // These two are indexed as `parts`. A tag with a "|" may also be the name of a key, so an error
  // in its filters counts only if there is no such key.
  std::map<std::size_t, absl::StatusOr<TemplateOperand>> operands = {};
  std::map<std::size_t, TemplateCondition> conditions = {};

  // Returns the text of a part, or the name in its tag.
  std::string_view TextOf(const TemplatePart& part) const {
    return {text.data() + part.begin, part.size};
  }
  // Returns "NAME:LINE: message".
  std::string MessageAt(std::size_t position, std::string_view message) const;
  // Returns "NAME:LINE: {{TAG}} message".
  std::string MessageFor(const TemplatePart& tag, std::string_view message) const;
};

// Returns true if the content of a tag looks like an action of Go's templates. It may still be the
// name of a key.
bool LooksLikeGoTag(std::string_view content);
inline constexpr std::string_view kGoTagMessage =
    "looks like Go template syntax, as in confd and consul-template, but config render takes "
    "Mustache; for example, with --prefix /app/ write {{app.port}} for {{getv \"/app/port\"}}";

// Returns InvalidArgument for a syntax error, or if the template exceeds a limit.
absl::StatusOr<TemplateSyntax> ParseTemplateSyntax(std::string name, std::string text);

}  // namespace conclave::ctl
