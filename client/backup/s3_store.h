// An ObjectStore in an S3 bucket, over libcurl. It uses PUT, GET, DELETE and ListObjectsV2, follows
// no redirect, and tries a request four times if its failure may be temporary.
#pragma once

#include <atomic>
#include <memory>

#include "absl/status/statusor.h"
#include "client/backup/object_store.h"
#include "client/backup/s3_settings.h"

namespace conclave::backup {

// Returns the store, or the error of LoadS3Credentials. Sends no request. Requests fail with
// Cancelled once `cancelled` is true, unless it is null.
absl::StatusOr<std::unique_ptr<ObjectStore>> OpenS3Store(const S3Settings& settings,
                                                         const std::atomic<bool>* cancelled);

}  // namespace conclave::backup
