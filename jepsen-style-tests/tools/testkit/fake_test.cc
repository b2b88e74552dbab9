// The fake as a service's test uses it: through the public headers alone.
#include "conclave/testing/fake.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/config.h"
#include "conclave/election.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/tools/testkit/stopwatch_for_test.h"
#include "nlohmann/json.hpp"

namespace conclave::testing {
namespace {

using namespace std::chrono_literals;

std::string ValueOf(const Client& client, std::string_view key) {
  const absl::StatusOr<std::optional<KeyValue>> found = client.Get(key).Wait();
  if (!found.ok()) return found.status().ToString();
  return found->has_value() ? (*found)->value : "(none)";
}

TEST(FakeTest, KeepsWhatIsPut) {
  const Fake fake;
  const Client client = fake.Connect();
  const absl::StatusOr<Written> put = client.Put("greeting", "hello").Wait();
  ASSERT_TRUE(put.ok()) << put.status();
  EXPECT_EQ(ValueOf(fake.Connect(), "greeting"), "hello");
  EXPECT_EQ(fake.Elapsed(), 0s);
}

void HandOverFromADeadLeader() {
  const Fake fake;
  const Client first = fake.Connect();
  const Client second = fake.Connect();
  const absl::StatusOr<Hold> leads = Election(first, "jobs", {.ttl = 10s}).Campaign().Wait();
  ASSERT_TRUE(leads.ok()) << leads.status();
  Future<Hold> next = Election(second, "jobs", {.ttl = 10s}).Campaign();

  fake.Cut(first);
  const absl::StatusOr<Hold> leads_now = next.Wait();
  ASSERT_TRUE(leads_now.ok()) << leads_now.status();
  EXPECT_FALSE(leads->Holds());
  EXPECT_GT(leads_now->fence().token, leads->fence().token);
  EXPECT_GT(fake.Elapsed(), 9s);
  EXPECT_LT(fake.Elapsed(), 15s);
}

TEST(FakeTest, ADeadLeadersSessionEnds) { HandOverFromADeadLeader(); }

TEST(FakeTiming, ADeadLeadersSessionEndsInNoTime) {
  const Stopwatch real;
  HandOverFromADeadLeader();
  EXPECT_LT(real.passed(), 1s);
}

TEST(FakeTest, TimeStandsUntilItIsMoved) {
  const Fake fake;
  const Client client = fake.Connect();
  const absl::StatusOr<Session> session = client.OpenSession({.ttl = 10s}).Wait();
  ASSERT_TRUE(session.ok()) << session.status();
  ASSERT_TRUE(client.Put("alive", "yes", {.lease = session->lease()}).Wait().ok());
  fake.Cut(client);
  const std::chrono::nanoseconds before = fake.Elapsed();
  fake.Advance(9s);
  EXPECT_EQ(fake.Elapsed() - before, 9s);
  EXPECT_EQ(session->state(), SessionState::kLive);
  fake.Advance(3s);
  EXPECT_EQ(session->state(), SessionState::kInDoubt);
  EXPECT_EQ(ValueOf(fake.Connect(), "alive"), "(none)");
}

TEST(FakeTest, AWatcherSeesEachChange) {
  const Fake fake;
  const Client client = fake.Connect();
  Watcher watcher = fake.Connect().Watch(Keys::Prefix("config/"));
  absl::StatusOr<Changes> changes = watcher.Next().Wait();
  ASSERT_TRUE(changes.ok()) << changes.status();
  EXPECT_TRUE(changes->reset);
  ASSERT_TRUE(client.Put("config/port", "8080").Wait().ok());
  changes = watcher.Next().Wait();
  ASSERT_TRUE(changes.ok()) << changes.status();
  ASSERT_EQ(changes->events.size(), 1u);
  EXPECT_EQ(changes->events[0].pair.value, "8080");
}

TEST(FakeTest, ManyAndLargeValuesPass) {
  const Fake fake;
  const Client client = fake.Connect();
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(client.Put("large/" + std::to_string(i), std::string(100'000, 'x')).Wait().ok());
  }
  const absl::StatusOr<Listing> listing = client.List(Keys::Prefix("large/")).Wait();
  ASSERT_TRUE(listing.ok()) << listing.status();
  EXPECT_EQ(listing->pairs.size(), 40u);
  Watcher watcher = client.Watch(Keys::Prefix("large/"), {.from = 1});
  size_t seen = 0;
  while (seen < 40) {
    const absl::StatusOr<Changes> changes = watcher.Next().Wait();
    ASSERT_TRUE(changes.ok()) << changes.status();
    seen += changes->events.size();
  }
  EXPECT_EQ(seen, 40u);
}

TEST(FakeTest, AWriteWhoseAnswerIsLostIsDoneOnce) {
  const Fake fake;
  int attempts = 0;
  const Client client =
      fake.Connect({.observer = [&attempts](const CallRecord& call) { attempts = call.attempts; }});
  ASSERT_TRUE(client.Put("count", "1").Wait().ok());
  fake.LoseNextAnswer();
  const absl::StatusOr<Written> put = client.Put("count", "2").Wait();
  ASSERT_TRUE(put.ok()) << put.status();
  const absl::StatusOr<std::optional<KeyValue>> count = client.Get("count").Wait();
  ASSERT_TRUE(count.ok() && count->has_value());
  EXPECT_EQ((*count)->version, 2);
  EXPECT_EQ((*count)->mod_revision, put->revision);
  client.Close();
  EXPECT_EQ(attempts, 1);  // of the Get
}

TEST(FakeTest, ACallFailsAsItIsTold) {
  const Fake fake;
  const Client client = fake.Connect();
  fake.FailNext("KV/Put", absl::PermissionDeniedError("not you"));
  EXPECT_TRUE(client.Get("a").Wait().ok());
  EXPECT_EQ(client.Put("a", "1").Wait().status(), absl::PermissionDeniedError("not you"));
  EXPECT_EQ(ValueOf(client, "a"), "(none)");
  EXPECT_TRUE(client.Put("a", "1").Wait().ok());
  // What passes is tried again.
  fake.FailNext("Put", absl::UnavailableError("for a while"));
  EXPECT_TRUE(client.Put("a", "2").Wait().ok());
}

TEST(FakeTest, SaysWhatIsWrongWithTheTest) {
  const Fake fake;
  EXPECT_THROW(fake.FailNext("Pot", absl::UnavailableError("")), std::invalid_argument);
  EXPECT_THROW(fake.LoseNextAnswer("V/Put"), std::invalid_argument);
  EXPECT_THROW(fake.EndSession(17), std::invalid_argument);
  EXPECT_THROW(fake.Cut(Fake().Connect()), std::invalid_argument);
}

TEST(FakeTest, AStoreThatIsPausedAnswersLater) {
  const Fake fake;
  const Client client = fake.Connect();
  const absl::StatusOr<Hold> lock = Mutex(client, "lock", {.ttl = 10s}).Lock().Wait();
  ASSERT_TRUE(lock.ok()) << lock.status();
  fake.Pause();
  const absl::Status late = client.Get("a").Wait().status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(late)) << late;
  EXPECT_TRUE(lock->Holds());
  fake.Advance(10s);
  EXPECT_FALSE(lock->Holds());
  Future<std::optional<KeyValue>> waiting = client.Get("a");
  fake.Heal();
  EXPECT_TRUE(waiting.Wait().ok());
}

TEST(FakeTest, AnEndedSessionIsLost) {
  const Fake fake;
  const Client client = fake.Connect();
  const absl::StatusOr<Session> session = client.OpenSession().Wait();
  ASSERT_TRUE(session.ok()) << session.status();
  fake.EndSession(session->lease());
  EXPECT_TRUE(session->Lost().Wait().ok());
  EXPECT_EQ(session->state(), SessionState::kLost);
}

TEST(FakeTest, TwoThreadsWaitAtOnce) {
  const Fake fake;
  std::vector<std::thread> threads;
  for (int i = 0; i < 2; ++i) {
    threads.emplace_back([&fake] {
      const Client client = fake.Connect();
      const Mutex mutex(client, "lock");
      for (int round = 0; round < 10; ++round) {
        const absl::StatusOr<Hold> lock = mutex.Lock().Wait();
        ASSERT_TRUE(lock.ok()) << lock.status();
        const std::string count = ValueOf(client, "count");
        const int next = count == "(none)" ? 1 : std::stoi(count) + 1;
        ASSERT_TRUE(lock->Put("count", std::to_string(next)).Wait().ok());
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(ValueOf(fake.Connect(), "count"), "20");
}

TEST(FakeTest, CallbacksNeedNobodyWhoWaits) {
  const Fake fake;
  const Client client = fake.Connect();
  std::promise<absl::Status> told;
  client.Put("a", "1").Then([&](absl::StatusOr<Written> put) {
    // They may wait themselves, even for time to pass.
    fake.LoseNextAnswer();
    told.set_value(put.ok() ? client.Put("a", "2").Wait().status() : put.status());
  });
  EXPECT_TRUE(told.get_future().get().ok());
  EXPECT_EQ(ValueOf(client, "a"), "2");
}

// Its time limit is of the fake's time, which others let pass meanwhile.
TEST(FakeTest, TimeStandsWhileTheUsersCodeRuns) {
  const Fake fake;
  const Client client = fake.Connect();
  Future<Changes> never = client.Watch(Keys::All(), {.from = 1'000}).Next();
  std::thread waits([&never] { EXPECT_TRUE(absl::IsCancelled(never.Wait().status())); });
  std::chrono::nanoseconds begun{};
  std::chrono::nanoseconds ended{};
  const Stopwatch real;
  const absl::Status updated = client
                                   .Update("a",
                                           [&](const std::optional<KeyValue>&) {
                                             begun = fake.Elapsed();
                                             std::this_thread::sleep_for(20ms);
                                             ended = fake.Elapsed();
                                             return "1";
                                           })
                                   .Wait()
                                   .status();
  EXPECT_TRUE(updated.ok() || real.CodeMayCountAsStuck()) << updated;
  EXPECT_TRUE(begun == ended || real.CodeMayCountAsStuck());
  never.Cancel();
  waits.join();
}

struct Limits {
  int workers = 4;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Limits, workers)

TEST(FakeTest, ServesConfigurations) {
  const Fake fake;
  const Client client = fake.Connect();
  ASSERT_TRUE(client.Put("config/checkout", R"({"workers": 7})").Wait().ok());
  auto limits = Config<Limits>::Open(client, "checkout");
  ASSERT_TRUE(limits.ok()) << limits.status();
  EXPECT_EQ(limits->Get()->workers, 7);
  std::atomic<int> told = 0;
  const Stopwatch real;
  limits->OnChange([&told](const Limits&, const Limits& now) { told = now.workers; });
  ASSERT_TRUE(client.Put("config/checkout", R"({"workers": 8})").Wait().ok());
  fake.Advance(1s);
  EXPECT_TRUE(real.CodeHasRun([&] { return told == 8; }));
  EXPECT_EQ(limits->Get()->workers, 8);
}

TEST(FakeTest, AServiceRunsAsItIs) {
  const Fake fake;
  std::stop_source stop;
  int led = 0;
  std::thread service([&] {
    const absl::Status ended =
        Election(fake.Connect(), "jobs/leader", {.value = "a"})
            .Run(
                [&](Hold& lead, std::stop_token) {
                  EXPECT_TRUE(lead.Put("jobs/cursor", std::to_string(++led)).Wait().ok());
                  if (led == 3) stop.request_stop();
                },
                stop.get_token());
    EXPECT_TRUE(ended.ok()) << ended;
  });
  service.join();
  EXPECT_EQ(ValueOf(fake.Connect(), "jobs/cursor"), "3");
  EXPECT_GE(fake.Elapsed(), 2s);  // the pauses between
}

TEST(FakeTest, EndsWhileCallsAreOpen) {
  for (int round = 0; round < 20; ++round) {
    auto fake = std::make_unique<Fake>();
    const Client client = fake->Connect();
    Watcher watcher = client.Watch(Keys::Prefix("a"));
    watcher.Each([](const absl::StatusOr<Changes>&) {});
    const absl::StatusOr<Hold> lock = Mutex(client, "lock").Lock().Wait();
    ASSERT_TRUE(lock.ok()) << lock.status();
    Future<Hold> waiting = Mutex(fake->Connect(), "lock").Lock();
    client.Put("a", "1").Detach();
    if (round % 2 == 0) fake->Pause();
    if (round % 3 == 0) fake.reset();
  }
}

// The callback has the last handle of all, which goes with it.
TEST(FakeTest, EndsInACallback) {
  for (int round = 0; round < 20; ++round) {
    std::promise<void> gone;
    {
      const Client client = Fake().Connect();
      // Its end comes after that of the client, which is captured later.
      const std::shared_ptr<void> last(nullptr, [&gone](void*) { gone.set_value(); });
      client.Put("a", "1").Then([last, client](const absl::StatusOr<Written>& put) {
        EXPECT_TRUE(put.ok()) << put.status();
      });
    }
    gone.get_future().wait();
  }
}

}  // namespace
}  // namespace conclave::testing
