#include "server/api/configuration/configuration_methods.h"

#include <cstddef>
#include <string>
#include <utility>

#include "client/documents/check/merged.h"
#include "client/documents/keys.h"
#include "client/documents/store/background.h"
#include "client/documents/store/preview.h"
#include "client/documents/text/edit/set_value.h"
#include "client/documents/text/format.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

using conclavepb::ConfigurationEditRequest;
using conclavepb::ConfigurationEditResponse;

absl::StatusOr<ConfigurationEditResponse> EditText(const ConfigurationEditRequest& request) {
  const std::string name = config::SplitLayer(request.name()).name;
  if (!request.documents().contains(name)) {
    return absl::InvalidArgumentError("cannot edit: documents lacks the text of " + name);
  }
  if (!request.format().empty()) {
    if (absl::Status status = config::CheckFormat(request.format()); !status.ok()) return status;
  }
  const absl::StatusOr<std::string> text = config::SetWord(
      {request.documents().begin(), request.documents().end()}, {.document = request.name(),
                                                                 .format = request.format(),
                                                                 .pointer = request.pointer(),
                                                                 .word = request.value(),
                                                                 .type = request.type()});
  if (!text.ok()) return text.status();
  ConfigurationEditResponse response;
  response.set_text(config::ValidUtf8(*text));
  return response;
}

}  // namespace

Co<absl::StatusOr<ConfigurationEditResponse>> EditConfiguration(config::Backend& backend,
                                                                ConfigurationEditRequest request) {
  // The value may be as long as the texts.
  constexpr size_t kBytesMax = 2 * config::kTextsMax;
  if (const size_t bytes = request.ByteSizeLong(); bytes > kBytesMax) {
    co_return absl::InvalidArgumentError(
        fmt::format("cannot edit texts with {} bytes; the limit is {}", bytes, kBytesMax));
  }
  auto edit = config::InBackground<ConfigurationEditResponse>(
      backend, [wanted = std::move(request)] { return EditText(wanted); });
  absl::StatusOr<ConfigurationEditResponse> response = co_await edit;
  co_return response;
}

}  // namespace conclave::server
