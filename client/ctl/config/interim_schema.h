// A schema that stands in while the texts in force do not match the folder's schema, such as during
// the rollout of a new required key. It accepts what either of two schemas accepts, and masks the
// secrets of both. Pure functions, any thread.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

// Returns the interim schema for two schemas. A missing one accepts everything.
// InvalidArgument: a schema is invalid.
absl::StatusOr<std::string> InterimSchema(const std::optional<std::string>& first,
                                          const std::optional<std::string>& second);

// Returns true for a result of InterimSchema.
bool IsInterimSchema(const std::optional<std::string>& schema);

// Returns true if a publish of these texts would pass validation with the schema.
bool SchemaAccepts(const std::optional<std::string>& schema, const std::string& name,
                   const ConfigTexts& texts, const std::string& format);

}  // namespace conclave::ctl
