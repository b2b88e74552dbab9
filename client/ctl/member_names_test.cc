// Which member a name or an ID on the command line means.
#include "client/ctl/member_calls.h"

#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

wire::MemberListResponse ExampleMembers() {
  const std::pair<std::uint64_t, const char*> members[] = {
      {0x11, "m1"},   {0x12, "cafe"}, {0xa, "ten"},  {0x13, "a"},  {0x14, "twin"},
      {0x15, "twin"}, {0x16, ""},     {0x17, "bee"}, {0x18, "bee"}};
  wire::MemberListResponse list;
  for (const auto& [id, name] : members) {
    wire::Member* const member = list.add_members();
    member->set_id(id);
    member->set_name(name);
  }
  return list;
}

std::string RejectionOf(const std::string& word) {
  try {
    return "accepted as " + std::to_string(FindMemberId(ExampleMembers(), word));
  } catch (const Failure& failure) {
    EXPECT_EQ(failure.status(), kBadArguments);
    return failure.what();
  }
}

TEST(MemberNamesTest, AcceptsNamesAndIds) {
  EXPECT_EQ(FindMemberId(ExampleMembers(), "m1"), 0x11U);
  EXPECT_EQ(FindMemberId(ExampleMembers(), "cafe"), 0x12U);
  EXPECT_EQ(FindMemberId(ExampleMembers(), "16"), 0x16U);
  EXPECT_EQ(FindMemberId(ExampleMembers(), "dead"), 0xdeadU);
}

TEST(MemberNamesTest, AnIdTakesPrecedenceOverAName) {
  EXPECT_EQ(FindMemberId(ExampleMembers(), "a"), 0xaU);
}

TEST(MemberNamesTest, RejectsADuplicateName) {
  EXPECT_EQ(RejectionOf("twin"), "2 members are named \"twin\"; use one of their IDs: 14, 15");
  EXPECT_EQ(RejectionOf("bee"), "2 members are named \"bee\"; use one of their IDs: 17, 18");
}

TEST(MemberNamesTest, RejectsAnEmptyOrPartialName) {
  for (const char* const word : {"", "m", "M1"}) {
    EXPECT_TRUE(RejectionOf(word).starts_with("no member has the name or ID")) << word;
  }
  EXPECT_NE(RejectionOf("m4").find("16 (not started"), std::string::npos);
}

}  // namespace
}  // namespace conclave::ctl
