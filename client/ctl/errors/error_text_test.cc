// The wording of errors, from messages as gRPC and the client library produce them.
#include "client/ctl/errors/error_text.h"

#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

std::string CauseOf(const std::string& endpoint, const std::string& reason,
                    const ServerFacts& server = {}) {
  const std::string prefix = "cannot connect to " + endpoint + ": ";
  const ErrorText text =
      ExplainError(absl::UnavailableError(prefix + reason), [&](const std::string& probed) {
        EXPECT_EQ(probed, endpoint);
        return server;
      });
  EXPECT_TRUE(text.cause.starts_with(prefix));
  EXPECT_NE(text.advice, "");
  return text.cause.substr(prefix.size());
}

TEST(ErrorTextTest, NamesANetworkErrorOnce) {
  const std::string refused =
      "UNKNOWN: ipv6:%5B::1%5D:1: Failed to connect to remote host: Connection refused";
  EXPECT_EQ(CauseOf("[::1]:1", refused + "; " + refused), "connection refused");
  EXPECT_EQ(CauseOf("a:1", "UNKNOWN: ipv4:10.0.0.1:1: No route to host"), "no route to host");
  EXPECT_EQ(CauseOf("a:1", "DNS resolution failed: Name or service not known"),
            "host name not found");
  EXPECT_EQ(CauseOf("a:1", "DNS resolution timed out"), "the DNS lookup failed");
  EXPECT_EQ(CauseOf("a:1", "no answer"), "timed out");
}

TEST(ErrorTextTest, TellsCertificateErrorsApart) {
  const std::string failed =
      "UNKNOWN: ipv4:10.0.0.1:1: Ssl handshake failed: SSL_ERROR_SSL: error:0A000086:SSL "
      "routines::certificate verify failed";
  ServerFacts server{.protocol = ServerFacts::Protocol::kTls, .issuer = "CN=ca", .names = "b, c"};
  EXPECT_EQ(CauseOf("https://a:1", failed), "the server's certificate cannot be verified");
  EXPECT_EQ(CauseOf("https://a:1", failed, server),
            "the server's certificate is signed by an unknown CA (CN=ca)");
  EXPECT_EQ(CauseOf("https://a:1",
                    "UNKNOWN: Peer name a is not in peer certificate; UNKNOWN: Connection refused",
                    server),
            "the server's certificate is not valid for this host name or address, only for b, c");
  server.certificate_problem = "it expired";
  EXPECT_EQ(CauseOf("https://a:1", failed, server), "it expired");
}

TEST(ErrorTextTest, BlamesTlsOnlyIfTheProbeConfirmsIt) {
  const std::string closed = "UNAVAILABLE: ipv4:10.0.0.1:1: Socket closed";
  EXPECT_EQ(CauseOf("a:1", closed), "the server closed the connection");
  EXPECT_EQ(CauseOf("a:1", closed, {.protocol = ServerFacts::Protocol::kTls}),
            "the server expects TLS, but the connection is plaintext");
  EXPECT_EQ(CauseOf("https://a:1", closed, {.protocol = ServerFacts::Protocol::kPlaintext}),
            "the server does not use TLS");
}

TEST(ErrorTextTest, KeepsTheTextsOfEtcd) {
  for (const absl::Status& status :
       {absl::UnavailableError("etcdserver: no leader"),
        absl::DeadlineExceededError("etcdserver: request timed out"),
        absl::PermissionDeniedError("etcdserver: permission denied")}) {
    EXPECT_EQ(ExplainError(status).cause, std::string(status.message()));
    EXPECT_NE(ExplainError(status).advice, "");
  }
}

TEST(ErrorTextTest, RewordsTimeoutsAndLostConnections) {
  EXPECT_EQ(ExplainError(absl::UnknownError("context deadline exceeded")).cause,
            "the request timed out");
  EXPECT_EQ(ExplainError(absl::DeadlineExceededError("no answer in time from a:1")).cause,
            "timed out waiting for a:1");
  EXPECT_EQ(ExplainError(absl::UnavailableError("recvmsg:Connection reset by peer")).cause,
            "the connection to the member was lost");
}

}  // namespace
}  // namespace conclave::ctl
