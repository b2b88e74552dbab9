// Clients that begin and end, with a store that lives, that is dead, and that is stalled: each end
// comes within a second, whatever is under way. CONCLAVE_TEST_SCALE makes more rounds.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <future>
#include <string>
#include <thread>

#include "base/random.h"
#include "base/test_scale.h"
#include "client/core/fake_store.h"
#include "client/transport/silent_port.h"
#include "conclave/election.h"
#include "conclave/locks.h"

namespace conclave {
namespace {

using core::FakeStore;
using core::SilentPort;
using std::chrono::steady_clock;

constexpr std::chrono::seconds kHangs{60};

// Returns a client whose calls time out only if they hang.
Client PatientClient(const FakeStore& store) {
  return Client(ClientOptions{.endpoints = {store.endpoint()}, .timeout = kHangs});
}

// A client with a watch, a session and an election, which ends in the middle of things.
class Service {
 public:
  Service(const std::string& endpoint, int round)
      : client_(endpoint),
        get_(client_.Get("key")),
        watcher_(client_.Watch(Keys::Prefix("keys/"))),
        session_(client_.OpenSession()),
        election_(client_, "leader"),
        campaign_(election_.Campaign()) {
    if (round % 2 == 0) watcher_.Each([this](const absl::StatusOr<Changes>&) { ++heard_; });
    client_.Put("key", "value").Then([this](const absl::StatusOr<Written>&) { ++heard_; });
    if (round % 3 == 0) campaign_.Cancel();
    if (round % 5 == 0) client_.Close();
  }

 private:
  std::atomic<int> heard_ = 0;  // first, because the callbacks outlive the rest
  const Client client_;
  Future<std::optional<KeyValue>> get_;
  Watcher watcher_;
  Future<Session> session_;
  const Election election_;
  Future<Hold> campaign_;
};

// A hundred at once. The one that ends is drawn, so some come far before it, and others do not.
// Returns how long the slowest end took. --gtest_random_seed chooses another order.
steady_clock::duration BeginAndEndClients() {
  constexpr size_t kAtOnce = 100;
  const FakeStore alive;
  const SilentPort dead(/*listens=*/false), stalled(/*listens=*/true);
  const std::string endpoints[] = {alive.endpoint(), dead.endpoint(), stalled.endpoint()};
  Random random(testing::FLAGS_gtest_random_seed);
  std::vector<std::unique_ptr<Service>> services;
  steady_clock::duration slowest{};
  const int rounds = Scaled(200);
  for (int round = 0; round < rounds || !services.empty(); ++round) {
    if (round < rounds) {
      services.push_back(std::make_unique<Service>(endpoints[round % 3], round));
      if (services.size() < kAtOnce) continue;
    }
    std::swap(services[random.Below(services.size())], services.back());
    const steady_clock::time_point begun = steady_clock::now();
    services.pop_back();
    slowest = std::max(slowest, steady_clock::now() - begun);
  }
  std::cout << rounds << " rounds, the slowest end took "
            << std::chrono::duration_cast<std::chrono::milliseconds>(slowest).count() << " ms\n";
  return slowest;
}

TEST(RoundsTest, ClientsBeginAndEnd) { EXPECT_LT(BeginAndEndClients(), kHangs); }

TEST(RoundsTiming, AClientEndsWithinASecond) {
  EXPECT_LT(BeginAndEndClients(), std::chrono::seconds(1));
}

TEST(RoundsTest, AHoldOutlivesItsClientAndLock) {
  const FakeStore store;
  // So long that no machine is too slow for it.
  const HoldOptions options{.ttl = std::chrono::minutes(10)};
  absl::StatusOr<Hold> hold = Mutex(PatientClient(store), "lock", options).Lock().Wait();
  ASSERT_TRUE(hold.ok()) << hold.status();
  EXPECT_TRUE(hold->Holds());
  EXPECT_GT(hold->TimeLeft(), std::chrono::seconds(5));
  const Hold moved = *std::move(hold);
  EXPECT_TRUE(moved.Holds());
}

// Its callbacks may refer to what ends next.
TEST(RoundsTest, TheEndWaitsForCallbacksThoughASessionHasJustCome) {
  const FakeStore store;
  std::promise<void> begun, go_on;
  std::atomic<bool> over = false;
  std::thread other;
  {
    const Client client = PatientClient(store);
    client.Get("key").Then([&](const absl::StatusOr<std::optional<KeyValue>>&) {
      begun.set_value();
      go_on.get_future().wait();
      over = true;
    });
    begun.get_future().wait();
    const Future<Session> nobody_takes_it = client.OpenSession();
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(client.Put("key", "value").Wait().ok());
    other = std::thread([&] {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
      go_on.set_value();
    });
  }
  EXPECT_TRUE(over);
  other.join();
}

// The last handle may go in a callback, on the thread that the client itself must end.
TEST(RoundsTest, TheLastHandleMayGoInACallback) {
  const FakeStore store;
  std::atomic<bool> gone = false;
  auto client = std::make_unique<Client>(PatientClient(store));
  Client& used = *client;
  used.Put("key", "value")
      .Then([client = std::move(client), &gone](const absl::StatusOr<Written>& put) mutable {
        EXPECT_TRUE(put.ok()) << put.status();
        client.reset();
        gone = true;
      });
  const steady_clock::time_point give_up = steady_clock::now() + kHangs;
  while (!gone && steady_clock::now() < give_up) std::this_thread::yield();
  EXPECT_TRUE(gone);
}

// A callback may wait for another call, which may itself need the user's code.
TEST(RoundsTest, ACallbackMayWait) {
  const FakeStore store;
  const Client client = PatientClient(store);
  std::atomic<bool> done = false;
  client.Get("key").Then([&](const absl::StatusOr<std::optional<KeyValue>>&) {
    const absl::StatusOr<Written> updated =
        client.Update("key", [](const std::optional<KeyValue>&) { return std::string("next"); })
            .Wait();
    EXPECT_TRUE(updated.ok()) << updated.status();
    done = true;
  });
  const steady_clock::time_point give_up = steady_clock::now() + kHangs;
  while (!done && steady_clock::now() < give_up) std::this_thread::yield();
  EXPECT_TRUE(done);
}

TEST(RoundsTest, EndpointsMayHaveBlanksAroundThem) {
  const FakeStore store;
  const Client client(" " + store.endpoint() + " ,\n");
  EXPECT_TRUE(client.WithTimeout(kHangs).Put("key", "value").Wait().ok());
}

TEST(RoundsTest, AReadAtLeastARevisionSucceedsUpToTheCurrentOne) {
  const FakeStore store;
  const Client client = PatientClient(store);
  const int64_t revision = FakeStore::kRevision;
  EXPECT_FALSE(client.GetAtLeast("absent", revision).Wait().value().has_value());
  EXPECT_EQ(client.ListAtLeast(Keys::Prefix("keys/"), revision).Wait().value().revision, revision);
  EXPECT_TRUE(absl::IsOutOfRange(client.GetAtLeast("keys/a", revision + 1).Wait().status()));
  EXPECT_TRUE(absl::IsInvalidArgument(client.GetAtLeast("keys/a", -1).Wait().status()));
}

TEST(RoundsTest, AForkedChildGetsErrorsAndLeavesItsParentAlone) {
  const FakeStore store;
  std::optional<Client> client = PatientClient(store);
  std::optional<Hold> hold = *Mutex(*client, "lock", {.ttl = std::chrono::hours(1)}).Lock().Wait();
  std::optional<Watcher> watcher = client->Watch("key", {.from = 1});
  std::optional<Future<Changes>> waiting = watcher->Next();
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    alarm(kHangs.count());
    const bool refused =
        absl::IsFailedPrecondition(client->Get("key").Wait().status()) &&
        absl::IsFailedPrecondition(waiting->Wait().status()) &&
        absl::IsFailedPrecondition(PatientClient(store).Get("key").Wait().status());
    waiting.reset();
    watcher.reset();
    hold.reset();
    client.reset();
    _exit(refused ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(client->Put("key", "value").Wait().ok());
  EXPECT_TRUE(hold->Holds());
}

TEST(RoundsTest, CallbacksRunOnTheUsersExecutor) {
  const FakeStore store;
  std::mutex mutex;
  std::vector<absl::AnyInvocable<void()>> posted;
  const Client client(ClientOptions{.endpoints = {store.endpoint()},
                                    .timeout = kHangs,
                                    .executor = [&](absl::AnyInvocable<void()> task) {
                                      const std::lock_guard lock(mutex);
                                      posted.push_back(std::move(task));
                                    }});
  int heard = 0;
  client.Put("a", "1").Then([&heard](const absl::StatusOr<Written>&) { ++heard; });
  const steady_clock::time_point give_up = steady_clock::now() + kHangs;
  while (heard == 0 && steady_clock::now() < give_up) {
    std::vector<absl::AnyInvocable<void()>> tasks;
    {
      const std::lock_guard lock(mutex);
      tasks.swap(posted);
    }
    for (absl::AnyInvocable<void()>& task : tasks) task();
  }
  EXPECT_EQ(heard, 1);
}

}  // namespace
}  // namespace conclave
