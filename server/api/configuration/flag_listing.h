// The method Flags of the Configuration service: describes the feature flags in texts for the
// console, and evaluates them with the code that serves OFREP.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "kvstore/proto/config_check.pb.h"

namespace conclave::server {

// Returns true if the text is a flag document, which need not be valid. Any thread.
bool HoldsFlags(const std::string& name, const std::string& text, const std::string& format);

// Lists in the background, and reads no key. Secrets are always masked. InvalidArgument: the texts
// are no valid flag document, the context is invalid, or the request exceeds a limit.
Co<absl::StatusOr<conclavepb::ConfigurationFlagsResponse>> ListFlags(
    config::Backend& backend, conclavepb::ConfigurationFlagsRequest request);

}  // namespace conclave::server
