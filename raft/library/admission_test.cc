// Which hellos a member rejects, and which of them prove that its own data came after a loss.
#include "raft/library/admission.h"

#include <gtest/gtest.h>

namespace conclave::raft::library {
namespace {

class AdmissionTest : public ::testing::Test {
 protected:
  // Returns how member 1 with `ours_` responds to a caller with `theirs_`.
  std::string Response(uint64_t from = 3, uint64_t to = 1) const {
    const Admission admission =
        Admit(ours_, NodeId(1),
              {.cluster_id = theirs_.ClusterId(),
               .from = NodeId(from),
               .to = NodeId(to),
               .urls = server::EncodeHelloUrls({"c:1"}, early_, ClaimFor(theirs_, NodeId(to)))});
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
  EXPECT_NE(Response(3, 2), "stops");
  EXPECT_EQ(Response(3, 1), "stops");
}

TEST_F(AdmissionTest, RejectsAnUnknownMemberFromBeforeARecovery) {
  ours_.recoveries = 1;
  EXPECT_EQ(Response(4), "rejects");
  theirs_.recoveries = 1;
  EXPECT_EQ(Response(4), "accepts");
}

}  // namespace
}  // namespace conclave::raft::library
