// Keys, transactions, watches and sessions through the library, in a simulated cluster.
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "client/core/follow_members.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {
namespace {

using testing::ElementsAre;
using testing::SizeIs;

class ClientTest : public RecipeTest {};

TEST_F(ClientTest, ReadsWhatWasWritten) {
  const conclave::Client client = this->client("a");
  const auto put = Await(client.Put("greeting", "hello"));
  ASSERT_TRUE(put.ok()) << put.status();
  const auto found = Await(client.Get("greeting"));
  ASSERT_TRUE(found.ok()) << found.status();
  ASSERT_TRUE(found->has_value());
  EXPECT_EQ((*found)->value, "hello");
  EXPECT_EQ((*found)->mod_revision, put->revision);
  const auto none = Await(client.Get("other"));
  ASSERT_TRUE(none.ok()) << none.status();
  EXPECT_FALSE(none->has_value());
}

// A client of the first member alone.
class FollowMembersTest : public ClientTest {
 protected:
  conclave::Client ClientOfFirst() {
    return process("a").NewClientOf({.endpoints = {ClientAddress(0)}});
  }
  std::vector<uint64_t> Ids() {
    const auto answer = Await(client("admin").Call("/etcdserverpb.Cluster/MemberList", {}));
    wire::MemberListResponse members;
    EXPECT_TRUE(answer.ok() && members.ParseFromString(*answer));
    std::vector<uint64_t> ids;
    for (const wire::Member& member : members.members()) ids.push_back(member.id());
    return ids;
  }
  // A machine takes the place of a member, as an operator has it.
  void Replace(uint64_t member) {
    wire::MemberAddRequest addition;
    addition.add_peerurls("http://machine-" + std::to_string(world().size()) + ":2380");
    const auto answer = Await(
        client("admin").Call("/etcdserverpb.Cluster/MemberAdd", addition.SerializeAsString()));
    wire::MemberAddResponse added;
    ASSERT_TRUE(answer.ok() && added.ParseFromString(*answer)) << answer.status();
    const size_t position = world().AddMachine(raft::NodeId(added.member().id()));
    world().StartMember(position);
    ASSERT_TRUE(RunUntil([&] { return world().Serves(position); }));
    wire::MemberRemoveRequest removal;
    removal.set_id(member);
    const auto removed = Await(
        client("admin").Call("/etcdserverpb.Cluster/MemberRemove", removal.SerializeAsString()));
    ASSERT_TRUE(removed.ok()) << removed.status();
  }
};

TEST_F(FollowMembersTest, OneEndpointIsEnoughToFindTheOthers) {
  const conclave::Client follows = ClientOfFirst();
  const conclave::Client other = ClientOfFirst();
  follows.FollowMembers();
  EXPECT_TRUE(Await(follows.Put("k", "v")).ok());
  EXPECT_TRUE(Await(other.Put("k", "v")).ok());
  Run(Seconds(2));
  world().EndMember(0, EndOfProcess::kKill);
  EXPECT_TRUE(Await(follows.Put("k", "v")).ok());
  EXPECT_FALSE(Await(other.Put("k", "v")).ok());
}

TEST_F(FollowMembersTest, AllMembersMayBeReplaced) {
  const conclave::Client client = ClientOfFirst();
  client.FollowMembers();
  const std::vector<uint64_t> first = Ids();
  Run(Seconds(10));  // until members may be added
  for (const uint64_t member : first) {
    Replace(member);
    EXPECT_TRUE(Await(client.Put("k", "v")).ok());
    Run(Seconds(35));
  }
  for (const uint64_t member : Ids()) EXPECT_FALSE(std::count(first.begin(), first.end(), member));
  EXPECT_TRUE(Await(client.Get("k")).ok());
}

wire::MemberListResponse Listed(const std::vector<std::string>& urls) {
  wire::MemberListResponse members;
  for (const std::string& url : urls) members.add_members()->add_clienturls(url);
  return members;
}

TEST(EndpointsOfMembersTest, AreThoseThatServeClients) {
  wire::MemberListResponse members = Listed({"http://a:1", "https://b:2", "http://c:3"});
  members.mutable_members(2)->set_islearner(true);
  members.add_members();  // has not started yet
  members.mutable_members(0)->add_clienturls("unix:/a");
  EXPECT_THAT(core::EndpointsOf(members, {"a:1"}), ElementsAre("a:1", "https://b:2"));
}

TEST(EndpointsOfMembersTest, NoneWithoutTlsIfAllThatWereGivenHaveIt) {
  const wire::MemberListResponse members = Listed({"http://a:1", "https://b:2"});
  EXPECT_THAT(core::EndpointsOf(members, {"https://a:1"}), ElementsAre("https://b:2"));
}

TEST(EndpointsOfMembersTest, NoneOfTheMembersOwnMachine) {
  const wire::MemberListResponse members =
      Listed({"http://localhost:1", "http://127.0.0.1:1", "http://[::1]:1", "http://0.0.0.0:1",
              "http://10.0.0.1:1"});
  EXPECT_THAT(core::EndpointsOf(members, {"10.0.0.2:1"}), ElementsAre("10.0.0.1:1"));
  EXPECT_THAT(core::EndpointsOf(members, {"http://localhost:1"}), SizeIs(5));
}

}  // namespace
}  // namespace conclave::sim
