#include "server/console/console.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "fmt/format.h"
#include "server/console/console_files.h"
#include "server/gateway/gateway_errors.h"
#include "server/gateway/gateway_methods.h"
#include "server/http2/http_response_writer.h"

namespace conclave::server {

namespace {

constexpr std::string_view kFolder = "/console/";

// Scripts and styles only from files of ours, no address but this member's, no frame around it.
constexpr char kContentPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

// What a page may still ask for when the console is read-only.
constexpr std::string_view kReads[] = {
    "/conclavepb.Configuration/Check",   "/conclavepb.Configuration/Get",
    "/conclavepb.Configuration/History", "/conclavepb.Configuration/Instances",
    "/conclavepb.Configuration/List",    "/conclavepb.Members/Status",
    "/etcdserverpb.Auth/AuthStatus",     "/etcdserverpb.Auth/Authenticate",
    "/etcdserverpb.Auth/RoleGet",        "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/UserGet",        "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Cluster/MemberList",  "/etcdserverpb.KV/Range",
    "/etcdserverpb.Lease/LeaseLeases",   "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Maintenance/Status",  "/etcdserverpb.Watch/Watch",
};

std::string_view ContentTypeOf(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return "image/svg+xml";
}

const ConsoleFile* FindFile(std::string_view path) {
  std::string_view name = path.substr(kFolder.size());
  if (name.empty()) name = "index.html";
  for (const ConsoleFile& file : ConsoleFiles()) {
    if (file.name == name) return &file;
  }
  return nullptr;
}

HttpResponse Answer(const HttpRequest& request) {
  const ConsoleFile* const file = FindFile(request.path);
  if (file == nullptr) {
    return {.code = 404,
            .body = "404 page not found\n",
            .headers = {{"X-Content-Type-Options", "nosniff"}}};
  }
  const std::string tag = fmt::format("\"{}\"", file->hash);
  // Asked for each time, and sent only if it has changed: an upgraded member shows its own console.
  HttpResponse response{.content_type = std::string(ContentTypeOf(file->name)),
                        .headers = {{"Cache-Control", "no-cache"},
                                    {"ETag", tag},
                                    {"Content-Security-Policy", kContentPolicy},
                                    {"Cross-Origin-Opener-Policy", "same-origin"},
                                    {"Referrer-Policy", "no-referrer"},
                                    {"X-Content-Type-Options", "nosniff"}}};
  if (request.Header("if-none-match").find(tag) != std::string_view::npos) {
    response.code = 304;
    return response;
  }
  response.headers.emplace_back("Content-Encoding", "gzip");
  response.body = file->gzip;
  return response;
}

void ServeFile(const ServerContext&, const HttpRequest& request,
               const std::shared_ptr<HttpResponseWriter>& response) {
  response->Respond(Answer(request));
}

// The router has let the request in, so a page that names the origin it asks is the member's own.
bool IsOwnPage(const HttpRequest& request) {
  const std::string_view origin = request.Header("origin");
  const size_t scheme_end = origin.find("://");
  return scheme_end != std::string_view::npos &&
         origin.substr(scheme_end + 3) == request.Header("host");
}

bool OnlyReads(std::string_view path) {
  const GatewayMethod* const method = FindGatewayMethod(path);
  return method == nullptr ||
         std::find(std::begin(kReads), std::end(kReads), method->path) != std::end(kReads);
}

}  // namespace

std::vector<HttpRoute> ConsoleRoutes(bool read_only) {
  const auto redirect = [](const ServerContext&, const HttpRequest&,
                           const std::shared_ptr<HttpResponseWriter>& response) {
    response->Respond(
        {.code = 307, .content_type = "", .headers = {{"Location", std::string(kFolder)}}});
  };
  const auto settings = [read_only](const ServerContext&, const HttpRequest&,
                                    const std::shared_ptr<HttpResponseWriter>& response) {
    response->Respond(
        {.content_type = "application/json",
         .body = fmt::format("{{\"readOnly\":{}}}\n", read_only),
         .headers = {{"Cache-Control", "no-store"}, {"X-Content-Type-Options", "nosniff"}}});
  };
  std::vector<HttpRoute> routes;
  for (const char* method : {"GET", "HEAD"}) {
    routes.push_back({.method = method, .path = "/console", .serve = redirect});
    routes.push_back({.method = method, .path = std::string(kFolder), .serve = ServeFile});
    routes.push_back({.method = method, .path = "/console/settings.json", .serve = settings});
  }
  return routes;
}

std::vector<HttpRoute> WithReadOnlyPages(std::vector<HttpRoute> gateway) {
  for (HttpRoute& route : gateway) {
    route.serve = [serve = std::move(route.serve)](
                      const ServerContext& lane, HttpRequest request,
                      const std::shared_ptr<HttpResponseWriter>& response) {
      if (IsOwnPage(request) && !OnlyReads(request.path)) {
        return response->Respond(GatewayError(absl::PermissionDeniedError(
            "the console of this member only reads: it runs with --console=read-only")));
      }
      serve(lane, std::move(request), response);
    };
  }
  return gateway;
}

}  // namespace conclave::server
