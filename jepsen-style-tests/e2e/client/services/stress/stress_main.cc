// The stress test of the client library (testing.md): 64 threads share one client and mix all
// of its operations, while the members of a production cluster are killed, restarted and paused.
//
//   CONCLAVE_CLUSTER_PROGRAM  conclave-cluster, which runs the server that is beside it
//   CONCLAVE_STRESS_SECONDS   how long faults are injected; default 4
//   CONCLAVE_STRESS_SEED      seeds all choices, but not the timing; default 1
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"
#include "jepsen-style-tests/tools/testkit/cluster_process.h"

namespace conclave::stress {
namespace {

using Clock = std::chrono::steady_clock;
using Actors = std::deque<Actor>;

constexpr int kThreads = 64;

uint64_t Setting(const char* name, uint64_t fallback) {
  const char* text = std::getenv(name);
  uint64_t value = fallback;
  if (text != nullptr && !absl::SimpleAtoi(text, &value)) {
    fmt::print(stderr, "cannot read {}: '{}' is not a whole number\n", name, text);
    std::exit(2);
  }
  return value;
}

std::vector<Scenario> AllScenarios() {
  std::vector<Scenario> all;
  for (const auto& kind : {KeyScenarios(), WatchScenarios(), LockScenarios(), SessionScenarios(),
                           ConfigScenarios(), ClientScenarios()}) {
    all.insert(all.end(), kind.begin(), kind.end());
  }
  return all;
}

// Kills and pauses members in turn, at least once each. The victim is the leader, the member that
// the shared client uses, or all members.
void InjectFaults(testing::ClusterProcess& cluster, const std::atomic<size_t>& member_in_use,
                  Random random, std::chrono::seconds duration) {
  const auto sleep = [&random](uint64_t least_ms, uint64_t most_ms) {
    std::this_thread::sleep_for(std::chrono::milliseconds(random.Between(least_ms, most_ms)));
  };
  const Clock::time_point end = Clock::now() + duration;
  int faults = 0;
  for (; faults < 2 || Clock::now() < end; ++faults) {
    sleep(500, faults < 2 ? 1000 : 3000);
    std::vector<std::string> victims = {cluster.members()[member_in_use]};
    if (random.OneIn(2)) victims = {"leader"};
    if (random.OneIn(6)) victims = cluster.members();
    const bool kills = faults % 2 == 0;
    for (const std::string& victim : victims) {
      cluster.Ask({{"do", kills ? "kill" : "pause"}, {"member", victim}});
    }
    // The longer pauses exceed the client's limit for a silent member, and the short TTL.
    kills ? sleep(0, 1000) : sleep(1000, 3000);
    cluster.Ask({{"do", "heal"}});
    cluster.Ask({{"do", "wait"}});
  }
  fmt::print("{} faults injected\n", faults);
}

// Returns a line for each key of a lock, session or group, oldest first.
std::string HeldKeys(const Client& client) {
  const auto held =
      client.List(Keys::All(), {.keys_only = true, .order = Order::kByCreation}).Wait();
  if (!held.ok()) return held.status().ToString();
  std::string lines;
  for (const KeyValue& pair : held->pairs) {
    if (!absl::StrContains(pair.key, "held/")) continue;
    lines += fmt::format("\n  {} since revision {} of {}", pair.key, pair.create_revision,
                         held->revision);
  }
  return lines;
}

// Runs `work` on one thread for each actor. Aborts if an actor stays in one step for the hang
// limit. The wait for a lock counts only from the end of the faults.
void RunActors(Actors& actors, const std::atomic<bool>& faulty,
               const std::function<void(Actor&, size_t)>& work) {
  struct Running {
    std::future<void> done;
    int64_t steps = -1;
    Clock::time_point since = {};
  };
  std::vector<Running> threads(actors.size());
  for (size_t i = 0; i < actors.size(); ++i) {
    threads[i].done = std::async(std::launch::async, work, std::ref(actors[i]), i);
  }
  for (bool running = true, hangs = false; running;) {
    running = false;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    for (size_t i = 0; i < actors.size(); ++i) {
      Running& thread = threads[i];
      if (thread.done.wait_for(Clock::duration(0)) == std::future_status::ready) continue;
      running = true;
      const Progress& progress = actors[i].progress();
      const int64_t steps = progress.steps;
      if (std::exchange(thread.steps, steps) != steps || (faulty && progress.may_outlast_faults)) {
        thread.since = Clock::now();
      }
      hangs = hangs || Clock::now() - thread.since > kHangLimit;
    }
    if (!hangs) continue;
    for (size_t i = 0; i < actors.size(); ++i) {
      if (threads[i].done.wait_for(Clock::duration(0)) == std::future_status::ready) continue;
      fmt::print(stderr, "FAILED: thread {} with session {:x} has been in {} ({}) for {} s\n", i,
                 actors[i].lasting_session->lease(), actors[i].progress().operation.load(),
                 actors[i].progress().style.load(),
                 (Clock::now() - threads[i].since) / std::chrono::seconds(1));
    }
    const Client fresh(actors[0].world().connection);
    fmt::print(stderr, "keys in the store:{}\n", HeldKeys(fresh));
    ReportFailures();
    std::abort();
  }
  for (Running& thread : threads) thread.done.get();
}

void CheckNothingIsHeld(const Client& client) {
  if (!Eventually([&] { return HeldKeys(client).empty(); })) {
    Fail("keys of locks, sessions or groups are left", HeldKeys(client));
  }
}

void CheckEachOperationSucceeded(const Actors& actors) {
  std::map<std::string, Tally> total;
  for (const Actor& actor : actors) {
    for (const auto& [name, tally] : actor.tallies()) {
      total[name].succeeded += tally.succeeded;
      total[name].failed += tally.failed;
      total[name].abandoned += tally.abandoned;
    }
  }
  fmt::print("{:28}{:>10}{:>10}{:>10}\n", "operation", "succeeded", "failed", "abandoned");
  for (const auto& [name, tally] : total) {
    fmt::print("{:28}{:10}{:10}{:10}\n", name, tally.succeeded, tally.failed, tally.abandoned);
    if (tally.succeeded == 0) Fail(name + " never succeeded");
  }
}

void Stress(uint64_t seed, std::chrono::seconds duration) {
  testing::ClusterProcess cluster({.members = 3}, /*production=*/true);
  std::atomic<size_t> member_in_use = 0;
  const ClientOptions connection{.endpoints = cluster.endpoints(), .tls = cluster.tls()};
  ClientOptions shared = connection;
  shared.timeout = kHangLimit;
  shared.observer = [&](const CallRecord& call) {
    for (size_t i = 0; i < cluster.endpoints().size(); ++i) {
      if (call.endpoint.ends_with(cluster.endpoints()[i])) member_in_use = i;
    }
  };
  World world{connection, Client(shared)};
  Actors actors;
  for (int i = 0; i < kThreads; ++i) {
    actors.emplace_back(&world, i, seed).lasting_session =
        world.client.OpenSession({.ttl = kLongTtl}).Wait().value();
  }

  const std::vector<Scenario> scenarios = AllScenarios();
  std::atomic<bool> faulty = true;
  std::thread faults([&] {
    InjectFaults(cluster, member_in_use, Random(seed), duration);
    faulty = false;
    world.canceller.Hurry();
  });
  RunActors(actors, faulty, [&](Actor& actor, size_t) {
    while (faulty) scenarios[actor.random().Below(scenarios.size())](actor);
  });
  faults.join();
  // The client must have recovered: each scenario now runs once, undisturbed.
  RunActors(actors, faulty, [&](Actor& actor, size_t index) {
    actor.Calm();
    for (size_t i = index; i < scenarios.size(); i += kThreads) scenarios[i](actor);
  });

  CheckNothingIsHeld(world.client);
  std::vector<Write> writes;
  for (const Actor& actor : actors) {
    writes.insert(writes.end(), actor.writes().begin(), actor.writes().end());
  }
  world.audit.Finish(writes);
  CheckEachOperationSucceeded(actors);
  world.client.Close();
}

}  // namespace
}  // namespace conclave::stress

int main() {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const uint64_t seed = conclave::stress::Setting("CONCLAVE_STRESS_SEED", 1);
  const uint64_t seconds = conclave::stress::Setting("CONCLAVE_STRESS_SECONDS", 4);
  fmt::print("seed {}, {} s\n", seed, seconds);
  conclave::stress::Stress(seed, std::chrono::seconds(seconds));
  return conclave::stress::ReportFailures() ? 0 : 1;
}
