#include "client/core/member_check.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "client/core/lane_tools.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {
namespace {

class CheckedConnection final : public Connection {
 public:
  CheckedConnection(Transport& transport, Executor* lane, std::string endpoint, MemberCheck check,
                    Transport::Told told)
      : endpoint_(std::move(endpoint)), check_(check), told_(std::move(told)), limit_(lane) {
    connection_ = transport.Connect(endpoint_, [this](const absl::Status& state) {
      if (!state.ok()) return Report(state);
      limit_.Start(kRepeatedCall, [this] { Reject("no answer"); });
      // A client without credentials may depend on a proxy to authenticate it. MemberList fails if
      // the member would reject such a client.
      if (!check_.has_credentials) return AskMemberList();
      AskAuthStatus();
    });
  }

  std::unique_ptr<TransportCall> Begin(CallStart start, CallEvents events) override {
    return connection_->Begin(std::move(start), std::move(events));
  }

 private:
  void AskAuthStatus() {
    attempt_.emplace(*connection_, CallStart{.method = "/etcdserverpb.Auth/AuthStatus"},
                     [this](const absl::StatusOr<std::string>& answer) {
                       // Older versions of etcd lack this method, or need a token for it.
                       if (Classify(answer.status()) == ErrorClass::kPermanent) {
                         return AskMemberList();
                       }
                       Compare<wire::AuthStatusResponse>(answer);
                     });
  }

  void AskMemberList() {
    attempt_.emplace(*connection_, CallStart{.method = kMemberListMethod},
                     [this](const absl::StatusOr<std::string>& answer) {
                       // This server shows its ID only to users, so the login is the only check.
                       if (check_.has_credentials && IsTokenEnded(answer.status())) {
                         return Report(absl::OkStatus());
                       }
                       Compare<wire::MemberListResponse>(answer);
                     });
  }

  template <typename Response>
  void Compare(const absl::StatusOr<std::string>& answer) {
    if (!answer.ok()) return Reject(MessageOf(answer.status()));
    Response response;
    if (!response.ParseFromString(*answer) || response.header().cluster_id() != check_.cluster_id) {
      return Reject(
          "the server belongs to another cluster; after a restore or recovery, restart this client "
          "with the current endpoints");
    }
    Report(absl::OkStatus());
  }

  void Reject(std::string_view why) {
    Report(absl::UnavailableError(fmt::format("cannot use the member at {}: {}", endpoint_, why)));
  }

  void Report(const absl::Status& state) {
    limit_.Cancel();
    attempt_.reset();
    const Transport::Told told = told_;  // the event may destroy this connection
    told(state);
  }

  const std::string endpoint_;
  const MemberCheck check_;
  const Transport::Told told_;
  Timer limit_;
  std::unique_ptr<Connection> connection_;
  std::optional<SingleAttempt> attempt_;
};

}  // namespace

SingleAttempt::SingleAttempt(Connection& connection, CallStart start, Done done) {
  CallEvents events;
  events.message = [this](std::string message) {
    response_ = std::move(message);
    call_->ReadNext();
  };
  events.end = [this, done = std::move(done)](const CallEnd& end) mutable {
    absl::StatusOr<std::string> result = std::move(response_);
    if (!end.status.ok()) result = end.status;
    std::exchange(done, nullptr)(result);
  };
  start.unary = true;
  call_ = connection.Begin(std::move(start), std::move(events));
}

std::unique_ptr<Connection> ConnectChecked(Transport& transport, Executor* lane,
                                           const std::string& endpoint, MemberCheck check,
                                           Transport::Told told) {
  return std::make_unique<CheckedConnection>(transport, lane, endpoint, check, std::move(told));
}

}  // namespace conclave::core
