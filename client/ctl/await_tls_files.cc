#include "client/ctl/await_tls_files.h"

#include <chrono>
#include <string>
#include <thread>

#include "client/transport/endpoint.h"
#include "client/transport/tls_files.h"

namespace conclave::ctl {

void AwaitTlsFiles(const Tool& tool) {
  const GlobalOptions& options = tool.options();
  for (const std::string& text : EndpointsOf(options)) {
    const absl::StatusOr<core::Endpoint> endpoint = core::ParseEndpoint(AddressOf(options, text));
    if (!endpoint.ok() || !endpoint->tls) return;
  }
  const auto began = std::chrono::steady_clock::now();
  for (bool first = true;; first = false) {
    const absl::Status status =
        core::ParseTlsFiles({options.ca_file, options.cert_file, options.key_file}).status();
    if (!absl::IsFailedPrecondition(status)) return;  // the first request reports other errors
    if (std::chrono::steady_clock::now() - began >= options.command_timeout) tool.Fail(status);
    if (first) Warn(Tool::TextOf(status) + "; retrying");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace conclave::ctl
