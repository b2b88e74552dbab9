#include "server/http2/http_router.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"

namespace conclave::server {

namespace {

bool Matches(const HttpRoute& route, std::string_view path) {
  return route.path.ends_with('/') ? path.starts_with(route.path) : path == route.path;
}

// Without its port: "[::1]:2379" is "[::1]".
std::string_view HostName(std::string_view host) {
  const size_t colon = host.rfind(':');
  const size_t bracket = host.rfind(']');
  const bool has_port =
      colon != std::string_view::npos && (bracket == std::string_view::npos || bracket < colon);
  return has_port ? host.substr(0, colon) : host;
}

bool Holds(const std::vector<std::string>& list, std::string_view word) {
  return std::find(list.begin(), list.end(), word) != list.end();
}

// What a page may do without changing anything. A WebSocket begins with a GET, too.
bool OnlyLooks(const HttpRequest& request) {
  return (request.method == "GET" || request.method == "HEAD") && request.Header("upgrade").empty();
}

bool IsAddress(std::string_view host) {
  return host.starts_with('[') ||
         (!host.empty() && host.find_first_not_of("0123456789.") == std::string_view::npos);
}

}  // namespace

std::string_view HttpRequest::Header(std::string_view name) const {
  for (const auto& [key, value] : headers) {
    if (key == name) return value;
  }
  return {};
}

HttpRouter::Found HttpRouter::Find(const HttpRequest& request) const {
  if (!HostAllowed(request.Header("host"))) {
    return {.refusal = {.code = 421,
                        .body = "the host of this request is not allowed by --host-whitelist\n"}};
  }
  if (request.method == "OPTIONS") return {.refusal = {.code = 200, .content_type = ""}};
  if (!PageMayAsk(request)) {
    return {.refusal = {.code = 403,
                        .body = fmt::format("origin {} is not allowed by --cors\n",
                                            request.Header("origin"))}};
  }
  size_t longest = 0;
  for (const HttpRoute& route : routes_) {
    if (Matches(route, request.path)) longest = std::max(longest, route.path.size());
  }
  if (longest == 0) {
    return {.refusal = {.code = 404,
                        .body = "404 page not found\n",
                        .headers = {{"X-Content-Type-Options", "nosniff"}}}};
  }
  std::string allow;
  for (const HttpRoute& route : routes_) {
    if (route.path.size() != longest || !Matches(route, request.path)) continue;
    if (route.method.empty() || route.method == request.method) return {.route = &route};
    allow += (allow.empty() ? "" : ", ") + route.method;
  }
  return {.refusal = {.code = 405,
                      .body = "Method Not Allowed\n",
                      .headers = {{"Allow", allow}, {"X-Content-Type-Options", "nosniff"}}}};
}

std::vector<std::pair<std::string, std::string>> HttpRouter::CommonHeaders(
    const HttpRequest& request) const {
  const std::string_view origin = request.Header("origin");
  // Metrics and health are no secret: any page may look at them, unless somebody says which.
  const bool any = Holds(options_.cors_origins, "*") ||
                   (options_.cors_origins.empty() && !origin.empty() && OnlyLooks(request));
  if (!any && !Holds(options_.cors_origins, origin)) return {};
  std::vector<std::pair<std::string, std::string>> headers{
      {"Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE"},
      {"Access-Control-Allow-Origin", any ? "*" : std::string(origin)},
      {"Access-Control-Allow-Headers", "accept, content-type, authorization"}};
  if (request.path.starts_with("/ofrep/")) {
    headers.back().second +=
        ", if-none-match, x-api-key, conclave-config, conclave-layers, conclave-allow-stale";
    headers.emplace_back("Access-Control-Expose-Headers",
                         "etag, retry-after, conclave-stale-revision");
  }
  return headers;
}

bool HttpRouter::HostAllowed(std::string_view host) const {
  return options_.host_whitelist.empty() || Holds(options_.host_whitelist, "*") ||
         Holds(options_.host_whitelist, HostName(host));
}

// Browsers send Origin with everything that may change something; no other client does. They ask
// beforehand only for some of it, and take a name for the site it was a moment ago even if it has
// come to mean this machine.
bool HttpRouter::PageMayAsk(const HttpRequest& request) const {
  const std::string_view origin = request.Header("origin");
  return origin.empty() || OnlyLooks(request) || Holds(options_.cors_origins, "*") ||
         Holds(options_.cors_origins, origin) || IsOwnPage(request);
}

bool HttpRouter::IsOwnPage(const HttpRequest& request) const {
  const std::string_view origin = request.Header("origin");
  const size_t scheme_end = origin.find("://");
  if (scheme_end == std::string_view::npos) return false;
  const std::string_view host = origin.substr(scheme_end + 3);
  const bool is_https = origin.starts_with("https://");
  const bool is_own_name = IsOwnName(HostName(host), is_https);
  // DNS rebinding fails over https, because the browser checks the certificate for the name.
  if (!request.Header(kSameOriginHeader).empty()) return is_own_name || is_https;
  return is_own_name && host == request.Header("host");
}

bool HttpRouter::IsOwnName(std::string_view name, bool is_https) const {
  if (IsAddress(name) || name == "localhost") return true;
  if (Holds(options_.host_whitelist, name) || Holds(options_.own_names, name)) return true;
  const size_t dot = name.find('.');
  return is_https && dot != std::string_view::npos &&
         Holds(options_.own_names, fmt::format("*{}", name.substr(dot)));
}

std::string_view HttpReason(int code) {
  switch (code) {
    case 101:
      return "Switching Protocols";
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 304:
      return "Not Modified";
    case 307:
      return "Temporary Redirect";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 421:
      return "Misdirected Request";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 499:
      return "Client Closed Request";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 505:
      return "HTTP Version Not Supported";
    default:
      return "Unknown";
  }
}

}  // namespace conclave::server
