#include "jepsen-style-tests/simulator/library/scenario.h"

#include <fmt/format.h>
#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>
#include "jepsen-style-tests/simulator/world/partition.h"

namespace conclave::sim::library {

namespace {

class Scenario {
 public:
  Scenario(World& world, const Checker& checker)
      : world_(world), checker_(checker), random_(world.random()) {}

  void Run() {
    const uint64_t founders = random_.OneIn(3) ? 1 : random_.OneIn(5) ? 5 : 3;
    while (world_.machines() < founders) Must(world_.Create(world_.AddMachine(founders)));
    using Episode = void (Scenario::*)();
    constexpr Episode kEpisodes[] = {&Scenario::SlowFollower,    &Scenario::FullFollower,
                                     &Scenario::CorruptSnapshot, &Scenario::SlowRestore,
                                     &Scenario::RestartAlone,    &Scenario::WipeFounder,
                                     &Scenario::LoseMajority,    &Scenario::FailingSaves};
    Repair();
    for (int round = 0; round < 4; ++round) {
      (this->*(round % 2 == 0 ? &Scenario::RandomFaults
                              : kEpisodes[random_.Below(std::size(kEpisodes))]))();
      Repair();
    }
  }

 private:
  // ---- Episodes. Each begins with at least three healthy voters. ----

  void RandomFaults() {
    world_.network().set_options(
        {.slow_permille = 10, .slow_max = Milliseconds(100), .loss_permille = random_.Below(20)});
    for (int step = 0; step < 10; ++step) {
      if (world_.Running().empty()) StartAll();
      InjectFault(Any());
      Load(random_.Below(30), Milliseconds(20));
    }
  }

  void InjectFault(Machine& machine) {
    if (machine.process->lane.paused()) return machine.process->lane.Resume();
    Member& member = machine.member();
    const raft::NodeId other(Any().id());
    switch (random_.Below(14)) {
      case 0:
        return world_.Kill(machine, /*power_loss=*/random_.OneIn(2));
      case 1:
        doomed_.insert(machine.id());
        return machine.disk.CrashAfter(random_.Below(40));
      case 2:
        KillAll(/*power_loss=*/true);
        return StartAll();
      case 3:
        return machine.process->lane.Pause();
      case 4:
      case 5:
        return Partition();
      case 6:
        return member.transfer().MoveTo(other, [](const absl::Status&) {});
      case 7:
        return member.Snapshot(Reply<absl::StatusOr<uint64_t>>([](const auto&) {}));
      case 8:
        return void(Add(machine, /*learner=*/random_.OneIn(2)));
      case 9:
        if (member.machine().table().learners.contains(other))
          return member.AllowVote(other, Change());
        if (other.value() != machine.id()) member.Remove(other, Change());
        return;
      default:
        return Heal();
    }
  }

  void Partition() {
    const std::vector<Machine*> running = world_.Running();
    if (running.size() < 2) return;
    const PartitionShape shape = DrawPartition(running.size(), random_);
    world_.Note("partition: " + shape.name);
    for (const auto& [from, to] : shape.cuts)
      world_.network().Cut(running[from]->id(), running[to]->id());
  }

  void SlowFollower() {
    Machine& slow = Follower("applies slowly");
    slow.apply_time = Milliseconds(100);
    ExpectServiceWithout(slow);
  }

  void FullFollower() {
    Machine& full = Follower("has a full disk");
    Outrun(full);
    Must(world_.Start(full));
    full.disk.SetOptions({.faults_under = random_.OneIn(4) ? "data" : "data/snapshot"});
    full.disk.SetFull(full.disk_was_full = true);
    ExpectServiceWithout(full);
  }

  // The saves of one member fail, or those of all.
  void FailingSaves() {
    const std::vector<Machine*> all = world_.Running();
    Machine& leader = Leader();
    const raft::Term term = leader.member().core().term();
    const std::vector<Machine*> failing =
        random_.OneIn(3) ? all : std::vector{random_.OneIn(2) ? &leader : &Any()};
    for (Machine* machine : failing) machine->saves_fail = true;
    // The three steps of an overrun, the tail before them, and the entries under way.
    const uint64_t every = leader.options.snapshot_every;
    const uint64_t log_max = 7 * every + kHeldEntriesMax + 20;
    const size_t before = checker_.acknowledged();
    for (uint64_t sent = 0; sent < 2 * log_max; sent += 10) {
      Load(10);
      ExpectLogsBelow(log_max, failing);
    }
    const bool leader_fails_alone = failing == std::vector{&leader};
    if (failing == all) {
      world_.Expect(checker_.acknowledged() > before + every, "failed saves stop writes early");
    } else if (leader_fails_alone) {
      world_.Await("a leader that can save", [&] { return &Leader() != &leader; });
    } else {
      world_.Expect(Leader().member().core().term() == term, "a follower's saves depose a leader");
    }
    if (failing == all) {
      for (Machine* machine : failing) machine->saves_fail = false;
    }
    const size_t goal = checker_.acknowledged() + every;
    world_.Await("writes after failed saves", [&] {
      Load(10);
      return checker_.acknowledged() > goal;
    });
  }

  void CorruptSnapshot() {
    Machine& behind = Follower("needs a snapshot that is corrupt");
    Outrun(behind);
    SimDisk& disk = Leader().disk;
    disk.FlipBits("data/snapshot", random_.Below(disk.Contents("data/snapshot").size()), 0x10);
    Must(world_.Start(behind));
    world_.Await("a sound snapshot", [&] { return HasAllCommands(&behind); });
  }

  void SlowRestore() {
    Machine& added = Add(Leader(), /*learner=*/false);
    Outrun(added);
    Must(world_.Start(added));
    added.process->apply.Spend(Seconds(1));
    world_.Run(Milliseconds(900));
    world_.Expect(!Leader().member().core().configuration().IsVoter(raft::NodeId(added.id())),
                  "a new member votes before it has restored the state");
  }

  void RestartAlone() {
    Load(10);
    Machine& survivor = Any();
    const size_t before = survivor.process->state->position();
    KillAll(/*power_loss=*/false);
    Must(world_.Start(survivor));
    const auto seen = std::make_shared<std::optional<size_t>>();
    survivor.member().Read(/*linearizable=*/false,
                           [seen, &survivor] { *seen = survivor.process->state->position(); },
                           Reply<absl::Status>([](const absl::Status&) {}));
    world_.Await("a stale read", [&] { return seen->has_value(); });
    world_.Expect(*seen >= before, "a member that restarts alone shows an older state");
  }

  void WipeFounder() {
    Machine& wiped = *world_.Running().front();
    Wipe(wiped);
    world_.Expect(!world_.Start(wiped).ok(), "an emptied member starts beside its cluster");
    world_.Await("a removal", [&] {
      if (*changes_ == 0) Any().member().Remove(raft::NodeId(wiped.id()), Change());
      return Any().member().machine().table().removed.contains(raft::NodeId(wiped.id()));
    });
  }

  void LoseMajority() {
    std::vector<Machine*> lost = world_.Running();
    Machine& survivor = *lost.back();
    lost.pop_back();
    // The others reach later terms and indexes. Their restarts drop the pending commands.
    for (int restart = 0; restart < 2; ++restart) {
      KillAll(/*power_loss=*/false);
      for (Machine* machine : lost) Must(world_.Start(*machine));
      Leader();
      world_.Run(Milliseconds(50));
    }
    const raft::Term lost_term = Leader().member().core().term();
    const raft::LogIndex lost_index = Leader().member().core().last_index();
    KillAll(/*power_loss=*/true);
    const bool wiped = random_.OneIn(2);
    if (wiped) {
      for (Machine* machine : lost) Wipe(*machine);
      for (Machine* machine : lost) world_.Start(*machine).IgnoreError();
      world_.Run(Seconds(1));
      Must(world_.Start(survivor));
      AwaitOutOfService("a second cluster to stop", lost);
      KillAll(/*power_loss=*/true);
    }
    Must(world_.Recover(survivor));
    world_.Kill(survivor, /*power_loss=*/true);
    Must(world_.Start(survivor));
    if (random_.OneIn(2)) {  // before the log has followed the raised index
      world_.Kill(survivor, /*power_loss=*/true);
      Must(world_.Start(survivor));
    }
    const raft::Core& core = survivor.member().core();
    // Soon after an earlier recovery, quick elections may have outrun the clock's seconds.
    const bool again = std::exchange(recovered_, true);
    world_.Expect((core.term() > lost_term || again) && core.last_index() > lost_index,
                  "a recovered cluster reuses terms or indexes");
    for (Machine* machine : lost) world_.Start(*machine).IgnoreError();
    AwaitOutOfService("former members to stop", lost);
    for (Machine* machine : lost) Retire(*machine);
  }

  // ---- Their parts. ----

  void Load(uint64_t requests, Duration pause = Milliseconds(4)) {
    for (; requests > 0 && !world_.Running().empty(); --requests) {
      world_.SendRequest(Any());
      world_.Run(Duration(random_.Below(2 * pause.count())));
    }
  }

  // Keeps `machine` down until it needs a snapshot.
  void Outrun(Machine& machine) {
    world_.Kill(machine);
    const raft::LogIndex last = Leader().member().core().last_index();
    world_.Await("a compaction", [&] {
      Load(10);
      return Leader().member().core().Status().first_index > last + 2;
    });
    world_.Run(Milliseconds(200));
  }

  void ExpectServiceWithout(const Machine& faulty) {
    // The entries since the last save, the tail before it, and those during a save.
    const uint64_t log_max = 3 * faulty.options.snapshot_every + kHeldEntriesMax + 20;
    const size_t goal = checker_.acknowledged() + log_max;
    world_.Await("the healthy members to serve", [&] {
      Load(20);
      std::vector<Machine*> saving = world_.Running();
      std::erase_if(saving, [](const Machine* machine) { return machine->disk.full(); });
      ExpectLogsBelow(log_max, saving);
      return checker_.acknowledged() > goal;
    });
  }

  void ExpectLogsBelow(uint64_t entries, const std::vector<Machine*>& machines) {
    for (const Machine* machine : machines) {
      const raft::CoreStatus log = machine->member().core().Status();
      world_.Expect(log.last_index < log.first_index + entries,
                    fmt::format("the log of member {} exceeds its bound", machine->id()));
    }
  }

  void AwaitOutOfService(const std::string& what, const std::vector<Machine*>& machines) {
    world_.Await(what, [&] {
      return std::ranges::none_of(machines, [](const Machine* machine) {
        return machine->running() && machine->member().serving();
      });
    });
  }

  // Empties the directory, and lets the next start create it, as release 0.4.0 does.
  void Wipe(Machine& machine) {
    world_.Note(fmt::format("member {} loses its data", machine.id()));
    Retire(machine);
    Must(machine.disk.RemoveTree("data"));
    machine.options.create_if_missing = true;
  }

  void Retire(Machine& machine) {
    world_.Kill(machine);
    retired_.insert(machine.id());
  }

  Machine& Add(Machine& through, bool learner) {
    Machine& added = world_.AddMachine(world_.machines() + 1);
    added.options.join = true;
    world_.Note(fmt::format("adding member {}", added.id()));
    through.member().Add(raft::NodeId(added.id()), std::to_string(added.id()), learner, Change());
    return added;
  }

  // Returns the reply of a membership change, which may fail.
  Reply<Member::Result> Change() {
    ++*changes_;
    return Reply<Member::Result>([changes = changes_](const Member::Result&) { --*changes; });
  }

  void KillAll(bool power_loss) {
    for (Machine* machine : world_.Running()) world_.Kill(*machine, power_loss);
  }

  void StartAll() {
    for (uint64_t id = 1; id <= world_.machines(); ++id) {
      Machine& machine = world_.machine(id);
      if (machine.running() || retired_.contains(id)) continue;
      const absl::Status status = world_.Start(machine);
      if (machine.disk.Exists("data/snapshot")) Must(status);  // otherwise it may not be added
    }
  }

  void Heal() {
    world_.Note("healing");
    world_.network().HealAll();
    for (Machine* machine : world_.Running()) machine->process->lane.Resume();
    StartAll();
  }

  // Ends all faults, and waits until at least three voters have all commands.
  void Repair() {
    world_.network().set_options({});
    for (uint64_t id = 1; id <= world_.machines(); ++id) {
      Machine& machine = world_.machine(id);
      machine.apply_time = {};
      machine.saves_fail = false;
      if (doomed_.erase(id) > 0 || machine.disk.full()) world_.Kill(machine, /*power_loss=*/true);
      machine.disk.SetFull(false);
    }
    Heal();
    // A change that has timed out may still be in the log, so the cluster must stay settled.
    int settled = 0;
    world_.Await("all members to catch up", [&] {
      settled = Settle() ? settled + 1 : 0;
      return settled > 15;
    });
  }

  // Takes one step toward a healthy cluster. Returns true if none is needed.
  bool Settle() {
    Machine& leader = Leader();
    const raft::Core& core = leader.member().core();
    if (*changes_ > 0 || core.applied() < core.last_index()) return false;
    const raft::library::MemberTable table = leader.member().machine().table();
    for (uint64_t id = 1; id <= world_.machines(); ++id) {
      if (!table.members.contains(raft::NodeId(id))) Retire(world_.machine(id));
    }
    if (!leader.running()) return false;
    const size_t voters = table.members.size() - table.learners.size();
    world_.Expect(core.configuration().voters.size() <= voters, "a learner has become a voter");
    if (voters < 3) {
      Add(leader, /*learner=*/false);
      return false;
    }
    StartAll();
    return core.configuration().voters.size() == voters &&
           table.started.size() == table.members.size() &&
           std::ranges::all_of(world_.Running(), [&](const Machine* machine) {
             return HasAllCommands(machine) &&
                    machine->member().core().applied() == core.last_index();
           });
  }

  bool HasAllCommands(const Machine* machine) const {
    return machine->process->state->position() == checker_.applied();
  }

  Machine& Any() {
    const std::vector<Machine*> running = world_.Running();
    return *running.at(random_.Below(running.size()));
  }

  // Waits for a leader of the highest term among the members that serve.
  Machine& Leader() {
    const auto rank = [](const Machine* machine) {
      const Member& member = machine->member();
      return std::tuple(member.serving(), member.core().term(), member.core().leading());
    };
    const auto best = [&] { return std::ranges::max(world_.Running(), {}, rank); };
    world_.Await("a leader", [&] { return best()->member().core().leading(); });
    return *best();
  }

  Machine& Follower(const std::string& fault) {
    const Machine* const leader = &Leader();
    Machine* follower = &Any();
    while (follower == leader) follower = &Any();
    world_.Note(fmt::format("member {} {}", follower->id(), fault));
    return *follower;
  }

  void Must(const absl::Status& status) { world_.Expect(status.ok(), status.ToString()); }

  World& world_;
  const Checker& checker_;
  Random& random_;
  bool recovered_ = false;
  std::set<uint64_t> retired_;                                     // never started again
  std::set<uint64_t> doomed_;                                      // about to lose power
  const std::shared_ptr<int> changes_ = std::make_shared<int>(0);  // pending
};

}  // namespace

void RunScenario(World& world, const Checker& checker) { Scenario(world, checker).Run(); }

}  // namespace conclave::sim::library
