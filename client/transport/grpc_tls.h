// The parts of the gRPC transport that concern TLS: the credentials of a channel, and the
// explanation of a connection that the server rejected. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/transport/tls_files.h"
#include "conclave/client.h"

namespace grpc {
class ChannelCredentials;
}  // namespace grpc

namespace conclave::core {

// Returns the credentials for connections to `host`, or the errors of ParseTlsFiles.
absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> MakeTlsCredentials(
    const TlsOptions& tls, TlsFileReader& reader, const std::string& host);

// Stops gRPC from logging to stderr, unless GRPC_VERBOSITY is set. gRPC logs a TLS 1.3 alert as
// "Corruption detected" and leaves it out of the status, so this also records the alert for
// ExplainTlsFailure. It affects the whole process: only `main` calls it, never the library.
void CaptureGrpcLog();

// Records the TLS alert in a message of gRPC's log, if it has one, for ExplainTlsFailure.
void RecordTlsAlert(std::string_view log_message);

// Returns gRPC's `reason` for a failed TLS connection, reworded to name the cause if the server
// rejected the client. `has_certificate` says whether a client certificate is configured.
std::string ExplainTlsFailure(std::string_view reason, bool has_certificate);

}  // namespace conclave::core
