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

TEST_F(ExpiryMonitorTest, AClientCertificateIsInUseWhileConnectedOrRecentlySeenAndNotRenewed) {
  ClientsInUse& clients = monitor_.clients();
  const auto in_use = [&](std::time_t now) {
    return clients.ExpiringBefore(kEnd + 1, 9, now).size();
  };
  auto connection = clients.OnConnected({"app", kEnd}, kDay);
  clients.OnConnected({"job", kEnd}, kDay);
  EXPECT_EQ(in_use(2 * kDay - 1), 2U);
  EXPECT_EQ(in_use(kEnd - kDay), 1U);
  clients.OnConnected({"app", 2 * kEnd}, kDay);
  EXPECT_EQ(in_use(kDay), 2U);
  connection.reset();
  EXPECT_EQ(in_use(kDay), 1U);
}

TEST_F(ExpiryMonitorTest, ManyClientsDoNotDisplaceTheCertificateThatExpiresFirst) {
  ClientsInUse& clients = monitor_.clients();
  clients.OnConnected({"first", kEnd - 1}, kDay);
  for (size_t i = 0; i < ClientsInUse::kCertificatesMax + 5; ++i) {
    clients.OnConnected({std::to_string(i), kEnd}, kDay);
  }
  const auto all = clients.ExpiringBefore(kEnd + 1, SIZE_MAX, kDay);
  ASSERT_EQ(all.size(), ClientsInUse::kCertificatesMax);
  EXPECT_EQ(all[0].subject, "first");
}

}  // namespace
}  // namespace conclave::server
