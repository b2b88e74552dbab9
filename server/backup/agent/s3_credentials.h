// Provides the credentials of S3 requests: from variables, from a file, or from the token service
// (STS) in exchange for a web identity token. No error quotes a secret. Any thread.
#pragma once

#include <mutex>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/backup/agent/s3_http.h"
#include "server/backup/agent/s3_settings.h"

namespace conclave::backup {

// Returns the credentials of settings that have no web identity. Reads their file on every call, so
// that they can be rotated. Fails with FailedPrecondition.
absl::StatusOr<S3Credentials> LoadS3Credentials(const S3Settings& settings);

class CredentialProvider {
 public:
  // The arguments must outlive the provider.
  CredentialProvider(const S3Settings& settings, const HttpClient& http)
      : settings_(settings), http_(http) {}

  // Returns the current credentials. Renews temporary ones after half of their lifetime, and keeps
  // them until they expire if that fails. Fails with Unavailable, Cancelled or FailedPrecondition.
  absl::StatusOr<S3Credentials> Get(absl::Time now);
  // Forgets temporary credentials that S3 has rejected.
  void Discard(const S3Credentials& rejected);

 private:
  absl::Status AssumeRole(absl::Time now);

  const S3Settings& settings_;
  const HttpClient& http_;
  std::mutex mutex_;  // held during a renewal, so that concurrent requests share it
  S3Credentials temporary_;
  absl::Time renew_at_ = absl::InfinitePast();
  absl::Time expires_at_ = absl::InfinitePast();
};

}  // namespace conclave::backup
