#include "server/api/configuration/configuration_methods.h"

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/json_text.h"
#include "client/documents/schema/secret_edits.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/store/background.h"
#include "client/documents/text/document.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

// Two versions of a document with 100 layers.
constexpr int kMaskedTextsMax = 202;
constexpr size_t kMaskedBytesMax = 2'000'000;

absl::StatusOr<std::string> MaskedValue(const config::Secrets& secrets,
                                        const conclavepb::ConfigurationMaskRequest& request) {
  const absl::StatusOr<config::Document> value = config::ParseDocument("value", request.value());
  if (!value.ok()) {
    return absl::InvalidArgumentError(
        "cannot mask the value: " + secrets.MaskSyntaxError(std::string(value.status().message())));
  }
  std::vector<nlohmann::json> sources;
  for (const auto& [name, text] : request.after()) {
    absl::StatusOr<config::Document> source =
        config::ParseDocument(name, text, request.after_format());
    if (source.ok()) sources.push_back(std::move(source->value));
  }
  return config::JsonText(secrets.MaskValue(value->value, sources));
}

absl::StatusOr<conclavepb::ConfigurationMaskResponse> MaskTexts(
    const conclavepb::ConfigurationMaskRequest& request) {
  const config::Secrets secrets(request.schema());
  std::map<std::string, std::string> before(request.before().begin(), request.before().end());
  std::map<std::string, std::string> after(request.after().begin(), request.after().end());
  if (!request.numbered()) {
    secrets.MaskChange(before, request.before_format(), after, request.after_format());
  } else if (before.empty() && after.size() == 1) {
    auto& [name, text] = *after.begin();
    text = config::MaskForEditing(secrets, {name, request.after_format(), text});
  } else {
    return absl::InvalidArgumentError("numbered takes one text in after, and none in before");
  }
  conclavepb::ConfigurationMaskResponse response;
  response.set_has_secrets(!secrets.empty());
  response.mutable_before()->insert(before.begin(), before.end());
  response.mutable_after()->insert(after.begin(), after.end());
  if (request.value().empty()) return response;
  absl::StatusOr<std::string> value = MaskedValue(secrets, request);
  if (!value.ok()) return value.status();
  response.set_value(*std::move(value));
  return response;
}

absl::StatusOr<conclavepb::ConfigurationUnmaskResponse> UnmaskText(
    const conclavepb::ConfigurationUnmaskRequest& request) {
  absl::StatusOr<std::string> text = config::UnmaskEdited(
      config::Secrets(request.schema()), {request.name(), request.format(), request.original()},
      request.edited());
  conclavepb::ConfigurationUnmaskResponse response;
  if (text.ok()) {
    response.set_text(*std::move(text));
  } else {
    *response.mutable_fault() = ToMessage(
        config::Fault{.document = request.name(), .message = std::string(text.status().message())});
  }
  return response;
}

}  // namespace

Co<absl::StatusOr<conclavepb::ConfigurationMaskResponse>> MaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationMaskRequest request) {
  const int texts = request.before_size() + request.after_size();
  const size_t bytes = request.ByteSizeLong();
  if (texts > kMaskedTextsMax || bytes > kMaskedBytesMax) {
    co_return absl::InvalidArgumentError(
        fmt::format("cannot mask {} texts with {} bytes; the limits are {} texts and {} bytes",
                    texts, bytes, kMaskedTextsMax, kMaskedBytesMax));
  }
  auto mask = config::InBackground<conclavepb::ConfigurationMaskResponse>(
      backend, [wanted = std::move(request)] { return MaskTexts(wanted); });
  absl::StatusOr<conclavepb::ConfigurationMaskResponse> response = co_await mask;
  co_return response;
}

Co<absl::StatusOr<conclavepb::ConfigurationUnmaskResponse>> UnmaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationUnmaskRequest request) {
  if (const size_t bytes = request.ByteSizeLong(); bytes > kMaskedBytesMax) {
    co_return absl::InvalidArgumentError(
        fmt::format("cannot unmask texts with {} bytes; the limit is {}", bytes, kMaskedBytesMax));
  }
  auto unmask = config::InBackground<conclavepb::ConfigurationUnmaskResponse>(
      backend, [wanted = std::move(request)] { return UnmaskText(wanted); });
  absl::StatusOr<conclavepb::ConfigurationUnmaskResponse> response = co_await unmask;
  co_return response;
}

}  // namespace conclave::server
