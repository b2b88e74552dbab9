// Maintenance/Downgrade (etcd-v3-behaviour.md section 10.5).
#include <gtest/gtest.h>

#include <string>

#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::DowngradeRequest;
using etcdserverpb::DowngradeResponse;

const absl::Status kWrongFormat =
    absl::InvalidArgumentError("etcdserver: wrong downgrade target version format");
const absl::Status kInvalidTarget =
    absl::InvalidArgumentError("etcdserver: invalid downgrade target version");
constexpr char kDowngrade[] = "/etcdserverpb.Maintenance/Downgrade";

DowngradeRequest To(const std::string& version,
                    DowngradeRequest::DowngradeAction action = DowngradeRequest::VALIDATE) {
  DowngradeRequest request;
  request.set_action(action);
  request.set_version(version);
  return request;
}

TEST(DowngradeTest, OnlyTheReleaseBeforeIsATarget) {
  TestApi api(1, {.reported_version = "3.7.4"});
  for (const char* version : {"3.6", "3.6.0", "3.6.9", "3.6.0-rc.1"}) {
    const auto response = api.Ask<DowngradeResponse>(kDowngrade, To(version));
    ASSERT_TRUE(response.ok()) << version << ": " << response.status();
    EXPECT_EQ(response->version(), "3.7");
    ExpectHeader(api, response->header(), 1);
  }
  for (const char* version : {"3.5", "3.7", "3.8.0", "2.6", "4.6"}) {
    EXPECT_EQ(api.StatusOf(kDowngrade, To(version)), kInvalidTarget) << version;
  }
  for (const char* version : {"", "3", "3.", "v3.6", "3.6.", "3.6.x", "3.6.1.2", "3.06", "-3.6"}) {
    EXPECT_EQ(api.StatusOf(kDowngrade, To(version)), kWrongFormat) << version;
  }
}

TEST(DowngradeTest, ThereIsNothingToPrepareOrToCancel) {
  TestApi api(1, {.reported_version = "3.7.4"});
  EXPECT_EQ(api.StatusOf(kDowngrade, To("3.5", DowngradeRequest::ENABLE)), kInvalidTarget);
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(api.StatusOf(kDowngrade, To("3.6", DowngradeRequest::ENABLE)).ok());
  }
  EXPECT_TRUE(api.StatusOf(kDowngrade, To("", DowngradeRequest::CANCEL)).ok());
  const auto unknown = static_cast<DowngradeRequest::DowngradeAction>(7);
  EXPECT_EQ(api.StatusOf(kDowngrade, To("3.6", unknown)),
            absl::UnknownError("etcdserver: unknown method"));
}

}  // namespace
}  // namespace conclave::server
