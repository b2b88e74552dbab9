// A member whose saves fail bounds its log, and the most similar healthy members do not.
#include <gtest/gtest.h>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>
#include "jepsen-style-tests/simulator/library/world.h"

namespace conclave::sim::library {
namespace {

struct Stateless : raft::StateMachine {
  std::string Apply(uint64_t, std::string_view) override { return ""; }
  absl::Status Save(std::ostream&) const override { return absl::OkStatus(); }
  absl::Status Restore(std::istream&) override { return absl::OkStatus(); }
};

class FailingSavesTest : public ::testing::Test {
 protected:
  FailingSavesTest() {
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(world_.Create(world_.AddMachine(3)).ok());
    for (uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(world_.Start(world_.machine(id)).ok());
    world_.Run(Seconds(3));
    for (Machine* machine : world_.Running())
      (CoreOf(machine).leading() ? leader_ : follower_) = machine;
    step_ = 2 * leader_->options.snapshot_every;
  }

  static const raft::Core& CoreOf(const Machine* machine) { return machine->member().core(); }

  // Sends requests for ten steps through `through`. Returns the longest log that `watched` had.
  uint64_t Load(Machine* through, const Machine* watched) {
    uint64_t longest = 0;
    for (uint64_t sent = 0; sent < 10 * step_; ++sent) {
      world_.SendRequest(*through);
      world_.Run(Milliseconds(5));
      const raft::CoreStatus log = CoreOf(watched).Status();
      longest = std::max(longest, log.last_index.Next() - log.first_index);
    }
    return longest;
  }

  const Subject subject_{.command = [](std::mt19937_64&) { return ""; },
                         .digest = [](const raft::StateMachine&) { return ""; },
                         .create = [] { return std::make_unique<Stateless>(); }};
  Checker checker_{subject_, 1};
  World world_{&checker_, 1};
  Machine* leader_ = nullptr;
  Machine* follower_ = nullptr;
  uint64_t step_ = 0;  // in entries
};

TEST_F(FailingSavesTest, ALeaderHandsOverToAMemberThatCanSave) {
  leader_->saves_fail = true;
  Load(follower_, leader_);
  EXPECT_FALSE(CoreOf(leader_).leading());
  EXPECT_GT(checker_.acknowledged(), 6 * step_);
}

TEST_F(FailingSavesTest, ALeaderStaysIfAllSavesFail) {
  for (Machine* machine : world_.Running()) machine->saves_fail = true;
  const raft::Term term = CoreOf(leader_).term();
  EXPECT_LT(Load(follower_, leader_), 3 * step_);
  EXPECT_EQ(CoreOf(leader_).term(), term);
  EXPECT_EQ(CoreOf(leader_).commit(), CoreOf(leader_).last_index());
}

TEST_F(FailingSavesTest, AFollowerBoundsItsLogAndCatchesUpFromASnapshot) {
  follower_->saves_fail = true;
  EXPECT_LT(Load(leader_, follower_), 4 * step_);
  EXPECT_GT(follower_->member().status().snapshots_installed, 0u);
  EXPECT_GT(checker_.acknowledged(), 7 * step_);
}

TEST_F(FailingSavesTest, AFollowerWhoseSaveIsOnlySlowKeepsReplicating) {
  follower_->process->save.Spend(Seconds(60));
  EXPECT_GT(Load(leader_, follower_), 7 * step_);
  EXPECT_EQ(follower_->member().status().snapshots_installed, 0u);
}

}  // namespace
}  // namespace conclave::sim::library
