// An ObjectStore in an S3 bucket. It uses PUT, GET, DELETE and ListObjectsV2, and needs no
// conditional writes.
#pragma once

#include <memory>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/backup/agent/object_store.h"
#include "server/backup/agent/s3_http.h"
#include "server/backup/agent/s3_settings.h"

namespace conclave::backup {

// Returns the store, or the error of LoadS3Credentials. Sends no request.
absl::StatusOr<std::unique_ptr<ObjectStore>> OpenS3Store(const S3Settings& settings,
                                                         HttpClient http, RetryPolicy retry);

// ---- s3_signature.cc ----
// Signs S3 requests with AWS Signature Version 4. libcurl can do that too, but its versions 8.14 to
// 8.18 sign a "+" in a query wrongly, and Amazon's paging tokens contain it. Any thread.

// Adds the headers that authenticate the request. Its URL must be canonical: it has a path, is
// encoded by PercentEncoded, and has sorted parameters.
void SignS3Request(const S3Credentials& credentials, std::string_view region, absl::Time now,
                   HttpRequest& request);

}  // namespace conclave::backup
