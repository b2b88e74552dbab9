#include "server/gateway/gateway.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/rpc/retry_after.h"

namespace conclave::server {
namespace {

TEST(GatewayErrorsTest, RetryAfterIsSetOnlyIfWaitingHelps) {
  const auto retry_after = [](const char* seconds) {
    return testing::ElementsAre(testing::Pair("Retry-After", seconds));
  };
  const absl::Status limited =
      WithRetryAfter(absl::ResourceExhaustedError("conclave: rate limit"), Milliseconds(2001));
  EXPECT_THAT(GatewayError(limited).headers, retry_after("3"));
  EXPECT_THAT(GatewayStreamError(limited).headers, retry_after("3"));
  EXPECT_THAT(GatewayError(absl::UnknownError("etcdserver: too many requests")).headers,
              retry_after("1"));
  EXPECT_THAT(GatewayError(absl::ResourceExhaustedError("database space exceeded")).headers,
              testing::IsEmpty());
}

}  // namespace
}  // namespace conclave::server
