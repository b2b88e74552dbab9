#include "base/net/connection_limit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ConnectionLimitTest : public ::testing::Test {
 protected:
  void Fill() {
    while (limit_.HasRoom(now_)) slots_.push_back(limit_.Take());
  }

  Instant now_{Seconds(100)};
  std::vector<std::string> lines_;
  ConnectionLimit limit_{16, "raise the limit",
                         [this](std::string_view line) { lines_.emplace_back(line); }};
  std::vector<ConnectionLimit::Slot> slots_;
};

TEST_F(ConnectionLimitTest, HasRoomUntilAllSlotsAreTaken) {
  Fill();
  EXPECT_EQ(slots_.size(), 16u);
  slots_.pop_back();
  EXPECT_TRUE(limit_.HasRoom(now_));
  EXPECT_EQ(limit_.open(), 15u);
}

TEST_F(ConnectionLimitTest, SaysOnceThatClientsWait) {
  for (int i = 0; i < 1000; ++i) {  // some leave and others come, for long
    Fill();
    slots_.resize(static_cast<size_t>(i) % 16);
    now_ += Seconds(59);
  }
  EXPECT_THAT(lines_, ElementsAre(AllOf(HasSubstr("connections are waiting"),
                                        HasSubstr("limit of 16 connections"),
                                        HasSubstr("raise the limit"))));
  now_ += Seconds(60);
  Fill();
  EXPECT_EQ(lines_.size(), 2u) << "it was quiet, and begins anew";
}

TEST_F(ConnectionLimitTest, TellsOnceWhenTheSystemHasNoMore) {
  const absl::Status why = absl::UnavailableError("too many open files");
  for (int i = 0; i < 3; ++i) limit_.OnExhausted(now_, why);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("too many open files")));
}

}  // namespace
}  // namespace conclave::server
