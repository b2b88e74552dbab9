// The method Edit of the Configuration service: changes one value in a text, with the code of
// `conclavectl config set` (client/documents/text/edit/set_value.h).
#pragma once

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "kvstore/proto/config_check.pb.h"

namespace conclave::server {

// Edits in the background, and reads no key. Fails as config::SetWord does, and with
// InvalidArgument if the request lacks the document or exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationEditResponse>> EditConfiguration(
    config::Backend& backend, conclavepb::ConfigurationEditRequest request);

}  // namespace conclave::server
