// Time limits, cancellation and the threads that user code runs on.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <coroutine>
#include <future>
#include <stdexcept>
#include <thread>
#include <vector>

#include "conclave/election.h"
#include "conclave/group.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/tools/testkit/client_on_fake.h"

namespace conclave::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class FuturesTest : public ClientOnFake {};

TEST_F(FuturesTest, WaitForLeavesTheOperationRunning) {
  const Mutex mutex(client_, "lock");
  absl::StatusOr<Hold> first = mutex.Lock().Wait();
  Future<Hold> second = mutex.Lock();
  const auto begun = fake_.Elapsed();
  EXPECT_FALSE(second.WaitFor(0s));
  EXPECT_FALSE(second.WaitFor(3s));
  EXPECT_EQ(fake_.Elapsed() - begun, 3s);
  ASSERT_TRUE(first->Release().Wait().ok());
  EXPECT_TRUE(second.WaitFor(std::chrono::milliseconds::max()));
  EXPECT_TRUE(second.Wait().ok());
}

TEST_F(FuturesTest, ALockThatTimesOutLeavesNoKey) {
  const Mutex mutex(client_, "lock");
  const absl::StatusOr<Hold> first = mutex.Lock().WithTimeout(1s).Wait();
  const auto begun = fake_.Elapsed();
  EXPECT_TRUE(absl::IsDeadlineExceeded(mutex.Lock().WithTimeout(30s).Wait().status()));
  EXPECT_EQ(fake_.Elapsed() - begun, 30s);
  fake_.Advance(1s);
  EXPECT_EQ(CountKeys("lock/"), 1);
  EXPECT_TRUE(first->Holds());
}

TEST_F(FuturesTest, EveryCallHonoursItsTimeLimit) {
  const Client user = fake_.Connect({.user = "app", .password = "secret", .timeout = 200ms});
  const absl::StatusOr<Session> session = client_.WithTimeout(200ms).OpenSession().Wait();
  fake_.Pause();
  const auto expect_timeout = [this](auto future) {
    const auto begun = fake_.Elapsed();
    EXPECT_FALSE(future.Wait().ok());
    EXPECT_LE(fake_.Elapsed() - begun, 200ms);
  };
  std::vector<Future<Listing>> others;
  others.reserve(4);
  for (int i = 0; i < 4; ++i) others.push_back(user.WithTimeout(1min).List("a"));
  for (const Client& client : {user, client_.WithTimeout(200ms)}) {
    expect_timeout(client.Get("a"));
    expect_timeout(client.PutWithTtl("a", "1", 10s));
    expect_timeout(client.Update("a", [](const auto&) { return std::string("1"); }));
    expect_timeout(client.ListPages("a").Next());
    expect_timeout(Mutex(client, "lock").TryLock());
    expect_timeout(Group(client, "group").Join("id", "value"));
  }
  expect_timeout(session->Close());
}

TEST_F(FuturesTest, TheLongestTimeLimitIsNoLimit) {
  constexpr auto kLongest = std::chrono::milliseconds::max();
  EXPECT_TRUE(client_.WithTimeout(kLongest).Put("a", "1").Wait().ok());
  EXPECT_TRUE(fake_.Connect({.timeout = kLongest}).Get("a").WithTimeout(kLongest).Wait().ok());
  EXPECT_TRUE(Mutex(client_, "lock", {.ttl = kLongest}).Lock().Wait()->Holds());
}

TEST_F(FuturesTest, ACancelledWriteMayBeApplied) {
  Put("a", "1");
  fake_.Pause();
  Future<Written> put = client_.Put("a", "2");
  EXPECT_FALSE(put.WaitFor(100ms));
  put.Cancel();
  EXPECT_TRUE(MayBeApplied(put.Wait().status()));
  EXPECT_TRUE(MayBeApplied(client_.Put("a", "3").WithTimeout(100ms).Wait().status()));
  EXPECT_FALSE(MayBeApplied(client_.Get("a").WithTimeout(100ms).Wait().status()));
}

TEST_F(FuturesTest, AssignmentReleasesWhatAHandleHad) {
  Hold hold = *Mutex(client_, "first").Lock().Wait();
  Hold other_hold = *Mutex(client_, "second").Lock().Wait();
  hold = std::move(other_hold);
  EXPECT_EQ(CountKeys("first/"), 0);

  Member member = *Group(client_, "group").Join("first", "").Wait();
  Member other_member = *Group(client_, "group").Join("second", "").Wait();
  member = std::move(other_member);
  EXPECT_EQ(CountKeys("group/"), 1);

  Future<Hold> waiting = Mutex(client_, "second").Lock();
  EXPECT_FALSE(waiting.WaitFor(1s));
  Future<Hold> other_waiting = Mutex(client_, "third").Lock();
  waiting = std::move(other_waiting);
  fake_.Advance(1s);
  EXPECT_EQ(CountKeys("second/"), 1);

  // The previous session is the last handle of its client.
  Session session = *fake_.Connect().OpenSession().Wait();
  ASSERT_TRUE(client_.Put("alive", "", {.lease = session.lease()}).Wait().ok());
  session = *client_.OpenSession().Wait();
  EXPECT_EQ(ValueOf("alive"), "(none)");
}

TEST_F(FuturesTest, ManyThreadsMayCloseAndNothingRunsAfterwards) {
  std::atomic<int> calls = 0;
  const Client client = fake_.Connect({.observer = [&calls](const CallRecord&) { ++calls; }});
  const absl::StatusOr<Member> member = Group(client, "group").Join("id", "").Wait();
  {
    std::vector<std::jthread> closers;
    closers.reserve(4);
    for (int i = 0; i < 4; ++i) closers.emplace_back([&client] { client.Close(); });
  }
  calls = 0;
  fake_.Advance(1min);
  EXPECT_EQ(calls, 0);
  EXPECT_EQ(CountKeys("group/"), 0);
  EXPECT_TRUE(absl::IsCancelled(client.Get("a").Wait().status()));
}

TEST_F(FuturesTest, RunRequestsItsStopWhileACallbackBlocks) {
  const Client leader = fake_.Connect();
  std::stop_source end;
  std::promise<void> callback_over;
  const absl::Status ran =
      Election(leader, "leader")
          .Run(
              [&](Hold& lead, const std::stop_token& stop) {
                std::promise<bool> held;
                const std::stop_callback stopped(stop, [&] { held.set_value(lead.Holds()); });
                leader.Get("a").Then([&](const auto&) {
                  fake_.Cut(leader);
                  EXPECT_FALSE(leader.WithTimeout(1min).Get("a").Wait().ok());
                  callback_over.set_value();
                });
                EXPECT_TRUE(held.get_future().get());
                callback_over.get_future().wait();
                end.request_stop();
              },
              end.get_token());
  EXPECT_TRUE(ran.ok()) << ran;
}

TEST_F(FuturesTest, CloseStopsALeader) {
  const absl::Status ran = Election(client_, "leader").Run([&](Hold&, const std::stop_token& stop) {
    std::promise<void> asked;
    const std::stop_callback stopped(stop, [&] { asked.set_value(); });
    client_.Close();
    asked.get_future().wait();
  });
  EXPECT_TRUE(absl::IsCancelled(ran)) << ran;
}

// ---- Coroutines. ----

struct Coroutine {
  struct promise_type {
    Coroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };
};

Coroutine AwaitTemporaries(Client client, std::promise<std::string>& result) {
  const auto hold = co_await Mutex(client, "lock").Lock();
  const auto lead = co_await Election(client, "leader", {.value = "host7"}).Campaign();
  const auto leader = co_await Election(client, "leader").Leader();
  const auto session = co_await client.OpenSession();
  const std::string name = "a name that is too long for the string itself";
  const auto place =
      co_await Semaphore(client, name, 2, {.value = name + "!", .session = *session}).Acquire();
  const auto shared = co_await RwMutex(client, "table", {.ttl = 5s}).LockShared();
  const bool all = hold.ok() && lead.ok() && leader.ok() && place.ok() && shared.ok();
  result.set_value(all ? (*leader)->value : "failed");
}

TEST_F(FuturesTest, OptionsMayBeTemporariesOfACoAwait) {
  std::promise<std::string> result;
  AwaitTemporaries(client_, result);
  fake_.Advance(1s);
  EXPECT_EQ(result.get_future().get(), "host7");
  client_.Close();
}

// ---- Update. ----

absl::StatusOr<std::string> Increment(const std::optional<KeyValue>& now) {
  return std::to_string(now ? std::stoi(now->value) + 1 : 1);
}

TEST_F(FuturesTest, UpdateKeepsTheLease) {
  const absl::StatusOr<Session> session = client_.OpenSession().Wait();
  ASSERT_TRUE(client_.Put("n", "1", {.lease = session->lease()}).Wait().ok());
  ASSERT_TRUE(client_.Update("n", Increment).Wait().ok());
  EXPECT_EQ(ValueOf("n"), "2");
  ASSERT_TRUE(session->Close().Wait().ok());
  EXPECT_EQ(ValueOf("n"), "(none)");
}

TEST_F(FuturesTest, UpdateRunsItsFunctionOnTheThreadThatWaits) {
  std::thread::id ran_on;
  Future<Written> update = client_.Update("n", [&ran_on](const auto& now) {
    ran_on = std::this_thread::get_id();
    return Increment(now);
  });
  fake_.Advance(500ms);
  ASSERT_TRUE(update.Wait().ok());
  EXPECT_EQ(ran_on, std::this_thread::get_id());

  const Future<Written> never_taken = client_.Update("n", Increment);
  fake_.Advance(2s);
  EXPECT_EQ(ValueOf("n"), "2");
}

TEST_F(FuturesTest, AnExceptionOfUpdateReachesTheCaller) {
  Put("n", "many");
  EXPECT_THROW((void)client_.Update("n", Increment).Wait(), std::invalid_argument);
  absl::Status status;
  client_.Update("n", Increment).Then([&status](const auto& done) { status = done.status(); });
  fake_.Advance(1s);
  EXPECT_TRUE(absl::IsUnknown(status)) << status;
  EXPECT_EQ(ValueOf("n"), "many");
}

TEST_F(FuturesTest, UpdatesOfOneClientDoNotConflict) {
  constexpr int kUpdates = 200;
  int runs = 0;
  for (int i = 0; i < kUpdates; ++i) {
    const auto count = [&runs](const std::optional<KeyValue>& now) {
      ++runs;
      return Increment(now);
    };
    client_.Update("n", count).Detach();
  }
  fake_.Advance(5s);
  EXPECT_EQ(ValueOf("n"), std::to_string(kUpdates));
  EXPECT_EQ(runs, kUpdates);
}

TEST_F(FuturesTest, UpdateNamesConflictsWhenItTimesOut) {
  const auto interfere = [this](const std::optional<KeyValue>&) {
    Put("n", "other");
    fake_.Advance(300ms);
    return std::string("mine");
  };
  const absl::Status status = client_.Update("n", interfere).Wait().status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("conflicts"));
  EXPECT_EQ(ValueOf("n"), "other");
}

}  // namespace
}  // namespace conclave::testing
