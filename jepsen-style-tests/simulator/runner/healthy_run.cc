#include "jepsen-style-tests/simulator/runner/healthy_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "jepsen-style-tests/simulator/runner/run_outcome.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/cluster_checks.h"
#include "jepsen-style-tests/workload/session.h"
#include "jepsen-style-tests/workload/watch_stream.h"
#include "raft/transport/network_wait.h"

namespace conclave::sim {
namespace {

constexpr int kEpisodes = 3;
constexpr char kSteadyKey[] = "steady";

int64_t AnyOf(Random& random, std::initializer_list<int64_t> choices) {
  return choices.begin()[random.Below(choices.size())];
}

// Returns a part of `whole` between `low` and `high` percent.
Duration Percent(Random& random, Duration whole, uint64_t low, uint64_t high) {
  return whole * static_cast<int64_t>(random.Between(low, high)) / 100;
}

WorldOptions DrawHealthyWorld(Random random) {
  WorldOptions world{.clock_rate_ppm_max = 500, .measures_links = true};
  world.voters = static_cast<size_t>(AnyOf(random, {3, 3, 3, 5}));
  server::NodeOptions& node = world.member.node;
  const Duration election = Milliseconds(AnyOf(random, {500, 1000, 1000, 2000}));
  node.core.election_timeout = election;
  node.core.heartbeat_interval = election / 10;
  node.core.campaigns_early = true;
  node.log_watchdog.stall_max = server::NetworkWait(node.log_watchdog.stall_max, election);
  world.network.delay_min = election * AnyOf(random, {1, 1, 20, 500, 1500}) / 10'000;
  world.network.delay_max = world.network.delay_min * 6 / 5;
  world.member.segment_bytes = 4 << 20;
  world.member.disk.sync_min = std::chrono::microseconds(AnyOf(random, {200, 200, 10'000}));
  world.member.disk.sync_max = world.member.disk.sync_min * 2;
  return world;
}

class HealthyRun {
 public:
  HealthyRun(uint64_t seed, const RunOptions& options)
      : random_(Random(seed).Stream("healthy")),
        trace_(options.print),
        world_(DrawHealthyWorld(random_.Stream("options")), random_.Stream("world"), &trace_),
        election_(world_.options().member.node.core.election_timeout) {
    result_.seed = seed;
    result_.options =
        fmt::format("healthy   {} voters, election {} ms, links of {:.3g} ms, syncs of {:.3g} ms\n",
                    world_.size(), ToMilliseconds(election_),
                    ToSeconds(world_.options().network.delay_min) * 1e3,
                    ToSeconds(world_.options().member.disk.sync_min) * 1e3);
    if (options.print) options.print(result_.options);
  }

  RunResult Execute() {
    RunPhases(world_, [this] { Live(); });
    Conclude(world_, trace_, history_, result_);
    return std::move(result_);
  }

 private:
  void Live() {
    if (!Start()) return;
    using Episode = void (HealthyRun::*)();
    const std::vector<std::pair<const char*, Episode>> episodes = {
        {"import", &HealthyRun::Import},
        {"all-disks-stall", &HealthyRun::StallAllDisks},
        {"slow-disks", &HealthyRun::SlowAllDisks},
        {"burst", &HealthyRun::Burst},
        {"slow-client", &HealthyRun::SlowClient},
        {"busy-leader", &HealthyRun::BusyLeader},
        {"equal-loss", &HealthyRun::EqualLoss},
        {"restart", &HealthyRun::RestartFollowers},
        {"import-after-load", &HealthyRun::ImportAfterLoad},
        {"narrow-follower", &HealthyRun::NarrowFollower},
        {"import-narrow-follower", &HealthyRun::ImportWithNarrowFollower}};
    for (int i = 0; i < kEpisodes && IsSound(); ++i) {
      const auto& [name, episode] = episodes[random_.Below(episodes.size())];
      Begin(name);
      (this->*episode)();
      RunFor(Percent(random_, election_, 200, 1200));
      CheckThatNothingActed();
    }
    RunFor(10 * election_);
    CheckThatNothingActed();
    if (IsSound()) RealFault();
    if (IsSound()) CheckData();
  }

  bool Start() {
    for (size_t i = 0; i < world_.size(); ++i) world_.StartMember(i);
    RunFor(20 * election_);
    leader_ = world_.leader();
    if (leader_ == nullptr) {
      world_.Report("liveness: a healthy cluster elects no leader");
      return false;
    }
    term_ = leader_->node().core().term();
    Spawn(KeepLease(NewSession(leader_->position())));
    Spawn(PutAndGet(NewSession(leader_->position())));
    watch_ = std::make_unique<WatchStream>(&world_, NewSession(0).client(), leader_->position(),
                                           /*has_leader=*/true);
    etcdserverpb::WatchCreateRequest request;
    request.set_key(kSteadyKey);
    watch_->Create(request, [this](const checker::ReceivedWatchResponse& received) {
      watch_canceled_ |= received.response.canceled();
    });
    RunFor(2 * election_);
    return IsSound();
  }

  // ---- Clients. ----

  Session& NewSession(size_t member) {
    const SessionOptions options{
        .choice = MemberChoice::kSticky, .first_member = member, .timeout = Seconds(60)};
    return *sessions_.emplace_back(std::make_unique<Session>(
        &world_, &history_, options, random_.Stream(fmt::format("client {}", sessions_.size()))));
  }

  void Spawn(Co<void> client) { clients_.emplace_back(std::move(client)).Start(); }

  Co<void> KeepLease(Session& session) {
    const int64_t ttl_s = ToMilliseconds(server::NetworkWait(Seconds(10), election_)) / 1000;
    const auto grant = co_await session.LeaseGrant(0, ttl_s);
    if (!grant.ok()) world_.Report("liveness: a healthy cluster grants no lease");
    while (loading_) {
      co_await session.Sleep(Seconds(ttl_s) / 5);
      co_await session.LeaseKeepAlive(grant.response.id());
    }
  }

  Co<void> PutAndGet(Session& session) {
    while (loading_) {
      co_await session.Put(kSteadyKey, session.UniqueValue());
      co_await session.Get(kSteadyKey);
      co_await session.SleepUpTo(election_);
    }
  }

  // Writes values of `bytes` at least once, and until `end`. With `must_succeed`, none may fail.
  Co<void> Write(Session& session, size_t bytes, Instant end, bool must_succeed) {
    const std::string key = fmt::format("load/{}", session.client());
    do {
      const auto put = co_await session.Put(key, session.UniqueValue() + std::string(bytes, 'x'));
      if (!put.ok() && must_succeed) {
        world_.Report(fmt::format("restraint: failed write: {}", MessageOf(put.status)));
      }
      co_await session.Sleep(election_ / 20);
    } while (Now() < end);
  }

  // ---- Episodes. None of them is a fault. ----

  // Shapes both directions of each link of `member`, or of all links if that is null.
  void ShapeLinks(const Member* member, const LinkShape& shape) {
    for (size_t from = 0; from < world_.size(); ++from) {
      for (size_t to = 0; to < world_.size(); ++to) {
        if (member != nullptr && member->position() != from && member->position() != to) continue;
        world_.network().Shape(world_.member(from).end(), world_.member(to).end(), shape);
      }
    }
  }

  // Writes through `member` until the messages on links of this rate wait for up to two election
  // timeouts.
  void FillLinks(uint64_t bytes_per_second, size_t member) {
    const Duration queue = std::min<Duration>(Percent(random_, election_, 30, 200), Seconds(2));
    const auto writers = static_cast<uint64_t>(AnyOf(random_, {1, 4, 16}));
    const size_t bytes = bytes_per_second * ToMilliseconds(queue) / 1000 / writers;
    const Instant end = Now() + 12 * election_;
    for (uint64_t i = 0; i < writers; ++i) {
      Spawn(Write(NewSession(member), bytes, end, /*must_succeed=*/true));
    }
    RunFor(18 * election_);
    may_rest_ = true;
  }

  void Import() {
    const auto bytes_per_second = static_cast<uint64_t>(AnyOf(random_, {50 << 10, 200 << 10}));
    ShapeLinks(nullptr, {.bytes_per_second = bytes_per_second});
    FillLinks(bytes_per_second, random_.Below(world_.size()));
    ShapeLinks(nullptr, {});
  }

  // The follower's idle links beat its own narrow one, but not the leader's links to the others.
  void ImportWithNarrowFollower() {
    constexpr uint64_t kBytesPerSecond = 300 << 10;
    ShapeLinks(nullptr, {.bytes_per_second = kBytesPerSecond});
    const End narrow = world_.member((leader_->position() + 1) % world_.size()).end();
    world_.network().Shape(leader_->end(), narrow, {.bytes_per_second = kBytesPerSecond / 10});
    FillLinks(kBytesPerSecond, leader_->position());
    AwaitEmptyLinkTo(narrow);
  }

  void AwaitEmptyLinkTo(End follower) {
    RunUntil([&] { return world_.network().BytesQueued(leader_->end(), follower) == 0; },
             200 * election_);
    ShapeLinks(nullptr, {});
    RunFor(10 * election_);
  }

  // A retransmission delays all later messages, so the leader's busy links have more late pings.
  void EqualLoss() {
    ShapeLinks(nullptr, {.retransmitted_permille = random_.Between(30, 100),
                         .retransmission = election_ / 5});
    const Instant end = Now() + 20 * election_;
    for (size_t i = 0; i < world_.size(); ++i) {
      Spawn(Write(NewSession(i), 100, end, /*must_succeed=*/true));
    }
    RunFor(22 * election_);
    ShapeLinks(nullptr, {});
    may_rest_ = true;
  }

  // One follower falls behind, and a little loss makes some pings of the others late. A new leader
  // would not help.
  void NarrowFollower() {
    LinkShape shape{.retransmitted_permille = random_.Between(10, 30),
                    .retransmission = election_ / 5};
    ShapeLinks(nullptr, shape);
    const End narrow = world_.member((leader_->position() + 1) % world_.size()).end();
    shape.bytes_per_second = 20 << 10;
    for (size_t i = 0; i < world_.size(); ++i) {
      world_.network().Shape(world_.member(i).end(), narrow, shape);
    }
    const Instant end = Now() + 20 * election_;
    for (int i = 0; i < 4; ++i) {
      Spawn(Write(NewSession(leader_->position()), 1 << 10, end, /*must_succeed=*/true));
    }
    RunFor(22 * election_);
    // The loss ends first, so trials pass while the others still count late pings.
    ShapeLinks(nullptr, {});
    world_.network().Shape(leader_->end(), narrow, shape);
    AwaitEmptyLinkTo(narrow);
    may_rest_ = true;
  }

  // Shared storage fails over. The disks notice that, and its end, at slightly different times.
  void StallAllDisks() {
    const Duration length = Percent(random_, election_, 50, 3000);
    for (size_t i = 0; i < world_.size(); ++i) {
      SimDisk* const disk = &world_.member(i).disk();
      world_.After(Percent(random_, election_, 0, 30), [disk] { disk->Hang(); });
      world_.After(length + Percent(random_, election_, 0, 5), [disk] { disk->Unhang(); });
    }
    RunFor(length + election_);
  }

  void SlowAllDisks() {
    const Duration sync = Percent(random_, election_, 20, 150);
    SetDisks({.sync_min = sync, .sync_max = sync * 11 / 10});
    const Instant end = Now() + 12 * election_;
    for (size_t i = 0; i < world_.size(); ++i) {
      Spawn(Write(NewSession(i), 100, end, /*must_succeed=*/false));
    }
    RunFor(20 * election_);
    // After a sudden recovery, a leader in its last slow sync would have the only stalled disk.
    SetDisks({.sync_min = sync / 2, .sync_max = sync / 2});
    RunFor(3 * election_);
    SetDisks(world_.options().member.disk);
  }

  void SetDisks(const DiskOptions& options) {
    for (size_t i = 0; i < world_.size(); ++i) world_.member(i).disk().SetOptions(options);
  }

  void Burst() {
    for (size_t i = 0; i < 150; ++i) {
      Spawn(Write(NewSession(i % world_.size()), 4 << 10, Now(), /*must_succeed=*/true));
    }
    RunFor(3 * election_);
  }

  // Its main event loop is blocked most of the time, so its pings are late on healthy links.
  void BusyLeader() {
    for (const Instant end = Now() + 15 * election_; Now() < end && leader_->running();) {
      leader_->lane().Pause();
      RunFor(Percent(random_, election_, 20, 40));
      leader_->lane().Resume();
      RunFor(election_ / 20);
    }
    may_rest_ = true;
  }

  // The late pings and the trials of the busy leader say nothing about the import.
  void ImportAfterLoad() {
    BusyLeader();
    RunFor(Percent(random_, election_, 0, 400));
    Import();
  }

  void SlowClient() {
    watch_->SetReading(false);
    Spawn(WriteWatchedKey(NewSession(leader_->position())));
    RunFor(15 * election_);
    watch_->SetReading(true);
  }

  // Writes more than the window of the watch takes.
  Co<void> WriteWatchedKey(Session& session) {
    for (int i = 0; i < 10; ++i) {
      co_await session.Put(kSteadyKey, session.UniqueValue() + std::string(16 << 10, 'x'));
    }
    co_await session.Put(kSteadyKey, session.UniqueValue());
  }

  // The leader needs longer to reconnect to its followers than they need to find each other.
  void RestartFollowers() {
    for (size_t i = 0; i < world_.size(); ++i) {
      if (i == leader_->position()) continue;
      world_.EndMember(i, EndOfProcess::kStop);
      world_.StartMember(i);
      world_.network().Clog(leader_->end(), world_.member(i).end(), Now() + election_ * 2 / 5);
    }
    RunFor(3 * election_);
  }

  void CheckThatNothingActed() {
    for (size_t i = 0; i < world_.size() && IsSound(); ++i) {
      Member& member = world_.member(i);
      if (!member.running()) {
        world_.Report(fmt::format("restraint: exit: {} is down", member.name()));
      } else if (!member.store().Alarms().empty() || member.node().fenced()) {
        world_.Report(fmt::format("restraint: alarm: {} has one", member.name()));
      }
    }
    if (!IsSound()) return;
    if (!StillLeads(leader_, term_)) {
      world_.Report(fmt::format("restraint: election: {} no longer leads term {}", leader_->name(),
                                term_.value()));
    } else if (world_.configuration().voters.size() != world_.size()) {
      world_.Report("restraint: removal: a member has lost its vote");
    } else if (!world_.lease_ends().empty()) {
      world_.Report("restraint: expiry: a lease that is renewed has ended");
    } else if (watch_->over() || watch_canceled_) {
      world_.Report("restraint: closed stream: the watch has ended");
    }
  }

  bool StillLeads(const Member* member, raft::Term term) {
    Member* const leader = world_.leader();
    return leader == member && leader->node().core().term() == term;
  }

  // ---- The real faults that look most like those episodes. ----

  void RealFault() {
    // On long links, a follower would not be clearly better than a lossy leader.
    const bool is_near = world_.options().network.delay_max < election_ / 100;
    switch (random_.Below(is_near ? 4 : 2)) {
      case 0:
        return HangDisk(*leader_);
      case 1:
        return HangDisk(world_.member((leader_->position() + 1) % world_.size()));
      case 2:
        Begin("lossy-leader");
        ShapeLinks(leader_, {.retransmitted_permille = 200, .retransmission = election_ / 4});
        return ExpectNewLeader(may_rest_ ? 100 * election_ : 40 * election_);
      default:
        NarrowLeader(Percent(random_, election_, 50, 400));
        return NarrowSuccessor();
    }
  }

  void HangDisk(Member& member) {
    Begin(&member == leader_ ? "hung-leader" : "hung-follower");
    member.disk().Hang();
    const Instant exit_by =
        Now() + world_.options().member.node.log_watchdog.stall_max + 5 * election_ + Seconds(2);
    if (&member == leader_) ExpectNewLeader(5 * election_);
    if (!RunUntil([&] { return !member.running(); }, exit_by - Now())) {
      world_.Report(
          fmt::format("restraint: fault ignored: {} runs with a hung disk", member.name()));
      return;
    }
    member.disk().Unhang();
    world_.StartMember(member.position());
  }

  // Narrows the links of the leader, so that its messages wait for `queue`.
  void NarrowLeader(Duration queue) {
    Begin("narrow-leader");
    constexpr uint64_t kBytesPerSecond = 20 << 10;
    ShapeLinks(leader_, {.bytes_per_second = kBytesPerSecond});
    const size_t bytes = kBytesPerSecond * ToMilliseconds(queue) / 1000 / 4;
    const Duration limit = may_rest_ ? 80 * election_ : 20 * election_;
    for (int i = 0; i < 4; ++i) {
      Spawn(WriteWhileLeaderStays(NewSession(leader_->position()), bytes));
    }
    ExpectNewLeader(limit);
  }

  // The first leader is healthy again, and must support the next takeover.
  void NarrowSuccessor() {
    ShapeLinks(nullptr, {});
    if (!IsSound() || world_.leader() == nullptr) return;
    leader_ = world_.leader();
    term_ = leader_->node().core().term();
    RunFor(10 * election_);
    NarrowLeader(Percent(random_, election_, 200, 400));
  }

  // The leader can win again after a failed takeover, and its links look healthy without load.
  Co<void> WriteWhileLeaderStays(Session& session, size_t bytes) {
    const Member* const narrow = leader_;
    while (loading_ && leader_ == narrow &&
           (world_.leader() == nullptr || world_.leader() == narrow)) {
      co_await Write(session, bytes, Now(), /*must_succeed=*/false);
    }
  }

  // Expects another leader within `limit`, which then stays.
  void ExpectNewLeader(Duration limit) {
    const auto moved = [this] { return world_.leader() != nullptr && world_.leader() != leader_; };
    if (!RunUntil(moved, limit)) {
      world_.Report(fmt::format("restraint: fault ignored: {} still leads", leader_->name()));
      return;
    }
    Member* const successor = world_.leader();
    const raft::Term term = successor->node().core().term();
    RunFor(20 * election_);
    if (!StillLeads(successor, term)) {
      world_.Report(
          fmt::format("restraint: election: the successor {} was replaced", successor->name()));
    }
  }

  void CheckData() {
    ShapeLinks(nullptr, {});
    loading_ = false;
    const auto idle = [this] { return std::ranges::all_of(clients_, &Co<void>::done); };
    RunFacts facts;
    Co<void> reads = ReadFinalStates(world_, NewSession(0), false, facts.final_states);
    if (RunUntil(idle, Seconds(120))) reads.Start();
    if (!idle() || !RunUntil([&] { return reads.done(); }, Seconds(120))) {
      world_.Report("liveness: the clients of a healthy cluster never finish");
      return;
    }
    result_.reports = CheckEverything(world_, history_, facts);
  }

  // ---- The course of the run. ----

  void Begin(const char* name) {
    world_.Note("episode: {}", name);
    ++result_.faults[name];
  }

  Instant Now() { return world_.scheduler().Now(); }
  bool IsSound() const { return world_.Problems().empty(); }
  void RunFor(Duration duration) { world_.scheduler().RunUntil(Now() + duration); }

  bool RunUntil(const std::function<bool()>& condition, Duration limit) {
    for (const Instant end = Now() + limit; !condition(); RunFor(election_ / 10)) {
      if (Now() >= end) return false;
    }
    return true;
  }

  Random random_;
  Trace trace_;
  History history_;
  World world_;
  const Duration election_;  // the election timeout
  std::vector<std::unique_ptr<Session>> sessions_;
  std::vector<Co<void>> clients_;
  std::unique_ptr<WatchStream> watch_;
  bool watch_canceled_ = false;
  bool loading_ = true;
  bool may_rest_ = false;  // followers may be resting after a trial (takeover.h)
  Member* leader_ = nullptr;
  raft::Term term_;
  RunResult result_;
};

}  // namespace

bool AsksForHealthyRun(const RunOptions& options) {
  return std::ranges::find(options.workloads, kHealthyWorkload) != options.workloads.end();
}

RunResult RunHealthyCluster(uint64_t seed, const RunOptions& options) {
  return std::make_unique<HealthyRun>(seed, options)->Execute();
}

}  // namespace conclave::sim
