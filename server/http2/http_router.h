// Finds the route of a plain HTTP request, and answers what needs no route: unknown paths, wrong
// methods, refused hosts, pages of other sites, and browsers' questions about those
// (etcd-v3-wire.md section 7.5; docs/decisions/0019-pages-of-other-sites.md). Immutable while
// serving, any lane.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/http2/http_route.h"
#include "server/http2/options.h"

namespace conclave::server {

// The console sends this header with its calls. A browser lets a page of another origin send it
// only after a CORS preflight, and the router never allows it there. So it proves that the page
// has the origin that it calls, even if a reverse proxy has rewritten Host.
inline constexpr std::string_view kSameOriginHeader = "conclave-console";

class HttpRouter {
 public:
  // Both must outlive the router.
  HttpRouter(const std::vector<HttpRoute>* routes, const HttpOptions* options)
      : routes_(*routes), options_(*options) {}

  // The route that serves a request, or what is answered without one.
  struct Found {
    const HttpRoute* route = nullptr;
    HttpResponse refusal = {};
  };
  Found Find(const HttpRequest& request) const;

  // The headers that every response to `request` gets.
  std::vector<std::pair<std::string, std::string>> CommonHeaders(const HttpRequest& request) const;

 private:
  bool HostAllowed(std::string_view host) const;
  // Whether a browser may send this for the page that it shows.
  bool PageMayAsk(const HttpRequest& request) const;
  // Returns true if the page was loaded from this member, under a name that cannot be rebound.
  bool IsOwnPage(const HttpRequest& request) const;
  bool IsOwnName(std::string_view name, bool is_https) const;

  const std::vector<HttpRoute>& routes_;
  const HttpOptions& options_;
};

// "Not Found" for 404; "Unknown" for what has no name here.
std::string_view HttpReason(int code);

}  // namespace conclave::server
