#include "server/config/check_tls.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/config/command_line.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

absl::StatusOr<ParseOutcome> Parsed(const std::vector<std::string>& arguments) {
  return ParseCommandLine(arguments, {}, [](const std::string& path) {
    return absl::StatusOr<std::string>(absl::NotFoundError(path));
  });
}

TEST(CheckTlsTest, WhatEtcdRefusesNamesItsFlag) {
  const std::string clients = "--listen-client-urls=https://127.0.0.1:1";
  const std::string advertised = "--advertise-client-urls=https://127.0.0.1:1";
  const struct {
    std::vector<std::string> arguments;
    std::string expected;
  } cases[] = {
      {{}, "--listen-client-urls: TLS key/cert (--cert-file, --key-file) must be provided"},
      {{"--cert-file=c"}, "--key-file: expected a file, because --cert-file is set"},
      {{"--key-file=k"}, "--cert-file: expected a file"},
      {{"--auto-tls", "--client-key-file=k"}, "--client-cert-file: expected a file"},
      {{"--auto-tls", "--self-signed-cert-validity=0"}, "--self-signed-cert-validity: expected"},
      {{"--auto-tls", "--tls-min-version=TLS1.1"}, "--tls-min-version: unexpected TLS version"},
      {{"--auto-tls", "--tls-max-version=TLS1.2", "--tls-min-version=TLS1.3"}, "is greater than"},
      {{"--auto-tls", "--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256"}, "HTTP/2 requires one"},
      {{"--auto-tls", "--tls-min-version=TLS1.3", "--cipher-suites=X"}, "only TLS1.3 is enabled"},
      {{"--auto-tls", "--client-cert-allowed-cn=a", "--client-cert-allowed-hostname=b"},
       "mutually exclusive"},
      {{"--auto-tls", "--listen-peer-urls=https://127.0.0.1:2"},
       "--listen-peer-urls: TLS key/cert (--peer-cert-file, --peer-key-file) must be provided"},
  };
  for (const auto& [arguments, expected] : cases) {
    std::vector<std::string> all = arguments;
    all.insert(all.end(), {clients, advertised});
    const absl::Status status = Parsed(all).status();
    EXPECT_THAT(std::string(status.message()), HasSubstr(expected));
  }
}

TEST(CheckTlsTest, PlainAndSecureUrlsStandSideBySide) {
  const auto outcome =
      Parsed({"--listen-client-urls=https://127.0.0.1:1,http://127.0.0.1:2", "--cert-file=c",
              "--key-file=k", "--advertise-client-urls=https://127.0.0.1:1",
              "--initial-cluster=default=http://localhost:2380,b=https://h:2380"});
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_THAT(outcome->warnings, IsEmpty());
}

TEST(CheckTlsTest, FlagsThatComeToNothingAreWarnedOf) {
  const auto outcome =
      Parsed({"--listen-client-urls=https://127.0.0.1:1", "--cert-file=c", "--key-file=k",
              "--advertise-client-urls=https://127.0.0.1:1", "--auto-tls", "--client-crl-file=r"});
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_THAT(outcome->warnings, ElementsAre(HasSubstr("--auto-tls: ignored"),
                                             HasSubstr("--client-cert-auth is not set")));
}

TEST(CheckTlsTest, WarnsIfTheGatewayBypassesMutualTls) {
  ServerConfig config;
  config.listen_client_http_urls = {{"http", "127.0.0.1", 8080, ""}};
  EXPECT_EQ(WarningOfOpenGateway(config), "");
  config.client_cert_auth = true;
  EXPECT_THAT(WarningOfOpenGateway(config), HasSubstr("http://127.0.0.1:8080: the JSON gateway"));
  config.enable_grpc_gateway = false;
  EXPECT_EQ(WarningOfOpenGateway(config), "");
}

TEST(CheckTlsTest, PlainTextBeyondThisMachineIsWarnedOfOnce) {
  ServerConfig config;
  EXPECT_EQ(WarningOfPlainText(config), "");
  config.listen_client_urls = {{"http", "0.0.0.0", 2379, ""}};
  config.listen_peer_urls = {{"https", "0.0.0.0", 2380, ""}};
  EXPECT_THAT(WarningOfPlainText(config), HasSubstr("--listen-client-urls http://0.0.0.0:2379:"));
}

}  // namespace
}  // namespace conclave::server
