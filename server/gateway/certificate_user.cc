#include "server/gateway/gateway.h"

#include <algorithm>
#include <atomic>
#include <initializer_list>
#include <string_view>

#include "server/http2/http_router.h"
#include "server/logging/log.h"

namespace conclave::server {

namespace {

bool HasAnyHeader(const HttpRequest& request, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(request.headers, [&](const auto& header) {
    return std::ranges::find(names, header.first) != names.end();
  });
}

void WarnOfProxy(const HttpRequest& request) {
  static std::atomic<bool> warned = false;
  if (request.Header("authorization").empty() && request.Header("x-api-key").empty() &&
      HasAnyHeader(request, {"forwarded", "via", "x-forwarded-for", "x-real-ip"}) &&
      !warned.exchange(true)) {
    Log(LogLevel::kWarn,
        "--config-cert-auth: every client of a proxy has the permissions of the proxy's "
        "certificate; give a shared proxy a certificate that names no user",
        {{"certificate", request.peer->certificate_name}, {"address", request.peer->address}});
  }
}

}  // namespace

bool CertificateNamesUser(const HttpOptions& options, const HttpRequest& request) {
  if (!options.config_cert_auth || !request.peer->has_certificate) return false;
  // A browser presents its certificate for every page, also for one that --cors allows.
  if (HasAnyHeader(request, {"origin", "sec-fetch-site", kSameOriginHeader})) return false;
  WarnOfProxy(request);
  return true;
}

}  // namespace conclave::server
