// Runs each way of forming and replacing once to count its steps and disk operations, and then once
// for every fault at every one of them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"

namespace conclave::sim::forming {
namespace {

// Prints as its name.
struct Procedure {
  std::string name;
  FormingOptions options;
  // Starts the procedure in a formed cluster. Null if the procedure is the forming.
  void (*trigger)(FormingWorld& world) = nullptr;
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

class EveryStepTest : public ::testing::TestWithParam<Procedure> {
 protected:
  void SetUp() override {
    FormingWorld world(GetParam().options);
    const size_t voter_sets = Begin(GetParam(), world);
    first_step_ = world.steps();
    for (size_t i = 0; i < world.machines(); ++i) {
      operations_.push_back(world.machine(i).disk_operations());
    }
    ASSERT_TRUE(world.RunUntil([&] {
      return world.history().voters.size() == voter_sets && world.IsComplete(GetParam().final_size);
    })) << world.LastLines();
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

  // Calls `fault` at each step, for the machines of each subset that is not empty.
  void AtEveryStep(void (Machine::*fault)()) {
    for (uint64_t step = first_step_; step <= last_step_; ++step) {
      for (uint32_t subset = 1; subset < 1u << operations_.size() && !HasFailure(); ++subset) {
        RunCase(fmt::format("step {}, subset {:b}", step, subset), [&](FormingWorld& world) {
          ASSERT_TRUE(world.RunUntil([&] { return world.steps() >= step; }));
          for (size_t i = 0; i < world.machines(); ++i) {
            if ((subset >> i & 1) != 0) (world.machine(i).*fault)();
          }
        });
      }
    }
  }

  void WipeEverySubset() {
    AtEveryStep(&Machine::Wipe);
    EXPECT_GT(healed_, 0u);
    EXPECT_LT(healed_, cases_) << "the loss of a quorum must need an operator";
  }

  void CrashEverySubset() {
    AtEveryStep(&Machine::Crash);
    EXPECT_EQ(healed_, cases_);
  }

  void CrashAtEveryDiskOperation() {
    for (size_t i = 0; i < operations_.size(); ++i) {
      for (uint64_t count = 1; count <= operations_[i] && !HasFailure(); ++count) {
        RunCase(fmt::format("machine {}, operation {}", i, count), [&](FormingWorld& world) {
          Machine& machine = world.machine(i);
          machine.CrashAfter(count);
          ASSERT_TRUE(world.RunUntil([&] { return !machine.running(); }, end_ - world.Now()));
        });
      }
    }
    EXPECT_EQ(healed_, cases_);
  }

 private:
  void RunCase(const std::string& name, const std::function<void(FormingWorld&)>& inject) {
    SCOPED_TRACE(name);
    FormingWorld world(GetParam().options);
    Begin(GetParam(), world);
    inject(world);
    EXPECT_THAT(world.Finish(), ::testing::IsEmpty()) << world.LastLines();
    ++cases_;
    healed_ += IsHealed(world.history());
  }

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

INSTANTIATE_TEST_SUITE_P(ThreeVoters, EveryStepTest,
                         ::testing::Values(Procedure{"Forming", {}},
                                           Procedure{"LostDisk", {.one_name = true}, WipeFounder},
                                           Procedure{"Spare", {.spares = 1}, KillFounder},
                                           Procedure{
                                               "Rejoining", {.wal_dir = true}, RemoveFollower}),
                         ::testing::PrintToStringParamName());

using EveryStepFull = EveryStepTest;

TEST_P(EveryStepFull, SurvivesTheLossOfAnyDisks) { WipeEverySubset(); }
TEST_P(EveryStepFull, HealsAfterAnyMachinesCrash) { CrashEverySubset(); }
TEST_P(EveryStepFull, HealsAfterACrashAtAnyDiskOperation) { CrashAtEveryDiskOperation(); }

INSTANTIATE_TEST_SUITE_P(
    LargerClusters, EveryStepFull,
    ::testing::Values(
        Procedure{"FormingFive", {.size = 5}},
        Procedure{"FormingWithEverything",
                  {.spares = 1, .replicas = 1, .one_name = true, .auth = true, .short_log = true}},
        Procedure{"LostDiskOfFive", {.size = 5, .short_log = true}, WipeFollower},
        Procedure{"Growing", {.spares = 2}, GrowToFive, 2, 5}),
    ::testing::PrintToStringParamName());

}  // namespace
}  // namespace conclave::sim::forming
