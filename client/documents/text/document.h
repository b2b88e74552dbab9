// A configuration's text as a value, in any of the formats of format.h. Pure functions, any thread.
//
// Numbers keep the form in which they are written: 1 is an integer and 1.0 a decimal, which
// nlohmann::json and schemas take for equal. An integer needs 64 bits at most, and a decimal is the
// nearest double; a number that would become zero or infinite is refused.
//
// YAML is typed by version 1.2's core schema, so `no` and `2024-01-02` are texts and 0o14 is 12.
// Merge keys (`<<: *base`) work. Refused are what JSON has no form for (.inf, keys that are lists)
// and what readers disagree about: 0644 is a text, 644 or 420, depending on whom one asks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// More levels of lists and objects are refused, and so are longer texts. Aliases of YAML count as
// if they were written out.
inline constexpr std::size_t kLevelsMax = 64;
inline constexpr std::size_t kTextMax = std::size_t{1} << 20;

// The line, from 1, in which each part of a document begins. The parts are told in order, each
// within the one that has begun last.
class Lines {
 public:
  void Begin(std::string_view key, std::size_t line);  // an item of a list has no key
  void End();
  // Adds the parts of a later document of the same text, which take precedence.
  void Append(const Lines& later);

  // Whether there is a part that the JSON pointer names.
  bool contains(std::string_view pointer) const;
  // Of that part, or the nearest one around it.
  std::size_t LineOf(std::string_view pointer) const;

  // Returns the keys and numbers of the parts directly within a part, in the order of the text.
  // The parts within kWholeText are the documents.
  static constexpr std::size_t kWholeText = SIZE_MAX;
  std::vector<std::pair<std::string_view, std::size_t>> Within(std::size_t part) const;

 private:
  struct Part {
    std::uint32_t line = 0;
    std::uint32_t end = 0;  // the next part that is not within this one
    std::uint32_t key = 0;  // in keys_
    std::uint32_t key_size = 0;
  };

  // The part within `parent` that the token of a pointer names; 0 if there is none.
  std::size_t Find(std::size_t parent, std::string_view token) const;
  // The part that the pointer names, and whether it is there, not only something around it.
  std::pair<std::size_t, bool> Follow(std::string_view pointer) const;

  std::vector<Part> parts_;
  std::string keys_;
  std::vector<std::uint32_t> open_;
};

struct Document {
  nlohmann::json value = {};
  Lines lines = {};
  // JSON pointers to the values that are null because the YAML has nothing there. "" is the root.
  std::vector<std::string> empty_values = {};
  // The Spring profiles on which parts of the text depend, sorted (profiles.h).
  std::vector<std::string> profiles = {};

  std::size_t LineOf(std::string_view pointer) const { return lines.LineOf(pointer); }
};

// "limits.yaml", "limits.yml" and their layers, "limits.yaml@eu".
bool IsYaml(std::string_view name);

// What the store holds under `name`: UTF-8, with any line ends. InvalidArgument names the cause and
// where it is: "line 3, column 7: ...". `format` is the recorded one (format.h). Without it the
// text is YAML if IsYaml(name), and JSON otherwise. `profiles` are the active Spring profiles,
// which are the names of the reader's layers.
absl::StatusOr<Document> ParseDocument(std::string_view name, std::string_view text,
                                       std::string_view format = "",
                                       const std::vector<std::string>& profiles = {});

// A file as people save them (any Unicode encoding, with or without a byte-order mark, any line
// ends) as the store should hold it: UTF-8 without a mark, lines ended by LF. InvalidArgument for
// other encodings, as nothing in a file tells one from another. Two formats differ: opaque text
// keeps its line endings, and properties may be Latin-1, as in Java.
absl::StatusOr<std::string> TextOfFile(std::string_view bytes, std::string_view format = "");

// Returns the key that a token of a JSON pointer stands for (RFC 6901).
std::string KeyOfToken(std::string_view token);

// How a layer changes a configuration: it is a JSON merge patch (RFC 7396). Pure function, any
// thread.

// Members of the patch replace those of the target, objects member by member; null removes one. A
// patch that is no object takes the target's place.
inline void MergePatch(nlohmann::json* target, const nlohmann::json& patch) {
  target->merge_patch(patch);
}

}  // namespace conclave::config
