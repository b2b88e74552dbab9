// conclavepb.Revision/Raise. admission_test.cc checks its permission.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/text.h"
#include "kvstore/proto/raise_marker.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/restored_revision.h"
#include "kvstore/revision_clock.h"
#include "server/api/test_api.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

using conclavepb::RaiseRevisionResponse;
using ::testing::HasSubstr;

absl::StatusOr<RaiseRevisionResponse> RaiseTo(TestApi& api, int64_t revision, size_t member = 0,
                                              bool force = false) {
  conclavepb::RaiseRevisionRequest request;
  request.set_revision(revision);
  request.set_force(force);
  return api.Ask<RaiseRevisionResponse>("/conclavepb.Revision/Raise", request, member);
}

TEST(RevisionServiceTest, RaisesEveryMemberAndARepetitionChangesNothing) {
  TestApi api(3);
  const auto raised = RaiseTo(api, 5000, api.follower());
  ASSERT_TRUE(raised.ok()) << raised.status();
  EXPECT_EQ(raised->previous_revision(), 1);
  ExpectHeader(api, raised->header(), 5000, api.follower());
  for (size_t member = 0; member < 3; ++member) {
    const auto repeated = RaiseTo(api, 5000, member);
    ASSERT_TRUE(repeated.ok()) << repeated.status();
    EXPECT_EQ(repeated->previous_revision(), 5000);
    ExpectHeader(api, repeated->header(), 5000, member);
  }
  EXPECT_EQ(api.Put("a", "1"), 5001);
}

TEST(RevisionServiceTest, NeedsTheSupportOfEveryMember) {
  TestApi api(3);
  api.Put("a", "1");
  api.member(0).peers().set_failure(absl::UnavailableError("no connection"));
  EXPECT_THAT(std::string(MessageOf(RaiseTo(api, 5000).status())), HasSubstr("is unreachable"));
  api.member(0).peers().set_failure(absl::OkStatus());
  api.member(2).peers().SetHandler(PeerMethod::kFeatures,
                                   [](std::string_view, PeerCalls::Answer answer) {
                                     peerpb::FeaturesResponse earlier;
                                     earlier.set_tree(true);
                                     answer(earlier.SerializeAsString());
                                   });
  const absl::Status status = RaiseTo(api, 5000).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_THAT(std::string(MessageOf(status)), HasSubstr("does not support raising the revision"));
  EXPECT_TRUE(RaiseTo(api, 2).ok()) << "it changes nothing";
  EXPECT_EQ(api.Put("a", "2"), 3);
}

TEST(RevisionServiceTest, StaysBehindTheClockUnlessForcedAndAlwaysWithin14Digits) {
  TestApi api;
  const int64_t clock =
      kv::LowestRevisionAfterRestore(api.member(0).node().clock().WallMilliseconds());
  EXPECT_TRUE(absl::IsInvalidArgument(RaiseTo(api, 0).status()));
  EXPECT_TRUE(RaiseTo(api, clock).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(RaiseTo(api, 2 * clock).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(RaiseTo(api, kv::kRaisedRevisionMax + 1, 0, true).status()));
  EXPECT_EQ(api.Put("a", "1"), clock + 1);
  EXPECT_TRUE(RaiseTo(api, kv::kRaisedRevisionMax, 0, /*force=*/true).ok());
  const kv::RestoreClock later{.now_ms = 1'800'000'000'000, .rule = kv::RevisionClock::kSlow};
  const int64_t last = api.Put("a", "2");
  EXPECT_GT(kv::RevisionAfterRestore(last, later).revision, last);
  EXPECT_LT(kv::RevisionAfterRestore(last, later).revision, kv::kFirstLongRevision);
}

}  // namespace
}  // namespace conclave::server
