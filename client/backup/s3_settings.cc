#include "client/backup/s3_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "raft/base/text.h"

namespace conclave::backup {
namespace {

std::string FirstSet(std::initializer_list<std::string> values) {
  const auto* const found = std::ranges::find_if_not(values, &std::string::empty);
  return found == values.end() ? "" : *found;
}

bool ConsistsOf(std::string_view text, std::string_view punctuation) {
  return !text.empty() && std::ranges::all_of(text, [punctuation](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           punctuation.find(c) != std::string_view::npos;
  });
}

std::string Trimmed(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace(ToAbsl(text)));
}

absl::StatusOr<std::string> BucketUrl(std::string endpoint, const std::string& bucket,
                                      const std::string& region) {
  if (endpoint.empty()) {
    const std::string host =
        fmt::format("s3.{}.amazonaws.com{}", region, region.starts_with("cn-") ? ".cn" : "");
    // Amazon's wildcard certificate does not cover a bucket name with dots.
    if (ConsistsOf(bucket, "-")) return fmt::format("https://{}.{}", bucket, host);
    endpoint = fmt::format("https://{}", host);
  }
  if (endpoint.ends_with('/')) endpoint.pop_back();
  const bool is_http = endpoint.starts_with("http://") || endpoint.starts_with("https://");
  if (!is_http || !ConsistsOf(endpoint.substr(endpoint.find("//") + 2), "-_.:[]")) {
    return absl::InvalidArgumentError(
        "--s3-endpoint: expected https://HOST[:PORT] or http://HOST[:PORT]");
  }
  return fmt::format("{}/{}", endpoint, bucket);
}

S3Credentials ParseCredentials(std::istream& file, const std::string& profile) {
  S3Credentials credentials;
  bool in_profile = false;
  for (std::string line; std::getline(file, line);) {
    line = Trimmed(line);
    if (line.starts_with('[')) in_profile = line == fmt::format("[{}]", profile);
    const size_t equals = line.find('=');
    if (!in_profile || equals == std::string::npos) continue;
    const std::string name = Trimmed(line.substr(0, equals));
    const std::string value = Trimmed(line.substr(equals + 1));
    if (name == "aws_access_key_id") credentials.key_id = value;
    if (name == "aws_secret_access_key") credentials.secret = value;
    if (name == "aws_session_token") credentials.token = value;
  }
  return credentials;
}

}  // namespace

absl::StatusOr<S3Settings> FindS3Settings(std::string_view location, const S3Flags& flags,
                                          const Variables& variables) {
  const std::string bucket(location.substr(0, location.find('/')));
  if (!ConsistsOf(bucket, "-._") || bucket.starts_with('.')) {
    return absl::InvalidArgumentError("invalid bucket name: expected s3://BUCKET/PREFIX");
  }
  S3Settings settings;
  location.remove_prefix(bucket.size());
  for (const absl::string_view name : absl::StrSplit(ToAbsl(location), '/', absl::SkipEmpty())) {
    if (name == "." || name == "..") {
      return absl::InvalidArgumentError("the prefix of an s3:// URL must not contain . or ..");
    }
    settings.prefix.append(FromAbsl(name)).append("/");
  }
  settings.region = FirstSet(
      {flags.region, variables("AWS_REGION"), variables("AWS_DEFAULT_REGION"), "us-east-1"});
  if (!ConsistsOf(settings.region, "-_")) {
    return absl::InvalidArgumentError("--s3-region: expected a name such as eu-west-1");
  }
  const absl::StatusOr<std::string> url = BucketUrl(
      FirstSet({flags.endpoint, variables("AWS_ENDPOINT_URL_S3"), variables("AWS_ENDPOINT_URL")}),
      bucket, settings.region);
  if (!url.ok()) return url.status();
  settings.bucket_url = *url;
  settings.ca_file = FirstSet({flags.ca_file, variables("AWS_CA_BUNDLE")});
  settings.profile = FirstSet({variables("AWS_PROFILE"), "default"});
  settings.credentials = {.key_id = Trimmed(variables("AWS_ACCESS_KEY_ID")),
                          .secret = Trimmed(variables("AWS_SECRET_ACCESS_KEY")),
                          .token = Trimmed(variables("AWS_SESSION_TOKEN"))};
  if (!flags.credentials_file.empty() || settings.credentials.key_id.empty()) {
    settings.credentials_file =
        FirstSet({flags.credentials_file, variables("AWS_SHARED_CREDENTIALS_FILE"),
                  fmt::format("{}/.aws/credentials", variables("HOME"))});
  }
  return settings;
}

absl::StatusOr<S3Credentials> LoadS3Credentials(const S3Settings& settings) {
  S3Credentials credentials = settings.credentials;
  std::string origin = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  if (!settings.credentials_file.empty()) {
    std::ifstream file(settings.credentials_file);
    if (!file) {
      return absl::FailedPreconditionError(
          fmt::format("no S3 credentials: cannot read {}; set {}, or pass --s3-credentials-file",
                      settings.credentials_file, origin));
    }
    credentials = ParseCredentials(file, settings.profile);
    origin = fmt::format("aws_access_key_id and aws_secret_access_key under [{}] in {}",
                         settings.profile, settings.credentials_file);
  }
  // The key ID and the token are sent in headers.
  const bool is_printable = std::ranges::all_of(credentials.key_id + credentials.token, [](char c) {
    return absl::ascii_isgraph(static_cast<unsigned char>(c));
  });
  if (credentials.key_id.empty() || credentials.secret.empty() || !is_printable) {
    return absl::FailedPreconditionError(
        fmt::format("invalid S3 credentials: expected {}, each on one line", origin));
  }
  return credentials;
}

}  // namespace conclave::backup
