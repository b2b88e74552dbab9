#include "server/api/configuration/configuration_methods.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/documents/check/merged.h"
#include "client/documents/flags/flag_document.h"
#include "client/documents/flags/flag_set.h"
#include "client/documents/flags/ofrep.h"
#include "client/documents/json_text.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/store/background.h"
#include "client/documents/store/preview.h"
#include "client/documents/text/document.h"
#include "client/documents/text/overrides.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

using conclavepb::ConfigurationFlag;
using conclavepb::ConfigurationFlagsRequest;
using conclavepb::ConfigurationFlagsResponse;
using nlohmann::json;

// The texts, and a schema that may be as long.
constexpr size_t kFlagsRequestBytesMax = 2 * config::kTextsMax;
constexpr int kFlagLayersMax = 100;
// The limit on the flags times the layers in which they are looked up.
constexpr size_t kFlagLookupsMax = 5'000'000;

absl::StatusOr<config::Texts> TextsToMerge(const ConfigurationFlagsRequest& request) {
  const auto& documents = request.documents();
  const auto missing = [](const std::string& name) {
    return absl::InvalidArgumentError("cannot list flags: documents lacks the text of " + name);
  };
  if (!documents.contains(request.name())) return missing(request.name());
  config::Texts texts{
      .name = request.name(), .document = documents.at(request.name()), .format = request.format()};
  std::set<std::string> seen;
  for (const std::string& layer : request.layers()) {
    const std::string name = request.name() + "@" + layer;
    if (!documents.contains(name)) return missing(name);
    if (!seen.insert(layer).second) return absl::InvalidArgumentError("layers names a layer twice");
    texts.layers.emplace_back(layer, documents.at(name));
  }
  return texts;
}

// Returns the values of the texts before the merge, because a layer may hide a copied secret.
std::vector<json> SourcesOf(const config::Texts& texts) {
  std::vector<json> sources;
  const auto add = [&](const std::string& text) {
    absl::StatusOr<config::Document> source = config::ParseDocument(texts.name, text, texts.format);
    if (source.ok()) sources.push_back(std::move(source->value));
  };
  add(texts.document);
  for (const auto& [layer, text] : texts.layers) add(text);
  return sources;
}

// `flag` is valid, and `shown` is the same with masks.
void DescribeFlag(const json& flag, const json& shown, ConfigurationFlag& message) {
  const auto is_shown = [&](const char* key) {
    return !flag.contains(key) || flag.at(key) == shown.at(key);
  };
  if (!shown.is_object() || !shown.at("variants").is_object() || !is_shown("state") ||
      !is_shown("defaultVariant")) {
    return message.set_masked(true);
  }
  message.set_enabled(shown.value("state", "ENABLED") == "ENABLED");
  if (const json chosen = shown.value("defaultVariant", json()); chosen.is_string()) {
    message.set_default_variant(chosen.get<std::string>());
  }
  for (const auto& variant : shown.at("variants").items()) {
    (*message.mutable_variants())[variant.key()] = config::JsonText(variant.value());
  }
  if (const json rule = shown.value("targeting", json()); !rule.empty()) {
    message.set_targeting(config::JsonText(rule));
  }
  for (const json& holder : {shown.value("metadata", json()), shown}) {
    const auto description = holder.find("description");
    if (description != holder.end() && description->is_string()) {
      message.set_description(description->get<std::string>());
    }
  }
}

// `response` has the flags of `set`, in the same order.
absl::Status AddResults(const flags::FlagSet& set, const std::string& context_text,
                        int64_t unix_seconds, ConfigurationFlagsResponse& response) {
  const absl::StatusOr<config::Document> parsed = config::ParseDocument("context", context_text);
  const absl::StatusOr<EvaluationContext> context =
      parsed.ok() ? flags::ContextOf(parsed->value) : parsed.status();
  if (!context.ok()) {
    return absl::InvalidArgumentError("invalid context: " +
                                      std::string(context.status().message()));
  }
  const json results = flags::EvaluateAll(set, *context, unix_seconds).at("flags");
  for (int i = 0; i < response.flags_size(); ++i) {
    ConfigurationFlag& flag = *response.mutable_flags(i);
    if (flag.masked()) continue;
    const json& result = results.at(static_cast<size_t>(i));
    flag.set_variant(result.value("variant", ""));
    flag.set_reason(result.value("reason", "ERROR"));
    flag.set_error(config::ValidUtf8(result.value("errorDetails", "")));
  }
  return absl::OkStatus();
}

absl::StatusOr<ConfigurationFlagsResponse> ListFlagsOf(const ConfigurationFlagsRequest& request,
                                                       int64_t unix_seconds) {
  const absl::StatusOr<config::Texts> texts = TextsToMerge(request);
  if (!texts.ok()) return texts.status();
  const config::Secrets secrets(request.has_schema() ? std::optional(request.schema())
                                                     : std::nullopt);
  const config::Merged merged = config::Merge(*texts);
  if (!merged.faults.empty()) {
    return absl::InvalidArgumentError(secrets.MaskSyntaxError(config::TextOf(merged.faults[0])));
  }
  const absl::StatusOr<flags::FlagSet> set = flags::FlagSet::Parse(merged.value);
  if (!set.ok()) {
    return absl::InvalidArgumentError(
        secrets.MaskCopies(std::string(set.status().message()), merged.value));
  }
  if (set->size() * request.documents().size() > kFlagLookupsMax) {
    return absl::InvalidArgumentError("cannot list so many flags with so many layers");
  }
  const json shown =
      secrets.empty() ? merged.value : secrets.MaskValue(merged.value, SourcesOf(*texts));
  if (!shown.is_object() || !shown.at("flags").is_object()) {
    return absl::InvalidArgumentError("cannot list flags: the schema marks all of them as secret");
  }
  const config::LayerPatches patches({request.documents().begin(), request.documents().end()},
                                     request.format());
  ConfigurationFlagsResponse response;
  for (const std::string_view each : set->Names()) {
    const std::string name(each);
    ConfigurationFlag& flag = *response.add_flags();
    flag.set_name(name);
    DescribeFlag(merged.value.at("flags").at(name), shown.at("flags").at(name), flag);
    const std::string pointer = (json::json_pointer("/flags") / name).to_string();
    for (const std::string& layer : patches.Changing(pointer)) flag.add_layers(layer);
  }
  if (!request.has_context()) return response;
  const absl::Status evaluated = AddResults(*set, request.context(), unix_seconds, response);
  if (!evaluated.ok()) return evaluated;
  std::vector<std::string*> errors;
  for (ConfigurationFlag& flag : *response.mutable_flags()) {
    if (!flag.error().empty()) errors.push_back(flag.mutable_error());
  }
  secrets.MaskCopies(errors, merged.value);
  return response;
}

}  // namespace

bool HoldsFlags(const std::string& name, const std::string& text, const std::string& format) {
  if (text.find("flags") == std::string::npos) return false;  // most texts need not be parsed
  const absl::StatusOr<config::Document> document = config::ParseDocument(name, text, format);
  return document.ok() && document->value.contains("flags") &&
         flags::IsFlagDocument(name, document->value);
}

Co<absl::StatusOr<ConfigurationFlagsResponse>> ListFlags(config::Backend& backend,
                                                         ConfigurationFlagsRequest request) {
  const size_t bytes = request.ByteSizeLong();
  if (bytes > kFlagsRequestBytesMax || request.layers_size() > kFlagLayersMax) {
    co_return absl::InvalidArgumentError(
        fmt::format("cannot list flags in {} bytes with {} layers; the limits are {} and {}", bytes,
                    request.layers_size(), kFlagsRequestBytesMax, kFlagLayersMax));
  }
  const int64_t now = backend.WallMilliseconds() / 1000;
  auto list = config::InBackground<ConfigurationFlagsResponse>(
      backend, [wanted = std::move(request), now] { return ListFlagsOf(wanted, now); });
  absl::StatusOr<ConfigurationFlagsResponse> response = co_await list;
  co_return response;
}

}  // namespace conclave::server
