#include "client/ctl/check/resident_memory.h"

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <charconv>
#include <memory>
#include <string_view>

#include "client/ctl/failure.h"
#include "client/transport/tls_context.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kSeries = "\nprocess_resident_memory_bytes ";

using Connection = std::unique_ptr<BIO, decltype(&BIO_free_all)>;

[[noreturn]] void FailToFetch(const std::string& url) {
  const unsigned long error = ERR_peek_last_error();
  const char* const reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  throw Failure(kError,
                fmt::format("fetch error: {}: {}", url, reason == nullptr ? "no answer" : reason));
}

Connection NewTlsConnection(const std::string& address, const TlsOptions& tls) {
  const absl::StatusOr<std::shared_ptr<SSL_CTX>> context = core::MakeTlsContext(tls);
  if (!context.ok()) throw Failure(kError, std::string(context.status().message()));
  Connection connection(BIO_new_ssl_connect(context->get()), BIO_free_all);
  BIO_set_conn_hostname(connection.get(), address.c_str());
  SSL* ssl = nullptr;
  BIO_get_ssl(connection.get(), &ssl);
  core::ExpectServerName(
      ssl, tls.server_name.empty() ? address.substr(0, address.rfind(':')) : tls.server_name);
  return connection;
}

std::string Get(std::string address, bool secure, const TlsOptions& tls) {
  const std::string url = fmt::format("http{}://{}/metrics", secure ? "s" : "", address);
  const Connection connection = secure ? NewTlsConnection(address, tls)
                                       : Connection(BIO_new_connect(address.c_str()), BIO_free_all);
  // 1.0, so that the page comes in one piece.
  const std::string request = fmt::format("GET /metrics HTTP/1.0\r\nHost: {}\r\n\r\n", address);
  if (BIO_do_connect(connection.get()) != 1 ||
      BIO_write(connection.get(), request.data(), static_cast<int>(request.size())) <= 0) {
    FailToFetch(url);
  }
  std::string page;
  std::array<char, 65536> part{};
  while (true) {
    const int size = BIO_read(connection.get(), part.data(), static_cast<int>(part.size()));
    if (size <= 0) break;
    page.append(part.data(), static_cast<std::size_t>(size));
  }
  if (page.empty()) FailToFetch(url);
  return page;
}

}  // namespace

double ResidentMemoryOf(const std::string& endpoint, const TlsOptions& tls) {
  const std::size_t scheme = endpoint.find("://");
  const bool secure = endpoint.starts_with("https://");
  const std::string page =
      Get(scheme == std::string::npos ? endpoint : endpoint.substr(scheme + 3), secure, tls);
  const std::size_t series = page.find(kSeries);
  double bytes = 0;
  if (series == std::string::npos ||
      std::from_chars(page.data() + series + kSeries.size(), page.data() + page.size(), bytes).ec !=
          std::errc()) {
    throw Failure(kError, "could not find: process_resident_memory_bytes");
  }
  return bytes;
}

}  // namespace conclave::ctl
