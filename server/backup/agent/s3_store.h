// An ObjectStore in an S3 bucket. It uses PUT, GET, DELETE and ListObjectsV2, and needs no
// conditional writes.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "server/backup/agent/object_store.h"
#include "server/backup/agent/s3_http.h"
#include "server/backup/agent/s3_settings.h"

namespace conclave::backup {

// Returns the store, or the error of LoadS3Credentials. Sends no request.
absl::StatusOr<std::unique_ptr<ObjectStore>> OpenS3Store(const S3Settings& settings,
                                                         HttpClient http, RetryPolicy retry);

}  // namespace conclave::backup
