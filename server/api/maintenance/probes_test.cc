// /livez and /readyz (etcd-v3-wire.md section 8.2).
#include "server/api/maintenance/probes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "fmt/format.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

class ProbesTest : public ::testing::Test {
 protected:
  HttpResponse Get(const std::string& path, const std::string& query = "", size_t member = 0) {
    std::optional<HttpResponse> answer;
    const ProbeObserver observer = [this](std::string_view type, std::string_view name,
                                          bool passed) {
      observed_ += fmt::format("{}/{} {}\n", type, name, passed);
    };
    for (const HttpRoute& route :
         ProbeRoutes(api_.member(member).context(), &api_.member(member).peers(), observer)) {
      if (route.path != path) continue;
      EXPECT_EQ(route.method, "GET");
      route.handler(
          {.method = "GET", .path = path, .query = query, .headers = {}, .body = {}, .peer = {}},
          [&](HttpResponse response) { answer = std::move(response); });
    }
    for (int i = 0; i < 10'000 && !answer.has_value(); ++i) api_.Run(Milliseconds(1));
    return answer.value();
  }

  TestApi api_{3, {}};
  std::string observed_;
};

TEST_F(ProbesTest, AMemberThatServesIsAliveAndReady) {
  for (const char* path :
       {"/livez", "/readyz", "/livez/serializable_read", "/readyz/serializable_read",
        "/readyz/linearizable_read", "/readyz/data_corruption", "/readyz/non_learner"}) {
    for (size_t member = 0; member < 3; ++member) {
      const HttpResponse response = Get(path, "", member);
      EXPECT_EQ(response.code, 200) << path;
      EXPECT_EQ(response.body, "ok\n") << path;
      EXPECT_EQ(response.content_type, "text/plain; charset=utf-8");
      EXPECT_THAT(response.headers, ElementsAre(Pair("X-Content-Type-Options", "nosniff")));
    }
  }
}

TEST_F(ProbesTest, EachCheckIsNamedOnRequestAndCanBeLeftOut) {
  EXPECT_EQ(Get("/livez", "verbose").body, "[+]serializable_read ok\nok\n");
  EXPECT_EQ(Get("/readyz", "verbose=1").body,
            "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n"
            "[+]non_learner ok\nok\n");
  EXPECT_EQ(Get("/readyz", "exclude=linearizable_read&exclude=non_learner&exclude=x&verbose").body,
            "[+]data_corruption ok\n[+]serializable_read ok\nok\n");
}

TEST_F(ProbesTest, VoterLinksNeedEveryLiveVoterAndAQuorum) {
  const size_t own = api_.follower();
  const size_t other = 3 - own - api_.leader();
  const auto passes = [&] {
    std::optional<absl::Status> result;
    CheckVoterLinks(*api_.member(own).context().node, api_.member(own).peers(),
                    [&](const absl::Status& status) { result = status; });
    api_.Run(Seconds(2));
    return result.value().ok();
  };
  const auto responds = [&](size_t member, const absl::StatusOr<std::string>& response) {
    api_.member(member).peers().SetHandler(
        PeerMethod::kVitals,
        [response](std::string_view, PeerCalls::Answer answer) { answer(response); });
  };
  const auto connected_to = [&](size_t member) {
    conclavepb::MemberVitals vitals;
    vitals.add_connected_peers(api_.member(member).node().id().value());
    return vitals.SerializeAsString();
  };
  const absl::Status silence = absl::UnavailableError("no response");
  EXPECT_TRUE(passes());
  responds(other, connected_to(api_.leader()));
  EXPECT_FALSE(passes()) << "the other voter does not accept this member";
  responds(other, silence);
  EXPECT_FALSE(passes()) << "the leader is still connected to the other voter";
  responds(api_.leader(), connected_to(own));
  EXPECT_TRUE(passes()) << "the other voter is down";
  responds(api_.leader(), silence);
  EXPECT_FALSE(passes()) << "no quorum responds";
}

TEST_F(ProbesTest, WithoutALeaderAMemberLivesAndIsNotReady) {
  const size_t alone = api_.follower();
  api_.cluster().Isolate(alone);
  api_.Run(Seconds(5));
  EXPECT_EQ(Get("/livez", "", alone).code, 200);
  const HttpResponse response = Get("/readyz", "", alone);
  EXPECT_EQ(response.code, 503);
  EXPECT_EQ(response.body,
            "[+]data_corruption ok\n[+]serializable_read ok\n"
            "[-]linearizable_read failed: etcdserver: no leader\n[+]non_learner ok\n\n");
  EXPECT_EQ(Get("/readyz", "exclude=linearizable_read", alone).body, "ok\n");
  observed_.clear();
  EXPECT_EQ(Get("/readyz/linearizable_read", "", alone).code, 503);
  EXPECT_EQ(Get("/livez", "", alone).code, 200);
  EXPECT_EQ(observed_, "readyz/linearizable_read false\nlivez/serializable_read true\n");
}

TEST_F(ProbesTest, CorruptionIsNotReady) {
  etcdserverpb::AlarmRequest request;
  request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  request.set_alarm(etcdserverpb::CORRUPT);
  request.set_memberid(1);
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Maintenance/Alarm", request).ok());
  api_.Run(Seconds(1));
  EXPECT_EQ(Get("/livez").code, 200);
  EXPECT_THAT(Get("/readyz").body,
              HasSubstr("[-]data_corruption failed: alarm activated: CORRUPT\n"));
}

}  // namespace
}  // namespace conclave::server
