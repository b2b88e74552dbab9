#include "client/documents/flags/ofrep.h"

#include <charconv>
#include <string>
#include <utility>

#include "client/documents/flags/flag_value.h"
#include "client/documents/flags/place.h"
#include "client/documents/flags/rule_compiler.h"
#include "client/documents/text/document.h"

namespace conclave::flags {

using Json = nlohmann::json;

namespace {

Json ResultOf(std::string_view flag, const Resolution& resolution) {
  Json result = Json::object();
  result["key"] = std::string(flag);
  if (!resolution.error_code.empty()) {
    result["errorCode"] = std::string(resolution.error_code);
    result["errorDetails"] = resolution.error_message;
    return result;
  }
  if (resolution.value != nullptr) result["value"] = JsonOf(*resolution.value);
  // Also if it is empty, because OpenFeature's Python provider fails without it.
  result["variant"] = std::string(resolution.variant);
  result["reason"] = std::string(resolution.reason);
  result["metadata"] = JsonOf(*resolution.metadata);
  return result;
}

// Returns the UTF-16 code unit that a \u escape at the start of the text stands for, or 0.
unsigned EscapedUnit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return 0;
  unsigned unit = 0;
  return std::from_chars(text.data() + 2, text.data() + 6, unit, 16).ptr == text.data() + 6 ? unit
                                                                                            : 0;
}

// Replaces the escape of each unpaired surrogate by that of U+FFFD.
std::string WithoutLoneSurrogates(std::string json) {
  const auto half_at = [&](std::size_t at) {
    return EscapedUnit(std::string_view(json).substr(at)) & 0xfc00;
  };
  for (std::size_t at = json.find('\\'); at != std::string::npos; at = json.find('\\', at + 2)) {
    const unsigned half = half_at(at);
    if (half == 0xd800 && half_at(at + 6) == 0xdc00) {
      at += 6;
    } else if (half == 0xd800 || half == 0xdc00) {
      json.replace(at + 2, 4, "fffd");
    }
  }
  return json;
}

// A context holds whatever the application knows about its user, such as a truncated name or a long
// number. Unlike in a document, such a value is no reason to reject the rest.
absl::StatusOr<Json> ParseRequest(std::string_view body) {
  absl::StatusOr<config::Document> strict = config::ParseDocument("request", body);
  if (strict.ok()) return std::move(strict->value);
  Json lenient = Json::parse(WithoutLoneSurrogates(std::string(body)), /*cb=*/nullptr,
                             /*allow_exceptions=*/false);
  if (!lenient.is_discarded()) return lenient;
  return absl::InvalidArgumentError("cannot read the request: " +
                                    std::string(strict.status().message()));
}

}  // namespace

absl::StatusOr<EvaluationContext> ContextOf(const Json& json) {
  EvaluationContext context;
  if (json.is_null()) return context;
  if (!json.is_object()) return absl::InvalidArgumentError("the context must be a JSON object");
  const Place root;
  for (const auto& member : json.items()) {
    absl::StatusOr<FlagValue> value = ValueOf(member.value(), Place(root, member.key()));
    if (!value.ok()) return value.status();
    if (member.key() == "targetingKey" && !value->IsNull()) {
      const auto* const key = value->As<std::string>();
      if (key == nullptr) return absl::InvalidArgumentError("targetingKey must be a string");
      context.targeting_key = *key;
    }
    context.attributes.emplace(member.key(), *std::move(value));
  }
  return context;
}

absl::StatusOr<EvaluationContext> ContextOfRequest(std::string_view body) {
  if (body.empty()) return EvaluationContext();
  absl::StatusOr<Json> request = ParseRequest(body);
  if (!request.ok()) return request.status();
  if (!request->is_object()) return absl::InvalidArgumentError("the request must be a JSON object");
  return ContextOf((*request)["context"]);
}

Json EvaluateOne(const FlagSet& set, std::string_view flag, const EvaluationContext& context,
                 std::int64_t unix_seconds) {
  Resolution resolution = set.Evaluate({.flag = flag, .context = context, .time = unix_seconds});
  const FlagValue::Structure metadata = set.MetadataOf(resolution);
  resolution.metadata = &metadata;
  return ResultOf(flag, resolution);
}

Json EvaluateAll(const FlagSet& set, const EvaluationContext& context, std::int64_t unix_seconds) {
  std::size_t steps = kBulkStepsMax;
  Json all = Json::object();
  all["metadata"] = JsonOf(set.metadata());
  Json& results = all["flags"] = Json::array();
  for (const std::string_view flag : set.Names()) {
    const Subject subject{
        .flag = flag, .context = context, .time = unix_seconds, .shared_steps = &steps};
    results.push_back(ResultOf(flag, set.Evaluate(subject)));
  }
  return all;
}

}  // namespace conclave::flags
