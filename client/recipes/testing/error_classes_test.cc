// Tests every long-lived object of the library against every class of errors.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/core/outcome.h"
#include "client/core/scripted_cluster.h"
#include "conclave/cache.h"
#include "conclave/config.h"
#include "conclave/config_store.h"
#include "conclave/election.h"
#include "conclave/group.h"
#include "conclave/locks.h"

namespace conclave::core {
namespace {

using enum ErrorClass;

const std::pair<ErrorClass, absl::Status> kErrors[] = {
    {kUnavailable, absl::UnavailableError("etcdserver: no leader")},
    {kUnavailable, absl::UnknownError("etcdserver: too many requests")},
    {kUnavailable, absl::DataLossError("etcdserver: corrupt cluster")},
    {kRetryLater, absl::ResourceExhaustedError("conclave: rate limit of user a: try again in 3 s")},
    {kRetryLater, absl::ResourceExhaustedError("etcdserver: too many requests")},
    {kRetryLater, absl::InternalError("Received http2 header with status: 400")},
    {kRetryLater, absl::UnimplementedError("Received http2 header with status: 404")},
    {kRetryLater, absl::AbortedError("by a proxy")},
    {kOutOfSpace, absl::ResourceExhaustedError("etcdserver: mvcc: database space exceeded")},
    {kPermanent, absl::PermissionDeniedError("etcdserver: permission denied")},
    {kPermanent, absl::InvalidArgumentError("etcdserver: authentication failed")},
    {kPermanent, absl::ResourceExhaustedError("grpc: received message larger than max (9 vs. 8)")}};

// A client, and a store whose keys change once, during the fault.
struct Scene {
  Scene() {
    for (const char* key : {"q/write/a", "q/write/b"}) cluster.Put(key, "2");
    for (const char* key : {"k", "config/app", "barrier"}) cluster.Put(key, "1");
  }
  ~Scene() { client.Close(); }

  void Change() {
    for (const char* key : {"q/write/a", "q/write/b", "barrier", "group/me"}) cluster.Delete(key);
    for (const char* key : {"k", "config/app"}) cluster.Put(key, "2");
    if (on_change) std::exchange(on_change, nullptr)();
  }
  template <typename T>
  std::shared_ptr<Result<T>> Await(Future<T> future) {
    auto result = ScriptedCluster::Start(std::move(future));
    cluster.Run(Seconds(1));
    return result;
  }

  ScriptedCluster cluster;
  Client client = cluster.NewClient({.endpoints = {"a:1"}, .user = "ada", .password = "p"});
  std::function<void()> on_change;
};

// Returns OK if the object has reacted to the change, and otherwise the error that ended it.
using Verdict = std::function<absl::Status()>;

absl::Status OkIf(bool done) { return done ? absl::OkStatus() : absl::UnknownError("stuck"); }

template <typename T>
Verdict Completes(Future<T> future) {
  return [result = ScriptedCluster::Start(std::move(future))] { return result->status(); };
}
Verdict Completes(Future<void> future) {
  return [result = ScriptedCluster::Start(std::move(future))] { return *result; };
}

template <typename Source, typename Wanted>
Verdict LastReports(Source source, Wanted wanted) {
  const auto last = std::make_shared<absl::Status>(OkIf(false));
  source.Each([=](const auto& now) { *last = now.ok() ? OkIf(wanted(*now)) : now.status(); });
  return [last, kept = std::make_shared<Source>(std::move(source))] { return *last; };
}

Verdict StartWatcher(Scene& s) {
  return LastReports(s.client.Watch("k"),
                     [](const Changes& now) { return now.events.back().pair.value == "2"; });
}

Verdict StartObserver(Scene& s) {
  return LastReports(Election(s.client, "q").Observe(),
                     [](const Leadership& now) { return !now.leader; });
}

Verdict StartConnectionObserver(Scene& s) {
  return LastReports(s.client.ObserveConnection(), [](const ConnectionStatus& now) {
    return now.state == ConnectionState::kConnected;
  });
}

Verdict StartCache(Scene& s) {
  return [cache = s.Await(Cache::Open(s.client, "k"))] {
    const absl::Status status = cache->ok() ? (*cache)->status() : cache->status();
    return status.ok() ? OkIf((*cache)->Get("k")->value == "2") : status;
  };
}

Verdict StartSession(Scene& s) {
  return [session = s.Await(s.client.OpenSession())] {
    return OkIf(session->value().state() == SessionState::kLive);
  };
}

Verdict StartKeptHold(Scene& s) {
  return [hold = s.Await(Mutex(s.client, "m").Lock())] { return OkIf(hold->value().Holds()); };
}

Verdict StartDeletedHold(Scene& s) {
  const auto hold = s.Await(Mutex(s.client, "m").Lock());
  s.on_change = [&s, key = hold->value().fence().key] { s.cluster.Delete(key); };
  return [hold, lost = Completes(hold->value().Lost())] { return lost(); };
}

template <bool kSharesSession>
Verdict StartDroppedHold(Scene& s) {
  HoldOptions options;
  if (kSharesSession) options.session = s.Await(s.client.OpenSession())->value();
  const auto hold = s.Await(Mutex(s.client, "m", options).Lock());
  s.on_change = [hold] { *hold = absl::CancelledError(""); };
  return [&s, options, key = hold->value().fence().key] {
    return OkIf(!s.cluster.pairs.contains(key));
  };
}

Verdict StartGroupMember(Scene& s) {
  return [&s, member = s.Await(Group(s.client, "group").Join("me", ""))] {
    return OkIf(s.cluster.pairs.contains("group/me"));
  };
}

Verdict StartConfigReader(Scene& s) {
  internal::ConfigRequest request{.name = "app", .fallback = std::make_shared<std::string>()};
  request.accept = [](const std::string& json) -> std::shared_ptr<const void> {
    return std::make_shared<std::string>(json);
  };
  return [config = s.Await(internal::ConfigHandle::Open(s.client, request))] {
    return OkIf(*std::static_pointer_cast<const std::string>(config->value().Get()) == "2");
  };
}

Verdict StartFollower(Scene& s) {
  s.client.FollowMembers();
  s.on_change = [&s] { s.cluster.advertised = {"http://b:1"}; };
  return [&s] {
    s.cluster.Run(Seconds(30));
    s.cluster.Set("a:1", {.connect_error = absl::UnavailableError("refused")});
    return s.Await(s.client.Get("k"))->status();
  };
}

enum class OnPermanent { kReportsIt, kRetries, kLeavesKeyToItsLease };

struct Subject {
  const char* name;
  Verdict (*start)(Scene&);
  OnPermanent on_permanent = OnPermanent::kReportsIt;
  bool starts_during_fault = true;  // false if a call with a time limit creates it
  bool starts_before_fault = true;  // false if it would have completed by then
};

const Subject kSubjects[] = {
    {"Watcher", StartWatcher},
    {"Cache", StartCache},
    {"Observer", StartObserver},
    {"Campaign", [](Scene& s) { return Completes(Election(s.client, "q").Campaign()); }},
    {"Mutex", [](Scene& s) { return Completes(Mutex(s.client, "q").Lock()); }},
    {"WriteLock", [](Scene& s) { return Completes(RwMutex(s.client, "q").Lock()); }},
    {"ReadLock", [](Scene& s) { return Completes(RwMutex(s.client, "q").LockShared()); }},
    {"Semaphore", [](Scene& s) { return Completes(Semaphore(s.client, "q", 2).Acquire()); }},
    {"Barrier", [](Scene& s) { return Completes(Barrier(s.client, "barrier").Pass()); }},
    {"EndedRollout",
     [](Scene& s) { return Completes(ConfigStore(s.client).RunRollout("app", {.version = 1})); },
     OnPermanent::kReportsIt, true, false},
    {"ConfigReader", StartConfigReader, OnPermanent::kRetries},
    {"ConnectionObserver", StartConnectionObserver, OnPermanent::kRetries},
    {"FollowMembers", StartFollower, OnPermanent::kRetries},
    {"Session", StartSession, OnPermanent::kRetries, false},
    {"GroupMember", StartGroupMember, OnPermanent::kRetries, false},
    {"KeptHold", StartKeptHold, OnPermanent::kRetries, false},
    {"DeletedHold", StartDeletedHold, OnPermanent::kRetries, false},
    {"DroppedHold", StartDroppedHold<false>, OnPermanent::kLeavesKeyToItsLease, false},
    {"DroppedHoldOfSession", StartDroppedHold<true>, OnPermanent::kLeavesKeyToItsLease, false}};

class ErrorClassesTest : public testing::TestWithParam<Subject> {
 protected:
  // Applies the fault to a running object, and to one that starts. It outlasts a call's time limit.
  static void Expect(const ScriptedMember& fault, const absl::Status& expected) {
    for (const bool from_start : {false, true}) {
      if (!(from_start ? GetParam().starts_during_fault : GetParam().starts_before_fault)) continue;
      SCOPED_TRACE(testing::Message() << fault.connect_error << ", " << fault.call_error << " for "
                                      << fault.failing_methods << ", from start: " << from_start);
      Scene scene;
      if (from_start) scene.cluster.Set("a:1", fault);
      const Verdict verdict = GetParam().start(scene);
      scene.cluster.Run(Seconds(1));
      scene.cluster.Set("a:1", fault);
      scene.Change();
      scene.cluster.Run(Seconds(8));
      if (!IsPassing(fault.call_error) && !IsTokenEnded(fault.call_error)) {
        EXPECT_LT(scene.cluster.members["a:1"].methods.size(), 80U) << "retries must pause";
      }
      scene.cluster.Set("a:1", {});
      scene.cluster.Run(Seconds(4));
      const absl::Status outcome = verdict();  // may add the key and a remedy to the message
      EXPECT_EQ(outcome.code(), expected.code()) << outcome;
      EXPECT_TRUE(Says(outcome, std::string(expected.message()))) << outcome;
    }
  }
};

TEST_P(ErrorClassesTest, SurvivesTemporaryErrors) {
  for (const auto& [error_class, error] : kErrors) {
    EXPECT_EQ(Classify(error), error_class) << error;
    if (error_class == kPermanent) continue;
    Expect({.call_error = error}, absl::OkStatus());
    if (!IsRateLimited(error) && !IsOutOfSpace(error)) continue;
    for (const char* methods : {"KV/", "KV/Range", "Watch/", "Lease/"}) {
      Expect({.call_error = error, .failing_methods = methods}, absl::OkStatus());
    }
  }
}

TEST_P(ErrorClassesTest, SurvivesFailedConnectionsAndUnusableTlsFiles) {
  Expect({.connect_error = absl::UnavailableError("refused")}, absl::OkStatus());
  Expect({.connect_error = absl::FailedPreconditionError("cannot read tls.key")}, absl::OkStatus());
}

TEST_P(ErrorClassesTest, SurvivesRepeatedlyOutdatedTokens) {
  const absl::Status old = absl::InvalidArgumentError("etcdserver: revision of auth store is old");
  for (const char* methods : {"KV/", "Watch/", "Lease/", "Cluster/"}) {
    Expect({.call_error = old, .failing_methods = methods}, absl::OkStatus());
  }
}

TEST_P(ErrorClassesTest, ReportsOrRetriesPermanentErrors) {
  const OnPermanent reaction = GetParam().on_permanent;
  for (const auto& [error_class, error] : kErrors) {
    if (error_class != kPermanent) continue;
    Expect({.call_error = error},
           reaction == OnPermanent::kReportsIt ? error : OkIf(reaction == OnPermanent::kRetries));
  }
}

INSTANTIATE_TEST_SUITE_P(All, ErrorClassesTest, testing::ValuesIn(kSubjects),
                         [](const auto& each) { return std::string(each.param.name); });

}  // namespace
}  // namespace conclave::core
