#include "client/core/connection_monitor.h"

#include <utility>

#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {
namespace {

constexpr Duration kProbeInterval = Seconds(1);
constexpr Duration kUnreachableAfter = Seconds(5);

// Returns a time that is longer than the silence after which a call moves to another member.
Duration ProbeTimeout(const std::shared_ptr<Link>& link) {
  return (link == nullptr ? kSilence : link->SilenceLimit()) * 3 / 2;
}

}  // namespace

Co<std::optional<ConnectionStatus>> ConnectionMonitor::Pause() {
  const Instant until = After(core_->lane().Now(), kProbeInterval);
  const std::shared_ptr<Link> link = link_.lock();
  Endpoints& endpoints = core_->calls().endpoints();
  if (link != nullptr) {
    Signal left(&core_->lane());
    const Link::Listener listener(link, [&left] { left.Set(); });
    while (endpoints.current() == link && core_->lane().Now() < until) {
      co_await left.WaitUntil(until);
    }
    if (endpoints.current() == link) co_return std::nullopt;
  }
  failing_since_ = core_->lane().Now();
  ConnectionStatus lost{.state = ConnectionState::kInDoubt, .reason = endpoints.last_failure()};
  if (lost.reason.ok())
    lost.reason = absl::UnavailableError("the client is switching to another member");
  co_return lost;
}

Co<ConnectionStatus> ConnectionMonitor::Probe() {
  const Instant begun = core_->lane().Now();
  wire::MemberListRequest request;
  request.set_linearizable(true);
  CallSpec spec{.method = "/etcdserverpb.Cluster/MemberList",
                .message = request.SerializeAsString(),
                .timeout = ProbeTimeout(core_->calls().endpoints().current())};
  Co<absl::StatusOr<Reply>> call = core_->calls().Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  const absl::Status& status = reply.status();
  const std::shared_ptr<Link>& link = core_->calls().endpoints().current();
  // A member that rejects the probe for the user's permissions or rate limit has answered.
  const bool rejected = absl::IsPermissionDenied(status) || absl::IsResourceExhausted(status);
  if (status.ok() || (rejected && link != nullptr)) {
    failing_since_.reset();
    link_ = link;
    ConnectionStatus connected{.state = ConnectionState::kConnected};
    connected.endpoint = reply.ok() ? reply->endpoint : link->endpoint();
    co_return connected;
  }
  if (!failing_since_) failing_since_ = begun;
  const bool doubt = (rejected || IsPassing(status)) &&
                     core_->lane().Now() < After(*failing_since_, kUnreachableAfter);
  ConnectionStatus failed{
      .state = doubt ? ConnectionState::kInDoubt : ConnectionState::kUnreachable, .reason = status};
  co_return failed;
}

Co<absl::StatusOr<ConnectionStatus>> ConnectionMonitor::Next() {
  while (true) {
    std::optional<ConnectionStatus> status;
    if (reported_ == ConnectionState::kConnected) {
      std::optional<ConnectionStatus> lost = co_await Pause();
      status = std::move(lost);
    } else if (reported_ == ConnectionState::kUnreachable) {
      co_await core_->Sleep(kProbeInterval);
    }
    if (!status) {
      ConnectionStatus probed = co_await Probe();
      status = std::move(probed);
    }
    if (std::exchange(reported_, status->state) != status->state) co_return *std::move(status);
  }
}

}  // namespace conclave::core
