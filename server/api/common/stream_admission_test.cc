// Permissions and rate limits for streams that are already open.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/errors.h"
#include "server/api/test_api.h"
#include "server/limits/rate_limits.h"

namespace conclave::server {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using Stream = std::shared_ptr<FakeCall>;

constexpr char kWatchPath[] = "/etcdserverpb.Watch/Watch";

TestApi::Metadata ByCertificate(const std::string& user) {
  return {{FakeCall::kCertificate, user}};
}

NodeOptions WithShortLogs() {
  NodeOptions options;
  options.core.tail_entries_max = 5;
  options.log_keeper.entries_max = 10;
  options.snapshot_source.chunk_bytes = 400;
  return options;
}

// The user ann may read a/ through the role "a", and b/ through the role "b".
class StreamAdmissionTest : public testing::Test {
 protected:
  StreamAdmissionTest() {
    AddUser("root");
    GrantRole("root", "root");
    AddUser("ann");
    for (const std::string role : {"a", "b"}) {
      etcdserverpb::AuthRoleAddRequest add;
      add.set_name(role);
      Administer("Auth/RoleAdd", add);
      GrantPrefix(role, authpb::Permission::READ);
      GrantRole("ann", role);
    }
  }

  template <typename Request>
  void Administer(const std::string& method, const Request& request) {
    EXPECT_EQ(
        api_.StatusOf("/etcdserverpb." + method, request, api_.leader(), ByCertificate("root")),
        absl::OkStatus())
        << method;
  }
  void Enable() { Administer("Auth/AuthEnable", etcdserverpb::AuthEnableRequest()); }
  void AddUser(const std::string& name) {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name(name);
    add.set_password("pw");
    Administer("Auth/UserAdd", add);
  }
  void GrantRole(const std::string& user, const std::string& role) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(user);
    grant.set_role(role);
    Administer("Auth/UserGrantRole", grant);
  }
  void RevokeRole(const std::string& role) {
    etcdserverpb::AuthUserRevokeRoleRequest revoke;
    revoke.set_name("ann");
    revoke.set_role(role);
    Administer("Auth/UserRevokeRole", revoke);
  }
  void GrantPrefix(const std::string& role, authpb::Permission::Type type) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(role);
    grant.mutable_perm()->set_permtype(type);
    grant.mutable_perm()->set_key(role + "/");
    grant.mutable_perm()->set_range_end(role + "0");
    Administer("Auth/RoleGrantPermission", grant);
  }
  void Put(const std::string& key) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    Administer("KV/Put", put);
  }
  TestApi::Metadata ByToken() {
    etcdserverpb::AuthenticateRequest request;
    request.set_name("ann");
    request.set_password("pw");
    const auto response = api_.Ask<etcdserverpb::AuthenticateResponse>(
        "/etcdserverpb.Auth/Authenticate", request, member_);
    return {{"token", response.value().token()}};
  }

  static void Create(const Stream& stream, const std::string& key) {
    WatchRequest request;
    request.mutable_create_request()->set_key(key);
    stream->ReceiveMessage(request);
  }
  // Returns a stream on which watch 0 is for a/1 and watch 1 for b/1.
  Stream WatchBoth(const TestApi::Metadata& caller) {
    Stream stream = api_.Start(member_, kWatchPath, {}, caller);
    Create(stream, "a/1");
    Create(stream, "b/1");
    EXPECT_THAT(Received(stream), ElementsAre("created 0", "created 1"));
    return stream;
  }
  // Writes both watched keys, and returns what the stream has received.
  std::vector<std::string> ReceivedAfterPuts(const Stream& stream) {
    Put("a/1");
    Put("b/1");
    return Received(stream);
  }
  // Describes the responses that arrive within a second.
  std::vector<std::string> Received(const Stream& stream) {
    api_.Run(Seconds(1));
    std::vector<std::string> texts;
    for (const WatchResponse& response : stream->TakeSent<WatchResponse>()) {
      const std::string id = std::to_string(response.watch_id());
      if (response.cancel_reason() ==
          "rpc error: code = PermissionDenied desc = etcdserver: permission denied") {
        texts.push_back("denied " + id);
      } else if (response.canceled()) {
        texts.push_back("canceled " + id + response.cancel_reason());
      } else if (response.events().empty()) {
        texts.push_back(response.created() ? "created " + id : "progress");
      }
      for (const auto& event : response.events()) texts.push_back(event.kv().key());
    }
    return texts;
  }

  TestApi api_{3, {}, {}, WithShortLogs()};
  const size_t member_ = api_.follower();
};

TEST_F(StreamAdmissionTest, RevokingARoleCancelsOnlyTheWatchesThatNeedIt) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  RevokeRole("a");
  EXPECT_THAT(Received(stream), ElementsAre("denied 0"));
  EXPECT_THAT(ReceivedAfterPuts(stream), ElementsAre("b/1"));
}

TEST_F(StreamAdmissionTest, ReplacingOrDeletingAPermissionCancelsTheWatch) {
  Enable();
  const Stream stream = WatchBoth(ByCertificate("ann"));
  GrantPrefix("b", authpb::Permission::WRITE);
  EXPECT_THAT(ReceivedAfterPuts(stream), ElementsAre("denied 1", "a/1"));
  etcdserverpb::AuthRoleDeleteRequest removal;
  removal.set_role("a");
  Administer("Auth/RoleDelete", removal);
  EXPECT_THAT(ReceivedAfterPuts(stream), ElementsAre("denied 0"));
}

TEST_F(StreamAdmissionTest, DeletingAUserCancelsItsWatches) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  etcdserverpb::AuthUserDeleteRequest removal;
  removal.set_name("ann");
  Administer("Auth/UserDelete", removal);
  EXPECT_THAT(ReceivedAfterPuts(stream), ElementsAre("denied 0", "denied 1"));
}

TEST_F(StreamAdmissionTest, WatchesSurviveAnExpiredTokenAndUnrelatedChanges) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  api_.Run(Seconds(400));
  AddUser("ben");
  Administer("Auth/AuthDisable", etcdserverpb::AuthDisableRequest());
  Enable();
  EXPECT_THAT(ReceivedAfterPuts(stream), ElementsAre("a/1", "b/1"));
}

TEST_F(StreamAdmissionTest, ANewPasswordClosesOnlyTheStreamsThatUsedTheOldOne) {
  Enable();
  const Stream by_token = WatchBoth(ByToken());
  const Stream by_certificate = WatchBoth(ByCertificate("ann"));
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("ann");
  change.set_password("new");
  Administer("Auth/UserChangePassword", change);
  EXPECT_THAT(ReceivedAfterPuts(by_certificate), ElementsAre("a/1", "b/1"));
  EXPECT_THAT(Received(by_token), IsEmpty());
  EXPECT_TRUE(absl::IsUnavailable(by_token->status().value_or(absl::OkStatus())));
}

TEST_F(StreamAdmissionTest, EnablingAuthenticationAuthorizesExistingWatches) {
  RevokeRole("b");
  const Stream anonymous = WatchBoth({});
  const Stream by_certificate = WatchBoth(ByCertificate("ann"));
  Enable();
  EXPECT_THAT(ReceivedAfterPuts(by_certificate), ElementsAre("denied 1", "a/1"));
  EXPECT_THAT(Received(anonymous), IsEmpty());
  EXPECT_TRUE(absl::IsUnavailable(anonymous->status().value_or(absl::OkStatus())));

  // The retry gets a final answer, so that a client does not reconnect forever.
  const Stream retry = api_.Start(member_, kWatchPath);
  Create(retry, "a/1");
  EXPECT_THAT(Received(retry), ElementsAre(HasSubstr("user name is empty")));
  AddUser("ben");
  api_.Run(Seconds(1));
  EXPECT_FALSE(retry->status().has_value());
}

TEST_F(StreamAdmissionTest, ASlowWatchGetsNoBacklogAfterTheRevocation) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  stream->BlockOutput(1 << 20);
  EXPECT_THAT(ReceivedAfterPuts(stream), IsEmpty());
  RevokeRole("a");
  api_.Run(Seconds(1));
  stream->UnblockOutput();
  EXPECT_THAT(Received(stream), ElementsAre("denied 0", "b/1"));
}

TEST_F(StreamAdmissionTest, ARevocationAppliedInOneBatchWithAWriteHidesTheWrite) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  api_.cluster().Isolate(member_);
  RevokeRole("a");
  EXPECT_THAT(ReceivedAfterPuts(stream), IsEmpty());
  api_.cluster().Heal();
  api_.Run(Seconds(5));
  EXPECT_THAT(Received(stream), ElementsAre("denied 0", "b/1"));
}

TEST_F(StreamAdmissionTest, ARevocationThatArrivesInASnapshotCancelsTheWatch) {
  Enable();
  const Stream stream = WatchBoth(ByToken());
  api_.cluster().Isolate(member_);
  RevokeRole("a");
  EXPECT_THAT(ReceivedAfterPuts(stream), IsEmpty());
  // The others compact their logs.
  for (int i = 0; i < 200; ++i) Put("filler");
  api_.cluster().Heal();
  api_.Run(Seconds(30));
  ASSERT_GT(api_.cluster().store(member_).installed_index(), 0u);
  EXPECT_THAT(Received(stream), ElementsAre("denied 0", "b/1"));
}

TEST_F(StreamAdmissionTest, TheTokenOfACutOffMemberMakesTheGoClientAuthenticateAgain) {
  Enable();
  api_.Run(Seconds(1));
  api_.cluster().Isolate(member_);
  api_.Run(Seconds(5));
  const std::string local_token = ByToken().at("token");
  const auto watch_with = [this](size_t member, const std::string& token) {
    Stream stream =
        api_.Start(member, kWatchPath, {}, {{"token", token}, {"client-api-version", "3.7"}});
    Create(stream, "a/1");
    return stream;
  };
  for (const size_t member : {api_.leader(), member_}) {
    const Stream stream = watch_with(member, local_token);
    api_.Run(Seconds(10));
    EXPECT_THAT(Received(stream), IsEmpty());
    EXPECT_TRUE(absl::IsUnavailable(stream->status().value_or(absl::OkStatus())));
    EXPECT_NE(stream->status(), kv::ErrNoLeader());
  }
  // A client with a fixed token would retry for ever.
  EXPECT_THAT(Received(watch_with(api_.leader(), "expired.7")),
              ElementsAre(HasSubstr("invalid auth token")));
}

TEST_F(StreamAdmissionTest, ObserveEndsWithItsPermission) {
  Enable();
  Put("a/1");
  Put("b/1");
  std::vector<Stream> observers;
  for (const char* name : {"a", "b"}) {
    v3electionpb::LeaderRequest request;
    request.set_name(name);
    observers.push_back(api_.Start(member_, "/v3electionpb.Election/Observe",
                                   request.SerializeAsString(), ByToken()));
  }
  api_.Run(Seconds(1));
  RevokeRole("a");
  api_.Run(Seconds(1));
  EXPECT_EQ(observers[0]->status(), absl::UnknownError("etcdserver: permission denied"));
  Put("b/1");
  api_.Run(Seconds(1));
  EXPECT_FALSE(observers[1]->status().has_value());
  EXPECT_EQ(observers[1]->sent().size(), 2u);
}

TEST_F(StreamAdmissionTest, RangeStreamSendsNoChunkAfterTheRevocation) {
  for (int i = 0; i < 40; ++i) Put("a/" + std::to_string(i));
  Enable();
  etcdserverpb::RangeRequest range;
  range.set_key("a/");
  range.set_range_end("a0");
  const Stream stream =
      api_.Start(member_, "/etcdserverpb.KV/RangeStream", range.SerializeAsString(), ByToken());
  stream->BlockOutputAfterSend(100);
  api_.Run(Seconds(1));
  ASSERT_EQ(stream->sent().size(), 1u);
  RevokeRole("a");
  api_.Run(Seconds(1));
  stream->UnblockOutput();
  api_.Run(Seconds(1));
  EXPECT_EQ(stream->sent().size(), 1u);
  EXPECT_EQ(stream->status(), kv::ErrPermissionDenied());
}

TEST_F(StreamAdmissionTest, ASnapshotStopsWhenItsUserLosesTheRootRole) {
  api_.PutMany(1000, 1000);
  GrantRole("ann", "root");
  Enable();
  const Stream stream = api_.Start(member_, "/etcdserverpb.Maintenance/Snapshot", {}, ByToken());
  stream->BlockOutputAfterSend(100);
  api_.Run(Seconds(1));
  const size_t sent = stream->sent().size();
  ASSERT_GT(sent, 0u);
  RevokeRole("root");
  api_.Run(Seconds(1));
  stream->UnblockOutput();
  api_.Run(Seconds(1));
  EXPECT_EQ(stream->sent().size(), sent);
  EXPECT_EQ(stream->status(), kv::ErrPermissionDenied());
}

TEST_F(StreamAdmissionTest, ARequestOfTooManyElementsIsRejectedBeforeItIsParsed) {
  std::string comparisons;
  for (int i = 0; i < 100'000; ++i) comparisons += std::string("\x0a\x00", 2);
  // The parser would reject the last byte.
  EXPECT_EQ(api_.Start(0, "/etcdserverpb.KV/Txn", comparisons + '\xff')->status(),
            kv::ErrTooManyOps());
  const Stream stream = api_.Start(0, kWatchPath);
  stream->Receive(comparisons);
  EXPECT_EQ(stream->status(), kv::ErrRequestTooLarge());
}

class StreamRateLimitTest : public StreamAdmissionTest {
 protected:
  StreamRateLimitTest() {
    ApiContext context = api_.member(member_).context();
    context.rate_limits = &limits_;
    AddWatchService(methods_, context);
  }
  ~StreamRateLimitTest() override {
    for (const Stream& stream : streams_) stream->Close();
  }

  Stream Open(const TestApi::Metadata& caller = {}) {
    return streams_.emplace_back(FakeCall::Start(methods_, kWatchPath, {}, caller));
  }

  RateLimits limits_;
  DispatchTable methods_;
  std::vector<Stream> streams_;
};

TEST_F(StreamRateLimitTest, EachWatchAndProgressRequestCountsButNoCancellation) {
  limits_.SetRules(ParseLimits("limits: [{per: all, requests: 3/min}]").value());
  const Stream stream = Open();
  WatchRequest progress;
  progress.mutable_progress_request();
  WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(1);
  Create(stream, "a/1");
  Create(stream, "b/1");
  stream->ReceiveMessage(progress);
  stream->ReceiveMessage(progress);
  Create(stream, "c/1");
  stream->ReceiveMessage(cancel);
  EXPECT_THAT(ReceivedAfterPuts(stream),
              ElementsAre("created 0", "created 1", "progress",
                          StartsWith("canceled -1rpc error: code = ResourceExhausted desc = "
                                     "conclave: rate limit of all clients"),
                          "canceled 1", "a/1"));
  api_.Run(Seconds(60));
  Create(stream, "c/1");
  EXPECT_THAT(Received(stream), ElementsAre("created 2"));
}

TEST_F(StreamRateLimitTest, WatchesWithProgressAfterEventsCountInPairs) {
  limits_.SetRules(ParseLimits("limits: [{per: all, requests: 2/min}]").value());
  const Stream stream = Open();
  WatchRequest request;
  request.mutable_create_request()->set_key("a/1");
  request.mutable_create_request()->set_progress_after_events(true);
  for (int i = 0; i < 6; ++i) stream->ReceiveMessage(request);
  EXPECT_THAT(
      ReceivedAfterPuts(stream),
      ElementsAre("created 0", "created 1", "created 2", "created 3", HasSubstr("rate limit"),
                  HasSubstr("rate limit"), "a/1", "a/1", "a/1", "a/1", "progress"));
}

TEST_F(StreamRateLimitTest, TheBytesOfAStreamsFirstWatchCount) {
  limits_.SetRules(ParseLimits("limits: [{per: all, bytes: 10kB/min}]").value());
  const Stream first = Open();
  const Stream second = Open();
  for (const Stream& stream : streams_) Create(stream, std::string(6000, 'k'));
  EXPECT_THAT(Received(first), ElementsAre("created 0"));
  EXPECT_THAT(Received(second), ElementsAre(HasSubstr("rate limit")));
}

TEST_F(StreamRateLimitTest, UnknownMessagesAndPaddedCancellationsCount) {
  limits_.SetRules(ParseLimits("limits: [{per: all, bytes: 10kB/min}]").value());
  WatchRequest cancel;
  cancel.mutable_cancel_request();
  for (WatchRequest request : {WatchRequest(), cancel}) {
    api_.Run(Seconds(121));
    request.GetReflection()->MutableUnknownFields(&request)->AddLengthDelimited(
        99, std::string(6000, 'x'));
    const Stream stream = Open();
    stream->ReceiveMessage(request);
    EXPECT_TRUE(stream->open());
    stream->ReceiveMessage(request);
    EXPECT_TRUE(absl::IsResourceExhausted(stream->status().value_or(absl::OkStatus())));
  }
}

TEST_F(StreamRateLimitTest, ANameWithoutAUserIsNotExempt) {
  Enable();
  limits_.SetRules(
      ParseLimits("exempt: {users: [gone]}\nlimits: [{per: all, requests: 1/min}]").value());
  EXPECT_TRUE(Open(ByCertificate("gone"))->open());
  EXPECT_FALSE(Open(ByCertificate("gone"))->open());
}

TEST_F(StreamRateLimitTest, ExemptUsersAreNeitherLimitedNorCounted) {
  const std::string rule = "\nlimits: [{per: all, requests: 1/min}]";
  Enable();
  for (const std::string exempt : {"exempt: {users: [root]}", "exempt: {roles: [root]}"}) {
    api_.Run(Seconds(61));
    limits_.SetRules(ParseLimits(exempt + rule).value());
    EXPECT_TRUE(Open(ByCertificate("root"))->open());
    EXPECT_TRUE(Open(ByCertificate("ann"))->open());
    EXPECT_FALSE(Open(ByCertificate("ann"))->open());
    EXPECT_FALSE(Open({{"token", "root"}})->open());
    const Stream stream = Open(ByCertificate("root"));
    Create(stream, "a/1");
    Create(stream, "b/1");
    EXPECT_THAT(Received(stream), ElementsAre("created 0", "created 1"));
  }
}

}  // namespace
}  // namespace conclave::server
