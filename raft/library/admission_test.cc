// Which hellos a member rejects, and which of them prove that its own data came after a loss.
#include "raft/library/admission.h"

#include <gtest/gtest.h>

namespace conclave::raft::library {
namespace {

class AdmissionTest : public ::testing::Test {
 protected:
  // Returns the hello of member 3, which has `theirs_`.
  server::Hello HelloTo(uint64_t to) const {
    return {.cluster_id = theirs_.NetworkId(),
            .from = NodeId(3),
            .to = NodeId(to),
            .urls = server::EncodeHelloUrls({"c:1"}, early_, ClaimFor(theirs_, NodeId(to)))};
  }

  // Returns how member 1, which has `ours_`, responds to it.
  std::string Response(uint64_t to = 1) const {
    const Admission admission = Admit(ours_, NodeId(1), HelloTo(to));
    return admission.proves_loss ? "stops" : admission.rejection.empty() ? "accepts" : "rejects";
  }

  const uint64_t early_ = NewDataId(1000, UINT64_MAX);
  const uint64_t late_ = NewDataId(1001, 0);
  MemberTable ours_ = MemberTable::Of({{NodeId(1), "a:1"}, {NodeId(2), "b:1"}, {NodeId(3), "c:1"}});
  MemberTable theirs_ = ours_;
};

TEST_F(AdmissionTest, OnlyTheSideWithTheLaterDataStops) {
  for (const NodeId founder : {NodeId(1), NodeId(2)}) {
    for (const uint64_t earlier : {early_, UINT64_MAX /* of release 0.4.0 */}) {
      ours_.started = theirs_.started = {{founder, late_}};
      EXPECT_EQ(Response(), "accepts");
      theirs_.started[founder] = earlier;
      EXPECT_EQ(Response(), "stops");
      std::swap(ours_, theirs_);
      EXPECT_EQ(Response(), "rejects");
    }
  }
}

TEST_F(AdmissionTest, AnotherClusterProvesALossOnlyOfTheMemberThatItDials) {
  theirs_.founders.erase(NodeId(3));
  ours_.started = {{NodeId(1), late_}, {NodeId(2), late_}};
  theirs_.started = {{NodeId(1), early_}, {NodeId(2), early_}};
  EXPECT_NE(Response(2), "stops");
  EXPECT_EQ(Response(1), "stops");
}

TEST_F(AdmissionTest, RecoveryReplacesOnlyEarlierMembersOfTheSameCluster) {
  ours_.recovery_id = early_;
  EXPECT_TRUE(PredatesRecovery(ours_, HelloTo(1)));
  theirs_.recovery_id = late_;
  EXPECT_FALSE(PredatesRecovery(ours_, HelloTo(1)));
  theirs_ = MemberTable::Of({{NodeId(3), "c:1"}});
  EXPECT_FALSE(PredatesRecovery(ours_, HelloTo(1)));
}

}  // namespace
}  // namespace conclave::raft::library
