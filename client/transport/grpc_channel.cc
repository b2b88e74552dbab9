#include "client/transport/grpc_channel.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>
#if __has_include(<grpcpp/version_info.h>)
#include <grpcpp/version_info.h>
#endif

#include <algorithm>
#include <atomic>
#include <limits>

#include "client/transport/grpc_tls.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

// etcd closes connections that ping more often than every 5 s.
constexpr Duration kPingInterval = Seconds(6);

std::atomic<bool> expects_little_traffic = false;

struct ChannelLimits {
  Duration connect;
  // gRPC also sets TCP_USER_TIMEOUT to this.
  Duration ping;
  Duration idle;
};

// An idle watcher notices a dead peer after kPingInterval plus this ping limit.
constexpr ChannelLimits MainLimits(Duration connect) {
  return {.connect = connect, .ping = Seconds(4), .idle = Duration::max()};
}
// The server's largest default request, 1.5 MiB, takes 40 s at 40 kB/s. The channel closes when it
// is idle, because no pings check it then.
constexpr ChannelLimits kBulkLimits = {
    .connect = Seconds(10), .ping = Seconds(60), .idle = Seconds(10)};

// grpc++ would go without a proxy that it cannot read.
absl::Status CheckProxy(const std::string& proxy) {
  if (proxy.empty()) return absl::OkStatus();
  const absl::StatusOr<Endpoint> parsed = ParseEndpoint("http://" + proxy);
  if (parsed.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("proxy \"{}\": expected host:port", proxy));
}

grpc::ChannelArguments MakeArguments(const ChannelLimits& limits) {
  grpc::ChannelArguments arguments;
  const auto set_time = [&](const char* name, Duration time) {
    constexpr int64_t kUnlimited = std::numeric_limits<int>::max();
    arguments.SetInt(name, static_cast<int>(std::min(ToMilliseconds(time), kUnlimited)));
  };
  // Connections of another channel have other files, and may be lost already.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // The client retries calls itself, and the retry filter of gRPC 1.51 can crash. After a GOAWAY it
  // replays the streams that the server has not seen, and queues new writes behind the replay. If
  // the response arrives before the replay completes, MaybeSwitchToFastPath ignores the queued
  // write and moves `lb_call_` away. OnComplete then starts the write on that null pointer. This
  // setting removes the filter. kHeadersWritten in grpc_call.cc describes one cause of a GOAWAY.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // Statistics, deadlines, compression and size limits are unused, and cost CPU time in each call.
  // The minimal stack omits the last three, but also the idle timeout.
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetInt(GRPC_ARG_MINIMAL_STACK, limits.idle == Duration::max() ? 1 : 0);
  set_time(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, limits.connect);
  set_time(GRPC_ARG_DNS_ARES_QUERY_TIMEOUT_MS, kLookupLimit);  // for the name of a proxy
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  set_time(GRPC_ARG_CLIENT_IDLE_TIMEOUT_MS, limits.idle);
  arguments.SetMaxReceiveMessageSize(-1);
  set_time(GRPC_ARG_KEEPALIVE_TIME_MS, kPingInterval);
  set_time(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, limits.ping);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // without limit
  if (expects_little_traffic) arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
#if GRPC_CPP_VERSION_MAJOR > 1 || GRPC_CPP_VERSION_MINOR > 51
  // A current gRPC ignores the keepalive timeout (https://github.com/grpc/grpc/pull/39239), and has
  // one timeout for all pings. A ping that measures the bandwidth waits behind a large response and
  // would exceed it on a slow link, so the flow control window is fixed instead.
  constexpr int kWindowBytes = 4 << 20;
  set_time("grpc.http2.ping_timeout_ms", limits.ping);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kWindowBytes);
#endif
  return arguments;
}

}  // namespace

void ExpectLittleTraffic() { expects_little_traffic = true; }

absl::StatusOr<ChannelFactory> ChannelFactory::For(const std::string& endpoint,
                                                   const GrpcTransportOptions& options,
                                                   TlsFileReader& tls_files) {
  absl::StatusOr<Endpoint> parsed = ParseEndpoint(endpoint);
  if (!parsed.ok()) return parsed.status();
  const absl::Status proxy = CheckProxy(options.proxy);
  if (!proxy.ok()) return proxy;
  ChannelFactory factory;
  if (parsed->tls) {
    auto credentials = MakeTlsCredentials(options.tls, tls_files, parsed->host);
    if (!credentials.ok()) return credentials.status();
    factory.credentials_ = *std::move(credentials);
  } else {
    factory.credentials_ = grpc::InsecureChannelCredentials();
  }
  factory.endpoint_ = *std::move(parsed);
  factory.proxy_ = options.proxy;
  factory.connect_limit_ = options.connect_limit;
  factory.server_name_ = options.tls.server_name;
  factory.has_certificate_ = !options.tls.cert_file.empty();
  return factory;
}

bool ChannelFactory::NeedsLookup() const {
  return endpoint_.path.empty() && !has_proxy() && !IsNumericAddress(endpoint_.host);
}

std::shared_ptr<grpc::Channel> ChannelFactory::Make(const std::string& address,
                                                    ChannelUse use) const {
  grpc::ChannelArguments arguments =
      MakeArguments(use == ChannelUse::kMain ? MainLimits(connect_limit_) : kBulkLimits);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, has_proxy() ? 1 : 0);
  if (has_proxy()) arguments.SetString(GRPC_ARG_HTTP_PROXY, "http://" + proxy_);
  if (!server_name_.empty()) {
    arguments.SetSslTargetNameOverride(server_name_);  // also sets :authority
  } else if (NeedsLookup()) {
    // gRPC checks the certificate against the authority.
    arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY,
                        fmt::format("{}:{}", endpoint_.host, endpoint_.port));
  }
  return grpc::CreateCustomChannel(Target(address), credentials_, arguments);
}

std::string ChannelFactory::Explain(std::string_view reason) const {
  return endpoint_.tls ? ExplainTlsFailure(reason, has_certificate_) : std::string(reason);
}

std::string ChannelFactory::Target(const std::string& address) const {
  if (!endpoint_.path.empty()) return "unix:" + endpoint_.path;
  if (address.find(':') == std::string::npos) {
    return fmt::format("{}{}:{}", has_proxy() ? "dns:///" : "ipv4:", address, endpoint_.port);
  }
  // The target is a URI, so the brackets and the % before a resolved zone are escaped.
  std::string escaped = address;
  const size_t zone = escaped.find('%');
  if (zone != std::string::npos && NeedsLookup()) escaped.insert(zone + 1, "25");
  return fmt::format("ipv6:%5B{}%5D:{}", escaped, endpoint_.port);
}

}  // namespace conclave::core
