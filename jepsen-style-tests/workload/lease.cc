#include "jepsen-style-tests/workload/lease.h"

#include <functional>
#include <string>

#include "jepsen-style-tests/workload/portable_workloads.h"
#include "jepsen-style-tests/workload/requests.h"

namespace conclave::sim {

namespace {

constexpr uint64_t kKeys = 8;
constexpr uint64_t kOkGrantsMin = 3;
constexpr int64_t kExpiringTtlS = 2;

// Returns the first of the IDs that clients choose. They are above those of other workloads, and
// differ between runs that share a cluster.
uint64_t FirstChosenId(const std::string& run_prefix) {
  constexpr uint64_t kRanges = uint64_t{1} << 20;
  const uint64_t range = run_prefix.empty() ? 0 : std::hash<std::string>()(run_prefix) % kRanges;
  return (range + 1) << 40;
}

}  // namespace

void Lease::Start() {
  SpawnClients(&Lease::Client);
  if (!site().is_simulated()) Spawn(LetLeasesExpire(NewSession(PatientSession())));
}

bool Lease::Enough() const { return ok_grants_ >= kOkGrantsMin; }

std::string Lease::AnyKey(Session& session) const { return Key(session.random().Below(kKeys)); }

checker::Evidence& Lease::CollectEvidence() {
  evidence().leases = history().leases();
  return evidence();
}

// On real servers an expiry is visible only by the deletion of keys, and the other clients take
// each other's keys long before that. These leases keep theirs. Every second one is renewed once.
Co<void> Lease::LetLeasesExpire(Session& session) {
  for (uint64_t number = 0; loading(); ++number) {
    const auto grant = co_await session.LeaseGrant(0, kExpiringTtlS);
    if (grant.ok())
      co_await session.Put(Key(kKeys + number), session.UniqueValue(), grant.response.id());
    co_await session.Sleep(Milliseconds(500));
    if (grant.ok() && number % 2 == 1) co_await session.LeaseKeepAlive(grant.response.id());
  }
}

Co<void> Lease::Client(Session& session) {
  while (loading()) {
    int64_t id = 0;
    if (session.random().OneIn(2)) {
      id = static_cast<int64_t>(FirstChosenId(FullKey("")) + session.UniqueNumber());
    }
    const auto ttl_s = static_cast<int64_t>(session.random().Between(1, kTtlMaxS));
    const auto grant = co_await session.LeaseGrant(id, ttl_s);
    if (grant.ok()) {
      ++ok_grants_;
      co_await Use(session, grant.response.id());
      co_await Finish(session, grant.response.id(), grant.response.ttl());
    }
    co_await Think(session);
  }
}

Co<void> Lease::Use(Session& session, int64_t lease) {
  for (uint64_t steps = session.random().Below(12); steps > 0 && loading(); --steps) {
    co_await Operate(session, lease);
    co_await Think(session);
  }
}

Co<void> Lease::Operate(Session& session, int64_t lease) {
  switch (session.random().Below(8)) {
    case 0:
    case 1:
      co_await session.Put(AnyKey(session), session.UniqueValue(), lease);
      break;
    case 2:
      co_await session.Txn(PutTwo(session, lease));
      break;
    case 3:
      co_await session.LeaseTimeToLive(lease, /*keys=*/session.random().OneIn(2));
      break;
    case 4:
      co_await session.Range(RangeOfPrefix(prefix_));
      break;
    default:
      co_await session.LeaseKeepAlive(lease);
  }
}

// Revokes it, or leaves it alone; in that case sometimes looks at what has become of it.
Co<void> Lease::Finish(Session& session, int64_t lease, int64_t ttl_s) {
  const uint64_t choice = session.random().Below(4);
  if (choice == 0) {
    co_await session.LeaseRevoke(lease);
    co_await KeepAliveEverywhere(session, lease);
  } else if (choice == 1) {
    co_await session.SleepUpTo(Seconds(ttl_s + 1));
    co_await session.LeaseKeepAlive(lease);
    co_await session.LeaseTimeToLive(lease, /*keys=*/true);
  }
}

// One key comes to the lease, another leaves whichever it was on.
etcdserverpb::TxnRequest Lease::PutTwo(Session& session, int64_t lease) const {
  const uint64_t first = session.random().Below(kKeys);
  etcdserverpb::TxnRequest txn;
  *txn.add_success() = OpPut(Key(first), session.UniqueValue(), lease);
  *txn.add_success() = OpPut(Key((first + 1) % kKeys), session.UniqueValue());
  return txn;
}

// A leader that does not know that it was deposed is among them.
Co<void> Lease::KeepAliveEverywhere(Session& session, int64_t lease) {
  const std::vector<size_t> members = site().Serving();
  for (const size_t member : members) {
    session.GoTo(member);
    co_await session.LeaseKeepAlive(lease);
  }
}

std::unique_ptr<Workload> MakeLease(Site* site, History* history, Random random) {
  return std::make_unique<Lease>(site, history, random);
}

}  // namespace conclave::sim
