// Finds the address of an S3 bucket and the source of its credentials, in flags and the AWS_*
// variables. No metadata service is ever asked. Any thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace conclave::backup {

// Returns the value of an environment variable, or "" if it is not set.
using Variables = std::function<std::string(const char* name)>;

// The --s3-* flags. An empty one was not given.
struct S3Flags {
  std::string endpoint = {};
  std::string region = {};
  std::string credentials_file = {};
  std::string ca_file = {};
};

struct S3Credentials {
  std::string key_id = {};
  std::string secret = {};
  std::string token = {};
};

// The arguments of AssumeRoleWithWebIdentity.
struct WebIdentity {
  std::string sts_url;
  std::string role_arn;
  std::string session_name;
  std::string token_file;
};

struct S3Settings {
  std::string bucket_url;  // without a final slash
  std::string prefix;      // of all keys; empty, or ends with a slash
  std::string region;
  std::string ca_file;
  std::string credentials_file;  // if empty, `credentials` apply
  std::string profile;
  S3Credentials credentials;
  std::optional<WebIdentity> web_identity;  // replaces the file and `credentials`
};

// Returns the settings for `location`, which is "BUCKET" or "BUCKET/PREFIX". Fails with
// InvalidArgument.
absl::StatusOr<S3Settings> FindS3Settings(std::string_view location, const S3Flags& flags,
                                          const Variables& variables);

}  // namespace conclave::backup
