// The console's pages over real sockets: their headers, and what a read-only one may call.
#include "server/console/console.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "fmt/format.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/console/console_files.h"
#include "server/gateway/gateway.h"
#include "server/http2/testing/server_test_fixture.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class ConsoleTest : public ServerTest {
 protected:
  ConsoleTest() {
    routes_ = ConsoleRoutes(false, "1.2.3");
    Add("/etcdserverpb.KV/Range",
        [](const CallRef& call, std::string_view) { call->Reply(etcdserverpb::RangeResponse()); });
    Add("/etcdserverpb.KV/Put",
        [](const CallRef& call, std::string_view) { call->Reply(etcdserverpb::PutResponse()); });
  }
  std::string Ask(std::string_view request) {
    RawClient client(loop_.get(), Connect());
    client.Write(request);
    loop_.RunUntilQuiet();
    return client.TakeReceived();
  }
  std::string Get(std::string_view path, std::string_view headers = "") {
    return Ask(fmt::format("GET {} HTTP/1.1\r\nHost: a\r\n{}\r\n", path, headers));
  }
  std::string Call(std::string_view path, std::string_view headers) {
    return Ask(
        fmt::format("POST {} HTTP/1.1\r\nHost: 127.0.0.1:2379\r\n{}Content-Length: 2\r\n\r\n{{}}",
                    path, headers));
  }
};

TEST_F(ConsoleTest, PagesMayOnlyUseWhatTheMemberServes) {
  const std::string page = Get("/console/");
  EXPECT_THAT(page, StartsWith("HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\n"));
  for (const char* rule : {"default-src 'none'", "script-src 'self'", "connect-src 'self'",
                           "frame-ancestors 'none'", "base-uri 'none'", "form-action 'none'"}) {
    EXPECT_THAT(page, HasSubstr(rule));
  }
  EXPECT_THAT(page, Not(HasSubstr("unsafe")));
  EXPECT_THAT(page, HasSubstr("\r\nX-Content-Type-Options: nosniff\r\n"));
}

TEST_F(ConsoleTest, CompressesOnlyForClientsThatAcceptGzip) {
  for (const char* accepted : {"gzip", "br, GZIP ; q=0.5", "gzip, deflate, br, zstd"}) {
    EXPECT_THAT(Get("/console/", fmt::format("Accept-Encoding: {}\r\n", accepted)),
                HasSubstr("\r\nContent-Encoding: gzip\r\n"))
        << accepted;
  }
  for (const char* header :
       {"", "Accept-Encoding: identity\r\n", "Accept-Encoding: gzip;q=0.0\r\n"}) {
    EXPECT_THAT(Get("/console/", header),
                AllOf(Not(HasSubstr("Content-Encoding")), HasSubstr("Vary: Accept-Encoding\r\n"),
                      HasSubstr("-plain\"\r\n"), EndsWith("</html>\n")))
        << header;
  }
}

TEST_F(ConsoleTest, RootRedirectsBrowsersOnly) {
  const char* const browser = "Accept: text/html,application/xhtml+xml,*/*;q=0.8\r\n";
  EXPECT_THAT(Get("/", browser),
              AllOf(StartsWith("HTTP/1.1 307 "), HasSubstr("Location: console/\r\n")));
  const auto not_found = AllOf(StartsWith("HTTP/1.1 404 "), EndsWith("404 page not found\n"));
  EXPECT_THAT(Get("/", "Accept: */*\r\n"), not_found);
  EXPECT_THAT(Get("/", "Accept: text/html, image/gif, image/jpeg, */*; q=.2\r\n"), not_found);
  EXPECT_THAT(Get("/v2/keys", browser), not_found);
  EXPECT_THAT(Call("/", browser), not_found);
}

TEST_F(ConsoleTest, BrowsersFetchAFileAgainOnlyIfItHasChanged) {
  for (const ConsoleFile& file : ConsoleFiles()) {
    const std::string path = fmt::format("/console/{}", file.name);
    const std::string tag = fmt::format("ETag: \"{}\"\r\n", file.hash);
    const char* const gzip = "Accept-Encoding: gzip\r\n";
    EXPECT_THAT(Get(path, gzip),
                AllOf(StartsWith("HTTP/1.1 200 "), HasSubstr(tag),
                      HasSubstr("Cache-Control: no-cache\r\n"), EndsWith(file.gzip)));
    const std::string same = Get(path, fmt::format("{}If-None-Match: \"{}\"\r\n", gzip, file.hash));
    EXPECT_THAT(same, AllOf(StartsWith("HTTP/1.1 304 Not Modified\r\n"), HasSubstr(tag),
                            Not(HasSubstr("Content-Length")), EndsWith("\r\n\r\n")));
    EXPECT_THAT(Get(path, "If-None-Match: \"other\"\r\n"), StartsWith("HTTP/1.1 200 "));
  }
}

TEST_F(ConsoleTest, OtherPathsAndMethods) {
  EXPECT_THAT(Get("/console"), AllOf(StartsWith("HTTP/1.1 307 "), HasSubstr("Location: console/")));
  EXPECT_THAT(Get("/console/none"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Get("/console/../console.h"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Call("/console/", ""), StartsWith("HTTP/1.1 405 "));
  EXPECT_THAT(Get("/console/settings.json"),
              EndsWith("{\"readOnly\":false,\"version\":\"1.2.3\"}\n"));
}

TEST_F(ConsoleTest, AReadOnlyPageChangesNothingOtherProgramsDo) {
  routes_ = WithReadOnlyPages(GatewayRoutes());
  const char* const page = "Origin: http://127.0.0.1:2379\r\n";
  EXPECT_THAT(Call("/v3/kv/range", page), StartsWith("HTTP/1.1 200 "));
  for (const char* path : {"/v3/kv/put", "/v3beta/kv/put", "/v3alpha/kv/put", "/v3/kv/txn",
                           "/v3/auth/disable", "/v3/cluster/member/remove", "/v3/lock/lock",
                           "/v3/config/publish", "/v3/config/rollback"}) {
    EXPECT_THAT(Call(path, page),
                AllOf(StartsWith("HTTP/1.1 403 "), HasSubstr("--console=read-only")))
        << path;
  }
  EXPECT_THAT(Call("/v3/kv/put", ""), StartsWith("HTTP/1.1 200 "));
}

TEST_F(ConsoleTest, AReadOnlyPageBehindAProxyChangesNothing) {
  routes_ = WithReadOnlyPages(GatewayRoutes());
  const char* const page = "Origin: http://10.0.0.1:8080\r\nConclave-Console: 1\r\n";
  EXPECT_THAT(Call("/v3/kv/range", page), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(Call("/v3/kv/put", page),
              AllOf(StartsWith("HTTP/1.1 403 "), HasSubstr("--console=read-only")));
  EXPECT_THAT(Call("/v3/kv/put", "Origin: http://10.0.0.1:8080\r\n"), StartsWith("HTTP/1.1 403 "));
}

}  // namespace
}  // namespace conclave::server
