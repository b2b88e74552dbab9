// Verification of an archive that an agent prunes at the same time.
#include "server/backup/agent/verify.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/backup/agent/test_agent.h"

namespace conclave::backup {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(AgentTest, VerificationAcceptsAConcurrentPruneButNoOtherLoss) {
  options_.keep_ms = kMinuteMs;
  Restart();
  Work(100);
  Timeline listed = Timelines()[0];
  Work(100);
  ASSERT_THAT(VerifyTimeline(store_, listed, workspace_)->problems, Contains(HasSubstr("missing")));
  EXPECT_THAT(VerifyLiveTimeline(store_, listed, workspace_)->problems, IsEmpty());

  store_.objects.erase(listed.KeyOf(listed.snapshots.front()));
  EXPECT_THAT(VerifyLiveTimeline(store_, listed, workspace_)->problems,
              Contains(HasSubstr("missing")));
}

TEST_F(AgentTest, VerificationReportsCorruptionAlthoughEachPassMeetsAPrune) {
  options_.keep_ms = kMinuteMs;
  Restart();
  Work(100);
  Timeline listed = Timelines()[0];
  const std::string corrupt = listed.KeyOf(listed.segments.back());
  store_.objects[corrupt].back() ^= 1;
  // Before each pass, a marker moves the start of the timeline back or forth, as a prune does.
  const std::string marker = listed.KeyOf(listed.snapshots[1].As(Kind::kOldest));
  const Workspace pruning{folder_->PathOf("."), [&](std::string_view what, auto done, auto) {
                            const bool begins = what == "checking segments" && done == 1;
                            if (begins && store_.objects.erase(marker) == 0) store_.objects[marker];
                            return absl::OkStatus();
                          }};
  const absl::StatusOr<Verification> result = VerifyLiveTimeline(store_, listed, pruning);
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_THAT(result->problems, Contains(HasSubstr(corrupt)));
}

}  // namespace
}  // namespace conclave::backup
