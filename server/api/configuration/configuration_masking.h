// The methods Mask and Unmask of the Configuration service: prepare texts for display with the code
// that conclavectl uses (client/documents/schema/secrets.h), and restore them after an edit.
#pragma once

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "kvstore/proto/config_check.pb.h"

namespace conclave::server {

// Masks in the background, and reads no key. InvalidArgument: the request exceeds a limit, or its
// value is not JSON.
Co<absl::StatusOr<conclavepb::ConfigurationMaskResponse>> MaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationMaskRequest request);

// Unmasks in the background, and reads no key. InvalidArgument: the request exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationUnmaskResponse>> UnmaskConfiguration(
    config::Backend& backend, conclavepb::ConfigurationUnmaskRequest request);

}  // namespace conclave::server
