// Short-lived extra clients that are closed or destroyed with calls in flight.
#include <fmt/format.h>

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "conclave/locks.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

Client OpenExtraClient(Actor& actor, bool namespaced = false) {
  ClientOptions options = actor.world().connection;
  if (actor.random().OneIn(3)) {
    options.executor = [executor = &actor.world().executor](absl::AnyInvocable<void()> task) {
      executor->After({}, std::move(task));
    };
  }
  Client client(options, Namespace(namespaced ? "team/" : ""));
  if (actor.random().OneIn(3)) client.FollowMembers();
  return client;
}

// Runs another scenario on a client that a second thread closes meanwhile.
void CloseDuringScenario(Actor& actor) {
  if (actor.calm()) return;
  const std::vector<Scenario> kinds[] = {KeyScenarios(), WatchScenarios(), LockScenarios(),
                                         SessionScenarios(), ConfigScenarios()};
  const std::vector<Scenario>& kind = kinds[actor.random().Below(std::size(kinds))];
  const bool namespaced = actor.random().OneIn(2);
  const Client client = OpenExtraClient(actor, namespaced);
  std::promise<void> finished;
  std::thread closer([&client, delay = actor.Delay(), done = finished.get_future()] {
    done.wait_for(delay);
    client.Close();
  });
  actor.UseExtraClient(client, namespaced);
  kind[actor.random().Below(kind.size())](actor);
  actor.UseExtraClient(std::nullopt);
  actor.Begin("Client::Close");
  finished.set_value();
  closer.join();
}

// Checks that each callback has run once when Close, or the last destructor, returns.
void EndWithCallsInFlight(Actor& actor) {
  const auto called = std::make_shared<std::atomic<int>>(0);
  const int calls = static_cast<int>(actor.random().Between(1, 40));
  std::optional<Client> client = OpenExtraClient(actor);
  actor.Begin("Client::Close");
  for (int i = 0; i < calls; ++i) {
    client->Get("none").Then([called](const auto&) { ++*called; });
  }
  Mutex(*client, "held/abandoned", {.ttl = std::chrono::seconds(2)}).TryLock().Detach();
  std::this_thread::sleep_for(actor.Delay() / 16);
  const bool closes = actor.Sometimes(2);
  if (closes) {
    client->Close();
  } else {
    client.reset();
  }
  if (*called != calls) {
    Fail(fmt::format("{} returned before all callbacks had run", closes ? "Close" : "~Client"),
         fmt::format("{} of {}", called->load(), calls));
  }
  if (closes && !absl::IsCancelled(client->Get("none").Wait().status())) {
    Fail("a call on a closed client was not cancelled");
  }
  actor.End({closes ? "Client::Close" : "Client::~Client"}, absl::OkStatus());
}

// Lets a callback close the client, or destroy its last handle.
void EndInCallback(Actor& actor) {
  std::promise<void> promise;
  const std::future<void> ended = promise.get_future();
  auto client = std::make_unique<Client>(OpenExtraClient(actor));
  client->Get("none").Detach();
  actor.Begin("Client::Close", "a callback");
  {
    // The future is a handle too, so it must go before the wait.
    auto read = client->Get("none");
    read.Then([client = std::move(client), closes = actor.random().OneIn(2),
               promise = std::move(promise)](const auto&) mutable {
      if (closes) client->Close();
      client.reset();
      promise.set_value();
    });
  }
  ended.wait();
}

// A new connection costs much more than a call, so these share one scenario's turn.
void UseExtraClient(Actor& actor) {
  if (actor.Sometimes(2)) CloseDuringScenario(actor);
  if (actor.Sometimes(3)) EndWithCallsInFlight(actor);
  if (actor.Sometimes(6)) EndInCallback(actor);
}

}  // namespace

std::vector<Scenario> ClientScenarios() { return {UseExtraClient}; }

}  // namespace conclave::stress
