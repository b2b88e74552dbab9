// The workload of lease.h, whose last leases see leaders come and go. When each may and must end is
// judged with those of all others of a run.
#include <fmt/format.h>

#include <memory>
#include <vector>

#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/lease.h"
#include "jepsen-style-tests/workload/requests.h"
#include "kvstore/proto/timer_lease.h"

namespace conclave::sim {

namespace {

// Of the leases that see the leader change: the TTL, and after how long what happens. By then the
// rules are sure of checkpoints that leave half the TTL at most.
constexpr int64_t kHandedOverTtlS = 24;
constexpr Duration kRenewedAfter = Seconds(17);
constexpr Duration kHandedOverAfter = Seconds(2);  // later
constexpr Duration kSeenAfter = Seconds(20);       // later

// Of a lease that nobody renews while leaders come and go, each before half of it would be gone.
constexpr int64_t kAbandonedTtlS = 14;
constexpr Duration kTenure = Seconds(3);  // and an election timeout
constexpr Duration kOutlivedMax = Seconds(100);
constexpr int kPlaceWaitMaxS = 10;

class LeaseUnderLeaders : public Lease {
 public:
  LeaseUnderLeaders(World* world, History* history, Random random)
      : Lease(world, history, random), world_(world) {}

  Co<void> FinalReads(Session& session) override;

 private:
  Co<void> HandOver(Session& session, bool timers);
  Co<void> ComeAndGo(Session& session);
  Co<void> MoveLeader(Session& session);

  World& world() { return *world_; }

  World* const world_;
};

// Two leases see the leader change late in their lives. One was left alone and has no more than the
// rest of its time left; the other was renewed just before and has all of it.
Co<void> LeaseUnderLeaders::HandOver(Session& session, bool timers) {
  const auto new_id = [&] { return timers ? kv::TimerLeaseId(session.random().Next()) : 0; };
  const auto alone = co_await session.LeaseGrant(new_id(), kHandedOverTtlS);
  if (alone.ok()) co_await session.Put(Key(0), session.UniqueValue(), alone.response.id());
  const auto renewed = co_await session.LeaseGrant(new_id(), kHandedOverTtlS);
  co_await session.Sleep(kRenewedAfter);
  if (renewed.ok()) co_await session.LeaseKeepAlive(renewed.response.id());
  co_await session.Sleep(kHandedOverAfter);
  co_await MoveLeader(session);
  if (timers && alone.ok()) {
    const auto left = co_await session.LeaseTimeToLive(alone.response.id(), /*keys=*/false);
    if (left.ok() && left.response.ttl() > kHandedOverTtlS / 2) {
      world().Report(fmt::format("leases: timer restarted: {:x} has {} s of {} s left",
                                 alone.response.id(), left.response.ttl(), kHandedOverTtlS));
    }
  }
  co_await session.Sleep(kSeenAfter);
}

// If every leader gave it the full TTL, it would never end.
Co<void> LeaseUnderLeaders::ComeAndGo(Session& session) {
  // A leader may have time for only one checkpoint entry, in which this lease needs a place.
  const size_t places = world().options().member.node.leases.leases_per_checkpoint_max;
  const auto has_place = [&] {
    Member* const leader = world().leader();
    return leader != nullptr && leader->store().lessor().size() < places;
  };
  for (int second = 0; !has_place(); ++second) {
    if (second == kPlaceWaitMaxS) co_return;
    co_await session.Sleep(Seconds(1));
  }
  const auto abandoned = co_await session.LeaseGrant(0, kAbandonedTtlS);
  if (!abandoned.ok()) co_return;
  const Duration tenure = kTenure + world().options().member.node.core.election_timeout;
  const Instant limit = world().scheduler().Now() + kOutlivedMax;
  while (world().scheduler().Now() < limit) {
    co_await session.Sleep(tenure);
    const auto left = co_await session.LeaseTimeToLive(abandoned.response.id(), /*keys=*/false);
    if (left.ok() && left.response.ttl() < 0) co_return;
    co_await MoveLeader(session);
  }
  world().Report(fmt::format(
      "leases: outlives leaders: {:x} of {} s is still there after {} s", abandoned.response.id(),
      kAbandonedTtlS, std::chrono::duration_cast<std::chrono::seconds>(kOutlivedMax).count()));
}

Co<void> LeaseUnderLeaders::MoveLeader(Session& session) {
  const Member* const leader = world().leader();
  if (leader == nullptr) co_return;
  const size_t leads = leader->position();
  const std::vector<size_t> members = world().Voters();
  const size_t target = members[session.random().Below(members.size())];
  session.GoTo(leads);
  co_await session.MoveLeader(
      world().member(target == leads ? members.front() : target).id().value());
}

// Waits until all leases of the clients have run out.
Co<void> LeaseUnderLeaders::FinalReads(Session& session) {
  const bool checkpoints = world().options().member.node.leases.checkpoint_step_min <= Seconds(2);
  if (session.random().OneIn(3)) {
    co_await ComeAndGo(session);
  } else {
    // With the default interval, only timer leases have checkpoints at this TTL.
    co_await HandOver(session, /*timers=*/!checkpoints);
  }
  co_await session.Range(RangeOfPrefix(prefix()));
}

}  // namespace

std::unique_ptr<Workload> MakeLeaseUnderLeaders(World* world, History* history, Random random) {
  return std::make_unique<LeaseUnderLeaders>(world, history, random);
}

}  // namespace conclave::sim
