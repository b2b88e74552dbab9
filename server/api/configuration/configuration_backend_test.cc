// The calls of the Configuration service that use the store: permissions, conflicts, cancellation
// and alarms.
#include "server/api/configuration/configuration_backend.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "google/protobuf/text_format.h"
#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using conclavepb::ConfigurationGetResponse;
using conclavepb::ConfigurationHistoryResponse;
using conclavepb::ConfigurationPublishRequest;
using conclavepb::ConfigurationPublishResponse;
using conclavepb::ConfigurationRollbackResponse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kPublish[] = "/conclavepb.Configuration/Publish";

template <typename Request>
Request FromText(const std::string& text) {
  Request request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return request;
}

// Returns a request that publishes {"n": n} as the document "app".
ConfigurationPublishRequest Number(int n, const std::string& more = "") {
  auto request = FromText<ConfigurationPublishRequest>(more);
  (*request.mutable_texts())["app"] = fmt::format(R"({{"n":{}}})", n);
  return request;
}

class ConfigurationBackendTest : public ::testing::Test {
 protected:
  absl::StatusOr<ConfigurationPublishResponse> Publish(const ConfigurationPublishRequest& request) {
    return api_.Ask<ConfigurationPublishResponse>(kPublish, request, 0, caller_);
  }
  template <typename Response, typename Request>
  absl::StatusOr<Response> Ask(const std::string& method, const std::string& text) {
    return api_.Ask<Response>("/conclavepb.Configuration/" + method, FromText<Request>(text), 0,
                              caller_);
  }
  absl::StatusOr<ConfigurationGetResponse> Get(const std::string& more = "") {
    return Ask<ConfigurationGetResponse, conclavepb::ConfigurationGetRequest>(
        "Get", "name: 'app' " + more);
  }
  absl::StatusOr<ConfigurationHistoryResponse> History(const std::string& more = "") {
    return Ask<ConfigurationHistoryResponse, conclavepb::ConfigurationHistoryRequest>(
        "History", "name: 'app' " + more);
  }
  absl::StatusOr<ConfigurationRollbackResponse> Rollback(const std::string& more = "") {
    return Ask<ConfigurationRollbackResponse, conclavepb::ConfigurationRollbackRequest>(
        "Rollback", "name: 'app' " + more);
  }
  std::shared_ptr<FakeCall> StartPublish(int n) {
    return api_.Start(0, kPublish, Number(n).SerializeAsString());
  }

  template <typename Request>
  void Auth(const std::string& method, const std::string& text) {
    ASSERT_EQ(api_.StatusOf("/etcdserverpb.Auth/" + method, FromText<Request>(text)),
              absl::OkStatus());
  }
  // Adds a user with this access to all keys that start with "config".
  void AddUser(const std::string& name, const std::string& access) {
    Auth<etcdserverpb::AuthUserAddRequest>(
        "UserAdd", fmt::format("name: '{}' options {{ no_password: true }}", name));
    Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", fmt::format("name: '{}'", name));
    Auth<etcdserverpb::AuthUserGrantRoleRequest>("UserGrantRole",
                                                 fmt::format("user: '{0}' role: '{0}'", name));
    Auth<etcdserverpb::AuthRoleGrantPermissionRequest>(
        "RoleGrantPermission",
        fmt::format("name: '{}' perm {{ permType: {} key: 'config' range_end: 'confih' }}", name,
                    access));
  }

  TestApi api_;
  TestApi::Metadata caller_;
};

TEST_F(ConfigurationBackendTest, GetMergesLayersAndWarnsAboutUnknownOnes) {
  EXPECT_TRUE(absl::IsNotFound(Get().status()));
  EXPECT_EQ(Get("allow_missing: true").value().revision(), 0);
  const auto published = Publish(Number(1, "texts { key: 'app@eu' value: '{\"m\":2}' }")).value();
  const ConfigurationGetResponse got = Get("layers: ['eu', 'ue']").value();
  EXPECT_EQ(got.value(), R"({"m":2,"n":1})");
  EXPECT_THAT(got.warnings(), ElementsAre(HasSubstr("no layer \"ue\"")));
  EXPECT_EQ(got.version(), 1);
  EXPECT_EQ(got.format(), "json");
  EXPECT_EQ(got.revision(), published.header().revision());
}

TEST_F(ConfigurationBackendTest, GetReturnsADocumentThatIsNotUtf8) {
  api_.Put("config/app", "\xff");
  EXPECT_TRUE(absl::IsFailedPrecondition(Get().status()));
  const ConfigurationGetResponse got = Get("skip_value: true").value();
  EXPECT_EQ(got.documents().at("app"), "\xef\xbf\xbd");
  EXPECT_THAT(got.not_utf8(), ElementsAre("app"));
}

TEST_F(ConfigurationBackendTest, CallsHaveTheCallersPermissionsAndRecordTheUser) {
  AddUser("root", "READ");
  AddUser("reader", "READ");
  AddUser("writer", "READWRITE");
  Auth<etcdserverpb::AuthEnableRequest>("AuthEnable", "");
  EXPECT_EQ(Publish(Number(1)).status(), kv::ErrUserNameEmpty());
  caller_ = {{FakeCall::kCertificate, "writer"}};
  ASSERT_TRUE(Publish(Number(1)).ok());
  ASSERT_TRUE(Publish(Number(2, "author: 'ada'")).ok());
  const auto caller = api_.Ask<conclavepb::CallerResponse>("/conclavepb.Caller/Get",
                                                           conclavepb::CallerRequest(), 0, caller_);
  EXPECT_EQ(caller.value().user(), "writer");

  caller_ = {{FakeCall::kCertificate, "reader"}};
  EXPECT_TRUE(absl::IsPermissionDenied(Publish(Number(3)).status()));
  EXPECT_TRUE(absl::IsPermissionDenied(Rollback().status()));
  const ConfigurationHistoryResponse history = History().value();
  ASSERT_EQ(history.versions_size(), 2);
  EXPECT_EQ(history.versions(0).author(), "ada");
  EXPECT_EQ(history.versions(0).user(), "writer");
  EXPECT_EQ(history.versions(1).author(), "writer");

  caller_ = {{FakeCall::kCertificate, "other"}};
  EXPECT_THAT(Get().status().message(), HasSubstr("cannot read the key config/app"));
  EXPECT_TRUE(absl::IsPermissionDenied(History().status()));
  EXPECT_TRUE(absl::IsPermissionDenied(api_.StatusOf(
      "/conclavepb.Configuration/List", conclavepb::ConfigurationListRequest(), 0, caller_)));
}

TEST_F(ConfigurationBackendTest, AnOutdatedPublishConflicts) {
  const std::string based_on = fmt::format("based_on {{ key: 'app' value: {} }}",
                                           Publish(Number(1)).value().header().revision());
  ASSERT_TRUE(Publish(Number(2, based_on)).ok());
  EXPECT_TRUE(absl::IsAborted(Publish(Number(3, based_on)).status()));
  EXPECT_TRUE(absl::IsAborted(Publish(Number(3, "based_on { key: 'app' value: 0 }")).status()));
  EXPECT_EQ(Get().value().value(), R"({"n":2})");
}

TEST_F(ConfigurationBackendTest, OnlyOneOfTwoEqualPublishesSucceeds) {
  const std::string request = Number(1, "based_on { key: 'app' value: 0 }").SerializeAsString();
  const auto first = api_.Start(0, kPublish, request);
  const auto second = api_.Start(0, kPublish, request);
  api_.Run(Seconds(1));
  EXPECT_EQ(first->status(), absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(second->status().value()));
}

TEST_F(ConfigurationBackendTest, FieldsWithoutAnEffectAreRejected) {
  ASSERT_TRUE(Publish(Number(1)).ok());
  for (const char* more : {"based_on { key: 'other' value: 1 }", "delete_texts: 'app'",
                           "rollout { fail_percent: 101 }", "rollout { bake_seconds: -1 }",
                           "rollout {} emergency: true"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(Publish(Number(2, more)).status())) << more;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(Get("layers: 'eu' skip_value: true").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Get("layers: ['eu', 'eu']").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(History("limit: 21").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Rollback("version: 1 abandon: 2").status()));
}

TEST_F(ConfigurationBackendTest, LongNamesAndManyTextsAreRejected) {
  const std::string name(1025, 'n');
  EXPECT_THAT(Publish(Number(1, "delete_texts: '" + name + "'")).status().message(),
              HasSubstr("the limit is 1024"));
  ConfigurationPublishRequest publish;
  conclavepb::ConfigurationCheckRequest check;
  check.set_skip_value(true);
  for (int i = 0; i < 4097; ++i) {
    publish.add_delete_texts("app@eu");
    check.add_layers();
  }
  const char* const path = "/conclavepb.Configuration/Check";
  EXPECT_THAT(Publish(publish).status().message(), HasSubstr("the limit is 4096"));
  EXPECT_THAT(api_.StatusOf(path, check).message(), HasSubstr("the limit is 4096"));
  check.set_name(name);
  EXPECT_THAT(api_.StatusOf(path, check).message(), HasSubstr("the limit is 1024"));
}

TEST_F(ConfigurationBackendTest, DryRunsAndReadersLeaveThePlacesOfWriters) {
  AddUser("root", "READ");
  AddUser("reader", "READ");
  AddUser("writer", "READWRITE");
  Auth<etcdserverpb::AuthEnableRequest>("AuthEnable", "");
  const auto start = [&](const char* user, const char* more) {
    return api_.Start(0, kPublish, Number(1, more).SerializeAsString(),
                      {{FakeCall::kCertificate, user}});
  };
  for (int i = 0; i < 16; ++i) {
    start("reader", "");
    start("writer", "dry_run: true");
  }
  EXPECT_FALSE(start("writer", "")->status().has_value());
}

TEST_F(ConfigurationBackendTest, ADryRunReturnsOnlyChangedTexts) {
  ASSERT_TRUE(Publish(Number(1)).ok());
  const auto result =
      Publish(Number(1, "texts { key: 'app@eu' value: '{}' } dry_run: true")).value().results(0);
  EXPECT_EQ(result.before_size(), 0);
  EXPECT_EQ(result.after_size(), 1);
}

TEST_F(ConfigurationBackendTest, ADryRunWritesNothing) {
  ASSERT_TRUE(Publish(Number(1)).ok());
  const int64_t revision = Publish(Number(2)).value().header().revision();
  EXPECT_EQ(Publish(Number(3, "dry_run: true")).value().results(0).after().at("app"), R"({"n":3})");
  EXPECT_EQ(Rollback("dry_run: true").value().result().restores(), 1);
  EXPECT_EQ(Get().value().header().revision(), revision);
  ASSERT_TRUE(Publish(Number(3, "rollout {}")).ok());
  EXPECT_EQ(Rollback("dry_run: true").value().result().abandoned_version(), 3);
  EXPECT_TRUE(Get().value().has_stage());
}

TEST_F(ConfigurationBackendTest, AbandoningAnEndedRolloutRestoresNothing) {
  ASSERT_TRUE(Publish(Number(1)).ok());
  ASSERT_TRUE(Publish(Number(2)).ok());
  const auto staged = Publish(Number(3, "rollout { percent: 20 }")).value().results(0);
  EXPECT_TRUE(staged.staged());
  EXPECT_THAT(staged.warnings(), ElementsAre());
  EXPECT_EQ(Get().value().value(), R"({"n":2})");
  EXPECT_EQ(Rollback("abandon: 3").value().result().abandoned_version(), 3);
  EXPECT_TRUE(absl::IsAborted(Rollback("abandon: 3").status()));
  EXPECT_EQ(Get().value().value(), R"({"n":2})");
}

TEST_F(ConfigurationBackendTest, ACancelledCallWritesNothingAndFreesItsPlace) {
  std::vector<std::shared_ptr<FakeCall>> calls;
  calls.reserve(16);
  for (int i = 0; i < 16; ++i) calls.push_back(StartPublish(i));
  EXPECT_EQ(StartPublish(16)->status(), kv::ErrTooManyRequests());
  for (const auto& call : calls) call->Close();
  api_.Run(Seconds(1));
  EXPECT_TRUE(absl::IsNotFound(Get().status()));
  EXPECT_TRUE(Publish(Number(1)).ok());
}

TEST_F(ConfigurationBackendTest, ACallMayBeCancelledDuringItsBackgroundWork) {
  const auto call = std::make_shared<FakeCall>();
  bool ran = false;
  bool resumed = false;
  struct Body {
    static Co<void> Run(config::Backend& backend, bool* ran, bool* resumed) {
      Co<absl::Status> work = backend.RunInBackground([ran] { *ran = true; });
      const absl::Status status = co_await work;
      *resumed = true;
    }
  };
  RunWithConfigBackend(api_.member(0).context(), call,
                       [&](CallerBackend& backend) { return Body::Run(backend, &ran, &resumed); });
  call->Close();
  api_.Run(Seconds(1));
  EXPECT_TRUE(ran);
  EXPECT_FALSE(resumed);
}

TEST_F(ConfigurationBackendTest, AnAlarmStopsAPublish) {
  ASSERT_TRUE(Publish(Number(1)).ok());
  const auto alarm = FromText<etcdserverpb::AlarmRequest>("action: ACTIVATE alarm: NOSPACE");
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Maintenance/Alarm", alarm).ok());
  EXPECT_EQ(Publish(Number(2)).status(), kv::ErrNoSpace());
  EXPECT_EQ(Get().value().value(), R"({"n":1})");
}

}  // namespace
}  // namespace conclave::server
