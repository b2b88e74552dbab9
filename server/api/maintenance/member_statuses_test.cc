// How every member is, asked through one of them.
#include "server/api/maintenance/member_statuses.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "server/api/test_api.h"

namespace conclave::server {
namespace {

constexpr char kStatuses[] = "/conclavepb.Members/Status";

conclavepb::MembersStatusResponse AskThrough(TestApi& api, size_t member) {
  return *api.Ask<conclavepb::MembersStatusResponse>(kStatuses, conclavepb::MembersStatusRequest(),
                                                     member);
}

TEST(MemberStatusesTest, EachMemberAnswersForItself) {
  TestApi api(3);
  api.Put("a", "value");
  api.Run(Seconds(1));
  const size_t follower = api.follower();
  const conclavepb::MembersStatusResponse all = AskThrough(api, follower);
  ExpectHeader(api, all.header(), 2, follower);
  ASSERT_EQ(all.members_size(), 3);
  for (const conclavepb::MemberStatus& of : all.members()) {
    EXPECT_EQ(of.error(), "");
    EXPECT_EQ(of.status().header().member_id(), of.member().id());
    EXPECT_EQ(of.status().leader(), api.cluster().node(api.leader()).id().value());
    EXPECT_GT(of.status().raftappliedindex(), 0U);
  }
}

TEST(MemberStatusesTest, WhoIsSilentIsShownWithTheReason) {
  TestApi api(3);
  api.Run(Seconds(1));
  const size_t follower = api.follower();
  api.member(follower).peers().set_failure(absl::UnavailableError("etcdserver: no leader"));
  const conclavepb::MembersStatusResponse all = AskThrough(api, follower);
  ASSERT_EQ(all.members_size(), 3);
  for (const conclavepb::MemberStatus& of : all.members()) {
    const bool is_own = of.member().id() == api.cluster().node(follower).id().value();
    EXPECT_EQ(of.has_status(), is_own);
    EXPECT_EQ(of.error(), is_own ? "" : "unreachable");
  }
}

}  // namespace
}  // namespace conclave::server
