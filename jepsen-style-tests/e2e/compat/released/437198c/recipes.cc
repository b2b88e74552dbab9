// Elections, locks and groups as of release 437198c (see program.cc).
#include <conclave/election.h>
#include <conclave/fence.h>
#include <conclave/group.h>
#include <conclave/hold.h>
#include <conclave/locks.h>

#include <chrono>
#include <optional>
#include <stop_token>
#include <utility>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using conclave::Client;
using conclave::Hold;
using released::Must;

constexpr std::chrono::minutes kTtl{10};

void UseRecipeValues(const Client& client) {
  const conclave::Fence fence{"key", 1};
  EXPECT(fence.key == "key" && fence.token == 1);
  EXPECT(Must(conclave::Fence::Parse(fence.ToString())) == fence);
  const conclave::Candidate candidate{"value", fence};
  EXPECT(candidate.value == "value" && candidate.fence == fence);
  const conclave::Leadership leadership{candidate, 2, 3};
  EXPECT(leadership.leader && leadership.candidates == 2 && leadership.revision == 3);
  const conclave::HoldOptions options{"value", kTtl, Must(client.OpenSession({}).Wait())};
  EXPECT(options.value == "value" && options.ttl == kTtl && options.session);
}

void UseHold(const Client& client, Hold hold) {
  EXPECT(hold.Holds() && hold.TimeLeft().count() > 0 && Must(client.Check(hold.fence()).Wait()));
  Must(hold.Put("guarded", "1").Wait());
  EXPECT(Must(hold.Put("guarded", "2", {.previous = true}).Wait()).previous);
  EXPECT(Must(hold.Commit(conclave::Txn().If(conclave::StillHeld(hold.fence()))).Wait()).succeeded);
  EXPECT(Must(hold.Delete("guarded").Wait()).count == 1);
  conclave::Future<void> lost = hold.Lost();
  Must(hold.Release().Wait());
  Must(lost.Wait());
}

void UseElections(const Client& client) {
  const conclave::Election election(client, "election", {.value = "first", .ttl = kTtl});
  Hold lead = Must(election.Campaign().Wait());
  Must(lead.SetValue("second").Wait());
  EXPECT(Must(conclave::Election(client, "election").Leader().Wait())->value == "second");
  conclave::Observer first = election.Observe();
  conclave::Observer observer = std::move(first);
  EXPECT(Must(observer.Next().Wait()).leader->fence == lead.fence());
  UseHold(client, std::move(lead));

  std::stop_source stop;
  const conclave::LeadFunction function = [&stop](Hold& hold, const std::stop_token&) {
    EXPECT(hold.Holds());
    stop.request_stop();
  };
  Must(election.Run(function, stop.get_token()));
  EXPECT(!conclave::Election(client, "").Run(function).ok());
}

void UseLocks(const Client& client) {
  const conclave::HoldOptions options{.ttl = kTtl};
  Hold hold = Must(conclave::Mutex(client, "mutex", options).Lock().Wait());
  EXPECT(!Must(conclave::Mutex(client, "mutex").TryLock().Wait()).has_value());
  hold = Must(conclave::RwMutex(client, "rw", options).Lock().Wait());
  Must(hold.Release().Wait());
  hold = Must(conclave::RwMutex(client, "rw").LockShared().Wait());
  hold = Must(conclave::Semaphore(client, "semaphore", 2, options).Acquire().Wait());
  Must(conclave::Semaphore(client, "semaphore", 2).Acquire().Wait());

  const conclave::Barrier barrier(client, "barrier");
  Must(barrier.Raise().Wait());
  conclave::Future<void> pass = barrier.Pass();
  Must(barrier.Lower().Wait());
  Must(pass.Wait());
}

void UseGroups(const Client& client) {
  const conclave::Group group(client, "group", {.ttl = kTtl});
  conclave::Member member = Must(group.Join("a", "1").Wait());
  member = Must(group.Join("b", "1").Wait());
  Must(member.SetValue("2").Wait());
  EXPECT(Must(conclave::Group(client, "group").Members().Wait()).back().key == member.key());
  Must(member.Leave().Wait());
}

}  // namespace

void UseRecipes(const Client& client) {
  UseRecipeValues(client);
  UseElections(client);
  UseLocks(client);
  UseGroups(client);
}
