// Which instances a stage of a rollout takes.
#include "client/documents/store/stage_choice.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "client/documents/store/reading.h"
#include "gmock/gmock.h"

namespace conclave::config {
namespace {

std::vector<StageCandidate> Fleet(int64_t version, size_t size) {
  std::vector<StageCandidate> fleet;
  for (size_t i = 0; i < size; ++i) {
    const std::string name = "host" + std::to_string(i);
    fleet.push_back({.name = name, .place = PlaceInStage("app", version, name)});
  }
  std::ranges::stable_sort(fleet, {}, &StageCandidate::place);
  return fleet;
}

// Returns the instances that take the version, as their readers decide it.
std::vector<std::string> Takers(const std::vector<StageCandidate>& fleet, const Stage& stage) {
  std::vector<std::string> names;
  for (const StageCandidate& each : fleet) {
    const Instance instance{.name = each.name, .labels = {}};
    const bool takes = each.obeys_names
                           ? TakesPart(instance, "app", stage)
                           : TakesPart(instance, "app", static_cast<const ConfigStage&>(stage));
    if (takes) names.push_back(each.name);
  }
  std::ranges::sort(names);
  return names;
}

TEST(StageChoiceTest, EachStageTakesItsShareRoundedUpAndNeverAllOfSeveral) {
  Random random(1);
  for (int64_t version = 1; version <= 300; ++version) {
    const size_t size = random.Between(1, version % 30 == 0 ? 1500 : 12);
    std::vector<StageCandidate> fleet = Fleet(version, size);
    const bool mixed = random.OneIn(2);
    for (StageCandidate& each : fleet) each.obeys_names = !mixed || random.OneIn(2);
    Stage stage{{.version = {.number = version}}};
    std::vector<std::string> before;
    for (const size_t percent : {1U, 10U, 25U, 50U, 99U, 100U}) {
      SCOPED_TRACE(testing::Message() << "version " << version << ", " << percent << " %");
      stage = AdvancedStage(stage, static_cast<int>(percent), fleet, {""});
      const std::vector<std::string> now = Takers(fleet, stage);
      size_t share = (size * percent + 99) / 100;
      if (percent < 100 && size > 1 && share == size) --share;
      EXPECT_LE(now.size(), share);
      // Two readers of an earlier release can have the same place.
      EXPECT_GE(now.size() + (mixed && size > 12 ? 2 : 0), share);
      EXPECT_TRUE(std::ranges::includes(now, before));
      EXPECT_EQ(stage.note, "");
      before = now;
    }
  }
}

TEST(StageChoiceTest, InstancesThatStartLaterStayOutOfASmallStage) {
  const Stage stage = AdvancedStage({{.version = {.number = 2}}}, 50, Fleet(2, 2), {""});
  EXPECT_EQ(Takers(Fleet(2, 50), stage).size(), 1U);
}

TEST(StageChoiceTest, OnlyReadersOfChangedLayersExceedTheShare) {
  std::vector<StageCandidate> fleet = Fleet(2, 4);
  fleet[1].parts = {"a"};
  fleet[2].parts = {"a", "b"};
  fleet[3].parts = {"c"};
  const Stage first{{.version = {.number = 2}}};
  const Stage within = AdvancedStage(first, 25, fleet, {"", "a", "b"});
  EXPECT_THAT(Takers(fleet, within), testing::ElementsAre(fleet[2].name));
  EXPECT_EQ(within.note, "");
  const Stage beyond = AdvancedStage(first, 25, fleet, {"", "a", "b", "c"});
  EXPECT_THAT(Takers(fleet, beyond), testing::UnorderedElementsAre(fleet[2].name, fleet[3].name));
  EXPECT_THAT(beyond.note, testing::HasSubstr("takes 2 of 4 instances instead of 1"));
  const Stage next = AdvancedStage(beyond, 50, fleet, {"", "a", "b", "c"});
  EXPECT_EQ(Takers(fleet, next), Takers(fleet, beyond));
  EXPECT_EQ(next.note, "");
}

TEST(StageChoiceTest, ALargeStageTakesTheCheckedInstanceWithinItsShare) {
  std::vector<StageCandidate> fleet = Fleet(2, 1500);
  fleet.back().parts = {"", CheckedPart("")};
  const Stage stage = AdvancedStage({{.version = {.number = 2}}}, 10, fleet, fleet.back().parts);
  EXPECT_GT(stage.below, 0);
  EXPECT_THAT(Takers(fleet, stage), testing::Contains(fleet.back().name));
  EXPECT_EQ(Takers(fleet, stage).size(), 150U);
}

}  // namespace
}  // namespace conclave::config
