#include "server/limits/limits_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class LimitsFileTest : public ::testing::Test {
 protected:
  LimitsFileTest() { EXPECT_TRUE(files_.CreateDirectory("/etc").ok()); }

  void Save(std::string_view text) { ASSERT_TRUE(ReplaceFile(files_, "/etc/limits", text).ok()); }

  absl::Status Start() {
    absl::StatusOr<std::unique_ptr<LimitsFile>> file =
        LimitsFile::Start("/etc/limits", &files_, &limits_, &lane_, &background_,
                          [this](std::string_view line) { log_.emplace_back(line); });
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    return absl::OkStatus();
  }

  void PassSeconds(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      lane_.Advance(Seconds(1));
      background_.RunPosted();
      lane_.RunPosted();
    }
  }

  // How many calls of a user are let in at this moment.
  int Passing() {
    int passed = 0;
    const CallSource source{.user = "a", .method = "/etcdserverpb.KV/Put"};
    while (passed < 100 && limits_.Take(source, 0, lane_.Now()).ok()) ++passed;
    return passed;
  }

  MemoryFileSystem files_;
  ManualExecutor lane_;
  ManualExecutor background_;
  RateLimits limits_;
  std::vector<std::string> log_;
  std::unique_ptr<LimitsFile> file_;
};

TEST_F(LimitsFileTest, AtTheStartABadFileIsAnError) {
  EXPECT_THAT(std::string(Start().message()),
              AllOf(StartsWith("--rate-limits-file: /etc/limits: "), HasSubstr("/etc/limits")));
  Save("limits:\n  - per: user\n    requests: often\n");
  EXPECT_THAT(std::string(Start().message()),
              StartsWith("--rate-limits-file: /etc/limits: line 3: requests: \"often\": expected"));
}

TEST_F(LimitsFileTest, AChangedFileTakesTheOldOnesPlace) {
  Save("limits: [{per: user, requests: 5/s}]");
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Passing(), 5);
  PassSeconds(10);
  EXPECT_THAT(log_, IsEmpty());

  Save("limits: [{per: user, requests: 7/s}, {user: b, requests: 1/s}]");
  PassSeconds(1);
  EXPECT_EQ(Passing(), 5);  // it may still be being written
  PassSeconds(1);
  EXPECT_EQ(Passing(), 7);
  PassSeconds(10);
  EXPECT_THAT(log_, ElementsAre("reloaded the rate limits: 2 rules"));
}

TEST_F(LimitsFileTest, ABadFileIsToldOfOnceAndChangesNothing) {
  Save("limits: [{per: user, requests: 5/s}]");
  ASSERT_TRUE(Start().ok());
  Save("limits: [{per: user, requests: 7}]");
  PassSeconds(10);
  EXPECT_EQ(Passing(), 5);
  EXPECT_THAT(log_, ElementsAre(AllOf(StartsWith("--rate-limits-file: /etc/limits: line 1: "),
                                      HasSubstr(": keeping the previous rate limits"))));
  ASSERT_TRUE(files_.Remove("/etc/limits").ok());
  PassSeconds(10);
  EXPECT_EQ(Passing(), 5);
  EXPECT_EQ(log_.size(), 2u);
  Save("limits: [{per: user, requests: 8/s}]");
  PassSeconds(10);
  EXPECT_EQ(Passing(), 8);
  EXPECT_THAT(log_.back(), "reloaded the rate limits: 1 rule");
}

TEST_F(LimitsFileTest, AFileThatIsHalfWrittenIsNotTaken) {
  Save("limits: [{per: user, requests: 5/s}]");
  ASSERT_TRUE(Start().ok());
  for (const char* part : {"", "limits: [{per: user,", "limits: [{per: user, requests: 9/s}]"}) {
    Save(part);
    PassSeconds(1);
    EXPECT_EQ(Passing(), 5);
  }
  PassSeconds(1);
  EXPECT_EQ(Passing(), 9);
  EXPECT_EQ(log_.size(), 1u);
}

TEST_F(LimitsFileTest, ItMayGoWhileTheFileIsBeingRead) {
  Save("limits: []");
  ASSERT_TRUE(Start().ok());
  lane_.Advance(Seconds(1));  // the look is posted
  file_.reset();
  background_.RunPosted();
  lane_.RunPosted();
  PassSeconds(3);
  EXPECT_THAT(log_, IsEmpty());
}

}  // namespace
}  // namespace conclave::server
