#include "server/zookeeper/port.h"

#include <openssl/rand.h>

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "base/version.h"
#include "fmt/format.h"
#include "server/config/check_tls.h"
#include "server/http2/listen_urls.h"
#include "server/logging/log.h"
#include "server/zookeeper/service.h"
#include "server/zookeeper/words.h"

namespace conclave::server::zookeeper {
namespace {

std::string SecureRandomBytes(size_t count) {
  std::string bytes(count, '\0');
  CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count)) == 1);
  return bytes;
}

ServerContext ContextFor(const SocketContext* sockets, const ServerContext& clients) {
  ServerContext context;
  context.loop = clients.loop;
  context.read_portion = clients.read_portion;
  context.connections = clients.connections;
  context.reuse_port = clients.reuse_port;
  context.other_protocol = [sockets](server::Connection* socket) {
    return NewSocketSession(sockets, socket);
  };
  return context;
}

}  // namespace

absl::StatusOr<Options> OptionsOf(const ServerConfig& config, FileSystem& files) {
  Options options{.listening = !config.listen_zookeeper_urls.empty(),
                  .session_timeout_min = config.zookeeper_min_session_timeout,
                  .session_timeout_max = config.zookeeper_max_session_timeout,
                  .reap_interval = config.zookeeper_reap_interval,
                  .frame_bytes_max = static_cast<size_t>(config.zookeeper_max_frame_bytes),
                  .specific_error_codes = config.zookeeper_specific_error_codes,
                  .super_digest = config.zookeeper_super_digest,
                  .super_user = config.zookeeper_super_user,
                  .random_bytes = SecureRandomBytes,
                  .log = [](std::string_view line) { Log(LogLevel::kInfo, line); },
                  .warn = [](std::string_view line) { Log(LogLevel::kWarn, line); }};
  if (config.IsGiven("auto-compaction-retention")) options.history_kept = Duration::zero();
  // With optional certificates, the TLS handshake no longer keeps anonymous clients out.
  if (config.zookeeper_require_auth == "true" || ClientCertificatesAreOptional(config)) {
    options.require_auth = RequireAuth::kAlways;
  }
  if (config.zookeeper_require_auth == "false") options.require_auth = RequireAuth::kNever;
  if (absl::Status status = SetUpSasl(config, files, options); !status.ok()) return status;
  return options;
}

Port::Port(SocketContext sockets, const ServerContext& clients)
    : sockets_(std::move(sockets)), server_(ContextFor(&sockets_, clients)) {}

absl::StatusOr<std::unique_ptr<Port>> Port::Open(const ServerConfig& config,
                                                 const ServerContext& clients, const Parts& parts) {
  if (config.listen_zookeeper_urls.empty()) return nullptr;
  Service* const service = parts.service;
  WordContext words{.service = service,
                    .peers = parts.peers,
                    .views = std::make_shared<ViewQueue>(service->context().node),
                    .started = service->context().Now(),
                    .version = std::string(ConclaveVersion()),
                    .data_dir = config.data_dir};
  for (const Url& url : config.listen_zookeeper_urls) {
    (url.IsTls() ? words.secure_port : words.port) = static_cast<uint16_t>(url.port);
  }
  SocketContext sockets{
      .connect = service->methods().Find(kConnectMethod),
      .frame_bytes_max = service->context().options.frame_bytes_max,
      .answer_word = std::bind_front(AnswerFourLetterWord, std::move(words)),
      .too_large = [service](const CallPeer& peer, uint32_t bytes) {
        service->OnRejected(
            peer, absl::InvalidArgumentError(fmt::format(
                      "a request of {} bytes exceeds --zookeeper-max-frame-bytes", bytes)));
      }};
  std::unique_ptr<Port> port(new Port(std::move(sockets), clients));
  const std::vector<std::string> urls = ToStrings(config.listen_zookeeper_urls);
  if (absl::Status status =
          ListenOnUrls(port->server_, "--listen-zookeeper-urls", urls, parts.security);
      !status.ok()) {
    return status;
  }
  AddMetrics(*parts.metrics, [service] { return service->Read(); });
  for (const std::string& url : urls) {
    Log(LogLevel::kInfo, "listening for ZooKeeper clients", {{"url", url}});
  }
  // A cluster with --certs-dir enables authentication by itself.
  if (config.certs_dir.empty() && !service->context().node->store().auth().enabled()) {
    Log(LogLevel::kInfo,
        "etcd authentication is disabled, so every etcd client can read all ZooKeeper nodes, "
        "whatever their ACLs");
  }
  return port;
}

}  // namespace conclave::server::zookeeper
