#include "client/ctl/errors/server_probe.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <chrono>
#include <ctime>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "client/ctl/direct_socket.h"
#include "client/ctl/terminal_text.h"
#include "client/transport/tls_context.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kProbeLifetime(10);

struct ProbeCache {
  struct Entry {
    std::chrono::steady_clock::time_point valid_until = {};
    std::shared_future<ServerFacts> facts = {};
    TlsOptions tls = {};
  };
  std::mutex mutex;
  std::map<std::string, Entry> entries;  // by endpoint
};

ProbeCache& TheProbeCache() {
  static auto* const cache = new ProbeCache;  // other threads may use it while the process exits
  return *cache;
}

std::string CertificateTime(const ASN1_TIME* time) {
  std::tm parts{};
  std::array<char, 32> text{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return "an unreadable date";
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M UTC", &parts)};
}

std::string ValidityProblem(const X509* certificate, std::string_view what) {
  const ASN1_TIME* const from = X509_get0_notBefore(certificate);
  const ASN1_TIME* const until = X509_get0_notAfter(certificate);
  if (X509_cmp_current_time(until) < 0) {
    return fmt::format("{} expired on {}", what, CertificateTime(until));
  }
  if (X509_cmp_current_time(from) <= 0) return "";
  return fmt::format("{} is not valid before {}", what, CertificateTime(from));
}

std::string AlternativeNames(const X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> all(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  std::vector<std::string> names;
  for (int i = 0; all != nullptr && i < sk_GENERAL_NAME_num(all.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const unsigned char* const bytes =
        ASN1_STRING_get0_data(static_cast<const ASN1_STRING*>(value));
    const int size = ASN1_STRING_length(static_cast<const ASN1_STRING*>(value));
    std::array<char, INET6_ADDRSTRLEN> address{};
    if (type == GEN_DNS) {
      names.emplace_back(bytes, bytes + size);
    } else if (size == 4 || size == 16) {
      inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, address.data(), address.size());
      names.emplace_back(address.data());
    }
  }
  return Visible(fmt::format("{}", fmt::join(names, ", ")));
}

// Returns nothing if the server presents no certificate.
std::optional<ServerFacts> ProbeTls(const SocketAddress& address) {
  const DirectSocket socket(address);
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  if (socket.fd() < 0 || context == nullptr) return std::nullopt;
  const std::unique_ptr<SSL, decltype(&SSL_free)> tls(SSL_new(context.get()), SSL_free);
  core::ExpectServerName(tls.get(), address.host);  // a proxy chooses its certificate by the name
  SSL_set_fd(tls.get(), socket.fd());
  SSL_connect(tls.get());  // may fail after the server's certificate, for want of the client's
  STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(tls.get());
  if (chain == nullptr || sk_X509_num(chain) == 0) return std::nullopt;
  X509* const leaf = sk_X509_value(chain, 0);
  std::array<char, 256> issuer{};
  X509_NAME_oneline(X509_get_issuer_name(leaf), issuer.data(), issuer.size());
  ServerFacts facts{.protocol = ServerFacts::Protocol::kTls,
                    .issuer = issuer.data() + (issuer[0] == '/' ? 1 : 0),
                    .names = AlternativeNames(leaf),
                    .is_for_servers = X509_check_purpose(leaf, X509_PURPOSE_SSL_SERVER, 0) == 1};
  for (int i = 0; i < sk_X509_num(chain) && facts.certificate_problem.empty(); ++i) {
    facts.certificate_problem = ValidityProblem(
        sk_X509_value(chain, i), i == 0 ? "the server's certificate" : "the CA's certificate");
  }
  return facts;
}

ServerFacts ProbeProtocol(const std::string& endpoint) {
  const std::optional<SocketAddress> address = ParseSocketAddress(endpoint);
  if (!address) return {};
  BlockSigpipe();
  if (std::optional<ServerFacts> facts = ProbeTls(*address)) return *facts;
  const DirectSocket socket(*address);
  if (socket.fd() < 0 || !HttpGet(socket, nullptr, *address, "/version").starts_with("HTTP/")) {
    return {};
  }
  return {.protocol = ServerFacts::Protocol::kPlaintext};
}

// Runs on a thread of its own.
ServerFacts ProbeNow(const std::string& endpoint, const TlsOptions& tls) {
  using enum ServerFacts::Protocol;
  ServerFacts facts = ProbeProtocol(endpoint);
  if (facts.protocol == (endpoint.starts_with("https://") ? kTls : kPlaintext)) {
    facts.waiting_reason = FetchWaitingReason(endpoint, tls);
    const std::string page = FetchPage(endpoint, tls, "/readyz/serializable_read");
    facts.has_full_disk = page.find("disk is full") != std::string::npos;
  }
  return facts;
}

}  // namespace

std::string FetchWaitingReason(const std::string& endpoint, const TlsOptions& tls) {
  constexpr std::string_view kPrefix = "waiting to join a cluster: ";
  // Of the checks of a running member, this leaves out the one that waits for a quorum.
  const std::string page = FetchPage(endpoint, tls, "/readyz?exclude=linearizable_read");
  const std::size_t at = page.find(kPrefix);
  if (at == std::string::npos) return "";
  const std::size_t begin = at + kPrefix.size();
  return Visible(page.substr(begin, page.find('\n', begin) - begin));
}

void AllowProbes(const std::vector<std::string>& endpoints, const TlsOptions& tls) {
  ProbeCache& cache = TheProbeCache();
  const std::lock_guard lock(cache.mutex);
  for (const std::string& endpoint : endpoints) cache.entries[endpoint].tls = tls;
}

ServerFacts ProbeServer(const std::string& endpoint) {
  ProbeCache& cache = TheProbeCache();
  std::unique_lock lock(cache.mutex);
  const auto found = cache.entries.find(endpoint);
  if (found == cache.entries.end()) return {};
  const auto now = std::chrono::steady_clock::now();
  if (now >= found->second.valid_until) {
    found->second.valid_until = now + kProbeLifetime;
    found->second.facts =
        std::async(std::launch::async, ProbeNow, endpoint, found->second.tls).share();
  }
  const std::shared_future<ServerFacts> facts = found->second.facts;
  lock.unlock();
  return facts.get();
}

}  // namespace conclave::ctl
