#include "server/zookeeper/renewal.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server::zookeeper {
namespace {

constexpr Duration kRenewalInterval = Milliseconds(500);
constexpr int kAttempts = 4;  // within wait_max_
// A lease lasts this much longer than the timeout (kvstore/apply_tree.cc).
constexpr Duration kLeaseMargin = Seconds(1);
// For how long after the start of an extension the connection may send.
constexpr Duration kExtensionWindow = Seconds(1);

Duration WaitMaxOf(const Context& context, Duration timeout) {
  const Duration elections = 5 * context.node->options().core.election_timeout;
  return std::max(std::min(timeout / 3, elections), kRenewalInterval);
}

}  // namespace

Renewal::Renewal(const Context* context, int64_t session, Duration timeout, Instant renewed,
                 Events events)
    : context_(*context),
      session_(session),
      timeout_(timeout),
      wait_max_(WaitMaxOf(*context, timeout)),
      events_(std::move(events)),
      confirmed_(renewed),
      needed_(renewed),
      last_request_(renewed) {}

Renewal::~Renewal() {
  *alive_ = false;
  CancelTimer();
}

bool Renewal::MaySend() const {
  return context_.Now() - confirmed_ <= timeout_ / 3 + kRenewalInterval ||
         SEEDED_BUG(kReplyWithoutRenewal);
}

bool Renewal::IsClientActive() const {
  return context_.Now() - last_request_ <= timeout_ || SEEDED_BUG(kHungClientRenewed);
}

void Renewal::OnRequest() {
  last_request_ = context_.Now();
  needed_ = last_request_ - kRenewalInterval;
  if (confirmed_ >= needed_ || timer_ != 0) return;
  waiting_since_ = context_.Now();
  Begin();
}

void Renewal::OnFrameHeld() {
  if (timer_ != 0 || MaySend() || !IsClientActive()) return;
  SIM_REACHED("zookeeper.lease_extended");
  waiting_since_ = context_.Now();
  Begin();
}

void Renewal::Begin() {
  const Instant now = context_.Now();
  timer_ = context_.executor().RunAt(now + wait_max_ / kAttempts, [this] { OnTimer(); });
  if (!IsClientActive()) return;
  Instant begun = now;
  int64_t seconds = 0;  // the whole TTL
  if (confirmed_ >= needed_) {
    begun = std::min(now, now + kExtensionWindow - (timeout_ / 3 + kRenewalInterval));
    const Instant end = begun + timeout_ + kLeaseMargin;
    seconds = std::chrono::ceil<std::chrono::seconds>(end - now).count();
  }
  // The answer is posted, because it may come at once, and the events must not run in OnRequest.
  context_.extend(session_, seconds,
                  [this, alive = alive_, begun](const absl::StatusOr<bool>& answer) {
                    if (!*alive || !answer.ok()) return;
                    context_.executor().Post([this, alive, begun, exists = *answer] {
                      if (*alive) OnAnswer(begun, exists);
                    });
                  });
}

void Renewal::OnAnswer(Instant begun, bool alive) {
  if (!alive) return std::function(events_.failed)(CloseReason::kSessionEnded);
  if (begun <= confirmed_) return;
  confirmed_ = begun;
  waiting_since_ = context_.Now();
  CancelTimer();
  if (confirmed_ < needed_ && IsClientActive()) Begin();
  std::function(events_.confirmed)();
}

// An earlier attempt may be waiting for a leader that is gone, so another one is made beside it.
void Renewal::OnTimer() {
  timer_ = 0;
  if (context_.Now() - waiting_since_ < wait_max_ || SEEDED_BUG(kReplyWithoutRenewal)) {
    return Begin();
  }
  SIM_REACHED("zookeeper.renewal_timed_out");
  std::function(events_.failed)(CloseReason::kNoQuorum);
}

void Renewal::CancelTimer() {
  if (timer_ != 0) context_.executor().CancelTimer(std::exchange(timer_, 0));
}

}  // namespace conclave::server::zookeeper
