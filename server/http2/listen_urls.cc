#include "server/http2/listen_urls.h"

#include "base/net/address.h"
#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {

absl::Status CannotListen(std::string_view flag, const absl::Status& why) {
  return absl::UnavailableError(
      fmt::format("{}: {}: expected a local address that is not in use", flag, MessageOf(why)));
}

absl::Status ListenOnUrls(Http2Server& server, std::string_view flag,
                          const std::vector<std::string>& urls, TransportSecurity* security) {
  for (const std::string& text : urls) {
    const absl::StatusOr<SocketUrl> url = ParseSocketUrl(text);
    if (!url.ok()) {
      return absl::InvalidArgumentError(fmt::format("{}: {}", flag, MessageOf(url.status())));
    }
    const absl::StatusOr<std::vector<SocketAddress>> addresses = Resolve(*url);
    const absl::Status status =
        addresses.ok() ? server.Listen(addresses->front(), url->tls ? security : nullptr)
                       : addresses.status();
    if (!status.ok()) return CannotListen(flag, status);
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
