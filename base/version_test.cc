#include "base/version.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace conclave {
namespace {

// Both strings go into JSON and metric labels without escaping.
TEST(VersionTest, TheVersionAndTheCommitHaveTheirDocumentedForms) {
  EXPECT_THAT(std::string(ConclaveVersion()), ::testing::MatchesRegex("[0-9]+[.][0-9]+[.][0-9]+"));
  EXPECT_THAT(std::string(ConclaveCommit()),
              ::testing::MatchesRegex("[0-9a-f]{8}(-dirty)?|unknown"));
}

}  // namespace
}  // namespace conclave
