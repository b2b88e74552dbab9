#include "client/transport/grpc_channel.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

#include <limits>

#include "client/transport/endpoint.h"
#include "client/transport/tls_files.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

constexpr int kConnectMilliseconds = 2000;
constexpr int kKeepaliveMilliseconds = 6000;  // etcd ends connections that ping more than every 5 s
constexpr int kKeepaliveTimeoutMilliseconds = 1000;

absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> MakeCredentials(const TlsOptions& tls) {
  absl::StatusOr<TlsFiles> files = ReadTlsFiles(tls);
  if (!files.ok()) return files.status();
  return grpc::SslCredentials({.pem_root_certs = std::move(files->authorities),
                               .pem_private_key = std::move(files->key),
                               .pem_cert_chain = std::move(files->certificate)});
}

// grpc++ would go without a proxy that it cannot read.
absl::Status CheckProxy(const std::string& proxy) {
  if (proxy.empty()) return absl::OkStatus();
  const absl::StatusOr<Endpoint> parsed = ParseEndpoint("http://" + proxy);
  if (parsed.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("proxy \"{}\": host:port is needed", proxy));
}

grpc::ChannelArguments MakeArguments(const GrpcTransportOptions& options) {
  grpc::ChannelArguments arguments;
  // Connections of another channel have other files, and may be lost already.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // The client retries calls itself. With gRPC's retries on, a contended lock crashes inside gRPC.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectMilliseconds);
  arguments.SetInt(GRPC_ARG_DNS_ARES_QUERY_TIMEOUT_MS, kConnectMilliseconds);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  arguments.SetInt(GRPC_ARG_CLIENT_IDLE_TIMEOUT_MS, std::numeric_limits<int>::max());
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMilliseconds);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMilliseconds);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // without limit
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, options.proxy.empty() ? 0 : 1);
  if (!options.proxy.empty()) {
    arguments.SetString(GRPC_ARG_HTTP_PROXY, "http://" + options.proxy);
  }
  if (!options.tls.server_name.empty()) {
    arguments.SetSslTargetNameOverride(options.tls.server_name);
  }
  return arguments;
}

// An IPv6 address as a URL's path has it.
std::string Target(const Endpoint& endpoint) {
  if (!endpoint.path.empty()) return "unix:" + endpoint.path;
  if (endpoint.host.find(':') == std::string::npos) {
    return fmt::format("dns:///{}:{}", endpoint.host, endpoint.port);
  }
  return fmt::format("ipv6:%5B{}%5D:{}", endpoint.host, endpoint.port);
}

}  // namespace

absl::StatusOr<std::shared_ptr<grpc::Channel>> MakeChannel(const std::string& endpoint,
                                                           const GrpcTransportOptions& options) {
  const absl::StatusOr<Endpoint> parsed = ParseEndpoint(endpoint);
  if (!parsed.ok()) return parsed.status();
  const absl::Status proxy = CheckProxy(options.proxy);
  if (!proxy.ok()) return proxy;
  std::shared_ptr<grpc::ChannelCredentials> credentials;
  if (parsed->tls) {
    auto made = MakeCredentials(options.tls);
    if (!made.ok()) return made.status();
    credentials = *std::move(made);
  } else {
    credentials = grpc::InsecureChannelCredentials();
  }
  return grpc::CreateCustomChannel(Target(*parsed), credentials, MakeArguments(options));
}

}  // namespace conclave::core
