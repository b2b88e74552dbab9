#include "client/transport/grpc_transport.h"

#include <grpc/grpc.h>
#include <grpcpp/channel.h>

#include <algorithm>

#include "base/text.h"
#include "client/transport/grpc_call.h"
#include "client/transport/grpc_channel.h"
#include "client/transport/grpc_dial.h"
#include "client/transport/pending_dial.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

// How long one address of a name has before the next is tried concurrently.
constexpr Duration kAddressHeadStart = Milliseconds(250);
// An error message lists the failures of this many addresses at most.
constexpr size_t kReportedFailures = 3;

// What grpc++ would end the process for.
absl::Status CheckStart(const CallStart& start) {
  for (const char c : start.method) {
    if (c <= ' ' || c > '~') return absl::InvalidArgumentError("a method name must be plain ASCII");
  }
  if (!start.method.starts_with('/')) {
    return absl::InvalidArgumentError("a method name must start with /");
  }
  for (const auto& [key, value] : start.metadata) {
    const grpc_slice key_slice = grpc_slice_from_static_buffer(key.data(), key.size());
    const grpc_slice value_slice = grpc_slice_from_static_buffer(value.data(), value.size());
    if (grpc_header_key_is_legal(key_slice) == 0) {
      return absl::InvalidArgumentError(fmt::format("\"{}\" cannot be a metadata key", key));
    }
    if (!key.ends_with("-bin") && grpc_header_nonbin_value_is_legal(value_slice) == 0) {
      return absl::InvalidArgumentError(fmt::format(
          "the value of the metadata {} has characters other than printable ASCII", key));
    }
  }
  return absl::OkStatus();
}

// A call that was not begun.
class RefusedCall final : public TransportCall {
 public:
  RefusedCall(Executor* lane, absl::Status why, CallEvents events) : lane_(lane) {
    timer_ = lane->RunAt(lane->Now(), [end = std::move(events.end), why = std::move(why)] {
      end({.status = why, .never_left = true});
    });
  }
  ~RefusedCall() override { lane_->CancelTimer(timer_); }
  void Send(std::string) override {}
  void ReadNext() override {}

 private:
  Executor* const lane_;
  TimerId timer_;
};

// Connects to the first address of an endpoint that answers, and then stays with that address.
class GrpcConnection final : public Connection {
 public:
  GrpcConnection(GrpcLoop* loop, std::shared_ptr<Resolver> resolver, std::string endpoint,
                 absl::StatusOr<ChannelFactory> factory, Transport::Told told)
      : loop_(loop),
        resolver_(std::move(resolver)),
        endpoint_(std::move(endpoint)),
        factory_(std::move(factory)),
        told_(std::move(told)),
        pending_(loop),
        calls_(loop) {
    timer_ = loop_->RunAt(loop_->Now(), [this] { Start(); });
  }
  ~GrpcConnection() override { loop_->CancelTimer(timer_); }

  std::unique_ptr<TransportCall> Begin(CallStart start, CallEvents events) override {
    absl::Status status = CheckStart(start);
    if (status.ok() && (main_ == nullptr || !main_->IsReady())) status = Lost();
    if (!status.ok()) {
      return std::make_unique<RefusedCall>(loop_, std::move(status), std::move(events));
    }
    const bool bulk = start.message.size() > kBulkRequestBytes;
    return calls_.Begin(bulk ? BulkChannel() : main_->channel(), start, std::move(events));
  }

 private:
  void Start() {
    if (!factory_.ok()) return Fail(absl::Status(factory_.status()));
    if (!factory_->NeedsLookup()) return HandleAddresses(Addresses{factory_->endpoint().host});
    timer_ = loop_->RunAt(loop_->Now() + kLookupLimit,
                          [this] { Fail(CannotConnect("DNS resolution timed out")); });
    resolved_ = std::make_shared<Resolver::Resolved>(
        [this](absl::StatusOr<Addresses> addresses) { HandleAddresses(std::move(addresses)); });
    resolver_->Resolve(factory_->endpoint().host, resolved_);
  }

  void HandleAddresses(absl::StatusOr<Addresses> addresses) {
    if (!addresses.ok()) return Fail(CannotConnect(MessageOf(addresses.status())));
    addresses_ = *std::move(addresses);
    DialNext();
  }

  void DialNext() {
    loop_->CancelTimer(timer_);
    const size_t index = dials_.size();
    if (index == addresses_.size()) return;
    // gRPC resolves the name of a proxy while it connects.
    const Duration limit =
        factory_->connect_limit() + (factory_->has_proxy() ? kLookupLimit : Duration::zero());
    dials_.push_back(
        std::make_unique<GrpcDial>(loop_, factory_->Make(addresses_[index], ChannelUse::kMain),
                                   limit, [this, index](const absl::Status& state) {
                                     if (main_ != nullptr) return Fail(Lost());
                                     if (state.ok()) return HandleUp(index);
                                     HandleDialFailure(index, factory_->Explain(MessageOf(state)));
                                   }));
    timer_ = loop_->RunAt(loop_->Now() + kAddressHeadStart, [this] { DialNext(); });
  }

  void HandleUp(size_t index) {
    loop_->CancelTimer(timer_);
    pending_.End();
    main_ = std::move(dials_[index]);
    dials_.clear();
    address_ = addresses_[index];
    resolver_->SetUsed(factory_->endpoint().host, address_);
    const Transport::Told told = told_;  // the event may destroy this connection
    told(absl::OkStatus());
  }

  void HandleDialFailure(size_t index, std::string_view why) {
    dials_[index].reset();
    if (++failures_ <= kReportedFailures) {
      if (failures_ > 1) reasons_ += "; ";
      reasons_ += why;
    }
    if (failures_ == addresses_.size()) return Fail(CannotConnect(reasons_));
    DialNext();
  }

  const std::shared_ptr<grpc::Channel>& BulkChannel() {
    // A failed channel would reject calls until its backoff ends.
    if (bulk_ == nullptr || bulk_->GetState(false) == GRPC_CHANNEL_TRANSIENT_FAILURE) {
      bulk_ = factory_->Make(address_, ChannelUse::kBulk);
    }
    return bulk_;
  }

  absl::Status CannotConnect(std::string_view why) const {
    return absl::UnavailableError(fmt::format("cannot connect to {}: {}", endpoint_, why));
  }
  absl::Status Lost() const {
    return absl::UnavailableError(fmt::format("the connection to {} is lost", endpoint_));
  }

  // Reports the last event, which may destroy this connection.
  void Fail(const absl::Status& status) {
    loop_->CancelTimer(timer_);
    resolved_.reset();
    main_.reset();
    const Transport::Told told = std::move(told_);
    told(status);
  }

  GrpcLoop* const loop_;
  const std::shared_ptr<Resolver> resolver_;
  const std::string endpoint_;
  const absl::StatusOr<ChannelFactory> factory_;
  Transport::Told told_;
  TimerId timer_ = 0;

  // While connecting.
  PendingDial pending_;
  std::shared_ptr<Resolver::Resolved> resolved_;
  Addresses addresses_;
  std::vector<std::unique_ptr<GrpcDial>> dials_;  // by address; nullptr after a failure
  size_t failures_ = 0;
  std::string reasons_;

  // Once connected.
  std::string address_;
  std::unique_ptr<GrpcDial> main_;
  std::shared_ptr<grpc::Channel> bulk_;
  GrpcCalls calls_;
};

class GrpcTransport final : public Transport {
 public:
  GrpcTransport(GrpcLoop* loop, GrpcTransportOptions options)
      : loop_(loop),
        options_(std::move(options)),
        resolver_(std::make_shared<Resolver>(loop, options_.look_up)) {}

  std::unique_ptr<Connection> Connect(const std::string& endpoint, Told told) override {
    return std::make_unique<GrpcConnection>(loop_, resolver_, endpoint,
                                            ChannelFactory::For(endpoint, options_, tls_files_),
                                            std::move(told));
  }

  bool IsBusy() const override { return PendingDial::AreMany(); }

  size_t CountAddresses(const std::string& endpoint) const override {
    const absl::StatusOr<Endpoint> parsed = ParseEndpoint(endpoint);
    return parsed.ok() ? std::max<size_t>(1, resolver_->Count(parsed->host)) : 1;
  }

 private:
  GrpcLoop* const loop_;
  const GrpcTransportOptions options_;
  TlsFileReader tls_files_;
  const std::shared_ptr<Resolver> resolver_;
};

}  // namespace

std::unique_ptr<Transport> MakeGrpcTransportOnLoop(GrpcLoop* loop, GrpcTransportOptions options) {
  return std::make_unique<GrpcTransport>(loop, std::move(options));
}

}  // namespace conclave::core
