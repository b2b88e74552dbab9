// Creates gRPC channels with the client's time limits, proxy and TLS files. Connections use it on
// the loop's thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/transport/endpoint.h"
#include "client/transport/grpc_transport.h"
#include "client/transport/tls_files.h"

namespace grpc {
class Channel;
class ChannelCredentials;
}  // namespace grpc

namespace conclave::core {

// The limit of a name lookup. By default the resolver waits 5 s for each of up to three name
// servers, and asks each twice.
inline constexpr Duration kLookupLimit = Seconds(30);

// A ping is answered only after the data that was sent before it. Larger requests than this use a
// second channel with a long ping timeout, so that the main channel can keep a short one. They also
// do not delay lease renewals there.
inline constexpr size_t kBulkRequestBytes = 64 << 10;

enum class ChannelUse { kMain, kBulk };

// Creates the channels to one endpoint.
class ChannelFactory {
 public:
  // Reads the TLS files. Returns InvalidArgument for a malformed endpoint or proxy, and
  // FailedPrecondition for an unusable file.
  static absl::StatusOr<ChannelFactory> For(const std::string& endpoint,
                                            const GrpcTransportOptions& options,
                                            TlsFileReader& tls_files);

  const Endpoint& endpoint() const { return endpoint_; }
  Duration connect_limit() const { return connect_limit_; }
  bool has_proxy() const { return !proxy_.empty(); }
  // Returns true if the caller must resolve the endpoint's host. A proxy resolves names itself.
  bool NeedsLookup() const;

  // Returns a channel that has not started to connect. `address` is one of the host's addresses if
  // NeedsLookup, and otherwise the host. TLS and :authority always use the host.
  std::shared_ptr<grpc::Channel> Make(const std::string& address, ChannelUse use) const;

  // Returns gRPC's reason for a failed connection, with the TLS cause if there is one.
  std::string Explain(std::string_view reason) const;

 private:
  std::string Target(const std::string& address) const;

  Endpoint endpoint_;
  std::string proxy_;
  Duration connect_limit_{};
  std::string server_name_;
  bool has_certificate_ = false;
  std::shared_ptr<grpc::ChannelCredentials> credentials_;
};

}  // namespace conclave::core
