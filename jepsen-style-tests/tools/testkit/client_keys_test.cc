// Watchers on the shared stream, paged lists, caches, namespaces and keys with a TTL.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "conclave/cache.h"
#include "conclave/election.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/tools/testkit/client_on_fake.h"

namespace conclave::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

class KeysTest : public ClientOnFake {
 protected:
  // Returns the next changes as "key=value", with "reset" first if they are a reset.
  static std::vector<std::string> NextOf(Watcher& watcher) {
    const absl::StatusOr<Changes> changes = watcher.Next().WithTimeout(1min).Wait();
    if (!changes.ok()) return {changes.status().ToString()};
    std::vector<std::string> events;
    if (changes->reset) events.emplace_back("reset");
    for (const Event& event : changes->events) {
      events.push_back(event.pair.key + "=" + event.pair.value);
    }
    return events;
  }

  // Returns the keys of each page, joined.
  static std::vector<std::string> PagesOf(Pager& pager) {
    std::vector<std::string> pages;
    while (true) {
      const auto page = pager.Next().Wait();
      if (!page.ok()) pages.push_back(absl::StatusCodeToString(page.status().code()));
      if (!page.ok() || !page->has_value()) return pages;
      std::string& keys = pages.emplace_back();
      for (const KeyValue& pair : (*page)->pairs) keys += pair.key;
    }
  }
};

// ---- Watchers. ----

TEST_F(KeysTest, CancelEndsAWaitingNext) {
  Watcher watcher = client_.Watch("a");
  EXPECT_THAT(NextOf(watcher), ElementsAre("reset"));
  Future<Changes> waiting = watcher.Next();
  EXPECT_FALSE(waiting.WaitFor(1s));
  watcher.Cancel();
  ASSERT_TRUE(waiting.WaitFor(1s));
  EXPECT_TRUE(absl::IsCancelled(waiting.Wait().status()));
  Put("a", "1");
  EXPECT_TRUE(absl::IsCancelled(watcher.Next().Wait().status()));
}

TEST_F(KeysTest, ANextThatIsDroppedOrTimesOutLosesNothing) {
  Watcher watcher = client_.Watch("a");
  EXPECT_THAT(NextOf(watcher), ElementsAre("reset"));
  EXPECT_TRUE(absl::IsDeadlineExceeded(watcher.Next().WithTimeout(1s).Wait().status()));
  {
    Future<Changes> dropped = watcher.Next();
    Put("a", "1");
    EXPECT_TRUE(dropped.WaitFor(1s));
  }
  Put("a", "2");
  EXPECT_THAT(NextOf(watcher), ElementsAre("a=1"));
  EXPECT_THAT(NextOf(watcher), ElementsAre("a=2"));
}

TEST_F(KeysTest, ANextOutlivesItsObserver) {
  Future<Leadership> now = Election(client_, "leader").Observe().Next();
  EXPECT_TRUE(now.Wait().ok());
}

TEST_F(KeysTest, ASlowWatcherMissesNothingAndDelaysNoOther) {
  constexpr int kPuts = 100;  // of 100 kB, which overflow the slow watcher's queue twice
  Watcher slow = client_.Watch("big");
  Watcher quick = client_.Watch("small");
  EXPECT_THAT(NextOf(slow), ElementsAre("reset"));
  EXPECT_THAT(NextOf(quick), ElementsAre("reset"));
  EXPECT_FALSE(slow.Next().WaitFor(1s));
  for (int i = 0; i < kPuts; ++i) Put("big", std::string(100'000, 'x'));
  Put("small", "1");
  EXPECT_THAT(NextOf(quick), ElementsAre("small=1"));
  for (int64_t version = 0; version < kPuts;) {
    const absl::StatusOr<Changes> changes = slow.Next().WithTimeout(1min).Wait();
    ASSERT_TRUE(changes.ok() && !changes->reset) << changes.status();
    for (const Event& event : changes->events) ASSERT_EQ(event.pair.version, ++version);
  }
}

TEST_F(KeysTest, TheSharedStreamGetsANewTokenForANewWatcher) {
  EnableAuthentication();
  const Client root = fake_.Connect({.user = "root", .password = "secret"});
  const int64_t from = root.Put("a", "1").Wait()->revision;
  Watcher old = root.Watch("a", {.from = from});
  EXPECT_THAT(NextOf(old), ElementsAre("a=1"));
  fake_.Advance(1h);  // the token expires
  Watcher added = root.Watch("a", {.from = from});
  EXPECT_THAT(NextOf(added), ElementsAre("a=1"));
  ASSERT_TRUE(root.Put("a", "2").Wait().ok());
  EXPECT_THAT(NextOf(old), ElementsAre("a=2"));
  fake_.Advance(1h);
  EXPECT_TRUE(root.Stream("/etcdserverpb.Maintenance/Snapshot", "").Next().Wait().ok());
}

TEST_F(KeysTest, ARejectedWatcherEndsNoOther) {
  const int64_t from = Put("a", "1");
  Put("a", "2");
  Compact();
  Watcher good = client_.Watch("a");
  EXPECT_THAT(NextOf(good), ElementsAre("reset", "a=2"));
  Future<Changes> next = good.Next();
  EXPECT_TRUE(absl::IsOutOfRange(client_.Watch("a", {.from = from}).Next().Wait().status()));
  EXPECT_TRUE(absl::IsInvalidArgument(client_.Watch("a", {.from = -1}).Next().Wait().status()));
  Put("a", "3");
  EXPECT_TRUE(std::move(next).WithTimeout(1s).Wait().ok());
}

TEST_F(KeysTest, TheFirstStateOfAWatcherIsReadInPages) {
  constexpr int kKeys = 1000;
  for (int i = 0; i < kKeys; ++i) client_.Put("keys/" + std::to_string(i), "v").Detach();
  fake_.Advance(1s);
  int reads = 0;
  const Client reader = fake_.Connect({.observer = [&reads](const CallRecord&) { ++reads; }});
  const absl::StatusOr<Changes> state = reader.Watch(Keys::Prefix("keys/")).Next().Wait();
  ASSERT_TRUE(state.ok() && state->reset) << state.status();
  EXPECT_EQ(state->events.size(), size_t{kKeys});
  EXPECT_EQ(reads, 3);  // of 64, 512 and the remaining keys
}

TEST_F(KeysTest, WatchersThatFillSeveralStreamsAllHearOfChanges) {
  constexpr int kWatchers = 100;
  const auto key_of = [](int i) { return std::to_string(i) + std::string(10'000, 'k'); };
  std::vector<Watcher> watchers;
  int heard = 0;
  for (int i = 0; i < kWatchers; ++i) {
    watchers.push_back(client_.Watch(key_of(i)));
    watchers.back().Each([&heard](const absl::StatusOr<Changes>& changes) {
      if (changes.ok()) heard += static_cast<int>(changes->events.size());
    });
  }
  fake_.Advance(1s);
  for (int i = 0; i < kWatchers; ++i) Put(key_of(i), "1");
  fake_.Advance(1s);
  EXPECT_EQ(heard, kWatchers);
}

// ---- Pages. ----

TEST_F(KeysTest, PagesShowOneRevision) {
  for (const char* key : {"a", "b", "c", "d", "e"}) Put(key, "1");
  Pager pager = client_.ListPages(Keys::All(), {.limit = 2});
  const auto first = pager.Next().Wait();
  ASSERT_TRUE(first.ok() && first->has_value()) << first.status();
  EXPECT_EQ((*first)->count, 5);
  ASSERT_TRUE(client_.Delete("c").Wait().ok());
  Put("f", "1");
  EXPECT_THAT(PagesOf(pager), ElementsAre("cd", "e"));

  Pager back = client_.ListPages(Keys::From("b"), {.limit = 3, .order = Order::kByKeyDescending});
  EXPECT_THAT(PagesOf(back), ElementsAre("fed", "b"));
  Pager empty = client_.ListPages(Keys::Prefix("z"));
  EXPECT_THAT(PagesOf(empty), ElementsAre(""));
  Pager sorted = client_.ListPages(Keys::All(), {.order = Order::kByChange});
  EXPECT_THAT(PagesOf(sorted), ElementsAre("INVALID_ARGUMENT"));
}

TEST_F(KeysTest, PagesFailAfterACompaction) {
  for (const char* key : {"a", "b"}) Put(key, "1");
  Pager pager = client_.ListPages(Keys::All(), {.limit = 1});
  ASSERT_TRUE(pager.Next().Wait().ok());
  Put("b", "2");
  Compact();
  EXPECT_THAT(PagesOf(pager), ElementsAre("OUT_OF_RANGE"));
}

// ---- Cache. ----

TEST_F(KeysTest, ACacheFollowsItsRange) {
  Put("routes/a", "1");
  Put("routes/b", "1");
  Put("other", "1");
  const Client reader = fake_.Connect();
  const absl::StatusOr<Cache> cache = Cache::Open(reader, Keys::Prefix("routes/")).Wait();
  ASSERT_TRUE(cache.ok()) << cache.status();
  EXPECT_EQ(cache->List().count, 2);
  EXPECT_FALSE(cache->Get("other").has_value());

  ASSERT_TRUE(client_.Delete("routes/a").Wait().ok());
  ASSERT_TRUE(cache->WaitForRevision(Put("routes/b", "2")).Wait().ok());
  EXPECT_FALSE(cache->Get("routes/a").has_value());
  EXPECT_EQ(cache->Get("routes/b").value_or(KeyValue()).value, "2");
  EXPECT_EQ(cache->List().pairs, client_.List(Keys::Prefix("routes/")).Wait()->pairs);

  EXPECT_TRUE(cache->status().ok());
  reader.Close();
  EXPECT_TRUE(absl::IsCancelled(cache->status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Cache::Open(client_, Keys::Prefix("")).Wait().status()));
}

// ---- Namespaces. ----

TEST_F(KeysTest, ANamespaceHidesAllOtherKeys) {
  for (const char* key : {"a", "team", "team/", "team0", "z"}) Put(key, "outside");
  const Client team = fake_.Connect({}, Namespace("team/"));
  Watcher watcher = team.Watch(Keys::All());
  EXPECT_THAT(NextOf(watcher), ElementsAre("reset"));

  ASSERT_TRUE(team.Put("a", "1").Wait().ok());
  EXPECT_EQ(team.Put("a", "2", {.previous = true}).Wait()->previous.value_or(KeyValue()).key, "a");
  EXPECT_EQ(ValueOf("team/a"), "2");
  EXPECT_THAT(NextOf(watcher), ElementsAre("a=1", "a=2"));
  const auto done = team.Commit(Txn()
                                    .If(ValueIs("a", "2"))
                                    .Then(TxnOp(Txn().Then(PutOp("b", "3"))))
                                    .Then(GetOp(Keys::Range("a", "c"))))
                        .Wait();
  ASSERT_TRUE(done.ok() && done->succeeded) << done.status();
  EXPECT_EQ(std::get<Listing>(done->results[1]).pairs.at(1).key, "b");
  Pager pager = team.ListPages(Keys::All(), {.limit = 1});
  EXPECT_THAT(PagesOf(pager), ElementsAre("a", "b"));

  EXPECT_TRUE(absl::IsInvalidArgument(team.Get("").Wait().status()));
  EXPECT_EQ(team.Delete(Keys::All()).Wait()->count, 2);
  EXPECT_EQ(client_.List(Keys::All()).Wait()->count, 5);
}

TEST_F(KeysTest, LocksInANamespaceShareTheQueueOfTheFullName) {
  const Client team = fake_.Connect({}, Namespace("team/"));
  const absl::StatusOr<Hold> first = Mutex(client_, "team/lock").Lock().Wait();
  Future<Hold> waiting = Mutex(team, "lock").Lock();
  EXPECT_FALSE(waiting.WaitFor(1s));
  ASSERT_TRUE(first->Release().Wait().ok());
  const absl::StatusOr<Hold> second = std::move(waiting).WithTimeout(1s).Wait();
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_TRUE(second->Put("a", "1").Wait().ok());
  EXPECT_EQ(ValueOf("team/a"), "1");
  EXPECT_TRUE(*team.Check(second->fence()).Wait());
}

// ---- TTL. ----

TEST_F(KeysTest, AKeyWithATtlOutlivesItsClientAndExpires) {
  ASSERT_TRUE(fake_.Connect().PutWithTtl("a", "1", 30s).Wait().ok());
  fake_.Advance(29s);
  EXPECT_EQ(ValueOf("a"), "1");
  fake_.Advance(3s);
  EXPECT_EQ(ValueOf("a"), "(none)");
  EXPECT_TRUE(absl::IsInvalidArgument(client_.PutWithTtl("a", "1", 0s).Wait().status()));
}

}  // namespace
}  // namespace conclave::testing
