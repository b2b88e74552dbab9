// Runs each way of forming and replacing once to count its steps and disk operations, and then once
// for every fault at every one of them. Tier 2 runs a sample of these cases, and tier 3 runs all.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <bit>
#include <functional>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"

namespace conclave::sim::forming {
namespace {

// The sample has one case in this many. The number has no factor in common with the numbers of
// subsets, so that the sample has every subset.
constexpr size_t kSampleStride = 4;
// Crashed and wiped machines stay down for longer than an election takes.
constexpr Duration kDowntime = Seconds(3);

// Prints as its name.
struct Procedure {
  std::string name;
  FormingOptions options;
  // Starts the procedure in a formed cluster. Null if the procedure is the forming.
  void (*trigger)(FormingWorld& world) = nullptr;
  uint32_t victims = 0;      // the subset of machines whose members it replaces
  size_t voter_changes = 2;  // that it takes, counted from the trigger
  size_t final_size = options.size;

  friend void PrintTo(const Procedure& procedure, std::ostream* out) { *out << procedure.name; }
};

void WipeFounder(FormingWorld& world) {
  world.machine(0).Wipe();
  world.machine(0).Start();
}
void WipeFollower(FormingWorld& world) {
  world.machine(1).Wipe();
  world.machine(1).Start();
}
void KillFounder(FormingWorld& world) { world.machine(0).Kill(); }
void RemoveFollower(FormingWorld& world) {
  world.RemoveMember(0, world.machine(1).Describe().member);
}
void GrowToFive(FormingWorld& world) { world.Resize(0, 5); }

// Returns the number of committed voter sets that the history has when the procedure is complete.
size_t Begin(const Procedure& procedure, FormingWorld& world) {
  world.StartAll();
  if (procedure.trigger == nullptr) return procedure.options.size;
  EXPECT_TRUE(world.RunUntil([&] { return world.IsComplete(procedure.options.size); }));
  world.RunFor(Seconds(6));  // a member can be removed once the others have been connected for 5 s
  const size_t before = world.history().voters.size();
  procedure.trigger(world);
  return before + procedure.voter_changes;
}

// Returns true if the cluster has formed, and keeps a quorum when the subset of machines is wiped.
bool IsMinority(const Procedure& procedure, FormingWorld& world, uint32_t subset, bool complete) {
  const bool formed = procedure.trigger != nullptr || world.machine(0).serving();
  const uint32_t lost = complete ? subset : subset | procedure.victims;
  return formed && 2 * static_cast<size_t>(std::popcount(lost)) < procedure.options.size;
}

class EveryStepTest : public ::testing::TestWithParam<Procedure> {
 protected:
  explicit EveryStepTest(size_t stride = kSampleStride) : stride_(stride) {}

  void SetUp() override {
    FormingWorld world(GetParam().options);
    voter_sets_ = Begin(GetParam(), world);
    first_step_ = world.steps();
    for (size_t i = 0; i < world.machines(); ++i) {
      operations_.push_back(world.machine(i).disk_operations());
    }
    ASSERT_TRUE(world.RunUntil([&] { return IsComplete(world); })) << world.LastLines();
    world.RunFor(Milliseconds(10));
    last_step_ = world.steps();
    for (size_t i = 0; i < world.machines(); ++i) {
      operations_[i] = world.machine(i).disk_operations() - operations_[i];
    }
    end_ = world.Now();
  }

  void TearDown() override {
    fmt::print("{} steps, {} cases, {} of them healed\n", last_step_ - first_step_ + 1, cases_,
               healed_);
  }

  void WipeEverySubset() {
    size_t minorities = 0;
    AtEveryStep([&](FormingWorld& world, uint32_t subset) {
      const bool minority = IsMinority(GetParam(), world, subset, IsComplete(world));
      minorities += minority;
      Inject(world, subset, &Machine::Wipe);
      return minority;
    });
    EXPECT_GT(minorities, 0u);
    EXPECT_LT(healed_, cases_) << "the loss of a quorum must need an operator";
  }

  void CrashEverySubset() {
    AtEveryStep([](FormingWorld& world, uint32_t subset) {
      Inject(world, subset, &Machine::Crash);
      return true;
    });
  }

  void CrashAtEveryDiskOperation() {
    for (size_t i = 0; i < operations_.size(); ++i) {
      for (uint64_t count = 1; count <= operations_[i] && !HasFailure(); ++count) {
        RunCase(fmt::format("machine {}, operation {}", i, count), [&](FormingWorld& world) {
          Machine& machine = world.machine(i);
          machine.CrashAfter(count);
          EXPECT_TRUE(world.RunUntil([&] { return !machine.running(); }, end_ - world.Now()));
          return true;
        });
      }
    }
  }

 private:
  static void Inject(FormingWorld& world, uint32_t subset, void (Machine::*fault)()) {
    for (size_t i = 0; i < world.machines(); ++i) {
      if ((subset >> i & 1) != 0) (world.machine(i).*fault)();
    }
  }

  bool IsComplete(FormingWorld& world) const {
    return world.history().voters.size() == voter_sets_ && world.IsComplete(GetParam().final_size);
  }

  // Runs a case for each step and each subset of machines that is not empty.
  void AtEveryStep(const std::function<bool(FormingWorld&, uint32_t subset)>& inject) {
    for (uint64_t step = first_step_; step <= last_step_; ++step) {
      for (uint32_t subset = 1; subset < 1u << operations_.size() && !HasFailure(); ++subset) {
        RunCase(fmt::format("step {}, subset {:b}", step, subset), [&](FormingWorld& world) {
          EXPECT_TRUE(world.RunUntil([&] { return world.steps() >= step; }));
          return inject(world, subset);
        });
      }
    }
  }

  // `inject` returns true if the cluster must heal after its fault, whatever Check requires.
  void RunCase(const std::string& name, const std::function<bool(FormingWorld&)>& inject) {
    if (enumerated_++ % stride_ != 0) return;
    SCOPED_TRACE(name);
    FormingWorld world(GetParam().options);
    Begin(GetParam(), world);
    // The machine that the trigger has killed stays down until Finish.
    std::vector<Machine*> alive;
    for (size_t i = 0; i < world.machines(); ++i) {
      if (world.machine(i).running()) alive.push_back(&world.machine(i));
    }
    const bool must_heal = inject(world);
    world.RunFor(kDowntime);
    for (Machine* machine : alive) machine->Start();
    world.RunFor(2 * kReplaceAfter);
    if (alive.size() < world.machines() && world.history().disks.size() == world.machines()) {
      // No disk was wiped, so the replacement needs no help from the dead machine.
      EXPECT_TRUE(IsComplete(world)) << "no spare replaced the dead member\n" << world.LastLines();
    }
    EXPECT_THAT(world.Finish(), ::testing::IsEmpty()) << world.LastLines();
    const bool healed = IsHealed(world.history());
    EXPECT_TRUE(healed || !must_heal) << world.LastLines();
    ++cases_;
    healed_ += healed;
  }

  const size_t stride_;
  size_t enumerated_ = 0;
  size_t voter_sets_ = 0;  // in the history of the complete procedure
  uint64_t first_step_ = 0;
  uint64_t last_step_ = 0;
  std::vector<uint64_t> operations_;  // of the procedure, by machine
  Instant end_;
  size_t cases_ = 0;
  size_t healed_ = 0;
};

TEST_P(EveryStepTest, SurvivesTheLossOfAnyDisks) { WipeEverySubset(); }
TEST_P(EveryStepTest, HealsAfterAnyMachinesCrash) { CrashEverySubset(); }
TEST_P(EveryStepTest, HealsAfterACrashAtAnyDiskOperation) { CrashAtEveryDiskOperation(); }

auto ThreeVoterProcedures() {
  return ::testing::Values(Procedure{"Forming", {}},
                           Procedure{"LostDisk", {.one_name = true}, WipeFounder, 0b1},
                           Procedure{"Spare", {.spares = 1}, KillFounder, 0b1},
                           Procedure{"Rejoining", {.wal_dir = true}, RemoveFollower, 0b10});
}

INSTANTIATE_TEST_SUITE_P(ThreeVoters, EveryStepTest, ThreeVoterProcedures(),
                         ::testing::PrintToStringParamName());

class EveryStepFull : public EveryStepTest {
 protected:
  EveryStepFull() : EveryStepTest(/*stride=*/1) {}
};

TEST_P(EveryStepFull, SurvivesTheLossOfAnyDisks) { WipeEverySubset(); }
TEST_P(EveryStepFull, HealsAfterAnyMachinesCrash) { CrashEverySubset(); }
TEST_P(EveryStepFull, HealsAfterACrashAtAnyDiskOperation) { CrashAtEveryDiskOperation(); }

INSTANTIATE_TEST_SUITE_P(ThreeVoters, EveryStepFull, ThreeVoterProcedures(),
                         ::testing::PrintToStringParamName());

INSTANTIATE_TEST_SUITE_P(
    LargerClusters, EveryStepFull,
    ::testing::Values(
        Procedure{"FormingFive", {.size = 5}},
        Procedure{"FormingWithEverything",
                  {.spares = 1, .replicas = 1, .one_name = true, .auth = true, .short_log = true}},
        Procedure{"LostDiskOfFive", {.size = 5, .short_log = true}, WipeFollower, 0b10},
        Procedure{"Growing", {.spares = 2}, GrowToFive, 0, 2, 5}),
    ::testing::PrintToStringParamName());

}  // namespace
}  // namespace conclave::sim::forming
