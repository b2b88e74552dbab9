#include "server/backup/agent/s3_store.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <atomic>
#include <pugixml.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "base/text.h"
#include "server/backup/agent/s3_credentials.h"

namespace conclave::backup {
namespace {

// A smaller difference between the clocks does not explain a rejected signature.
constexpr absl::Duration kClockSkewMin = absl::Minutes(4);
// The agent dates and prunes objects by its own clock, so a clock that is far off must not write.
constexpr absl::Duration kWriteSkewMax = absl::Hours(2);

// Detects an error that S3 or a proxy has sent with status 200.
bool IsErrorPage(const HttpRequest& request, const HttpResponse& response) {
  const bool is_listing = absl::StrContains(request.url, '?');
  if (is_listing) return absl::StrContains(response.body, "<Error>");
  return !response.has_etag &&
         absl::StartsWith(absl::StripLeadingAsciiWhitespace(response.body), "<");
}

class S3Store : public ObjectStore {
 public:
  S3Store(S3Settings settings, HttpClient http, RetryPolicy retry)
      : settings_(std::move(settings)), http_(std::move(http)), retry_(std::move(retry)) {}

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    HttpRequest request{.method = "PUT", .url = UrlOf(key), .body = bytes};
    // Buckets with Object Lock require this header.
    std::string md5(16, '\0');
    if (EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(md5.data()),
                   nullptr, EVP_md5(), nullptr) == 1) {
      request.headers["content-md5"] = absl::Base64Escape(md5);
    }
    absl::Status status = Perform(request).status();
    if (!absl::IsFailedPrecondition(status)) return status;
    // A write-once bucket rejects the repetition of a PUT whose response was lost.
    const absl::StatusOr<std::string> stored = Attempt({.method = "GET", .url = request.url});
    return stored.ok() && *stored == bytes ? absl::OkStatus() : status;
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
          token.empty() ? "" : fmt::format("continuation-token={}&", PercentEncoded(token)),
          PercentEncoded(prefix));
      const absl::StatusOr<std::string> body = Perform({.method = "GET", .url = url});
      if (!body.ok()) return body.status();
      pugi::xml_document document;
      const bool is_xml = document.load_buffer(body->data(), body->size());
      const pugi::xml_node page = document.child("ListBucketResult");
      const std::string next = page.child_value("NextContinuationToken");
      const bool is_last = !page.child("IsTruncated").text().as_bool(!next.empty());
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

  absl::StatusOr<std::string> Perform(const HttpRequest& request) {
    absl::StatusOr<std::string> body;
    const auto limit = request.method == "GET" ? retry_.read_limit : retry_.write_limit;
    const absl::Status status = retry_.Run(limit, [&] {
      body = Attempt(request);
      if (absl::IsUnauthenticated(body.status()) && settings_.web_identity) body = Attempt(request);
      if (body.ok()) return absl::OkStatus();
      return absl::Status(body.status().code(), fmt::format("cannot {} {}: {}", request.method,
                                                            request.url, MessageOf(body.status())));
    });
    if (!status.ok()) return status;
    return body;
  }

  absl::StatusOr<std::string> Attempt(HttpRequest request) {
    absl::Duration skew = absl::Seconds(skew_seconds_.load());
    if (request.method != "GET" && absl::AbsDuration(skew) > kWriteSkewMax) skew = {};
    const absl::StatusOr<S3Credentials> credentials = credentials_.Get(absl::Now() + skew);
    if (!credentials.ok()) return credentials.status();
    SignS3Request(*credentials, settings_.region, absl::Now() + skew, request);
    absl::StatusOr<HttpResponse> response = http_(request);
    if (!response.ok()) return response.status();
    if (response->status / 100 != 2) {
      absl::Status error = ResponseError(*response);
      if (absl::IsUnauthenticated(error)) credentials_.Discard(*credentials);
      // Servers differ in their codes for clock skew, so the date decides.
      const absl::Duration measured = response->date ? *response->date - absl::Now() : skew;
      const bool is_rejected = response->status >= 400 && response->status <= 403;
      if (!is_rejected || absl::AbsDuration(measured - skew) < kClockSkewMin) return error;
      skew_seconds_ = absl::ToInt64Seconds(measured);
      return absl::UnavailableError(
          fmt::format("{}; synchronize this machine's clock", MessageOf(error)));
    }
    if (IsErrorPage(request, *response)) {
      return absl::UnavailableError(
          fmt::format("the response is an error page: {}", MessageOf(ResponseError(*response))));
    }
    return std::move(response->body);
  }

  const S3Settings settings_;
  const HttpClient http_;
  const RetryPolicy retry_;
  CredentialProvider credentials_{settings_, http_};
  std::atomic<int64_t> skew_seconds_ = 0;  // the server's clock minus this machine's
};

}  // namespace

absl::StatusOr<std::unique_ptr<ObjectStore>> OpenS3Store(const S3Settings& settings,
                                                         HttpClient http, RetryPolicy retry) {
  if (!settings.web_identity) {
    if (absl::Status s = LoadS3Credentials(settings).status(); !s.ok()) return s;
  }
  return std::make_unique<S3Store>(settings, std::move(http), std::move(retry));
}

}  // namespace conclave::backup
