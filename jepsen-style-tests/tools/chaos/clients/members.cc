#include "jepsen-style-tests/tools/chaos/clients/members.h"

#include <optional>
#include <utility>

#include "base/text.h"
#include "client/transport/grpc_transport.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::chaos {

using checker::Outcome;
using sim::CallEnd;
using sim::CallEvents;
using sim::CallRequest;

namespace {

constexpr Duration kConnectAgain = Milliseconds(50);

// Where the client sends a stream of requests.
bool TakesStream(const std::string& path) {
  return path.ends_with("/Watch") || path.ends_with("/LeaseKeepAlive");
}

// What grpc++ says for itself has the same codes as what servers say, but not their words.
bool IsServersWord(const absl::Status& status) {
  const std::string_view text = MessageOf(status);
  return status.ok() || text.starts_with("etcdserver: ") || text.starts_with("conclave: ");
}

CallEnd EndOf(const core::CallEnd& end) {
  if (IsStaleToken(end.status)) {
    return {.status = absl::UnavailableError("the token is no longer valid"), .refused = true};
  }
  return {.status = end.status,
          .answered = !end.never_left && IsServersWord(end.status),
          .refused = end.never_left};
}

core::CallStart StartOf(const CallRequest& request, const std::string& token, std::string message) {
  core::CallStart start{
      .method = request.path, .message = std::move(message), .more = TakesStream(request.path)};
  if (!token.empty()) start.metadata.emplace_back("token", token);
  if (request.has_leader) start.metadata.emplace_back("hasleader", "true");
  if (!request.request_id.empty()) {
    start.metadata.emplace_back("conclave-request-id", request.request_id);
  }
  return start;
}

}  // namespace

Outcome OutcomeOf(const CallEnd& end) {
  if (end.answered && end.status.ok()) return Outcome::kOk;
  const bool refused = end.refused || (end.answered && sim::CertainlyNotApplied(end.status));
  return refused ? Outcome::kFail : Outcome::kInfo;
}

// ---- One member. ----

class Members::Link {
 public:
  Link(Members* members, std::string endpoint) : members_(members), endpoint_(std::move(endpoint)) {
    Connect();
  }
  ~Link() { members_->lane_->CancelTimer(again_); }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  // Null while it is down.
  std::shared_ptr<core::Connection> connection() const { return up_ ? connection_ : nullptr; }
  const std::string& token() const { return token_; }

  // Authenticates again, unless the rejected token is being replaced or has been.
  void OnTokenRejected(const std::string& token) {
    if (up_ && token == token_) Authenticate();
  }

 private:
  void Connect() {
    connection_ = members_->transport_->Connect(
        (members_->credentials_.uses_tls ? "https://" : "") + endpoint_,
        [this](const absl::Status& state) { OnState(state); });
  }
  void Authenticate() {
    up_ = false;
    login_.emplace(connection_, members_->credentials_, members_->lane_,
                   [this](absl::StatusOr<std::string> token) {
                     up_ = token.ok();
                     if (up_) {
                       token_ = *std::move(token);
                     } else {
                       members_->last_failure_ = token.status();
                     }
                   });
  }
  void OnState(const absl::Status& state) {
    // A member that has restarted does not know its earlier tokens.
    if (state.ok() && !members_->credentials_.user.empty()) return Authenticate();
    login_.reset();
    up_ = state.ok();
    if (up_) return;
    members_->last_failure_ = state;
    Executor* const lane = members_->lane_;
    again_ = lane->RunAt(lane->Now() + kConnectAgain, [this] { Connect(); });
  }

  Members* const members_;
  const std::string endpoint_;
  // Calls keep the one that they are on.
  std::shared_ptr<core::Connection> connection_;
  std::optional<Login> login_;
  std::string token_;
  bool up_ = false;
  TimerId again_ = 0;
};

// ---- One call. ----

class Members::Call : public sim::OpenCall, public std::enable_shared_from_this<Call> {
 public:
  Call(Link* link, CallRequest request, CallEvents events, Counted counted)
      : link_(link),
        connection_(link->connection()),
        token_(link->token()),
        request_(std::move(request)),
        events_(std::move(events)),
        counted_(std::move(counted)) {}

  void Start(Executor* lane) {
    if (connection_ == nullptr) {
      lane->Post([weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self == nullptr) return;
        self->OnEnd({.status = absl::UnavailableError("not connected"), .refused = true});
      });
    } else if (!TakesStream(request_.path)) {
      Begin(std::move(request_.message));
    }
  }

  void Send(std::string message) override {
    if (over_ || connection_ == nullptr) return;
    if (call_ == nullptr) return Begin(std::move(message));
    call_->Send(std::move(message));
  }
  void Cancel() override {
    if (std::exchange(over_, true)) return;
    Count(heard_ ? Outcome::kOk : Outcome::kInfo);
    events_ = {};
    call_.reset();
  }
  void PauseReading() override { reading_ = false; }
  void ResumeReading() override {
    if (std::exchange(reading_, true)) return;
    const auto self = shared_from_this();
    if (unread_.has_value()) OnMessage(*std::exchange(unread_, std::nullopt));
    if (unread_end_.has_value()) OnEnd(*std::exchange(unread_end_, std::nullopt));
  }
  bool over() const override { return over_; }

 private:
  void Begin(std::string message) {
    call_ = connection_->Begin(StartOf(request_, token_, std::move(message)),
                               {.message = [this](std::string text) { OnMessage(std::move(text)); },
                                .end =
                                    [this](const core::CallEnd& end) {
                                      if (IsStaleToken(end.status)) link_->OnTokenRejected(token_);
                                      OnEnd(EndOf(end));
                                    }});
  }

  void OnMessage(std::string message) {
    if (!reading_) {
      unread_ = std::move(message);
      return;
    }
    // Who hears of it may let go of this call.
    const auto self = shared_from_this();
    heard_ = true;
    events_.message(message);
    if (!over_) call_->ReadNext();
  }
  void OnEnd(const CallEnd& end) {
    if (!reading_) {
      unread_end_ = end;
      return;
    }
    const auto self = shared_from_this();
    if (std::exchange(over_, true)) return;
    Count(OutcomeOf(end));
    const CallEvents events = std::exchange(events_, {});
    events.end(end);
  }
  void Count(Outcome outcome) {
    if (const Counted counted = std::exchange(counted_, nullptr)) counted(outcome);
  }

  Link* const link_;
  const std::shared_ptr<core::Connection> connection_;
  const std::string token_;
  CallRequest request_;
  CallEvents events_;
  Counted counted_;
  bool over_ = false;
  bool heard_ = false;
  bool reading_ = true;
  std::optional<std::string> unread_;
  std::optional<CallEnd> unread_end_;          // it comes after what is unread
  std::unique_ptr<core::TransportCall> call_;  // ends before its connection
};

// ---- All members. ----

Members::Members(const std::vector<std::string>& endpoints, Executor* lane)
    : lane_(lane),
      transport_(
          core::MakeGrpcTransport(lane, {.tls = credentials_.tls, .connect_limit = Seconds(2)})) {
  for (const std::string& endpoint : endpoints) {
    links_.push_back(std::make_unique<Link>(this, endpoint));
  }
}

Members::~Members() = default;

bool Members::IsUp(size_t position) const { return links_[position]->connection() != nullptr; }

std::vector<size_t> Members::Reachable() const {
  std::vector<size_t> reachable;
  for (size_t i = 0; i < links_.size(); ++i) {
    if (IsUp(i)) reachable.push_back(i);
  }
  if (!reachable.empty()) return reachable;
  for (size_t i = 0; i < links_.size(); ++i) reachable.push_back(i);
  return reachable;
}

std::shared_ptr<sim::OpenCall> Members::Begin(size_t position, const CallRequest& request,
                                              CallEvents events, Counted counted) {
  const auto call = std::make_shared<Call>(links_[position].get(), request, std::move(events),
                                           std::move(counted));
  call->Start(lane_);
  return call;
}

}  // namespace conclave::chaos
