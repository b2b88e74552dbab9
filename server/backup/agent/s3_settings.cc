#include "server/backup/agent/s3_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/text.h"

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

std::string AmazonHost(std::string_view service, const std::string& region) {
  return fmt::format("{}.{}.amazonaws.com{}", service, region,
                     region.starts_with("cn-") ? ".cn" : "");
}

bool IsHttpUrl(std::string_view url, std::string_view punctuation) {
  return (url.starts_with("http://") || url.starts_with("https://")) &&
         ConsistsOf(url.substr(url.find("//") + 2), punctuation);
}

absl::StatusOr<std::string> BucketUrl(std::string endpoint, const std::string& bucket,
                                      const std::string& region) {
  if (endpoint.empty()) {
    const std::string host = AmazonHost("s3", region);
    // Amazon's wildcard certificate does not cover a bucket name with dots.
    if (ConsistsOf(bucket, "-")) return fmt::format("https://{}.{}", bucket, host);
    endpoint = fmt::format("https://{}", host);
  }
  if (endpoint.ends_with('/')) endpoint.pop_back();
  if (!IsHttpUrl(endpoint, "-_.:[]")) {
    return absl::InvalidArgumentError(
        "--s3-endpoint: expected https://HOST[:PORT] or http://HOST[:PORT]");
  }
  return fmt::format("{}/{}", endpoint, bucket);
}

absl::StatusOr<WebIdentity> FindWebIdentity(const std::string& region, const Variables& variables) {
  WebIdentity identity{
      .sts_url = FirstSet({variables("AWS_ENDPOINT_URL_STS"), variables("AWS_ENDPOINT_URL"),
                           "https://" + AmazonHost("sts", region)}),
      .role_arn = Trimmed(variables("AWS_ROLE_ARN")),
      .session_name = FirstSet({Trimmed(variables("AWS_ROLE_SESSION_NAME")), "conclave-backup"}),
      .token_file = variables("AWS_WEB_IDENTITY_TOKEN_FILE")};
  if (identity.role_arn.empty()) {
    return absl::InvalidArgumentError(
        "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not");
  }
  if (!IsHttpUrl(identity.sts_url, "-_.:[]/")) {
    return absl::InvalidArgumentError("AWS_ENDPOINT_URL_STS: expected https://HOST[:PORT][/PATH]");
  }
  return identity;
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
  if (flags.credentials_file.empty() && !settings.credentials.key_id.empty()) return settings;
  settings.credentials_file =
      FirstSet({flags.credentials_file, variables("AWS_SHARED_CREDENTIALS_FILE")});
  if (!settings.credentials_file.empty()) return settings;
  if (variables("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) {
    settings.credentials_file = fmt::format("{}/.aws/credentials", variables("HOME"));
    return settings;
  }
  const absl::StatusOr<WebIdentity> identity = FindWebIdentity(settings.region, variables);
  if (!identity.ok()) return identity.status();
  settings.web_identity = *identity;
  return settings;
}

}  // namespace conclave::backup
