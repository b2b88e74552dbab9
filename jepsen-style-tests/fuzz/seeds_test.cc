// Runs every fuzz target without a fuzzer: on its seeds, on copies of them that are cut, joined and
// damaged at random, and on the inputs of corpus.tar.xz.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace conclave::fuzz {
namespace {

std::string Damaged(const std::vector<std::string>& seeds, Random& random) {
  std::string input = seeds[random.Below(seeds.size())];
  if (random.Below(4) == 0) input += seeds[random.Below(seeds.size())];
  for (uint64_t changes = random.Below(4); changes > 0 && !input.empty(); --changes) {
    const size_t at = random.Below(input.size());
    switch (random.Below(4)) {
      case 0:
        input[at] = static_cast<char>(random.Below(256));
        break;
      case 1:
        input[at] = static_cast<char>(input[at] ^ (1 << random.Below(8)));
        break;
      case 2:
        input.erase(at, 1 + random.Below(8));
        break;
      case 3:
        input.resize(at);
        break;
    }
  }
  return input;
}

class FuzzSeedsTest : public ::testing::TestWithParam<Target> {};

TEST_P(FuzzSeedsTest, DamagedSeedsAreDecodedOrRefused) {
  const std::vector<std::string> seeds = GetParam().seeds();
  ASSERT_FALSE(seeds.empty());
  for (const std::string& seed : seeds) GetParam().run(seed);
  Random random(1);
  for (int i = 0; i < Scaled(1000); ++i) GetParam().run(Damaged(seeds, random));
}

TEST_P(FuzzSeedsTest, KeptInputsAreDecodedOrRefused) {
  // CMake unpacks the archive into the folder in which ctest runs this program.
  const std::filesystem::path folder = std::filesystem::path("kept") / GetParam().name;
  ASSERT_TRUE(std::filesystem::is_directory(folder))
      << folder << " is missing: run this test with ctest, and add inputs with search.py --keep";
  const std::set<std::filesystem::path> files(std::filesystem::directory_iterator(folder), {});
  ASSERT_FALSE(files.empty());
  for (const std::filesystem::path& file : files) {
    std::ifstream stream(file, std::ios::binary);
    ASSERT_TRUE(stream) << file;
    GetParam().run(std::string(std::istreambuf_iterator<char>(stream), {}));
  }
}

INSTANTIATE_TEST_SUITE_P(Targets, FuzzSeedsTest, ::testing::ValuesIn(Targets()),
                         [](const auto& target) { return target.param.name; });

}  // namespace
}  // namespace conclave::fuzz
