// Watchers and caches that follow some writes, are compared with the store, and end abruptly.
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/cache.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/replica.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

Keys WatchedKeys() { return Keys::Prefix("data/keys/"); }

void CompareWithStore(Actor& actor, const Replica& replica) {
  if (replica.revision() == 0) return;
  const auto listing =
      actor.Take({"Client::List", Ends::kInTime, {absl::StatusCode::kOutOfRange}},
                 actor.client().List(WatchedKeys(), {.revision = replica.revision()}));
  if (listing.ok()) replica.Compare(*listing);
}

// Reads changes up to the revision. A Next that is dropped, cancelled or timed out must lose none.
// Returns false if one was abandoned in a way that may consume its changes, or was closed.
bool Follow(Actor& actor, Watcher& watcher, int64_t revision, Replica& replica) {
  while (replica.revision() < revision) {
    if (actor.Disrupts(4))
      (void)watcher.Next().WaitFor(std::chrono::milliseconds(actor.random().Below(5)));
    const auto changes = actor.Take({"Watcher::Next", Ends::kEventually}, watcher.Next());
    if (changes.ok()) {
      replica.Apply(*changes);
    } else if (IsAbandoned(changes.status()) || actor.has_extra_client()) {
      return false;
    }
  }
  return true;
}

void WatchWithNext(Actor& actor) {
  Watcher watcher = actor.client().Watch(WatchedKeys(), {.previous = true});
  Replica replica;
  bool following = Follow(actor, watcher, 1, replica);
  for (int i = 0; i < 3 && following; ++i) {
    following = Follow(actor, watcher, PutSomeKey(actor), replica);
  }
  CompareWithStore(actor, replica);
}

void WatchFromRevision(Actor& actor) {
  const int64_t written = PutSomeKey(actor);
  if (written == 0) return;
  Watcher watcher = actor.client().Watch(WatchedKeys(), {.from = written});
  const auto changes = actor.Take(
      {"Watcher::Next", Ends::kEventually, {absl::StatusCode::kOutOfRange}}, watcher.Next());
  if (changes.ok() &&
      (changes->events.empty() || changes->events[0].pair.mod_revision != written)) {
    Fail("a watcher did not start at its revision", std::to_string(written));
  }
}

// Nothing writes the key, so only the end of the watcher can end the second Next.
void EndWatcherDuringNext(Actor& actor) {
  auto watcher = std::make_shared<Watcher>(actor.client().Watch("silent"));
  if (!actor.Take({"Watcher::Next", Ends::kEventually}, watcher->Next()).ok()) return;
  Future<Changes> next = watcher->Next();
  if (actor.random().OneIn(2)) {
    actor.world().canceller.After(actor.Delay(), [watcher] { watcher->Cancel(); });
  } else {
    actor.Pause();
    watcher->Cancel();
    watcher.reset();
  }
  const auto changes = actor.Take(
      {"Watcher::Next", Ends::kEventually, {absl::StatusCode::kCancelled}}, std::move(next));
  if (changes.ok() && !changes->reset) Fail("a watcher reported changes of a key that has none");
}

void WatchWithEach(Actor& actor) {
  // The callback's state has no lock, so the sanitizers report a call after the watcher's end.
  const auto replica = std::make_unique<Replica>();
  std::atomic<int64_t> seen = 0;
  const auto ended = std::make_shared<std::atomic<bool>>(false);
  std::optional<Watcher> watcher = actor.client().Watch(WatchedKeys(), {.previous = true});
  watcher->Each([&replica, &seen, ended,
                 may_close = actor.has_extra_client()](const absl::StatusOr<Changes>& changes) {
    if (ended->load(std::memory_order_relaxed)) return Fail("Each was called after Cancel");
    if (changes.ok()) {
      replica->Apply(*changes);
      seen.store(changes->revision, std::memory_order_relaxed);
    } else if (!may_close || !absl::IsCancelled(changes.status())) {
      Fail("Each got an unexpected error", changes.status().ToString());
    }
  });
  PutSomeKey(actor);
  const int64_t written = PutSomeKey(actor);
  actor.Begin("Watcher::Each");
  if (actor.calm() && !Eventually([&] { return seen >= written; })) Fail("Each missed a write");
  actor.Pause();
  if (actor.random().OneIn(2)) {
    watcher->Cancel();
  } else {
    watcher.reset();
  }
  ended->store(true, std::memory_order_relaxed);
  if (seen > 0) actor.End({"Watcher::Each"}, absl::OkStatus());
  CompareWithStore(actor, *replica);
}

void UseCache(Actor& actor) {
  const auto cache =
      actor.Take({"Cache::Open", Ends::kEventually}, Cache::Open(actor.client(), WatchedKeys()));
  if (!cache.ok()) return;
  const int64_t written = PutSomeKey(actor);
  if (written == 0 ||
      !actor.Take({"Cache::WaitForRevision", Ends::kEventually}, cache->WaitForRevision(written))
           .ok()) {
    return;
  }
  const Listing cached = cache->List();
  if (cached.revision < written) Fail("a cache lacks the revision that it waited for");
  if (!cache->status().ok() && !actor.has_extra_client())
    Fail("a cache stopped", cache->status().ToString());
  for (const KeyValue& pair : cached.pairs) {
    const std::optional<KeyValue> now = cache->Get(pair.key);
    if (now && now->mod_revision < pair.mod_revision) Fail("a cache went back in time", pair.key);
  }
  const auto stored = actor.Take({"Client::List", Ends::kInTime, {absl::StatusCode::kOutOfRange}},
                                 actor.client().List(WatchedKeys(), {.revision = cached.revision}));
  if (stored.ok() && stored->pairs != cached.pairs) {
    Fail("a cache differs from the store", fmt::format("at revision {}", cached.revision));
  }
}

// Waits until the client is connected. Each status must differ from the one before.
void ObserveConnection(Actor& actor) {
  ConnectionObserver with_each = actor.client().ObserveConnection();
  with_each.Each([](const absl::StatusOr<ConnectionStatus>& now) {
    if (now.ok() && now->state == ConnectionState::kConnected && now->endpoint.empty()) {
      Fail("a connected client names no endpoint");
    }
  });
  ConnectionObserver observer = actor.client().ObserveConnection();
  for (std::optional<ConnectionState> last; last != ConnectionState::kConnected;) {
    const auto now = actor.Take({"ConnectionObserver::Next", Ends::kEventually}, observer.Next());
    if (!now.ok()) break;
    if (std::exchange(last, now->state) == now->state) Fail("a connection state was repeated");
  }
  if (actor.Sometimes(2)) with_each.Cancel();
}

}  // namespace

std::vector<Scenario> WatchScenarios() {
  return {WatchWithNext, WatchFromRevision, EndWatcherDuringNext,
          WatchWithEach, UseCache,          ObserveConnection};
}

}  // namespace conclave::stress
