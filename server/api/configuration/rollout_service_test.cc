// Rollouts that the leader advances: whose permissions it uses, what stops it, and what it costs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>

#include "fmt/format.h"
#include "google/protobuf/text_format.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/proto/rollout.pb.h"
#include "nlohmann/json.hpp"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

class RolloutServiceTest : public ::testing::Test {
 protected:
  using State = conclavepb::ConfigurationRolloutStatusResponse;

  template <typename Request, typename Response>
  absl::StatusOr<Response> Ask(const std::string& path, const std::string& text,
                               const std::string& user = "root") {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    return api_.Ask<Response>(path, request, api_.follower(), {{FakeCall::kCertificate, user}});
  }
  template <typename Request>
  void Auth(const std::string& method, const std::string& text) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    EXPECT_EQ(api_.StatusOf("/etcdserverpb.Auth/" + method, request, api_.leader(),
                            {{FakeCall::kCertificate, "root"}}),
              absl::OkStatus());
  }
  void Grant(const std::string& role, const std::string& range, const char* type = "READWRITE") {
    Auth<etcdserverpb::AuthRoleGrantPermissionRequest>(
        "RoleGrantPermission",
        fmt::format("name: '{}' perm {{ permType: {} {} }}", role, type, range));
  }
  void AddUser(const std::string& name) {
    Auth<etcdserverpb::AuthUserAddRequest>(
        "UserAdd", fmt::format("name: '{}' options {{ no_password: true }}", name));
    Auth<etcdserverpb::AuthUserGrantRoleRequest>("UserGrantRole",
                                                 fmt::format("user: '{0}' role: '{0}'", name));
  }
  // Ada may write all keys of configurations. Bob may read them, and write the stage.
  void EnableAuth() {
    for (const char* name : {"root", "ada", "bob"}) {
      Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", fmt::format("name: '{}'", name));
      AddUser(name);
    }
    Grant("ada", "key: 'config.' range_end: 'config/'");
    Grant("ada", kDocuments);
    Grant("bob", "key: 'config.' range_end: 'config0'", "READ");
    Grant("bob", "key: 'config.stage/app'");
    Auth<etcdserverpb::AuthEnableRequest>("AuthEnable", "");
  }

  std::optional<std::string> Get(const std::string& key) {
    const auto found = Ask<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
                           "/etcdserverpb.KV/Range", fmt::format("key: '{}'", key))
                           .value();
    return found.kvs().empty() ? std::nullopt : std::optional(found.kvs(0).value());
  }
  absl::Status Put(const std::string& key, const std::string& value,
                   const std::string& user = "root") {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    return api_.StatusOf("/etcdserverpb.KV/Put", put, api_.follower(),
                         {{FakeCall::kCertificate, user}});
  }
  // Publishes 1, and begins to roll out 2 in two stages of 10 s.
  void Begin(const std::string& user = "ada", bool force = true) {
    const auto publish = [&](const std::string& text) {
      const auto response =
          Ask<conclavepb::ConfigurationPublishRequest, conclavepb::ConfigurationPublishResponse>(
              "/conclavepb.Configuration/Publish", text, user);
      EXPECT_THAT(response.value().results(0).warnings(), ::testing::IsEmpty());
    };
    publish("texts { key: 'app' value: '1' }");
    publish(fmt::format(
        "texts {{ key: 'app' value: '2' }} rollout {{ bake_seconds: 10 force: {} }}", force));
    api_.Run(Seconds(1));
  }
  absl::Status Resume(const std::string& user, const std::string& more = "") {
    return Ask<conclavepb::ConfigurationResumeRequest, conclavepb::ConfigurationResumeResponse>(
               "/conclavepb.Rollouts/Resume", "name: 'app' " + more, user)
        .status();
  }
  State Status() {
    return Ask<conclavepb::ConfigurationRolloutStatusRequest, State>("/conclavepb.Rollouts/Status",
                                                                     "name: 'app'")
        .value();
  }
  // Returns the findings of the check "rollouts", or else its summary.
  std::string Diagnosed(const std::string& user = "root") {
    const auto response = Ask<conclavepb::DiagnosisRequest, conclavepb::DiagnosisResponse>(
                              "/conclavepb.Diagnosis/Get", "", user)
                              .value();
    const auto& check =
        *std::ranges::find(response.checks(), "rollouts", &conclavepb::DiagnosisCheck::name);
    std::string text = check.summary();
    for (const auto& finding : check.findings()) text += finding.text();
    return text;
  }
  void ExpectStopped(const std::string& reason, bool guarded = false) {
    api_.Run(Seconds(30));
    EXPECT_EQ(Get("config/app"), "1");
    EXPECT_EQ(Status().controller(), "");
    EXPECT_THAT(Status().stopped(), ::testing::HasSubstr(reason));
    EXPECT_EQ(Status().stopped().ends_with("failures still abandon it"), guarded);
    EXPECT_EQ(Get(kRecord).has_value(), guarded);
  }
  void ExpectCompleted() {
    api_.Run(Seconds(30));
    EXPECT_EQ(Get("config/app"), "2");
    EXPECT_EQ(Get(kRecord), std::nullopt);
  }

  static constexpr char kDocuments[] = "key: 'config/' range_end: 'config0'";
  static constexpr char kRecord[] = "conclave.rollout/config.stage/app";
  TestApi api_{3};
};

TEST_F(RolloutServiceTest, TheLeaderAdvancesAsThePublisherAndShowsTheTimeLeft) {
  EnableAuth();
  Begin();
  api_.Run(Seconds(3));
  const State state = Status();
  EXPECT_EQ(state.controller(), "cluster");
  EXPECT_EQ(state.user(), "ada");
  EXPECT_NEAR(static_cast<double>(state.bake_seconds_left()), 6, 1);
  EXPECT_EQ(state.seconds_left(), state.bake_seconds_left() + 10);
  ExpectCompleted();
}

TEST_F(RolloutServiceTest, DoctorNamesAStoppedRolloutOnlyToItsReaders) {
  EnableAuth();
  Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", "name: 'eve'");
  AddUser("eve");
  Begin();
  EXPECT_EQ(Diagnosed(), "1 rollout in progress.");
  Grant("ada", kDocuments, "READ");
  ExpectStopped("ada");
  EXPECT_THAT(Diagnosed("bob"), ::testing::ContainsRegex("of app has stopped at .*the user ada"));
  EXPECT_EQ(Diagnosed("eve"), "1 rollout does not advance.");
  // The stage has no effect once its document has changed.
  EXPECT_EQ(Put("config/app", "3"), absl::OkStatus());
  EXPECT_EQ(Diagnosed(), "No configuration is being rolled out.");
}

TEST_F(RolloutServiceTest, DoctorNamesFailedInstancesOnlyToTheirReaders) {
  EnableAuth();
  Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", "name: 'eve'");
  AddUser("eve");
  EXPECT_EQ(Put("config.seen/app@a/1", R"({"version":1,"state":"failing"})"), absl::OkStatus());
  EXPECT_EQ(Diagnosed("bob"), "Instances of app report failures: 1 failing, 0 rejected.");
  EXPECT_EQ(Diagnosed("eve"), "Instances of 1 configuration report failures.");
}

TEST_F(RolloutServiceTest, DoctorCountsTheInstancesWhoseReadersHaveTrouble) {
  constexpr char kHealthy[] = R"({"version":1,"state":"applied","labels":{"trouble":"none"}})";
  constexpr char kTroubled[] = R"({"version":1,"state":"applied","trouble":"no space left"})";
  EXPECT_EQ(Put("config.seen/app@a/1", kHealthy), absl::OkStatus());
  EXPECT_EQ(Diagnosed(), "No configuration is being rolled out.");
  EXPECT_EQ(Put("config.seen/app@b/1", kTroubled), absl::OkStatus());
  EXPECT_EQ(Put("config.seen/app@b/2", kTroubled), absl::OkStatus());
  EXPECT_EQ(Diagnosed(), "1 instance of app cannot write the cache or read the configuration.");
}

TEST_F(RolloutServiceTest, DoctorReportsAStageThatLacksEvidence) {
  Begin("ada", /*force=*/false);
  api_.Run(Seconds(30));
  EXPECT_EQ(Diagnosed(), "1 rollout in progress.");
  api_.Run(Seconds(60));
  EXPECT_THAT(Diagnosed(), ::testing::HasSubstr("of app is overdue"));
}

TEST_F(RolloutServiceTest, ARevokedPermissionStopsItUntilItIsResumed) {
  EnableAuth();
  Begin();
  Grant("ada", kDocuments, "READ");
  ExpectStopped("the user ada has no permission to write config/app");
  EXPECT_TRUE(absl::IsPermissionDenied(Resume("ada")));
  Grant("ada", kDocuments);
  ExpectStopped("ada");
  EXPECT_EQ(Resume("ada"), absl::OkStatus());
  ExpectCompleted();
}

TEST_F(RolloutServiceTest, ARecordFromAnotherClusterStopsItUntilItIsResumed) {
  Begin();
  conclavepb::RolloutRecord record;
  ASSERT_TRUE(record.ParseFromString(Get(kRecord).value()));
  ASSERT_NE(record.cluster_id(), 0u);
  record.set_cluster_id(record.cluster_id() + 1);
  ASSERT_EQ(Put(kRecord, record.SerializeAsString()), absl::OkStatus());
  ExpectStopped("was restored or recovered");
  EXPECT_EQ(Resume("root"), absl::OkStatus());
  ExpectCompleted();
}

TEST_F(RolloutServiceTest, ADeletedUserStopsIt) {
  EnableAuth();
  Begin();
  Auth<etcdserverpb::AuthUserDeleteRequest>("UserDelete", "name: 'ada'");
  ExpectStopped("the user ada does not exist");
}

TEST_F(RolloutServiceTest, ANewUserOfTheSameNameDoesNotInheritIt) {
  EnableAuth();
  Begin();
  Auth<etcdserverpb::AuthUserDeleteRequest>("UserDelete", "name: 'ada'");
  AddUser("ada");
  ExpectStopped("the user ada");
}

TEST_F(RolloutServiceTest, EnablingAuthenticationStopsIt) {
  Begin();
  EnableAuth();
  ExpectStopped("authentication was enabled");
}

TEST_F(RolloutServiceTest, AWriterOfTheStageCannotPublishAsAnotherUser) {
  EnableAuth();
  Begin();
  nlohmann::json stage = nlohmann::json::parse(Get("config.stage/app").value());
  stage["documents"]["app"] = "3";
  stage["user"] = "root";
  ASSERT_EQ(Put("config.stage/app", stage.dump(), "bob"), absl::OkStatus());
  EXPECT_TRUE(absl::IsPermissionDenied(Put(kRecord, "", "ada")));
  ExpectStopped("another client has changed");
  EXPECT_TRUE(absl::IsPermissionDenied(Resume("bob")));
}

TEST_F(RolloutServiceTest, ItStopsAfterItsWaitAndStaysStopped) {
  Begin("ada", /*force=*/false);
  api_.Run(Seconds(100));
  EXPECT_EQ(Status().controller(), "cluster") << "a publish sets no limit";
  EXPECT_FALSE(Status().has_seconds_left());
  ASSERT_EQ(Resume("ada", "wait_ms: 1000"), absl::OkStatus());
  ExpectStopped("no running instance", /*guarded=*/true);
  ASSERT_EQ(Put("config.seen/app@a/1", R"({"version":2,"state":"applied"})"), absl::OkStatus());
  ExpectStopped("no running instance", /*guarded=*/true);
  EXPECT_TRUE(absl::IsFailedPrecondition(Resume("ada", "version: 3")));
  ASSERT_EQ(Resume("ada", "version: 2"), absl::OkStatus());
  ExpectCompleted();
}

TEST_F(RolloutServiceTest, ARevokedPermissionEndsTheGuardOfAStoppedRollout) {
  EnableAuth();
  Begin("ada", /*force=*/false);
  ASSERT_EQ(Resume("ada", "wait_ms: 1000"), absl::OkStatus());
  ExpectStopped("no running instance", /*guarded=*/true);
  Grant("ada", kDocuments, "READ");
  ExpectStopped("the user ada has no permission");
}

TEST_F(RolloutServiceTest, AStageInANamespaceAdvancesOnlyOnceItIsHandedOver) {
  ASSERT_EQ(Put("config/app", "1"), absl::OkStatus());
  ASSERT_EQ(Put("team/config/app", "1"), absl::OkStatus());
  const int64_t base = api_.cluster().store(api_.follower()).revision();
  const std::string stage = fmt::format(
      R"({{"documents": {{"app": "2"}}, "version": 1, "base": {}, "percent": 0, "below": 0,
          "steps": [50], "bake_s": 1, "fail_percent": 0, "only": {{}}}})",
      base);
  ASSERT_EQ(Put("team/config.stage/app", stage), absl::OkStatus());
  ASSERT_EQ(Put("team/config.seen/app@a/1", R"({"version":1,"state":"applied"})"),
            absl::OkStatus());
  api_.Run(Seconds(30));
  EXPECT_EQ(Get("team/config.stage/app"), stage);
  ASSERT_EQ(Resume("ada", "key_prefix: 'team/'"), absl::OkStatus());
  api_.Run(Seconds(5));
  EXPECT_EQ(Get("team/config/app"), "2");
  EXPECT_EQ(Get("config/app"), "1");
}

TEST_F(RolloutServiceTest, ItContinuesAfterItsLeaseIsRevoked) {
  Begin();
  for (const int64_t lease : api_.cluster().store(api_.leader()).lessor().List()) {
    const auto revoked = Ask<etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseRevokeResponse>(
        "/etcdserverpb.Lease/LeaseRevoke", fmt::format("ID: {}", lease));
    ASSERT_TRUE(revoked.ok());
  }
  EXPECT_EQ(Status().controller(), "");
  ExpectCompleted();
}

TEST_F(RolloutServiceTest, WithoutRolloutsTheLeaderHasNoWatchAndNoLeaseAndReadsNothing) {
  Begin();
  ExpectCompleted();
  kv::Store& store = api_.cluster().store(api_.leader());
  const auto ranges = store.Stats().counts.ranges;
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(Put("other", ""), absl::OkStatus());
    api_.Run(Seconds(1));
  }
  EXPECT_EQ(store.Stats().counts.ranges, ranges);
  EXPECT_EQ(store.watches().Stats().streams, 0);
  EXPECT_TRUE(store.lessor().List().empty());
}

}  // namespace
}  // namespace conclave::server
