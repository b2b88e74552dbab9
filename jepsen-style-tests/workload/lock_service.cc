// The Lock and Election services, as clients use them that have no recipes of their own. They give
// up waiting and ask again under the same lease, through other members; beside them processes with
// the client library stand in the same queues. What the owner does is fenced.
#include <fmt/format.h>

#include <string>
#include <utility>

#include "client/recipes/place.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/lock_rules.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/client_process.h"
#include "jepsen-style-tests/workload/later.h"
#include "jepsen-style-tests/workload/observers.h"
#include "jepsen-style-tests/workload/requests.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"

namespace conclave::sim {

namespace {

constexpr uint64_t kTtlMaxS = 15;
constexpr uint64_t kOkMin = 3;  // of acquisitions, and of updates
constexpr Duration kWaitMax = Seconds(20);
constexpr Duration kHoldMax = Seconds(2);
constexpr Duration kObserveMax = Seconds(15);
constexpr int kLooksForNews = 100;
constexpr Duration kLookForNews = Milliseconds(100);

// What a client knows of its place.
struct Place {
  std::string name;
  int64_t lease = 0;
  bool election = false;  // it asked the Election service: to the store that is all the same
  std::string key = {};
  int64_t created = 0;  // create_revision of the key
  size_t acquisition = 0;
};

Future<Hold> LockByLibrary(conclave::Client client, std::string name) {
  return conclave::Mutex(std::move(client), std::move(name), {.ttl = std::chrono::seconds(5)})
      .Lock();
}

class LockService : public SimulatedWorkload {
 public:
  LockService(World* world, History* history, Random drawn)
      : SimulatedWorkload("lock-service", world, history, drawn), locks_(random().Between(1, 2)) {
    history->AddSharedKeys(name() + "/");
  }

  void Start() override {
    SpawnClients(&LockService::Client);
    if (random().OneIn(2)) Spawn(Neighbour(NewSession()));
    if (random().OneIn(2)) Spawn(Observer(NewSession()));
  }
  bool Enough() const override {
    return locks_history_.acquisitions.size() >= kOkMin && ok_updates_ >= kOkMin;
  }
  // Whether an observer who waits for somebody to lead is told of it.
  Co<void> FinalReads(Session& session) override;
  std::vector<checker::Report> Check() override;

 private:
  Co<void> Client(Session& session);
  Co<void> TakeTurn(Session& session, int64_t lease, bool& sure);
  // Until it is this client's turn, or it has had enough: then the place has no key.
  Co<void> Wait(Session& session, Place& place);
  Co<void> Use(Session& session, Place& place);
  // Whether the key is gone for certain.
  Co<bool> Release(Session& session, const Place& place);
  // Takes locks by the client library.
  Co<void> Neighbour(Session& session);
  Co<void> Observer(Session& session);

  std::string DrawName(Session& session) {
    return fmt::format("{}/{}", name(), session.random().Below(locks_));
  }

  const uint64_t locks_;
  checker::LockHistory locks_history_;
  uint64_t ok_updates_ = 0;
  const Observers observers_;
  bool observer_forgotten_ = false;
};

Co<void> LockService::Client(Session& session) {
  while (loading()) {
    const auto ttl_s = static_cast<int64_t>(session.random().Between(5, kTtlMaxS));
    const auto grant = co_await session.LeaseGrant(0, ttl_s);
    if (!grant.ok()) {
      co_await Think(session);
      continue;
    }
    const int64_t lease = grant.response.id();
    // A release that may still come would be taken for the next one's.
    bool sure = true;
    for (uint64_t turns = session.random().Between(1, 4); turns > 0 && sure && loading(); --turns) {
      Co<void> turn = TakeTurn(session, lease, sure);
      co_await turn;
      co_await session.LeaseKeepAlive(lease);
      co_await Think(session);
    }
    // Others are left to run out.
    if (session.random().OneIn(2)) co_await session.LeaseRevoke(lease);
  }
}

Co<void> LockService::TakeTurn(Session& session, int64_t lease, bool& sure) {
  Place place{.name = DrawName(session), .lease = lease, .election = session.random().OneIn(2)};
  Co<void> wait = Wait(session, place);
  co_await wait;
  if (place.key.empty()) co_return;
  Co<void> use = Use(session, place);
  co_await use;
  // One whose client has forgotten it holds until its lease ends.
  locks_history_.acquisitions[place.acquisition].kept_until_ns = world().NowNs();
  sure = !session.random().OneIn(4);
  if (!sure) co_return;
  Co<bool> release = Release(session, place);
  sure = co_await release;
}

Co<void> LockService::Wait(Session& session, Place& place) {
  for (uint64_t attempts = session.random().Between(1, 6); attempts > 0; --attempts) {
    std::string path = "/v3lockpb.Lock/Lock";
    std::string request;
    if (place.election) {
      path = "/v3electionpb.Election/Campaign";
      v3electionpb::CampaignRequest campaign;
      campaign.set_name(place.name);
      campaign.set_lease(place.lease);
      campaign.set_value(session.UniqueValue());
      request = campaign.SerializeAsString();
    } else {
      v3lockpb::LockRequest lock;
      lock.set_name(place.name);
      lock.set_lease(place.lease);
      request = lock.SerializeAsString();
    }
    const auto answer = co_await session.Stand(path, request);
    if (answer.ok()) {
      int64_t revision = 0;
      if (place.election) {
        v3electionpb::CampaignResponse response;
        CHECK(response.ParseFromString(answer.response));
        place.key = response.leader().key();
        revision = response.header().revision();
      } else {
        v3lockpb::LockResponse response;
        CHECK(response.ParseFromString(answer.response));
        place.key = response.key();
        revision = response.header().revision();
      }
      place.acquisition = locks_history_.acquisitions.size();
      locks_history_.acquisitions.push_back({.process = session.client(),
                                             .name = place.name,
                                             .key = place.key,
                                             .revision = revision,
                                             .called_ns = answer.called_ns,
                                             .returned_ns = answer.returned_ns});
      co_return;
    }
    if (session.random().OneIn(3)) co_await session.LeaseKeepAlive(place.lease);
    if (session.random().OneIn(3)) session.GoToAny();
  }
}

Co<void> LockService::Use(Session& session, Place& place) {
  const auto own = co_await session.Get(place.key);
  if (!own.ok() || own.response.kvs_size() == 0) co_return;
  place.created = own.response.kvs(0).create_revision();
  for (uint64_t updates = session.random().Between(1, 3); updates > 0; --updates) {
    checker::FencedUpdate update{.process = session.client(),
                                 .lock_key = place.key,
                                 .token = place.created,
                                 .target = "fenced/" + place.name,
                                 .value = session.UniqueValue()};
    etcdserverpb::TxnRequest txn;
    *txn.add_compare() = IfCreateRevision(place.key, place.created);
    *txn.add_success() = OpPut(update.target, update.value);
    const auto answer = co_await session.Txn(txn);
    update.id = locks_history_.updates.size();
    update.outcome = answer.outcome;
    update.called_ns = answer.called_ns;
    update.returned_ns = answer.returned_ns;
    update.succeeded = answer.ok() && answer.response.succeeded();
    if (answer.ok()) update.revision = answer.response.header().revision();
    if (update.succeeded) ++ok_updates_;
    locks_history_.updates.push_back(std::move(update));
    co_await session.SleepUpTo(kHoldMax);
  }
}

Co<bool> LockService::Release(Session& session, const Place& place) {
  std::string path = "/v3lockpb.Lock/Unlock";
  std::string request;
  if (place.election && place.created != 0) {
    path = "/v3electionpb.Election/Resign";
    v3electionpb::ResignRequest resign;
    resign.mutable_leader()->set_key(place.key);
    resign.mutable_leader()->set_rev(place.created);
    request = resign.SerializeAsString();
  } else {
    v3lockpb::UnlockRequest unlock;
    unlock.set_key(place.key);
    request = unlock.SerializeAsString();
  }
  const auto answer = co_await session.Stand(path, request);
  co_return answer.ok();
}

Co<void> LockService::Neighbour(Session& session) {
  while (loading()) {
    // It outlives this workload's members, as the coroutine does, and all that it uses.
    ClientProcess process(&world(), history().NextClient(), Random(session.random().Next()), {},
                          &history());
    const std::string name = DrawName(session);
    const int64_t called_ns = world().NowNs();
    Future<Hold> lock = LockByLibrary(process.NewClient(), name);
    const Later give_up(world(), kWaitMax, [&lock] { lock.Cancel(); });
    absl::StatusOr<Hold> hold = co_await lock;
    if (hold.ok()) {
      locks_history_.acquisitions.push_back({.process = process.end(),
                                             .name = name,
                                             .key = hold->fence().key,
                                             .token = hold->fence().token,
                                             .revision = hold->shared()->revision(),
                                             .called_ns = called_ns,
                                             .returned_ns = world().NowNs()});
      co_await session.SleepUpTo(kHoldMax);
      Future<void> release = hold->Release();
      static_cast<void>(co_await release);
    }
    co_await Think(session);
  }
}

Co<void> LockService::Observer(Session& session) {
  while (loading()) {
    session.GoToAny();
    const std::shared_ptr<OpenCall> call = observers_.Observe(session, DrawName(session));
    co_await session.SleepUpTo(kObserveMax);
    call->Cancel();
  }
}

Co<void> LockService::FinalReads(Session& session) {
  const std::string election = name() + "/0";
  const auto emptied = co_await session.DeleteRange(DeleteOfPrefix(election + "/"));
  const auto grant = co_await session.LeaseGrant(0, kTtlMaxS);
  if (!emptied.ok() || !grant.ok()) co_return;
  const std::shared_ptr<OpenCall> call = observers_.Observe(session, election);
  co_await session.Sleep(Seconds(1));
  const std::string value = session.UniqueValue();
  v3electionpb::CampaignRequest campaign;
  campaign.set_name(election);
  campaign.set_lease(grant.response.id());
  campaign.set_value(value);
  const auto won =
      co_await session.Stand("/v3electionpb.Election/Campaign", campaign.SerializeAsString());
  for (int i = 0; i < kLooksForNews && !observers_.HeardOf(value); ++i) {
    co_await session.Sleep(kLookForNews);
  }
  observer_forgotten_ = won.ok() && !call->over() && !observers_.HeardOf(value);
  call->Cancel();
}

std::vector<checker::Report> LockService::Check() {
  // The services do not tell the token: it is that of the key as of the answer.
  const checker::KeyVersions versions(world().events());
  for (checker::LockAcquisition& acquisition : locks_history_.acquisitions) {
    const mvccpb::KeyValue* key = versions.Get(acquisition.key, acquisition.revision);
    if (acquisition.token == 0 && key != nullptr) acquisition.token = key->create_revision();
  }
  checker::ReportDraft told("election-observer", "elections");
  if (observer_forgotten_) told.Fail("not-told", "an observer was not told who leads");
  return {std::move(told).Finish(1), observers_.Check(world().events()),
          checker::CheckLocks(locks_history_, world().events(),
                              {.acquisitions_min = kOkMin,
                               .updates_min = kOkMin,
                               .lease_ends = world().lease_ends(),
                               .clock_drift_ppm = world().options().clock_rate_ppm_max})};
}

}  // namespace

std::unique_ptr<Workload> MakeLockService(World* world, History* history, Random random) {
  return std::make_unique<LockService>(world, history, random);
}

}  // namespace conclave::sim
