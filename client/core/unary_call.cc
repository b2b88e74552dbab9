#include "client/core/unary_call.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"

namespace conclave::core {
namespace {

// Large messages get more time, because a second copy would only slow the first on a slow link.
constexpr int64_t kSlowLinkBytesPerMillisecond = 32;

// A load balancer may send another attempt to another member, so even one endpoint gets this many
// of a small call. They come late in the time limit, because they only add load if the endpoint is
// a slow member.
constexpr size_t kConcurrentAttemptsMin = 3;

Duration TransferTime(const CallSpec& spec) {
  const auto bytes = static_cast<int64_t>(spec.message.size() + spec.expected_bytes);
  const Duration transfer = Milliseconds(bytes / kSlowLinkBytesPerMillisecond);
  return std::min(transfer, spec.timeout / 2);
}

}  // namespace

UnaryCall::UnaryCall(Calls* calls, const CallSpec* spec, std::string token, Instant deadline,
                     Progress* progress)
    : calls_(calls),
      spec_(*spec),
      token_(std::move(token)),
      begun_(calls->lane().Now()),
      deadline_(deadline),
      progress_(*progress),
      changed_(&calls->lane()),
      retry_at_(begun_) {}

UnaryCall::~UnaryCall() { calls_->endpoints().Forget(waiter_); }

Instant UnaryCall::SilentAt(const Attempt& attempt) const {
  const Duration limit = std::max(attempt.link->SilenceLimit(spec_.silence), TransferTime(spec_));
  return After(std::max(attempt.begun, attempt.link->heard()), limit);
}

Co<absl::StatusOr<std::string>> UnaryCall::Run() {
  while (true) {
    const Instant now = calls_->lane().Now();
    Look(now);
    if (result_.has_value()) break;
    co_await changed_.Wait(NextLook() - now);
  }
  co_return *std::move(result_);
}

void UnaryCall::Look(Instant now) {
  if (result_.has_value()) return;
  if (now >= deadline_) {
    if (attempts_.empty()) return Finish(failure_.ok() ? calls_->NotSentError() : failure_);
    return Finish(absl::DeadlineExceededError("no answer in time from " + progress_.endpoint));
  }
  LeaveSilentMembers(now);
  if (attempts_.empty()) JudgeRest();
  if (!result_.has_value() && WantsAttempt(now)) Begin();
}

Instant UnaryCall::NextLook() const {
  Instant next = deadline_;
  if (attempts_.empty() && retry_at_ > calls_->lane().Now()) next = std::min(next, retry_at_);
  for (const Attempt& attempt : attempts_) {
    const Instant silent = SilentAt(attempt);
    // The limit shrinks when a new connection turns out to be fast.
    const Instant now = calls_->lane().Now();
    if (silent > now) next = std::min({next, silent, After(now, kSilence)});
  }
  // Not before a member has been silent, which spares most calls the work.
  if (!attempts_.empty() && SilentAt(attempts_.back()) <= calls_->lane().Now()) {
    const Instant hedge = NextHedge();
    if (hedge > calls_->lane().Now()) next = std::min(next, hedge);
  }
  return next;
}

bool UnaryCall::MayRunTwice() const {
  return spec_.repeat == Repeat::kFreely ||
         (spec_.repeat == Repeat::kByIdentity && calls_->keeps_results().value_or(false));
}

bool UnaryCall::WantsAttempt(Instant now) const {
  if (attempts_.empty()) {
    // Not before it is known whether the cluster keeps results: JudgeRest.
    return now >= retry_at_ && (!progress_.open || MayRunTwice());
  }
  return NextHedge() <= now;
}

Instant UnaryCall::NextHedge() const {
  if (!MayRunTwice()) return kNever;
  Instant next = Instant::min();
  for (const Attempt& attempt : attempts_) next = std::max(next, SilentAt(attempt));
  if (attempts_.size() < calls_->endpoints().count()) return next;
  if (attempts_.size() >= kConcurrentAttemptsMin || TransferTime(spec_) > kSilence) {
    return kNever;
  }
  const Duration pause = attempts_.size() == 1 ? spec_.timeout / 2 : spec_.timeout / 4;
  return std::max(next, After(attempts_.back().begun, pause));
}

void UnaryCall::JudgeRest() {
  const absl::Status setup = calls_->endpoints().SetupError(begun_);
  if (!setup.ok()) return Finish(setup);
  if (!progress_.open || MayRunTwice()) return;
  // A connection tells whether the cluster keeps results.
  if (spec_.repeat == Repeat::kNever || calls_->keeps_results().has_value()) Finish(failure_);
  if (!result_.has_value() && waiter_ == 0) {
    waiter_ = calls_->endpoints().Wait([this] { changed_.Set(); });
  }
}

void UnaryCall::LeaveSilentMembers(Instant now) {
  // Leaving tells others, who may end calls, but never this one's.
  for (const Attempt& attempt : attempts_) {
    if (SilentAt(attempt) <= now) calls_->endpoints().Leave(attempt.link);
  }
}

void UnaryCall::Begin() {
  const std::shared_ptr<Link>& link = calls_->endpoints().current();
  if (link == nullptr) {
    if (waiter_ == 0) waiter_ = calls_->endpoints().Wait([this] { changed_.Set(); });
    return;
  }
  calls_->endpoints().Forget(std::exchange(waiter_, 0));
  if (!progress_.sent.has_value()) progress_.sent = calls_->clock().Now();
  ++progress_.attempts;
  progress_.endpoint = link->endpoint();
  Attempt& attempt = attempts_.emplace_back(Attempt{.link = link, .begun = calls_->lane().Now()});
  CallStart start{.method = spec_.method,
                  .metadata = calls_->Metadata(spec_.needs_leader, token_, progress_.request_id),
                  .message = spec_.message,
                  .unary = spec_.one_response};
  attempt.call = link->connection().Begin(
      std::move(start), {.message =
                             [this, &attempt](std::string message) {
                               attempt.link->Heard(calls_->lane().Now());
                               attempt.answer = std::move(message);
                               attempt.call->ReadNext();
                             },
                         .end = [this, &attempt](const CallEnd& end) { OnEnd(&attempt, end); }});
}

void UnaryCall::OnEnd(Attempt* attempt, const CallEnd& end) {
  const std::shared_ptr<Link> link = attempt->link;
  const Instant sent = attempt->begun;
  std::optional<std::string> answer = std::move(attempt->answer);
  attempts_.remove_if([attempt](const Attempt& candidate) { return &candidate == attempt; });
  if (end.status.ok()) {
    link->Heard(calls_->lane().Now());
    link->RecordRoundTrip(link->heard() - sent);
    if (!answer) {
      return Finish(absl::InternalError("the server closed the call without a response"));
    }
    result_ = *std::move(answer);
    return changed_.WakeNow();  // may destroy this object
  }
  const bool begun = !end.never_left && !WasNeverBegun(end.status);
  // Internal comes from a broken response or a proxy, so the request may have been applied.
  if (begun && (IsPassing(end.status) || absl::IsInternal(end.status))) progress_.open = true;
  if (!IsPassing(end.status)) return Finish(end.status);
  failure_ = end.status;
  if (IsMembersOwn(end.status)) calls_->endpoints().PreferAnother(link);
  retry_at_ = After(calls_->lane().Now(), pause_.Next());
  changed_.Set();
}

void UnaryCall::Finish(absl::StatusOr<std::string> result) {
  if (result_.has_value()) return;
  const bool open = progress_.open || !attempts_.empty();
  if (spec_.writes() && open && !IsResult(result.status())) result = AsOpen(result.status());
  result_ = std::move(result);
  attempts_.clear();
  changed_.Set();
}

}  // namespace conclave::core
