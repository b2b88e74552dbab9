#include "server/tls/expiry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace conclave::server {
namespace {

class ExpiryMonitorTest : public testing::Test {
 protected:
  static constexpr std::time_t kDay = 24 * 3600;
  static constexpr std::time_t kEnd = 365 * kDay;  // 1971-01-01

  std::vector<std::string> lines_;
  ExpiryMonitor monitor_{[this](std::string_view line) { lines_.emplace_back(line); }};
};

TEST_F(ExpiryMonitorTest, WarnsDailyFrom21DaysBeforeExpiry) {
  for (const std::time_t left : {21 * kDay, 21 * kDay - 1, 20 * kDay + 5, 19 * kDay, -kDay}) {
    monitor_.OnLoaded("server", {kEnd, "CN = m1"}, kEnd - left);
  }
  const std::string warning = "the server certificate (CN = m1) expires on 1971-01-01: renew it";
  EXPECT_THAT(lines_, testing::ElementsAre(warning, warning, testing::HasSubstr("expired on")));
  EXPECT_THAT(monitor_.Times(), testing::ElementsAre(testing::Pair("server", kEnd)));
}

TEST_F(ExpiryMonitorTest, ManyClientsDoNotFloodTheLogOrHideOwnCertificates) {
  for (int i = 0; i < 1000; ++i) {
    monitor_.OnAccepted("client", {kEnd, std::to_string(i / 2)}, kEnd - kDay);
  }
  EXPECT_EQ(lines_.size(), ExpiryMonitor::kRemoteWarningsMax);
  EXPECT_TRUE(monitor_.Times().empty());
  monitor_.OnLoaded("peer-ca", {kEnd, "CN = ca"}, kEnd - kDay);
  EXPECT_THAT(lines_.back(), testing::HasSubstr("the peer-ca certificate"));
}

}  // namespace
}  // namespace conclave::server
