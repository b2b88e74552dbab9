// Validates values with a JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12, as
// docs/reference/configuration-formats.md describes. Immutable, any thread.
//
// 1.0 equals 1 and is an integer; decimals count as they are written, so 0.07 is a multiple of
// 0.01. Lengths are in characters. Patterns are JavaScript's.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// The limit of one check, about a second. A usual schema needs some steps for each part of a value.
inline constexpr std::size_t kSchemaStepsMax = 10'000'000;

struct SchemaFault {
  std::string pointer;  // to the part of the value that breaks the schema, "" for all of it
  std::string message;  // "must be at least 1, but is -3"
};

struct SchemaGraph;

class Schema {
 public:
  // InvalidArgument, as "POINTER: CAUSE": a keyword is invalid, or a $ref leads out of the schema.
  static absl::StatusOr<Schema> Compile(const nlohmann::json& schema);

  // Empty if the value is as the schema wants it; else the first faults. A value that would take
  // seconds to check has one fault, which says so. Adds the steps that it used to `*steps`. The
  // faults quote no secret (secrets.h).
  std::vector<SchemaFault> Check(const nlohmann::json& value, std::size_t* steps = nullptr) const;

  // Returns the same schema, but its faults quote secrets too.
  Schema ShowingSecrets() const;

  // Returns the compiled form, which lives as long as any copy of the schema.
  const SchemaGraph& graph() const;

 private:
  class Impl;
  explicit Schema(std::shared_ptr<const Impl> impl) : impl_(std::move(impl)) {}

  std::shared_ptr<const Impl> impl_;
  bool shows_secrets_ = false;
};

// ---- warnings.cc ----
// Finds the parts of a schema that are ignored, as the standard demands, although their author
// probably meant them to count. Pure functions, any thread.

// Returns the first 20 warnings, with pointers into the schema: misspelt keywords, keywords of
// other drafts, keywords that a $ref replaces, invalid unused definitions, and an unknown $schema.
std::vector<SchemaFault> WarningsOfSchema(const nlohmann::json& schema);

}  // namespace conclave::config
