// Locks, elections and barriers. All actors compete for a few names.
#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/election.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/holding.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

constexpr int kPlaces = 3;

// The keys of a closed client can stay until their TTL ends. Extra clients use only the first name
// of each kind, so that the other queues keep moving.
Exclusion SomeLock(Actor& actor, const char* kind) {
  uint64_t index = actor.has_extra_client() ? 0 : actor.random().Below(3);
  // CheckHold compares names across clients, and does not know their namespaces.
  if (actor.namespaced()) index = 3;
  const std::string name = fmt::format("held/{}{}", kind, index);
  return {.name = name, .rivals = name + "/", .token_key = fmt::format("tokens/{}{}", kind, index)};
}

HoldOptions SomeOptions(Actor& actor) {
  if (actor.has_extra_client() || actor.Disrupts(3)) return {.ttl = actor.ShortTtl()};
  if (actor.Disrupts(2)) return {.session = actor.lasting_session};
  return {.ttl = kLongTtl};
}

// A shared session can wait only once under each name, and may still do so for a detached call.
Operation Queued(const char* name, const HoldOptions& options, Ends ends = Ends::kEventually) {
  Operation operation{.name = name, .ends = ends, .queues = true};
  if (options.session) operation.errors.push_back(absl::StatusCode::kFailedPrecondition);
  return operation;
}

void Use(Actor& actor, const Exclusion& lock, absl::StatusOr<Hold> hold) {
  if (!hold.ok()) return;
  CheckHold(actor, lock, *hold);
  EndHold(actor, *std::move(hold));
}

void LockMutex(Actor& actor) {
  const Exclusion lock = SomeLock(actor, "mutex");
  const HoldOptions options = SomeOptions(actor);
  Future<Hold> future = Mutex(actor.client(), lock.name, options).Lock();
  Use(actor, lock, actor.Take(Queued("Mutex::Lock", options), std::move(future)));
}

void TryMutex(Actor& actor) {
  const Exclusion lock = SomeLock(actor, "mutex");
  const HoldOptions options = SomeOptions(actor);
  auto hold = actor.Take(Queued("Mutex::TryLock", options, Ends::kInTime),
                         Mutex(actor.client(), lock.name, options).TryLock());
  if (hold.ok() && hold->has_value()) Use(actor, lock, **std::move(hold));
}

void LockForWriting(Actor& actor) {
  const Exclusion lock = SomeLock(actor, "rw");
  const HoldOptions options = SomeOptions(actor);
  Future<Hold> future = RwMutex(actor.client(), lock.name, options).Lock();
  Use(actor, lock, actor.Take(Queued("RwMutex::Lock", options), std::move(future)));
}

void LockForReading(Actor& actor) {
  Exclusion lock = SomeLock(actor, "rw");
  lock.rivals += "write/";
  lock.exclusive = false;
  const HoldOptions options = SomeOptions(actor);
  Future<Hold> future = RwMutex(actor.client(), lock.name, options).LockShared();
  Use(actor, lock, actor.Take(Queued("RwMutex::LockShared", options), std::move(future)));
}

void AcquireSemaphore(Actor& actor) {
  Exclusion lock = SomeLock(actor, "semaphore");
  lock.places = kPlaces;
  lock.exclusive = false;
  const HoldOptions options = SomeOptions(actor);
  Future<Hold> future = Semaphore(actor.client(), lock.name, kPlaces, options).Acquire();
  Use(actor, lock, actor.Take(Queued("Semaphore::Acquire", options), std::move(future)));
}

void Campaign(Actor& actor) {
  const Exclusion lock = SomeLock(actor, "election");
  const HoldOptions options = SomeOptions(actor);
  const Election election(actor.client(), lock.name, options);
  auto lead = actor.Take(Queued("Election::Campaign", options), election.Campaign());
  if (lead.ok() && actor.Sometimes(2)) {
    (void)actor.Take({"Hold::SetValue", Ends::kInTime, {absl::StatusCode::kFailedPrecondition}},
                     lead->SetValue(std::to_string(actor.NextNumber())));
    const auto leader = actor.Take({"Election::Leader"}, election.Leader());
    if (leader.ok() && (!*leader || (*leader)->fence != lead->fence()) && lead->Holds()) {
      Fail("Holds is true while another candidate leads", lead->fence().ToString());
    }
  }
  Use(actor, lock, std::move(lead));
}

void RunElection(Actor& actor) {
  const Exclusion lock = SomeLock(actor, "election");
  std::stop_source stop;
  if (!actor.calm()) {
    const auto delay = actor.Delay() + std::chrono::seconds(actor.random().Below(3));
    actor.world().canceller.After(delay, [stop]() mutable { stop.request_stop(); });
  }
  const auto lead = [&](Hold& hold, const std::stop_token& asked) {
    actor.End({"Election::Run, leading"}, absl::OkStatus());
    CheckHold(actor, lock, hold);
    if (!actor.Sometimes(2)) return;
    stop.request_stop();
    if (!asked.stop_requested()) Fail("Run did not forward the stop request");
  };
  actor.Begin("Election::Run");
  const Election election(actor.client(), lock.name, {.ttl = actor.ShortTtl()});
  actor.End({"Election::Run", Ends::kEventually}, election.Run(lead, stop.get_token()));
}

void Observe(Actor& actor) {
  std::optional<Observer> observer =
      Election(actor.client(), SomeLock(actor, "election").name).Observe();
  auto last = actor.Take({"Observer::Next", Ends::kEventually}, observer->Next());
  int64_t token = 0;
  while (last.ok() && observer && !actor.calm() && !actor.random().OneIn(4)) {
    if (last->leader) token = last->leader->fence.token;
    Future<Leadership> future = observer->Next();
    if (actor.Disrupts(4)) observer.reset();
    auto next = actor.Take({"Observer::Next", Ends::kPerhaps}, std::move(future));
    if (next.ok() &&
        (next->revision < last->revision || (next->leader && next->leader->fence.token < token))) {
      Fail("an observer went back in time",
           fmt::format("{} after {}", next->revision, last->revision));
    }
    last = std::move(next);
  }
}

void ObserveWithEach(Actor& actor) {
  int64_t token = 0;
  Observer observer = Election(actor.client(), SomeLock(actor, "election").name).Observe();
  observer.Each([&token](const absl::StatusOr<Leadership>& now) {
    if (!now.ok() || !now->leader) return;
    if (std::exchange(token, now->leader->fence.token) > now->leader->fence.token) {
      Fail("an observer went back in time", now->leader->fence.ToString());
    }
  });
  Campaign(actor);
  actor.Begin("Observer::Cancel");
  if (actor.Sometimes(2)) observer.Cancel();
}

void UseBarrier(Actor& actor) {
  // A detached Raise of another actor must not close the barrier of the calm phase.
  const Barrier barrier(actor.client(), actor.calm() ? "calm barrier" : "barrier");
  (void)actor.Take({"Barrier::Raise", Ends::kInTime, {absl::StatusCode::kAlreadyExists}},
                   barrier.Raise());
  Future<void> pass = barrier.Pass();
  (void)actor.Take({"Barrier::Lower"}, barrier.Lower());
  (void)actor.Take({"Barrier::Pass", Ends::kPerhaps}, std::move(pass));
}

}  // namespace

std::vector<Scenario> LockScenarios() {
  return {LockMutex, TryMutex,    LockForWriting, LockForReading,  AcquireSemaphore,
          Campaign,  RunElection, Observe,        ObserveWithEach, UseBarrier};
}

}  // namespace conclave::stress
