#include "client/documents/text/overrides.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::config {
namespace {

using nlohmann::json;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

LayerPatches SamplePatches() {
  return LayerPatches({{"app", "db: {host: a}"},
                       {"app@eu", "db: {host: b}\na/b: [1]"},
                       {"app@off", "db: null"},
                       {"app@idle", "db: {}"},
                       {"app@broken", "db: ["}},
                      "yaml");
}

TEST(LayerPatchesTest, NamesTheLayersThatReplaceOrRemoveAValue) {
  const LayerPatches patches = SamplePatches();
  EXPECT_THAT(patches.Overriding("/db/host"), ElementsAre("eu", "off"));
  EXPECT_THAT(patches.Overriding("/db/port"), ElementsAre("off"));
  EXPECT_THAT(patches.Overriding("/a~1b/7"), ElementsAre("eu"));
  EXPECT_THAT(patches.Overriding("/db"), ElementsAre("off"));
  EXPECT_THAT(patches.Changing("/db"), ElementsAre("eu", "off"));
  EXPECT_THAT(patches.Changing("/other"), IsEmpty());
}

TEST(LayerPatchesTest, FindsOnlyChangesThatALayerOverrides) {
  const LayerPatches patches = SamplePatches();
  const json before = json::parse(R"({"db": {"host": "a"}, "a/b": [2], "free": 1})");
  const auto changes = [&](const char* patch, std::size_t limit = 10) {
    json after = before;
    after.merge_patch(json::parse(patch));
    return patches.OverriddenChanges(before, after, limit);
  };
  EXPECT_THAT(changes(R"({"free": 2})"), IsEmpty());
  EXPECT_THAT(changes(R"({"db": {"host": "c"}})"), ElementsAre("/db", "/db/host"));
  EXPECT_THAT(changes(R"({"db": {"port": 1}})"), ElementsAre("/db"));
  EXPECT_THAT(changes(R"({"a/b": null})"), ElementsAre("/a~1b"));
  EXPECT_THAT(changes(R"({"a/b": [], "db": 1})", 1), ElementsAre("/a~1b"));
}

}  // namespace
}  // namespace conclave::config
