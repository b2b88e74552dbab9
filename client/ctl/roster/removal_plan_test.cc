#include "client/ctl/roster/removal_plan.h"

#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

std::string PlannedNames(const std::vector<ListedVoter>& candidates, std::size_t count) {
  std::string names;
  for (const ListedVoter& voter : PlanRemovals(candidates, count)) names += voter.name + " ";
  return names;
}

TEST(RemovalPlanTest, ComparesNumbersAsNumbers) {
  EXPECT_TRUE(NaturalLess("db9", "db10"));
  EXPECT_TRUE(NaturalLess("10.0.9.20", "10.0.10.3"));
  EXPECT_TRUE(NaturalLess("a10", "b9"));
  EXPECT_TRUE(NaturalLess("db", "db0"));
  EXPECT_FALSE(NaturalLess("db1", "db1"));
}

TEST(RemovalPlanTest, ChoosesMembersThatAreDownAndThenTheLastNames) {
  const std::vector<ListedVoter> voters = {
      {.name = "db10"}, {.name = "db1", .up = false}, {.name = "db9"}, {.name = "db2"}};
  EXPECT_EQ(PlannedNames(voters, 0), "");
  EXPECT_EQ(PlannedNames(voters, 1), "db1 ");
  EXPECT_EQ(PlannedNames(voters, 3), "db1 db10 db9 ");
  EXPECT_EQ(PlannedNames(voters, 5), "db1 db10 db9 db2 ");
}

TEST(RemovalPlanTest, RemovesTheLeaderAndTheConnectedMemberLast) {
  const std::vector<ListedVoter> voters = {
      {.name = "a"}, {.name = "b"}, {.name = "c", .leads = true}, {.name = "d", .connected = true}};
  EXPECT_EQ(PlannedNames(voters, 3), "b c d ");
}

}  // namespace
}  // namespace conclave::ctl
