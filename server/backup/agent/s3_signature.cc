#include "server/backup/agent/s3_store.h"

#include <fmt/format.h>
#include <openssl/hmac.h>

#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "base/text.h"
#include "server/backup/restore/digest.h"

namespace conclave::backup {
namespace {

std::string HexSha256(std::string_view bytes) {
  return absl::BytesToHexString(server::Digest().Add(bytes).Finish());
}

std::string HmacSha256(std::string_view key, std::string_view text) {
  std::string code(server::Digest::kBytes, '\0');
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
             reinterpret_cast<unsigned char*>(code.data()), nullptr) != nullptr);
  return code;
}

}  // namespace

void SignS3Request(const S3Credentials& credentials, std::string_view region, absl::Time now,
                   HttpRequest& request) {
  const std::string address = request.url.substr(request.url.find("//") + 2);
  std::string host = address.substr(0, address.find('/'));
  const std::pair<std::string, std::string> path_and_query =
      absl::StrSplit(address.substr(host.size()), '?');
  // A proxy may drop a default port, which would break the signature.
  if (host.ends_with(request.url.starts_with("https:") ? ":443" : ":80")) {
    host.erase(host.rfind(':'));
  }
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", now, absl::UTCTimeZone());
  const std::string body_hash = HexSha256(request.body);
  request.headers["host"] = host;
  request.headers["x-amz-content-sha256"] = body_hash;
  request.headers["x-amz-date"] = time;
  if (!credentials.token.empty()) request.headers["x-amz-security-token"] = credentials.token;

  std::string lines;
  std::string names;
  for (const auto& [name, value] : request.headers) {
    lines += fmt::format("{}:{}\n", name, value);
    names += fmt::format("{}{}", names.empty() ? "" : ";", name);
  }
  const std::string canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, path_and_query.first,
                  path_and_query.second, lines, names, body_hash);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", time.substr(0, 8), region);
  std::string key = "AWS4" + credentials.secret;
  for (const absl::string_view part : absl::StrSplit(scope, '/')) {
    key = HmacSha256(key, FromAbsl(part));
  }
  const std::string signature = HmacSha256(
      key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, HexSha256(canonical)));
  request.headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  credentials.key_id, scope, names, absl::BytesToHexString(signature));
}

}  // namespace conclave::backup
