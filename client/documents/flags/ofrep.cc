#include "client/documents/flags/ofrep.h"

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
  absl::StatusOr<config::Document> request = config::ParseDocument("request", body);
  if (!request.ok()) {
    return absl::InvalidArgumentError("cannot read the request: " +
                                      std::string(request.status().message()));
  }
  if (!request->value.is_object())
    return absl::InvalidArgumentError("the request must be a JSON object");
  return ContextOf(request->value["context"]);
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
