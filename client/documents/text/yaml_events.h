// The nodes that a YAML parser finds in a text, in order, with aliases still to be expanded.
// libyaml reads the format `yaml`, and yaml-cpp the documents without a recorded format, whose
// values must not change. Pure functions, any thread.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::config {

// Spaces that look like the plain one, but are a part of the text for YAML.
inline constexpr std::array<std::string_view, 7> kOddSpaces = {
    "\u00a0", "\u2007", "\u2009", "\u202f", "\u3000", "\u200b", "\ufeff"};

struct YamlNode {
  enum class Kind { kScalar, kList, kMap, kAlias };

  Kind kind = Kind::kScalar;
  bool plain = false;  // a scalar without quotes, whose type is by its looks
  std::size_t at = 0;  // in the text
  std::size_t line = 1;
  std::size_t next = 0;    // the first node that is not within this one
  std::size_t target = 0;  // of an alias: the node that it stands for
  std::string tag = {};    // "!!int" and the like; empty if there is none
  std::string value = {};
  bool omitted = false;  // a null for which the text has nothing

  // Only libyaml gives these. `at` is before a node's anchor and tag.
  std::size_t end = 0;      // after the last character
  std::size_t content = 0;  // of a list or map: its bracket, first dash or first key
  char style = '\0';        // the quote, bracket, | or > with which it is written
  std::string anchor = {};
};

// The root is the first. A map has keys and values by turns. InvalidArgument as ParseDocument.
absl::StatusOr<std::vector<YamlNode>> ReadYamlNodes(std::string_view text);

// Does the same with libyaml, for any number of documents. Each root's `next` is the next root.
// Sets `*unsupported` if the error is at syntax that YAML 1.2 may allow, but libyaml lacks.
absl::StatusOr<std::vector<YamlNode>> ReadYamlStream(std::string_view text,
                                                     bool* unsupported = nullptr);

// Returns InvalidArgument for control characters and for other versions of YAML.
absl::Status CheckYamlText(std::string_view text);

// Returns a parser's error at an offset. Names a tab, an odd space or a Markdown fence instead of
// `message` if that is the likely cause.
absl::Status YamlSyntaxError(std::string_view text, std::size_t at, std::string_view message);

}  // namespace conclave::config
