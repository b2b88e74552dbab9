// HTTP requests to S3 and to its token service (STS), and the meaning of their errors. libcurl only
// transfers them. Every call blocks. Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace conclave::backup {

struct HttpRequest {
  std::string method;
  std::string url;
  std::string_view body = {};
  std::map<std::string, std::string> headers = {};  // by their names in lower case
};

struct HttpResponse {
  long status = 0;
  std::string body = {};
  bool has_etag = false;
  std::optional<absl::Time> date = {};  // by the server's clock
};

// Sends a request once. Fails if no complete response arrives.
using HttpClient = std::function<absl::StatusOr<HttpResponse>(const HttpRequest&)>;

// Returns a client that keeps its connections and follows no redirect. It trusts only `ca_file`,
// or the system's CAs if that is empty. Requests fail with Cancelled once `cancelled` is true,
// unless it is null.
HttpClient MakeHttpClient(std::string ca_file, const std::atomic<bool>* cancelled);

// Returns the error that a response reports: with the codes of ObjectStore, or Unauthenticated if
// temporary credentials have expired.
absl::Status ResponseError(const HttpResponse& response);

// Returns `text` in the percent-encoding that signatures require.
std::string PercentEncoded(std::string_view text, bool keep_slashes = false);

}  // namespace conclave::backup
