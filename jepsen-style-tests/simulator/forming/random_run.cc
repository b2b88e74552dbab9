#include "jepsen-style-tests/simulator/forming/random_run.h"

#include <algorithm>
#include <set>
#include <vector>

namespace conclave::sim::forming {
namespace {

class RandomFaults {
 public:
  explicit RandomFaults(FormingWorld* world)
      : world_(world),
        random_(Random(world->options().seed).Stream("faults")),
        keeps_quorum_(!random_.OneIn(4)) {}

  void Run() {
    if (random_.OneIn(2)) ChangeNetwork();
    for (size_t i = 0; i < world_->machines(); ++i) StartLater(i, Milliseconds(1500));
    const uint64_t pause_max_ms = random_.OneIn(2) ? 1000 : 5000;
    for (const Instant end = world_->Now() + Seconds(40); world_->Now() < end;) {
      Inject(random_.Below(world_->machines()));
      world_->RunFor(Milliseconds(random_.Between(1, pause_max_ms)));
    }
    for (const EventId event : undo_events_) world_->scheduler().Cancel(event);
  }

 private:
  void Inject(size_t index) {
    Machine& machine = world_->machine(index);
    switch (random_.Below(12)) {
      case 0:
        machine.Kill();
        return StartLater(index, FaultTime());
      case 1:
        for (const size_t other : Subset()) {
          world_->machine(other).Crash();
          StartLater(other, FaultTime());
        }
        return;
      case 2:
        return machine.CrashAfter(random_.Between(1, 60));
      case 3:
        machine.Pause();
        return Later(FaultTime(), [&machine] { machine.Heal(); });
      case 4:
        world_->Partition(Subset());
        return Later(FaultTime(), [world = world_] { world->HealLinks(); });
      case 5:
        return ChangeDns(index);
      case 6:
        return ChangeNetwork();
      case 7:
        return Resize(index);
      case 8:
        return RemoveMember(index);
      default:
        return Wipe(keeps_quorum_ || random_.OneIn(2) ? std::set{index} : Subset());
    }
  }

  std::set<size_t> Subset() {
    std::set<size_t> subset;
    for (size_t i = 0; i < world_->machines(); ++i) {
      if (random_.OneIn(2)) subset.insert(i);
    }
    return subset;
  }

  Duration FaultTime() { return random_.OneIn(3) ? 3 * kReplaceAfter : Seconds(2); }

  void Later(Duration limit, Task task) {
    const Duration delay = Milliseconds(random_.Below(ToMilliseconds(limit)));
    undo_events_.push_back(world_->scheduler().After(delay, std::move(task)));
  }

  void StartLater(size_t index, Duration limit) {
    Later(limit, [machine = &world_->machine(index)] { machine->Start(); });
  }

  // Machines that are down count as lost, so this errs on the safe side.
  bool QuorumSurvivesWithout(size_t index) {
    std::set<uint64_t> left;
    std::vector<std::set<uint64_t>> configurations = {world_->Voters()};
    for (size_t i = 0; i < world_->machines(); ++i) {
      const History::Node node = world_->machine(i).Describe();
      if (i != index) left.insert(node.member);
      if (world_->machine(i).serving()) configurations.push_back(node.voters);
    }
    return std::ranges::all_of(configurations, [&](const std::set<uint64_t>& voters) {
      const auto survives = [&](uint64_t id) { return left.contains(id); };
      return static_cast<size_t>(std::ranges::count_if(voters, survives)) > voters.size() / 2;
    });
  }

  void Wipe(const std::set<size_t>& machines) {
    for (const size_t index : machines) {
      if (keeps_quorum_ && !QuorumSurvivesWithout(index)) continue;
      world_->machine(index).Wipe();
      StartLater(index, FaultTime());
    }
  }

  // With spares, enough nodes for a second cluster can be empty while others have data. The answer
  // for the one name must then list a node with data, which is the promise that --join requires.
  void ChangeDns(size_t index) {
    const FormingOptions& options = world_->options();
    std::set<size_t> hidden = Subset();
    if (options.one_name && options.spares > 0) {
      hidden = keeps_quorum_ && options.size >= 3 ? std::set{index} : std::set<size_t>();
    }
    world_->SetDns(hidden, /*stale=*/random_.OneIn(3));
    Later(FaultTime(), [world = world_] { world->SetDns({}); });
  }

  void ChangeNetwork() {
    NetworkOptions options;
    if (!random_.OneIn(3)) {
      options = {.delay_max = Milliseconds(random_.Between(1, 50)),
                 .slow_permille = random_.Below(100),
                 .slow_max = Seconds(2),
                 .loss_permille = random_.Below(30),
                 .repeat_permille = random_.Below(300),
                 .ordered = false};
    }
    world_->network().set_options(options);
  }

  void Resize(size_t via) {
    const FormingOptions& options = world_->options();
    world_->Resize(
        via, random_.Between(std::min<size_t>(options.size, 3), options.size + options.spares));
  }

  void RemoveMember(size_t via) {
    const size_t index = random_.Below(world_->machines());
    const uint64_t member = world_->machine(index).Describe().member;
    if (member != 0 && QuorumSurvivesWithout(index)) world_->RemoveMember(via, member);
  }

  FormingWorld* const world_;
  Random random_;
  const bool keeps_quorum_;
  std::vector<EventId> undo_events_;
};

}  // namespace

FormingOptions RandomOptions(uint64_t seed) {
  Random random = Random(seed).Stream("options");
  constexpr size_t kSizes[] = {1, 2, 3, 3, 3, 3, 4, 5};
  return {.seed = seed,
          .size = kSizes[random.Below(std::size(kSizes))],
          .spares = random.Below(3),
          .replicas = random.OneIn(3) ? random.Between(1, 2) : 0,
          .one_name = random.OneIn(2),
          .auth = random.OneIn(3),
          .wal_dir = random.OneIn(3),
          .short_log = random.OneIn(2)};
}

void RunRandomFaults(FormingWorld& world) { RandomFaults(&world).Run(); }

}  // namespace conclave::sim::forming
