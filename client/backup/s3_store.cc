#include "client/backup/s3_store.h"

#include <curl/curl.h>
#include <fmt/format.h>

#include <array>
#include <chrono>
#include <pugixml.hpp>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "raft/base/text.h"
#include "server/restore/digest.h"

namespace conclave::backup {
namespace {

constexpr int kS3Attempts = 4;
constexpr long kConnectSeconds = 10;
constexpr long kStalledSeconds = 30;

// Old versions of libcurl sign the URL as it is, so it must already be in S3's canonical form.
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

struct S3Request {
  std::string_view method;
  std::string url;
  std::string_view body = {};
};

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

std::vector<std::string> HeadersOf(const S3Request& request, const S3Credentials& credentials) {
  // libcurl does not hash an upload by itself.
  std::vector<std::string> headers = {
      fmt::format("x-amz-content-sha256: {}",
                  absl::BytesToHexString(server::Digest().Add(request.body).Finish()))};
  if (!credentials.token.empty()) {
    headers.push_back(fmt::format("x-amz-security-token: {}", credentials.token));
  }
  // Buckets with Object Lock require this header.
  std::string md5(16, '\0');
  if (request.method == "PUT" &&
      EVP_Digest(request.body.data(), request.body.size(),
                 reinterpret_cast<unsigned char*>(md5.data()), nullptr, EVP_md5(), nullptr) == 1) {
    headers.push_back(fmt::format("content-md5: {}", absl::Base64Escape(md5)));
  }
  return headers;
}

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

absl::Status ResponseError(long status, std::string_view body) {
  pugi::xml_document document;
  document.load_buffer(body.data(), body.size());
  const std::string_view code = document.child("Error").child_value("Code");
  std::string text = fmt::format("HTTP {}", status);
  if (!code.empty()) {
    text += fmt::format(" {:.100}: {:.300}", code, document.child("Error").child_value("Message"));
  }
  if (status >= 500 || status == 408 || status == 429 || code == "RequestTimeout") {
    return absl::UnavailableError(text);
  }
  if (status == 404 && code != "NoSuchBucket") return absl::NotFoundError(text);
  if (status / 100 == 3) text += "; check --s3-region and --s3-endpoint";
  return absl::FailedPreconditionError(text);
}

class S3Store : public ObjectStore {
 public:
  S3Store(S3Settings settings, const std::atomic<bool>* cancelled)
      : settings_(std::move(settings)), cancelled_(cancelled) {}

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    return Perform({.method = "PUT", .url = UrlOf(key), .body = bytes}).status();
  }

  absl::StatusOr<std::string> Get(const std::string& key) override {
    return Perform({.method = "GET", .url = UrlOf(key)});
  }

  absl::Status Remove(const std::string& key) override {
    const absl::Status status = Perform({.method = "DELETE", .url = UrlOf(key)}).status();
    return absl::IsNotFound(status) ? absl::OkStatus() : status;
  }

  absl::Status List(Visit visit) override {
    const std::string prefix = fmt::format("{}{}", settings_.prefix, kTimelinePrefix);
    std::string token;
    while (true) {
      // The parameters are sorted, for the signature.
      const std::string url = fmt::format(
          "{}/?{}list-type=2&prefix={}", settings_.bucket_url,
          token.empty() ? "" : fmt::format("continuation-token={}&", PercentEncoded(token, false)),
          PercentEncoded(prefix, false));
      const absl::StatusOr<std::string> body = Perform({.method = "GET", .url = url});
      if (!body.ok()) return body.status();
      pugi::xml_document document;
      const bool is_xml = document.load_buffer(body->data(), body->size());
      const pugi::xml_node page = document.child("ListBucketResult");
      const bool is_last = !page.child("IsTruncated").text().as_bool();
      const std::string next = page.child_value("NextContinuationToken");
      if (!is_xml || page.empty() || (!is_last && (next.empty() || next == token))) {
        return absl::FailedPreconditionError(
            fmt::format("cannot list {}: the response is not a valid S3 listing; check "
                        "--s3-endpoint",
                        settings_.bucket_url));
      }
      for (const pugi::xml_node& object : page.children("Contents")) {
        const std::string_view key = object.child_value("Key");
        if (!key.starts_with(prefix)) continue;
        visit(key.substr(settings_.prefix.size()), object.child("Size").text().as_ullong());
      }
      if (is_last) return absl::OkStatus();
      token = next;
    }
  }

 private:
  std::string UrlOf(const std::string& key) const {
    return fmt::format("{}/{}", settings_.bucket_url, PercentEncoded(settings_.prefix + key, true));
  }

  absl::StatusOr<std::string> Perform(const S3Request& request) {
    absl::StatusOr<std::string> body = Attempt(request);
    for (int failed = 1; absl::IsUnavailable(body.status()) && failed < kS3Attempts; ++failed) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100 << failed));
      body = Attempt(request);
    }
    if (body.ok()) return body;
    return absl::Status(body.status().code(), fmt::format("cannot {} {}: {}", request.method,
                                                          request.url, MessageOf(body.status())));
  }

  absl::StatusOr<std::string> Attempt(const S3Request& request) {
    const absl::StatusOr<S3Credentials> credentials = LoadS3Credentials(settings_);
    if (!credentials.ok()) return credentials.status();
    curl_slist* headers = nullptr;
    for (const std::string& header : HeadersOf(request, *credentials)) {
      headers = curl_slist_append(headers, header.c_str());
    }
    S3Transfer transfer{.unsent = request.body, .cancelled = cancelled_};
    std::array<char, CURL_ERROR_SIZE> details{};
    CURL* const curl = curl_.get();
    curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
    if (request.method == "PUT") {
      curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
      curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE,
                       static_cast<curl_off_t>(request.body.size()));
    }
    if (request.method == "DELETE") curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "DELETE");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_AWS_SIGV4,
                     fmt::format("aws:amz:{}:s3", settings_.region).c_str());
    curl_easy_setopt(curl, CURLOPT_USERNAME, credentials->key_id.c_str());
    curl_easy_setopt(curl, CURLOPT_PASSWORD, credentials->secret.c_str());
    if (!settings_.ca_file.empty()) {
      curl_easy_setopt(curl, CURLOPT_CAINFO, settings_.ca_file.c_str());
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
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_reset(curl);  // keeps the connection
    curl_slist_free_all(headers);
    if (code != CURLE_OK) return TransportError(code, details.data());
    if (status / 100 != 2) return ResponseError(status, transfer.received);
    return std::move(transfer.received);
  }

  const S3Settings settings_;
  const std::atomic<bool>* const cancelled_;
  const std::unique_ptr<CURL, void (*)(CURL*)> curl_{curl_easy_init(), curl_easy_cleanup};
};

}  // namespace

absl::StatusOr<std::unique_ptr<ObjectStore>> OpenS3Store(const S3Settings& settings,
                                                         const std::atomic<bool>* cancelled) {
  if (absl::Status s = LoadS3Credentials(settings).status(); !s.ok()) return s;
  CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
  return std::make_unique<S3Store>(settings, cancelled);
}

}  // namespace conclave::backup
