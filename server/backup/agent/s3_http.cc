#include "server/backup/agent/s3_http.h"

#include <curl/curl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <pugixml.hpp>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "base/check.h"
#include "server/backup/agent/object_store.h"

namespace conclave::backup {
namespace {

constexpr long kConnectSeconds = 10;
constexpr long kStalledSeconds = 30;

// Amazon's SDKs retry these codes, and all that contain "Throttl", with any HTTP status.
constexpr std::string_view kTemporaryCodes[] = {
    // Throttling.
    "SlowDown", "TooManyRequestsException", "RequestLimitExceeded", "BandwidthLimitExceeded",
    "LimitExceededException", "PriorRequestNotComplete",
    // A failed transfer or a conflict.
    "RequestTimeout", "RequestTimeoutException", "BadDigest", "InternalError", "OperationAborted",
    // Clock skew, or a request that was delayed after it was signed.
    "RequestTimeTooSkewed", "RequestExpired", "RequestInTheFuture",
    // STS cannot reach the identity provider, or the token file is due to be replaced.
    "IDPCommunicationError", "InvalidIdentityToken", "ExpiredTokenException"};

// libcurl knows only the paths of the system that built it, but the tarball also runs on others.
void UseSystemCas(CURL* curl) {
  char* built_in = nullptr;
  curl_easy_getinfo(curl, CURLINFO_CAINFO, &built_in);
  const char* const files[] = {std::getenv("SSL_CERT_FILE"),
                               built_in,
                               "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu
                               "/etc/pki/tls/certs/ca-bundle.crt",    // RHEL, Amazon Linux
                               "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora
                               "/etc/ssl/ca-bundle.pem",                             // SUSE
                               "/etc/ssl/certs/ca-bundle.crt",
                               "/etc/ssl/cert.pem"};
  const auto* const found = std::ranges::find_if(
      files, [](const char* path) { return path != nullptr && access(path, R_OK) == 0; });
  // A missing file would fail the request even if the folder has the CA.
  const char* const file = found == std::end(files) ? nullptr : *found;
  curl_easy_setopt(curl, CURLOPT_CAINFO, file);
  curl_easy_setopt(curl, CURLOPT_PROXY_CAINFO, file);
  if (const char* const folder = std::getenv("SSL_CERT_DIR"); folder != nullptr && *folder != 0) {
    curl_easy_setopt(curl, CURLOPT_CAPATH, folder);
  }
}

// The data of libcurl's callbacks.
struct S3Transfer {
  std::string_view unsent;
  const std::atomic<bool>* cancelled = nullptr;
  std::string received = {};

  static size_t Send(char* out, size_t, size_t room, void* data) {
    std::string_view& rest = static_cast<S3Transfer*>(data)->unsent;
    const size_t size = rest.copy(out, room);
    rest.remove_prefix(size);
    return size;
  }
  static size_t Receive(char* bytes, size_t, size_t size, void* data) {
    std::string& all = static_cast<S3Transfer*>(data)->received;
    if (all.size() + size > kObjectBytesMax) return 0;
    all.append(bytes, size);
    return size;
  }
  static int IsCancelled(void* data, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    const std::atomic<bool>* const flag = static_cast<S3Transfer*>(data)->cancelled;
    return flag != nullptr && *flag ? 1 : 0;
  }
};

absl::Status TransportError(CURLcode code, std::string_view details) {
  const std::string cause(details.empty() ? curl_easy_strerror(code) : details);
  switch (code) {
    case CURLE_ABORTED_BY_CALLBACK:
      return absl::CancelledError("interrupted");
    case CURLE_WRITE_ERROR:
      return absl::DataLossError("the response is too large");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return absl::FailedPreconditionError(
          fmt::format("{}; pass the server's CA with --s3-ca-file", cause));
    case CURLE_URL_MALFORMAT:
      return absl::InvalidArgumentError(cause);
    default:
      return absl::UnavailableError(cause);
  }
}

class CurlClient {
 public:
  CurlClient(std::string ca_file, const std::atomic<bool>* cancelled)
      : ca_file_(std::move(ca_file)), cancelled_(cancelled) {}

  absl::StatusOr<HttpResponse> Send(const HttpRequest& request) {
    std::unique_lock lock(mutex_);
    if (idle_.empty()) idle_.emplace_back(curl_easy_init(), curl_easy_cleanup);
    Handle handle = std::move(idle_.back());
    idle_.pop_back();
    lock.unlock();
    absl::StatusOr<HttpResponse> response = Transfer(handle.get(), request);
    lock.lock();
    idle_.push_back(std::move(handle));
    return response;
  }

 private:
  using Handle = std::unique_ptr<CURL, void (*)(CURL*)>;

  absl::StatusOr<HttpResponse> Transfer(CURL* curl, const HttpRequest& request) const {
    curl_slist* headers = nullptr;
    for (const auto& [name, value] : request.headers) {
      headers = curl_slist_append(headers, fmt::format("{}: {}", name, value).c_str());
    }
    S3Transfer transfer{.unsent = request.body, .cancelled = cancelled_};
    std::array<char, CURL_ERROR_SIZE> details{};
    const auto size = static_cast<curl_off_t>(request.body.size());
    curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
    if (request.method == "PUT") {
      curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
      curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, size);
    } else if (request.method == "POST") {
      curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, size);
      curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.data());
    } else if (request.method == "DELETE") {
      curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "DELETE");
    }
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    UseSystemCas(curl);
    if (!ca_file_.empty()) {
      curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file_.c_str());
      // Otherwise libcurl also trusts the system's folder of CAs.
      curl_easy_setopt(curl, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    }
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, kStalledSeconds);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, details.data());
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, S3Transfer::Send);
    curl_easy_setopt(curl, CURLOPT_READDATA, &transfer);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, S3Transfer::Receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &transfer);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, S3Transfer::IsCancelled);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &transfer);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    const CURLcode code = curl_easy_perform(curl);
    HttpResponse response{.body = std::move(transfer.received)};
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
    curl_header* etag = nullptr;
    response.has_etag = curl_easy_header(curl, "etag", 0, CURLH_HEADER, -1, &etag) == CURLHE_OK;
    if (curl_header* date = nullptr;
        curl_easy_header(curl, "date", 0, CURLH_HEADER, -1, &date) == CURLHE_OK) {
      const time_t seconds = curl_getdate(date->value, nullptr);
      if (seconds > 0) response.date = absl::FromTimeT(seconds);
    }
    curl_easy_reset(curl);  // keeps the connection
    curl_slist_free_all(headers);
    if (code != CURLE_OK) return TransportError(code, details.data());
    return response;
  }

  const std::string ca_file_;
  const std::atomic<bool>* const cancelled_;
  std::mutex mutex_;
  std::vector<Handle> idle_;  // at most one for each concurrent caller
};

}  // namespace

HttpClient MakeHttpClient(std::string ca_file, const std::atomic<bool>* cancelled) {
  CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
  const auto client = std::make_shared<CurlClient>(std::move(ca_file), cancelled);
  return [client](const HttpRequest& request) { return client->Send(request); };
}

absl::Status ResponseError(const HttpResponse& response) {
  pugi::xml_document document;
  document.load_buffer(response.body.data(), response.body.size());
  pugi::xml_node error = document.child("Error");
  if (error.empty()) error = document.child("ErrorResponse").child("Error");  // from STS
  const std::string_view code = error.child_value("Code");
  const long status = response.status;
  std::string text = fmt::format("HTTP {}", status);
  if (!code.empty()) text += fmt::format(" {:.100}: {:.300}", code, error.child_value("Message"));
  if (status == 507) return absl::ResourceExhaustedError(text);
  if ((status >= 500 && status != 501) || status == 408 || status == 429 ||
      code.find("Throttl") != code.npos || std::ranges::count(kTemporaryCodes, code) > 0) {
    return absl::UnavailableError(text);
  }
  // Amazon has no quotas, so each server has its own code for them.
  if (absl::StrContains(error.child_value("Code"), "Quota")) {
    return absl::ResourceExhaustedError(text);
  }
  // A proxy without a route also answers with 404.
  if (status == 404 && code == "NoSuchKey") return absl::NotFoundError(text);
  if (code == "ExpiredToken" || code == "TokenRefreshRequired" || code == "InvalidToken" ||
      code == "InvalidAccessKeyId") {
    return absl::UnauthenticatedError(text);
  }
  if (status / 100 == 3) text += "; check --s3-region and --s3-endpoint";
  return absl::FailedPreconditionError(text);
}

std::string PercentEncoded(std::string_view text, bool keep_slashes) {
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '_' || c == '.' || c == '~' ||
        (keep_slashes && c == '/')) {
      encoded += c;
    } else {
      encoded += fmt::format("%{:02X}", byte);
    }
  }
  return encoded;
}

}  // namespace conclave::backup
