#include "client/core/calls.h"

#include <fmt/format.h>

#include "base/text.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/rate_limit_wait.h"
#include "client/core/unary_call.h"
#include "client/proto/features.pb.h"
#include "client/proto/rpc.pb.h"
#include "client/transport/endpoint.h"

namespace conclave::core {
namespace {

// Not Cancelled, which the library would retry.
absl::Status ClosedError() { return absl::FailedPreconditionError("the client is closed"); }

std::vector<std::string> GivenEndpoints(const ClientOptions& options) {
  std::vector<std::string> endpoints = options.endpoints;
  for (std::string& each : endpoints) each = ApplyTlsDefault(each, HasTlsOptions(options.tls));
  return endpoints;
}

}  // namespace

// Counts a call whose coroutine is destroyed after the request was sent.
class CountIfAbandoned {
 public:
  // `count` is null for a call that is not to be counted.
  CountIfAbandoned(uint64_t* count, const UnaryCall::Progress* progress)
      : count_(count), progress_(progress) {}
  ~CountIfAbandoned() {
    if (count_ != nullptr && progress_->attempts > 0) ++*count_;
  }
  CountIfAbandoned(const CountIfAbandoned&) = delete;
  CountIfAbandoned& operator=(const CountIfAbandoned&) = delete;

  void Dismiss() { count_ = nullptr; }

 private:
  uint64_t* count_;
  const UnaryCall::Progress* const progress_;
};

class Calls::Question {
 public:
  Question(Calls* calls, std::shared_ptr<Link> link) : link_(std::move(link)) {
    const Instant begun = calls->lane().Now();
    call_ = link_->connection().Begin({.method = "/conclavepb.Features/Get"},
                                      {.message =
                                           [this](std::string message) {
                                             answer_ = std::move(message);
                                             call_->ReadNext();
                                           },
                                       .end =
                                           [this, calls, begun](const CallEnd& end) {
                                             link_->RecordRoundTrip(calls->lane().Now() - begun);
                                             if (end.status.ok()) {
                                               wire::FeaturesResponse features;
                                               calls->keeps_results_ =
                                                   features.ParseFromString(answer_) &&
                                                   features.keeps_results();
                                             } else if (absl::IsUnimplemented(end.status)) {
                                               calls->keeps_results_ = false;
                                             }
                                             calls->endpoints_.TellWaiters();
                                           }});
  }

 private:
  const std::shared_ptr<Link> link_;
  std::string answer_;
  std::unique_ptr<TransportCall> call_;
};

Calls::Calls(Environment* environment, const ClientOptions& options, Random random)
    : environment_(environment),
      user_(options.user),
      password_(options.password),
      has_credentials_(!options.user.empty() || !options.token.empty()),
      observer_(options.observer),
      request_ids_(fmt::format("{:016x}-", random.Next())),
      endpoints_(GivenEndpoints(options), &environment->transport(), &environment->lane(),
                 random.Stream("endpoints"),
                 [this](const std::shared_ptr<Link>& link) { Ask(link); }),
      sign_in_(
          &environment->lane(), options.token,
          options.user.empty() ? SignIn::Fetch() : [this] { return Authenticate(); }) {}

void Calls::Ask(const std::shared_ptr<Link>& link) {
  question_ = std::make_shared<Question>(this, link);
}

std::string Calls::NextRequestId() { return fmt::format("{}{}", request_ids_, ++requests_); }

std::vector<std::pair<std::string, std::string>> Calls::Metadata(
    bool needs_leader, const std::string& token, const std::string& request_id) const {
  std::vector<std::pair<std::string, std::string>> metadata;
  if (needs_leader) metadata.emplace_back("hasleader", "true");
  if (!token.empty()) metadata.emplace_back("token", token);
  if (!request_id.empty()) metadata.emplace_back("conclave-request-id", request_id);
  return metadata;
}

Co<void> Calls::PauseForRateLimit(absl::Status rejection, Duration pause) {
  on_rate_limit_(rejection);
  Signal never(&lane());
  co_await never.Wait(pause);
}

Co<absl::StatusOr<Reply>> Calls::Call(CallSpec spec) {
  if (closed_) co_return ClosedError();
  const Instant begun = lane().Now();
  Instant deadline = After(begun, spec.timeout);
  Duration pauses_left = spec.timeout;
  UnaryCall::Progress progress;
  if (spec.has_identity) progress.request_id = NextRequestId();
  CountIfAbandoned abandoned(spec.writes() ? &abandoned_writes_ : nullptr, &progress);
  absl::StatusOr<std::string> answer = std::string();
  for (int sign_ins = 0; sign_ins < kSignInsMax;) {
    std::string token;
    if (!spec.anonymous && sign_in_.token().has_value()) {
      token = *sign_in_.token();  // saves two coroutines in nearly every call
    } else if (!spec.anonymous) {
      absl::StatusOr<std::string> signed_in = co_await Token(deadline);
      if (!signed_in.ok()) {
        answer = spec.writes() && progress.open ? AsOpen(signed_in.status()) : signed_in.status();
        break;
      }
      token = *std::move(signed_in);
    }
    UnaryCall call(this, &spec, token, deadline, &progress);
    absl::StatusOr<std::string> result = co_await call.Run();
    answer = std::move(result);
    if (answer.ok()) break;
    if (on_rate_limit_ && IsRateLimited(answer.status())) {
      const Duration pause = RateLimitPause(answer.status());
      if (pause > pauses_left) break;
      pauses_left -= pause;
      deadline = After(deadline, pause);
      Co<void> wait = PauseForRateLimit(answer.status(), pause);
      co_await wait;
      continue;
    }
    if (!IsTokenEnded(answer.status())) break;
    ++sign_ins;
    // A user with a certificate has no token, but its request can also race with a change of roles.
    const bool raced = token.empty() && Says(answer.status(), "revision of auth store is old");
    if (!sign_in_.Renew(token) && !raced) break;
    answer = AsTemporary(answer.status());
  }
  abandoned.Dismiss();
  if (observer_) {
    observer_({.method = spec.method,
               .endpoint = progress.endpoint,
               .attempts = progress.attempts,
               .duration = lane().Now() - begun,
               .status = answer.status()});
  }
  if (!answer.ok()) co_return answer.status();
  co_return Reply{.message = *std::move(answer),
                  .sent = *progress.sent,
                  .endpoint = std::move(progress.endpoint)};
}

Co<absl::StatusOr<std::string>> Calls::Token(Instant deadline) {
  absl::StatusOr<std::optional<std::string>> token = co_await sign_in_.Token(deadline);
  if (!token.ok()) co_return token.status();
  if (token->has_value()) co_return **std::move(token);
  if (endpoints_.current() == nullptr) co_return NotSentError();
  if (!sign_in_failure_.ok()) co_return sign_in_failure_;
  co_return absl::DeadlineExceededError("no answer in time to the authentication of " + user_);
}

Co<absl::StatusOr<std::string>> Calls::Authenticate() {
  wire::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(password_);
  CallSpec spec{.method = "/etcdserverpb.Auth/Authenticate",
                .message = request.SerializeAsString(),
                // A member without a leader can still check the password, for calls that need none.
                // That is the last resort, because only that member knows the token.
                .needs_leader = endpoints_.count() > 1,
                .anonymous = true};
  Co<absl::StatusOr<Reply>> call = Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  sign_in_failure_ = IsPassing(reply.status()) ? reply.status() : absl::OkStatus();
  // A store without authentication asks for no token.
  if (Says(reply.status(), "authentication is not enabled")) {
    co_return std::string();
  }
  if (!reply.ok()) co_return reply.status();
  wire::AuthenticateResponse response;
  if (!response.ParseFromString(reply->message)) {
    co_return absl::InternalError("cannot parse the response to Authenticate");
  }
  co_return response.token();
}

absl::Status Calls::NotSentError() const {
  if (endpoints_.current() != nullptr) {
    return absl::DeadlineExceededError("the timeout expired before the request was sent");
  }
  const absl::Status& last = endpoints_.last_failure();
  return last.ok() ? absl::DeadlineExceededError("no member could be reached in time") : last;
}

absl::Status Calls::TimeoutError(const std::string& message) const {
  if (endpoints_.current() != nullptr) return absl::DeadlineExceededError(message);
  return absl::DeadlineExceededError(fmt::format("{}: {}", message, MessageOf(NotSentError())));
}

Co<absl::StatusOr<std::string>> Calls::Connect(Duration longest) {
  if (closed_) co_return ClosedError();
  const Instant begun = lane().Now();
  const Instant until = After(begun, longest);
  absl::StatusOr<std::string> token = co_await Token(until);
  if (!token.ok()) co_return token;
  Signal changed(&lane());
  const Endpoints::Waiter waiter(&endpoints_, [&changed] { changed.Set(); });
  while (endpoints_.current() == nullptr) {
    if (absl::Status setup = endpoints_.SetupError(begun); !setup.ok()) co_return setup;
    if (lane().Now() >= until) co_return NotSentError();
    co_await changed.WaitUntil(until);
  }
  co_return token;
}

std::unique_ptr<Stream> Calls::Begin(StreamSpec spec, std::string token) {
  CallStart start{.method = std::move(spec.method),
                  .metadata = Metadata(spec.needs_leader, token, {}),
                  .message = std::move(spec.message),
                  .more = spec.more};
  return std::make_unique<Stream>(&lane(), endpoints_.current(), std::move(start), std::move(token),
                                  spec.grace, spec.shows_progress);
}

Co<absl::StatusOr<std::unique_ptr<Stream>>> Calls::Open(StreamSpec spec, Duration longest) {
  absl::StatusOr<std::string> token = co_await Connect(longest);
  if (!token.ok()) co_return token.status();
  co_return Begin(std::move(spec), *std::move(token));
}

absl::Status Calls::Discard(std::unique_ptr<Stream> stream, const absl::Status& failure) {
  if (IsTokenEnded(failure) && sign_in_.Renew(stream->token())) {
    return absl::UnavailableError(failure.message());
  }
  if (IsMembersOwn(failure)) endpoints_.PreferAnother(stream->link());
  return failure;
}

void Calls::Close() {
  closed_ = true;
  sign_in_.Stop();
  question_ = nullptr;
  if (endpoints_.current() != nullptr) endpoints_.Leave(endpoints_.current());
}

}  // namespace conclave::core
