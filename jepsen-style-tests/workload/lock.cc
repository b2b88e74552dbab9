// Locks and elections of the client library (client/recipes), by processes that pause, forget their
// leases and vanish. What the owner does is fenced: no update of an owner that has lost its key may
// come through. An operator deletes keys that are not his.
#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/recipes/place.h"
#include "conclave/election.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/checker/lock_rules.h"
#include "jepsen-style-tests/workload/later.h"
#include "jepsen-style-tests/workload/library_process.h"
#include "jepsen-style-tests/workload/portable_workloads.h"
#include "jepsen-style-tests/workload/requests.h"

namespace conclave::sim {

namespace {

constexpr uint64_t kOkMin = 3;  // of acquisitions, and of updates
constexpr size_t kClientsForTwoLocks = 4;

class Lock : public Workload {
 public:
  // An election is a lock whose owner speaks through its key.
  Lock(std::string name, bool election, Site* site, History* history, Random drawn,
       ProcessMaker new_process, const LockTimes& times)
      : Workload(std::move(name), site, history, drawn),
        election_(election),
        new_process_(std::move(new_process)),
        times_(times),
        locks_(random().Between(1, 2)) {}

  void Start() override {
    // A real run passes only if a lock was contended, which few clients must reach quickly too.
    if (!site().is_simulated() && clients() < kClientsForTwoLocks) locks_ = 1;
    SpawnClients(&Lock::Client);
    if (random().OneIn(2)) Spawn(Operator(NewSession()));
  }
  bool Enough() const override {
    return locks_history_.acquisitions.size() >= kOkMin && ok_updates_ >= kOkMin;
  }
  std::vector<checker::Report> Check() override;

 private:
  Co<void> Client(Session& session);
  // One process after the other.
  Co<void> Live(Session& session, LibraryProcess& process);
  Co<void> Use(Session& session, LibraryProcess& process, Hold& hold, std::string name);
  Co<void> Update(Session& session, LibraryProcess& process, Hold& hold, std::string name);
  Co<void> Operator(Session& session);

  std::unique_ptr<LibraryProcess> NewProcess(Session& session);
  Future<Hold> Stand(conclave::Client client, std::string name, Session& session);
  // Notes that the process believes to hold, if it does; `told`: it has just been told so.
  void Believe(const LibraryProcess& process, const Hold& hold, bool told);

  const bool election_;
  const ProcessMaker new_process_;
  const LockTimes times_;
  uint64_t locks_;
  checker::LockHistory& locks_history_ = evidence().locks;
  uint64_t ok_updates_ = 0;
};

std::vector<checker::Report> Lock::Check() {
  return {checker::CheckLocks(locks_history_, site().events(),
                              {.acquisitions_min = kOkMin,
                               .updates_min = kOkMin,
                               .lease_ends = site().lease_ends(),
                               .clock_drift_ppm = site().clock_rate_ppm_max()})};
}

std::unique_ptr<LibraryProcess> Lock::NewProcess(Session& session) {
  const int64_t ppm = site().clock_rate_ppm_max();
  const auto rate =
      static_cast<int64_t>(session.random().Below(static_cast<uint64_t>(2 * ppm + 1))) - ppm;
  return new_process_({.random = Random(session.random().Next()), .clock_rate_ppm = rate});
}

Co<void> Lock::Client(Session& session) {
  while (loading()) {
    // It outlives this workload's members, as the coroutine does, and all that it uses.
    const std::unique_ptr<LibraryProcess> process = NewProcess(session);
    Co<void> life = Live(session, *process);
    co_await life;
    // Some vanish, and their leases have to see to it.
    if (session.random().OneIn(3)) process->Kill();
    co_await Think(session);
  }
}

Future<Hold> Lock::Stand(conclave::Client client, std::string name, Session& session) {
  HoldOptions options{.value = session.UniqueValue(),
                      .ttl = std::chrono::seconds(session.random().Between(1, times_.ttl_max_s))};
  if (election_) {
    return conclave::Election(std::move(client), std::move(name), std::move(options)).Campaign();
  }
  return conclave::Mutex(std::move(client), std::move(name), std::move(options)).Lock();
}

Co<void> Lock::Live(Session& session, LibraryProcess& process) {
  const conclave::Client client = process.NewClient();
  for (uint64_t turns = session.random().Between(1, 3); turns > 0 && loading(); --turns) {
    const std::string name = fmt::format("{}/{}", this->name(), session.random().Below(locks_));
    const int64_t called_ns = site().NowNs();
    Future<Hold> campaign = Stand(client, FullKey(name), session);
    const Later give_up(site(), times_.wait_max, [&campaign] { campaign.Cancel(); });
    // Some fall asleep while they wait.
    std::optional<Later> wakes;
    if (session.random().OneIn(4)) {
      process.Pause();
      wakes.emplace(site(),
                    Duration(static_cast<int64_t>(
                        session.random().Below(static_cast<uint64_t>(times_.sleep_max.count())))),
                    [&process] { process.Resume(); });
    }
    absl::StatusOr<Hold> hold = co_await campaign;
    if (!hold.ok()) {
      co_await Think(session);
      continue;
    }
    locks_history_.acquisitions.push_back({.process = process.end(),
                                           .name = FullKey(name),
                                           .key = hold->fence().key,
                                           .token = hold->fence().token,
                                           .revision = hold->shared()->revision(),
                                           .called_ns = called_ns,
                                           .returned_ns = site().NowNs()});
    // Who is told that it holds believes it.
    Believe(process, *hold, /*told=*/true);
    Co<void> use = Use(session, process, *hold, name);
    co_await use;
    if (session.random().OneIn(2)) {
      Future<void> release = hold->Release();
      static_cast<void>(co_await release);
    }
  }
}

void Lock::Believe(const LibraryProcess& process, const Hold& hold, bool told) {
  const int64_t at_ns = site().NowNs();
  // Where time goes on, it may have been long ago that it was told.
  if (!(told && site().is_simulated()) && !hold.Holds()) return;
  locks_history_.beliefs.push_back({.process = process.end(),
                                    .lock_key = hold.fence().key,
                                    .lease = hold.shared()->lease(),
                                    .ttl_s = static_cast<int64_t>(times_.ttl_max_s),
                                    .at_ns = at_ns});
}

Co<void> Lock::Use(Session& session, LibraryProcess& process, Hold& hold, std::string name) {
  // Some fall asleep while they own, until their lease is gone.
  const bool oversleeps = session.random().OneIn(3);
  for (uint64_t updates = session.random().Between(1, 4); updates > 0; --updates) {
    if (oversleeps && updates == 1) {
      process.Pause();
      co_await session.SleepUpTo(times_.sleep_max);
      Believe(process, hold, /*told=*/false);
      process.Resume();
    }
    Believe(process, hold, /*told=*/false);
    Co<void> update = Update(session, process, hold, name);
    co_await update;
    co_await Think(session);
  }
  if (election_ && hold.Holds()) {
    Future<void> proclaim = hold.SetValue(session.UniqueValue());
    static_cast<void>(co_await proclaim);
  }
}

// It is tried whether the process believes to hold or not: the store judges.
Co<void> Lock::Update(Session& session, LibraryProcess& process, Hold& hold, std::string name) {
  checker::FencedUpdate update{.process = process.end(),
                               .lock_key = hold.fence().key,
                               .token = hold.fence().token,
                               .target = FullKey("fenced/" + name),
                               .value = session.UniqueValue(),
                               .called_ns = site().NowNs()};
  Future<Written> put = hold.Put(update.target, update.value);
  const absl::StatusOr<Written> written = co_await put;
  update.id = locks_history_.updates.size();
  update.returned_ns = site().NowNs();
  update.succeeded = written.ok();
  if (written.ok()) {
    update.revision = written->revision;
    ++ok_updates_;
  } else if (MayBeApplied(written.status())) {
    update.outcome = checker::Outcome::kInfo;
  } else {
    update.outcome = checker::Outcome::kFail;
  }
  locks_history_.updates.push_back(std::move(update));
}

// Deletes the key of whoever stands there, now and then.
Co<void> Lock::Operator(Session& session) {
  while (loading()) {
    co_await session.SleepUpTo(Seconds(10));
    const auto range =
        RangeOfPrefix(FullKey(fmt::format("{}/{}/", name(), session.random().Below(locks_))));
    const auto keys = co_await session.Range(range);
    if (!keys.ok() || keys.response.kvs_size() == 0) continue;
    const auto count = static_cast<uint64_t>(keys.response.kvs_size());
    const mvccpb::KeyValue pair =
        keys.response.kvs(static_cast<int>(session.random().Below(count)));
    evidence().operated_leases.insert(pair.lease());
    co_await session.Delete(pair.key());
  }
}

}  // namespace

std::unique_ptr<Workload> MakeLock(Site* site, History* history, Random random,
                                   ProcessMaker new_process, const LockTimes& times) {
  return std::make_unique<Lock>("lock", /*election=*/false, site, history, random,
                                std::move(new_process), times);
}

std::unique_ptr<Workload> MakeElection(Site* site, History* history, Random random,
                                       ProcessMaker new_process, const LockTimes& times) {
  return std::make_unique<Lock>("election", /*election=*/true, site, history, random,
                                std::move(new_process), times);
}

}  // namespace conclave::sim
