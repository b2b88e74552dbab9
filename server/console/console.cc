#include "server/console/console.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "fmt/format.h"
#include "server/console/console_files.h"
#include "server/gateway/gateway.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/http_router.h"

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
    "/conclavepb.Configuration/Check",
    "/conclavepb.Configuration/Flags",
    "/conclavepb.Configuration/Get",
    "/conclavepb.Configuration/History",
    "/conclavepb.Configuration/Instances",
    "/conclavepb.Configuration/List",
    "/conclavepb.Configuration/Mask",
    "/conclavepb.Members/Status",
    "/conclavepb.Rollouts/Status",
    "/etcdserverpb.Auth/AuthStatus",
    "/etcdserverpb.Auth/Authenticate",
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.Lease/LeaseLeases",
    "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Maintenance/Snapshot",
    "/conclavepb.Diagnosis/Get",
    "/conclavepb.Usage/Get",
    "/conclavepb.Znodes/Get",
    "/conclavepb.Znodes/Sessions",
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

HttpResponse PageNotFound() {
  return {.code = 404,
          .body = "404 page not found\n",
          .headers = {{"X-Content-Type-Options", "nosniff"}}};
}

// The location is relative, so that it also works under the sub-path of a reverse proxy.
HttpResponse RedirectToConsole() {
  return {.code = 307, .content_type = "", .headers = {{"Location", "console/"}}};
}

bool AcceptsGzip(const HttpRequest& request) {
  std::string header = absl::AsciiStrToLower(std::string(request.Header("accept-encoding")));
  std::erase_if(header, [](char c) { return c == ' ' || c == '\t'; });
  const std::vector<std::string> codings = absl::StrSplit(header, ',');
  return std::any_of(codings.begin(), codings.end(), [](const std::string& coding) {
    return coding == "gzip" || (coding.starts_with("gzip;q=") &&
                                coding.find_first_of("123456789") != std::string::npos);
  });
}

HttpResponse Answer(const HttpRequest& request) {
  const ConsoleFile* const file = FindFile(request.path);
  if (file == nullptr) return PageNotFound();
  const bool gzip = AcceptsGzip(request);
  const std::string tag = fmt::format("\"{}{}\"", file->hash, gzip ? "" : "-plain");
  // Asked for each time, and sent only if it has changed: an upgraded member shows its own console.
  HttpResponse response{.content_type = std::string(ContentTypeOf(file->name)),
                        .headers = {{"Cache-Control", "no-cache"},
                                    {"ETag", tag},
                                    {"Vary", "Accept-Encoding"},
                                    {"Content-Security-Policy", kContentPolicy},
                                    {"Cross-Origin-Opener-Policy", "same-origin"},
                                    {"Referrer-Policy", "no-referrer"},
                                    {"X-Content-Type-Options", "nosniff"}}};
  if (request.Header("if-none-match").find(tag) != std::string_view::npos) {
    response.code = 304;
    return response;
  }
  if (gzip) response.headers.emplace_back("Content-Encoding", "gzip");
  response.body = gzip ? file->gzip : file->plain;
  return response;
}

void ServeFile(const ServerContext&, const HttpRequest& request,
               const std::shared_ptr<HttpResponseWriter>& response) {
  response->Respond(Answer(request));
}

// Serves every path that has no other route. Java's HTTP client also accepts text/html, but only
// browsers ask for XHTML.
void ServeRoot(const ServerContext&, const HttpRequest& request,
               const std::shared_ptr<HttpResponseWriter>& response) {
  const bool is_browser =
      request.method == "GET" &&
      request.Header("accept").find("application/xhtml+xml") != std::string_view::npos;
  response->Respond(is_browser && request.path == "/" ? RedirectToConsole() : PageNotFound());
}

// Returns true for a page that calls its own origin. The router lets in no other pages, except
// those that --cors names.
bool IsConsolePage(const HttpRequest& request) {
  const std::string_view origin = request.Header("origin");
  const size_t scheme_end = origin.find("://");
  return !request.Header(kSameOriginHeader).empty() ||
         (scheme_end != std::string_view::npos &&
          origin.substr(scheme_end + 3) == request.Header("host"));
}

bool OnlyReads(std::string_view path) {
  const GatewayMethod* const method = FindGatewayMethod(path);
  return method == nullptr ||
         std::find(std::begin(kReads), std::end(kReads), method->path) != std::end(kReads);
}

}  // namespace

std::vector<HttpRoute> ConsoleRoutes(bool read_only, std::string_view version) {
  const auto redirect = [](const ServerContext&, const HttpRequest&,
                           const std::shared_ptr<HttpResponseWriter>& response) {
    response->Respond(RedirectToConsole());
  };
  const std::string json =
      fmt::format("{{\"readOnly\":{},\"version\":\"{}\"}}\n", read_only, version);
  const auto settings = [json](const ServerContext&, const HttpRequest&,
                               const std::shared_ptr<HttpResponseWriter>& response) {
    response->Respond(
        {.content_type = "application/json",
         .body = json,
         .headers = {{"Cache-Control", "no-store"}, {"X-Content-Type-Options", "nosniff"}}});
  };
  std::vector<HttpRoute> routes = {{.method = "", .path = "/", .serve = ServeRoot}};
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
      if (IsConsolePage(request) && !OnlyReads(request.path)) {
        return response->Respond(GatewayError(absl::PermissionDeniedError(
            "the web console of this member is read-only: it runs with --console=read-only")));
      }
      serve(lane, std::move(request), response);
    };
  }
  return gateway;
}

}  // namespace conclave::server
