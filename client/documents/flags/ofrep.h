// Contexts and results in the JSON of OpenFeature's remote evaluation protocol (OFREP). Members and
// `conclavectl flag eval` both use this, so that they agree. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/documents/flags/flag_set.h"
#include "nlohmann/json.hpp"

namespace conclave::flags {

// The steps (rule.h) of all flags of a bulk evaluation together.
inline constexpr std::size_t kBulkStepsMax = 5 * kEvaluationStepsMax;

// Returns the context in an object of attributes. Null is the empty context. InvalidArgument: it is
// no object, or its "targetingKey" is no string.
absl::StatusOr<EvaluationContext> ContextOf(const nlohmann::json& json);

// Returns the context of a request body, {"context": {...}}, which may be empty. Fails like
// ContextOf, and if the body is no JSON object.
absl::StatusOr<EvaluationContext> ContextOfRequest(std::string_view body);

// Returns {"key", "value", "variant", "reason", "metadata"}, without "value" if the caller's
// default applies, or {"key", "errorCode", "errorDetails"}.
nlohmann::json EvaluateOne(const FlagSet& set, std::string_view flag,
                           const EvaluationContext& context, std::int64_t unix_seconds);

// Returns {"flags": [...], "metadata"}, with the flags in the order of their names. The document's
// metadata is not repeated in each flag.
nlohmann::json EvaluateAll(const FlagSet& set, const EvaluationContext& context,
                           std::int64_t unix_seconds);

}  // namespace conclave::flags
