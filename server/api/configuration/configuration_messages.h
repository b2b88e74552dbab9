// Converts between the messages of the Configuration service and the client library's values. In
// a message, U+FFFD replaces bytes that are not UTF-8. Pure functions, any thread.
#pragma once

#include "absl/status/statusor.h"
#include "client/documents/check/merged.h"
#include "client/documents/store/preview.h"
#include "client/documents/store/queries.h"
#include "client/documents/store/reading.h"
#include "kvstore/proto/config_check.pb.h"

namespace conclave::server {

// InvalidArgument: the request contradicts itself, or has a field that would have no effect.
absl::StatusOr<ConfigUpdate> UpdateOf(const conclavepb::ConfigurationPublishRequest& request);

conclavepb::ConfigurationFault ToMessage(const config::Fault& fault);
conclavepb::ConfigurationVersion ToMessage(const ConfigLogEntry& entry, bool with_documents);
conclavepb::ConfigurationResult ToMessage(const ConfigResult& result, bool with_documents);
conclavepb::ConfigurationGetResponse ToMessage(const config::Reading& reading,
                                               const config::Preview& preview);
conclavepb::ConfigurationListResponse ToMessage(const config::Summaries& summaries);
conclavepb::ConfigurationInstancesResponse ToMessage(const config::Reports& reports);

}  // namespace conclave::server
