// The Election service (etcd-v3-behaviour.md section 12.2).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/proto/election.pb.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using v3electionpb::CampaignRequest;
using v3electionpb::CampaignResponse;
using v3electionpb::LeaderKey;
using v3electionpb::LeaderRequest;
using v3electionpb::LeaderResponse;
using v3electionpb::ProclaimRequest;
using v3electionpb::ProclaimResponse;
using v3electionpb::ResignRequest;

const std::string kService = "/v3electionpb.Election/";

// With leases 16 and 32.
class ElectionServiceTest : public testing::Test {
 protected:
  ElectionServiceTest() {
    for (const int64_t lease : {16, 32}) api_.Grant(lease, 600);
  }

  static std::string Candidacy(int64_t lease, const std::string& value) {
    CampaignRequest request;
    request.set_name("chief");
    request.set_lease(lease);
    request.set_value(value);
    return request.SerializeAsString();
  }
  std::shared_ptr<FakeCall> Campaign(int64_t lease, const std::string& value) {
    const auto call = api_.Start(0, kService + "Campaign", Candidacy(lease, value));
    api_.Run(Milliseconds(100));
    return call;
  }
  LeaderKey Win(int64_t lease, const std::string& value) {
    return Campaign(lease, value)->TakeSent<CampaignResponse>().at(0).leader();
  }
  absl::Status Proclaim(const LeaderKey& leader, const std::string& value) {
    ProclaimRequest request;
    *request.mutable_leader() = leader;
    request.set_value(value);
    return api_.StatusOf(kService + "Proclaim", request);
  }
  absl::Status Resign(const LeaderKey& leader) {
    ResignRequest request;
    *request.mutable_leader() = leader;
    return api_.StatusOf(kService + "Resign", request);
  }
  static LeaderRequest Chief() {
    LeaderRequest request;
    request.set_name("chief");
    return request;
  }
  std::shared_ptr<FakeCall> Observe() {
    const auto call = api_.Start(1, kService + "Observe", Chief().SerializeAsString());
    api_.Run(Milliseconds(100));
    return call;
  }
  // What the observer was told since.
  std::vector<std::string> Told(FakeCall& observer) {
    api_.Run(Milliseconds(100));
    std::vector<std::string> values;
    for (const LeaderResponse& news : observer.TakeSent<LeaderResponse>()) {
      values.push_back(news.kv().value());
    }
    return values;
  }

  TestApi api_{3};
};

TEST_F(ElectionServiceTest, WhoComesFirstLeads) {
  const auto first = Campaign(16, "ann");
  const CampaignResponse won = first->TakeSent<CampaignResponse>().at(0);
  ExpectHeader(api_, won.header(), 2);
  EXPECT_EQ(won.leader().name(), "chief");
  EXPECT_EQ(won.leader().key(), "chief/10");
  EXPECT_EQ(won.leader().rev(), 2);
  EXPECT_EQ(won.leader().lease(), 16);
  const auto second = Campaign(32, "ben");
  EXPECT_FALSE(second->status().has_value());
  EXPECT_TRUE(Resign(won.leader()).ok());
  api_.Run(Milliseconds(100));
  EXPECT_EQ(second->TakeSent<CampaignResponse>().at(0).leader().rev(), 3);
}

TEST_F(ElectionServiceTest, ACandidateWhoseKeyVanishesDoesNotLead) {
  Win(16, "ann");
  const auto second = Campaign(32, "ben");
  LeaderKey key;
  key.set_key("chief/20");
  key.set_rev(3);
  EXPECT_TRUE(Resign(key).ok());
  api_.Run(Milliseconds(100));
  EXPECT_EQ(second->status(), absl::UnknownError("election: not leader"));
}

TEST_F(ElectionServiceTest, ALeaderSpeaksThroughItsKey) {
  const LeaderKey ann = Win(16, "ann");
  EXPECT_TRUE(Proclaim(ann, "ann is busy").ok());
  const LeaderResponse leader = *api_.Ask<LeaderResponse>(kService + "Leader", Chief(), 2);
  EXPECT_EQ(leader.kv().key(), "chief/10");
  EXPECT_EQ(leader.kv().value(), "ann is busy");
  EXPECT_EQ(leader.kv().create_revision(), 2);
  EXPECT_TRUE(Resign(ann).ok());
  EXPECT_TRUE(Resign(ann).ok()) << "who does not lead has nothing to give up";
  EXPECT_EQ(Proclaim(ann, "again"), absl::UnknownError("election: not leader"));
  EXPECT_EQ(api_.StatusOf(kService + "Leader", Chief()), absl::UnknownError("election: no leader"));
}

TEST_F(ElectionServiceTest, ALeaderKeyWithoutALeaseKeepsTheOneThereIs) {
  LeaderKey ann = Win(16, "ann");
  ann.clear_lease();
  EXPECT_TRUE(Proclaim(ann, "still here").ok());
  EXPECT_EQ(api_.cluster().store(0).lessor().Keys(16), std::vector<std::string>{"chief/10"});
}

TEST_F(ElectionServiceTest, WhoDoesNotSayWhoLeadsIsTold) {
  const absl::Status missing = absl::UnknownError("\"leader\" field must be provided");
  EXPECT_EQ(api_.StatusOf(kService + "Proclaim", ProclaimRequest()), missing);
  EXPECT_EQ(api_.StatusOf(kService + "Resign", ResignRequest()), missing);
}

TEST_F(ElectionServiceTest, ObserversAreToldOfLeadersAndTheirValues) {
  const auto observer = Observe();
  EXPECT_THAT(Told(*observer), IsEmpty());
  const LeaderKey ann = Win(16, "ann");
  EXPECT_THAT(Told(*observer), ElementsAre("ann"));
  Campaign(32, "ben");
  EXPECT_THAT(Told(*observer), IsEmpty());
  EXPECT_TRUE(Proclaim(ann, "ann is busy").ok());
  EXPECT_THAT(Told(*observer), ElementsAre("ann is busy"));
  EXPECT_TRUE(Resign(ann).ok());
  EXPECT_THAT(Told(*observer), ElementsAre("ben"));
  EXPECT_FALSE(observer->status().has_value());
  EXPECT_THAT(Told(*Observe()), ElementsAre("ben"));
}

TEST_F(ElectionServiceTest, AnObserverThatTakesNothingGetsTheLastOfIt) {
  const LeaderKey ann = Win(16, "0");
  const auto observer = Observe();
  EXPECT_THAT(Told(*observer), ElementsAre("0"));
  observer->BlockOutput(1 << 20);
  for (const char* value : {"1", "2", "3"}) EXPECT_TRUE(Proclaim(ann, value).ok());
  EXPECT_THAT(Told(*observer), IsEmpty());
  observer->UnblockOutput();
  EXPECT_THAT(Told(*observer), ElementsAre("3"));
}

}  // namespace
}  // namespace conclave::server
