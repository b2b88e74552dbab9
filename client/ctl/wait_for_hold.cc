#include "client/ctl/wait_for_hold.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/ctl/go_text.h"
#include "client/ctl/reservation.h"
#include "client/ctl/wait.h"
#include "client/recipes/queue.h"

namespace conclave::ctl {
namespace {

// A short wait causes no additional request.
constexpr std::chrono::seconds kFirstLookAfter{1};
constexpr std::chrono::seconds kLookEvery{5};
constexpr std::chrono::milliseconds kLookEveryAfterLimit{20};
// Machines that have just tried in vain behind a reservation need this time to leave the queue.
constexpr std::chrono::seconds kWaitAfterReservation{1};
// Cron mails any output, so an ordinary wait for the holder is reported only on a terminal.
constexpr std::chrono::minutes kOrdinaryWait{1};
constexpr std::chrono::nanoseconds kLimitMax = std::chrono::years(100);  // avoids an overflow

}  // namespace

ConnectionObserver ReportOutages(const Client& client, const std::string& name) {
  client.SetLogger([](const LogMessage& message) {
    if (message.is_blocked) PrintNotice(message.text);
  });
  ConnectionObserver observer = client.ObserveConnection();
  observer.Each([name](const absl::StatusOr<ConnectionStatus>& now) {
    // A permanent error ends the command, which then prints it.
    if (now.ok() && now->state == ConnectionState::kUnreachable && core::IsTemporary(now->reason)) {
      PrintNotice(fmt::format("waiting for {}: {}", Quoted(name), Tool::TextOf(now->reason)));
    }
  });
  return observer;
}

HoldWaiter::HoldWaiter(Tool& tool, const Signals& signals, std::string name,
                       std::optional<std::chrono::nanoseconds> limit)
    : tool_(tool),
      signals_(signals),
      name_(std::move(name)),
      on_terminal_(isatty(STDERR_FILENO) == 1) {
  if (limit) deadline_ = begun_ + std::min(*limit, kLimitMax);
}

std::optional<Hold> HoldWaiter::Wait(Future<Hold> attempt) {
  Pollable<Hold> pending(std::move(attempt));
  Clock::time_point deadline = deadline_.value_or(Clock::time_point::max());
  absl::StatusOr<Listing> queue = Listing();
  Clock::time_point next_look = std::min(Clock::now() + kFirstLookAfter, deadline);
  bool hopeless = false;
  while (!hopeless && Poll(pending.fd(), -1, next_look) == Event::kTime) {
    Pollable<Listing> look(Look());
    if (Poll(pending.fd(), look.fd(), Clock::time_point::max()) != Event::kLook) break;
    queue = look.Take();
    if (ClearReservation(queue)) {
      deadline = deadline_.value_or(deadline);
      next_look = Clock::now() + kWaitAfterReservation;
    } else if (Clock::now() < deadline) {
      Report(queue);
      next_look = std::min(Clock::now() + kLookEvery, deadline);
    } else {
      hopeless = IsHopeless(queue);
      next_look = Clock::now() + kLookEveryAfterLimit;
    }
  }
  if (hopeless || signal_) pending.Cancel();
  absl::StatusOr<Hold> hold = pending.Take();
  if (signal_) return std::nullopt;
  if (hold.ok()) return *std::move(hold);
  if (!hopeless) tool_.Fail(hold.status());
  GiveUp(queue);
  return std::nullopt;
}

std::optional<Hold> HoldWaiter::Try(Future<std::optional<Hold>> attempt) {
  Pollable<std::optional<Hold>> pending(std::move(attempt));
  const Event event = Poll(pending.fd(), -1, Clock::now() + tool_.options().command_timeout);
  if (event != Event::kAttempt) pending.Cancel();
  absl::StatusOr<std::optional<Hold>> hold = pending.Take();
  if (signal_) return std::nullopt;
  if (!hold.ok()) {
    GiveUp(event == Event::kTime ? absl::DeadlineExceededError("timed out") : hold.status());
  } else if (hold->has_value()) {
    return *std::move(hold);
  } else if (const auto queue = Look().Wait(); queue.ok() && !queue->pairs.empty()) {
    retry_ = ClearReservation(queue);
    if (!retry_) GiveUp(queue);
  }
  return std::nullopt;
}

bool HoldWaiter::WaitForTime(const Hold& hold, std::chrono::milliseconds needed) {
  Clock::time_point until = Clock::now();
  while (Poll(-1, -1, until) == Event::kTime && hold.Holds()) {
    if (hold.TimeLeft() > needed) return true;
    until = Clock::now() + kLookEveryAfterLimit;
  }
  return false;
}

HoldWaiter::Event HoldWaiter::Poll(int attempt, int look, Clock::time_point until) {
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::clamp<Clock::duration>(until - Clock::now(), {}, std::chrono::hours(1)));
    pollfd events[] = {{attempt, POLLIN, 0}, {look, POLLIN, 0}, {signals_.fd(), POLLIN, 0}};
    poll(events, std::size(events), static_cast<int>(left.count()));
    while (const std::optional<int> signal = signals_.Take()) {
      if (!signals_.IsFatal(*signal)) continue;
      signal_ = signal;
      return Event::kSignal;
    }
    if (events[0].revents != 0) return Event::kAttempt;
    if (events[1].revents != 0) return Event::kLook;
    if (Clock::now() >= until) return Event::kTime;
  }
}

Future<Listing> HoldWaiter::Look() const {
  return tool_.client().List(Keys::Prefix(name_ + "/"), {.limit = 1, .order = Order::kByCreation});
}

bool HoldWaiter::ClearReservation(const absl::StatusOr<Listing>& queue) {
  if (!queue.ok() || queue->pairs.empty()) return false;
  if (!DeleteEndedReservation(tool_, name_, queue->pairs[0])) return false;
  if (deadline_) deadline_ = std::max(*deadline_, Clock::now() + kWaitAfterReservation);
  return true;
}

HoldWaiter::Obstacle HoldWaiter::ObstacleOf(const absl::StatusOr<Listing>& queue) const {
  if (!queue.ok()) return Obstacle::kUnreachable;
  if (queue->pairs.empty()) return Obstacle::kNone;
  if (queue->pairs[0].lease == 0) return Obstacle::kStrayKey;
  const std::string_view rest = std::string_view(queue->pairs[0].key).substr(name_.size() + 1);
  const bool of_rw_mutex = rest.starts_with("read/") || rest.starts_with("write/");
  const bool nested = rest.find('/') != std::string_view::npos && !of_rw_mutex;
  return nested ? Obstacle::kNestedName : Obstacle::kHolder;
}

std::string HoldWaiter::Describe(const absl::StatusOr<Listing>& queue) const {
  constexpr std::size_t kValueShownMax = 80;
  switch (ObstacleOf(queue)) {
    case Obstacle::kUnreachable:
      if (!core::IsPassing(queue.status())) return Tool::TextOf(queue.status());
      return fmt::format("no answer from {} ({})", tool_.options().endpoints,
                         Tool::TextOf(queue.status()));
    case Obstacle::kStrayKey:
      return fmt::format("the key {} has no lease and never expires; delete it or use another name",
                         Quoted(queue->pairs[0].key));
    case Obstacle::kNestedName:
      return fmt::format("the key {} belongs to another name that begins with {}; rename one",
                         Quoted(queue->pairs[0].key), Quoted(name_ + "/"));
    case Obstacle::kHolder: {
      const KeyValue& holder = queue->pairs[0];
      if (const std::string blockage = core::BlockageOf(name_, holder.key, holder.lease);
          !blockage.empty()) {
        return blockage;
      }
      const std::string value = Quoted(holder.value.substr(0, kValueShownMax));
      return "held by " + Quoted(holder.key) + (holder.value.empty() ? "" : " (" + value + ")");
    }
    case Obstacle::kNone:
      break;
  }
  return "the cluster has not accepted the request; check `conclavectl alarm list`, the quotas "
         "in `conclavectl usage`, and the rate limits";
}

void HoldWaiter::Report(const absl::StatusOr<Listing>& queue) {
  Obstacle obstacle = ObstacleOf(queue);
  // After an outage the queue is empty until this process has entered it again.
  if (queue.ok() && !std::exchange(reported_errors_, {}).empty() && obstacle == Obstacle::kNone) {
    return;
  }
  const Clock::duration waited = Clock::now() - begun_;
  const std::string text = fmt::format("waiting for {}: {}", Quoted(name_), Describe(queue));
  const bool is_foreign =
      obstacle == Obstacle::kHolder &&
      !core::BlockageOf(name_, queue->pairs[0].key, queue->pairs[0].lease).empty();
  if (is_foreign) obstacle = Obstacle::kNestedName;  // reported in the same way
  if (obstacle == Obstacle::kHolder && !on_terminal_ && (deadline_ || waited < kOrdinaryWait)) {
    return;
  }
  if (obstacle == Obstacle::kNone && waited < tool_.options().command_timeout) return;
  // The cause can change during an outage. The text of a rate limit changes every time.
  const bool new_cause =
      !queue.ok() &&
      reported_errors_.insert(core::IsRateLimited(queue.status()) ? "" : text).second;
  if (std::exchange(reported_, obstacle) != obstacle || new_cause) PrintNotice(text);
}

bool HoldWaiter::IsHopeless(const absl::StatusOr<Listing>& queue) {
  const Obstacle obstacle = ObstacleOf(queue);
  if (obstacle != Obstacle::kHolder && obstacle != Obstacle::kNone) return true;
  // The oldest key may be this process's own, with the response still on its way. So another key
  // must exist, and a second read must confirm the first.
  if (queue->count > 1 && std::exchange(last_holder_, queue->pairs[0].key) == queue->pairs[0].key) {
    return true;
  }
  return Clock::now() - *deadline_ > tool_.options().command_timeout;
}

void HoldWaiter::GiveUp(const absl::StatusOr<Listing>& queue) const {
  const std::string text = fmt::format("cannot acquire {}: {}", Quoted(name_), Describe(queue));
  if (ObstacleOf(queue) != Obstacle::kHolder) {
    throw Failure(core::IsPassing(queue.status()) ? kBadConnection : kError, text);
  }
  if (on_terminal_) PrintNotice(text);
  WarnOfOverdueReservation(name_, queue->pairs[0]);
}

}  // namespace conclave::ctl
