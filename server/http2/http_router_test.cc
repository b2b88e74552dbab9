#include "server/http2/http_router.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::server {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;
using ::testing::Pair;

class HttpRouterTest : public ::testing::Test {
 protected:
  HttpRouterTest() {
    Add("GET", "/health");
    Add("GET", "/livez");
    Add("GET", "/livez/");
    Add("GET", "/livez/deep/");
    Add("POST", "/both");
    Add("PUT", "/both");
  }
  void Add(std::string method, std::string path) {
    routes_.push_back({method, path, [path](const HttpRequest& request, HttpRespond respond) {
                         respond({.body = request.method + " " + path});
                       }});
  }
  HttpResponse Ask(std::string method, std::string path, std::string host = "a:1") {
    HttpRequest request;
    request.method = std::move(method);
    request.path = std::move(path);
    request.headers = {{"host", std::move(host)}};
    return Ask(request);
  }
  HttpResponse Ask(const HttpRequest& request) {
    const HttpRouter::Found found = router_.Find(request);
    if (found.route == nullptr) return found.refusal;
    HttpResponse response;
    found.route->handler(request, [&](HttpResponse r) { response = std::move(r); });
    return response;
  }
  // The code that a page of `origin` gets, which its browser believes to be at `host`.
  int AskFrom(std::string_view origin, std::string_view host, std::string method = "POST") {
    HttpRequest request;
    request.method = std::move(method);
    request.path = "/both";
    request.headers = {{"host", std::string(host)}, {"origin", std::string(origin)}};
    return Ask(request).code;
  }
  // Returns the code that the console at `origin` gets through a proxy that rewrites Host.
  int AskThroughProxy(std::string_view origin) {
    HttpRequest request;
    request.method = "POST";
    request.path = "/both";
    request.headers = {{"host", "upstream"},
                       {"origin", std::string(origin)},
                       {std::string(kSameOriginHeader), "1"}};
    return Ask(request).code;
  }
  std::vector<HttpRoute> routes_;
  HttpOptions options_;
  HttpRouter router_{&routes_, &options_};
};

TEST_F(HttpRouterTest, TakesTheLongestRouteThatMatches) {
  EXPECT_EQ(Ask("GET", "/health").body, "GET /health");
  EXPECT_EQ(Ask("GET", "/livez").body, "GET /livez");
  EXPECT_EQ(Ask("GET", "/livez/x").body, "GET /livez/");
  EXPECT_EQ(Ask("GET", "/livez/deep/x").body, "GET /livez/deep/");
  EXPECT_EQ(Ask("PUT", "/both").body, "PUT /both");
}

TEST_F(HttpRouterTest, UnknownPathsGetGos404) {
  for (const char* path : {"/", "/healthy", "/health/", "/heal", "/v2/keys"}) {
    const HttpResponse response = Ask("GET", path);
    EXPECT_EQ(response.code, 404) << path;
    EXPECT_EQ(response.body, "404 page not found\n");
    EXPECT_EQ(response.content_type, "text/plain; charset=utf-8");
  }
}

TEST_F(HttpRouterTest, WrongMethodsGet405AndWhatIsAllowed) {
  const HttpResponse response = Ask("POST", "/health");
  EXPECT_EQ(response.code, 405);
  EXPECT_EQ(response.body, "Method Not Allowed\n");
  EXPECT_THAT(response.headers, Contains(Pair("Allow", "GET")));
  EXPECT_EQ(Ask("HEAD", "/health").code, 405);
  EXPECT_THAT(Ask("GET", "/both").headers, Contains(Pair("Allow", "POST, PUT")));
}

TEST_F(HttpRouterTest, OptionsIsAnsweredForAnyPath) {
  EXPECT_EQ(Ask("OPTIONS", "/anything").code, 200);
  EXPECT_EQ(Ask("OPTIONS", "/health").body, "");
}

TEST_F(HttpRouterTest, OnlyWhitelistedHostsAreServed) {
  options_.host_whitelist = {"db.example", "[::1]", "10.0.0.1"};
  EXPECT_EQ(Ask("GET", "/health", "db.example:2379").code, 200);
  EXPECT_EQ(Ask("GET", "/health", "db.example").code, 200);
  EXPECT_EQ(Ask("GET", "/health", "[::1]:2379").code, 200);
  EXPECT_EQ(Ask("GET", "/health", "[::1]").code, 200);
  EXPECT_EQ(Ask("GET", "/health", "10.0.0.1:80").code, 200);
  EXPECT_EQ(Ask("GET", "/health", "evil.example:2379").code, 421);
  EXPECT_EQ(Ask("GET", "/health", "").code, 421);
}

TEST_F(HttpRouterTest, TellsBrowsersWhichOriginsMayCall) {
  HttpRequest request;
  request.method = "POST";
  request.headers = {{"origin", "http://ui.example"}};
  EXPECT_THAT(router_.CommonHeaders(request), IsEmpty());
  options_.cors_origins = {"*"};
  EXPECT_THAT(router_.CommonHeaders(request), Contains(Pair("Access-Control-Allow-Origin", "*")));
  options_.cors_origins = {"http://ui.example"};
  EXPECT_THAT(router_.CommonHeaders(request),
              Contains(Pair("Access-Control-Allow-Origin", "http://ui.example")));
  options_.cors_origins = {"http://other.example"};
  EXPECT_THAT(router_.CommonHeaders(request), IsEmpty());
}

TEST_F(HttpRouterTest, AnyPageMayLookUnlessSomebodySaysWhich) {
  HttpRequest request;
  request.method = "GET";
  request.headers = {{"origin", "http://ui.example"}};
  EXPECT_THAT(router_.CommonHeaders(request), Contains(Pair("Access-Control-Allow-Origin", "*")));
  options_.cors_origins = {"http://other.example"};
  EXPECT_THAT(router_.CommonHeaders(request), IsEmpty());
}

TEST_F(HttpRouterTest, PagesOfOtherSitesMayChangeNothing) {
  EXPECT_EQ(AskFrom("http://evil.example", "127.0.0.1:2379"), 403);
  EXPECT_EQ(AskFrom("http://127.0.0.1:8080", "127.0.0.1:2379"), 403) << "another port";
  EXPECT_EQ(AskFrom("null", "127.0.0.1:2379"), 403) << "a page that hides where it is from";
  EXPECT_EQ(AskFrom("http://evil.example:2379", "evil.example:2379"), 403)
      << "a name that has come to mean this machine";
  EXPECT_EQ(AskFrom("http://evil.example", "127.0.0.1:2379", "OPTIONS"), 200);
  HttpRequest socket;
  socket.method = "GET";
  socket.path = "/health";
  socket.headers = {{"host", "a"}, {"origin", "http://evil.example"}, {"upgrade", "websocket"}};
  EXPECT_EQ(Ask(socket).code, 403);
}

TEST_F(HttpRouterTest, OwnPagesAndThoseThatAreNamedMay) {
  EXPECT_EQ(AskFrom("http://127.0.0.1:2379", "127.0.0.1:2379"), 200);
  EXPECT_EQ(AskFrom("https://[::1]:2379", "[::1]:2379"), 200);
  EXPECT_EQ(AskFrom("http://localhost:2379", "localhost:2379"), 200);
  EXPECT_EQ(AskFrom("", "db.example"), 200) << "no browser";
  options_.host_whitelist = {"db.example"};
  EXPECT_EQ(AskFrom("https://db.example", "db.example"), 200);
  options_ = {.cors_origins = {"http://ui.example"}};
  EXPECT_EQ(AskFrom("http://ui.example", "db.example"), 200);
  options_ = {.cors_origins = {"*"}};
  EXPECT_EQ(AskFrom("http://evil.example", "db.example"), 200);
}

TEST_F(HttpRouterTest, OwnNamesAllowPagesAndRestrictNoHost) {
  options_.own_names = {"db.example", "*.pods.example"};
  EXPECT_EQ(AskFrom("http://db.example:2379", "db.example:2379"), 200);
  EXPECT_EQ(AskFrom("http://db.example:8080", "db.example:2379"), 403) << "another port";
  EXPECT_EQ(AskFrom("https://a.pods.example", "a.pods.example"), 200);
  EXPECT_EQ(AskFrom("http://a.pods.example", "a.pods.example"), 403) << "a wildcard without TLS";
  EXPECT_EQ(AskFrom("https://a.b.pods.example", "a.b.pods.example"), 403);
  EXPECT_EQ(AskFrom("http://other.example", "other.example"), 403);
  EXPECT_EQ(Ask("GET", "/health", "10.0.0.1:2379").code, 200);
}

TEST_F(HttpRouterTest, PagesBehindAProxyNeedANameThatCannotBeRebound) {
  options_.own_names = {"db.example"};
  EXPECT_EQ(AskThroughProxy("http://10.0.0.1:8080"), 200);
  EXPECT_EQ(AskThroughProxy("http://db.example"), 200);
  EXPECT_EQ(AskThroughProxy("https://other.example"), 200);
  EXPECT_EQ(AskThroughProxy("http://other.example"), 403);
  EXPECT_EQ(AskThroughProxy("null"), 403);
  EXPECT_EQ(AskFrom("http://db.example", "upstream"), 403) << "without the header";
  EXPECT_EQ(AskFrom("https://other.example", "other.example"), 403) << "without the header";
}

TEST_F(HttpRouterTest, NoPreflightAllowsTheSameOriginHeader) {
  HttpRequest request;
  request.method = "OPTIONS";
  request.headers = {{"origin", "https://ui.example"},
                     {"access-control-request-headers", std::string(kSameOriginHeader)}};
  EXPECT_THAT(router_.CommonHeaders(request), IsEmpty());
  options_.cors_origins = {"*"};
  EXPECT_THAT(
      router_.CommonHeaders(request),
      Contains(Pair("Access-Control-Allow-Headers", "accept, content-type, authorization")));
}

}  // namespace
}  // namespace conclave::server
