// The methods of the Configuration service that only process texts, and the conversions of their
// messages. configuration_service.cc calls them.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "client/documents/check/merged.h"
#include "client/documents/store/backend.h"
#include "client/documents/store/preview.h"
#include "client/documents/store/queries.h"
#include "client/documents/store/reading.h"
#include "kvstore/proto/config_check.pb.h"

namespace conclave::server {

// ---- configuration_messages.cc ----
// Converts between the messages of the Configuration service and the client library's values. In
// a message, U+FFFD replaces bytes that are not UTF-8. Pure functions, any thread.

// InvalidArgument: the request contradicts itself, or has a field that would have no effect.
absl::StatusOr<ConfigUpdate> UpdateOf(const conclavepb::ConfigurationPublishRequest& request);

conclavepb::ConfigurationFault ToMessage(const config::Fault& fault);
conclavepb::ConfigurationVersion ToMessage(const ConfigLogEntry& entry, bool with_documents);
conclavepb::ConfigurationResult ToMessage(const ConfigResult& result, bool with_documents);
conclavepb::ConfigurationGetResponse ToMessage(const config::Reading& reading,
                                               const config::Preview& preview);
conclavepb::ConfigurationListResponse ToMessage(const config::Summaries& summaries);
conclavepb::ConfigurationInstancesResponse ToMessage(const config::Reports& reports);

// ---- configuration_editing.cc ----
// The method Edit of the Configuration service: changes one value in a text, with the code of
// `conclavectl config set` (client/documents/text/edit/set_value.h).

// Edits in the background, and reads no key. Fails as config::SetWord does, and with
// InvalidArgument if the request lacks the document or exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationEditResponse>> EditConfiguration(
    config::Backend& backend, conclavepb::ConfigurationEditRequest request);

// ---- configuration_masking.cc ----
// The methods Mask and Unmask of the Configuration service: prepare texts for display with the code
// that conclavectl uses (client/documents/schema/secrets.h), and restore them after an edit.

// Masks in the background, and reads no key. InvalidArgument: the request exceeds a limit, or its
// value is not JSON.
Co<absl::StatusOr<conclavepb::ConfigurationMaskResponse>> MaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationMaskRequest request);

// Unmasks in the background, and reads no key. InvalidArgument: the request exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationUnmaskResponse>> UnmaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationUnmaskRequest request);

// ---- flag_listing.cc ----
// The method Flags of the Configuration service: describes the feature flags in texts for the
// console, and evaluates them with the code that serves OFREP.

// Returns true if the text is a flag document, which need not be valid. Any thread.
bool HoldsFlags(const std::string& name, const std::string& text, const std::string& format);

// Lists in the background, and reads no key. Secrets are always masked. InvalidArgument: the texts
// are no valid flag document, the context is invalid, or the request exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationFlagsResponse>> ListFlags(
    config::Backend& backend, conclavepb::ConfigurationFlagsRequest request);

}  // namespace conclave::server
