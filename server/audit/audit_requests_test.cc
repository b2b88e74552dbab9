#include "server/audit/audit_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "base/manual_executor.h"
#include "base/text.h"
#include "fmt/format.h"
#include "google/protobuf/text_format.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "nlohmann/json.hpp"
#include "server/audit/audit_log.h"

namespace conclave::server {
namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;

// What the record of a request says, without the braces and the newline.
std::string Describe(const google::protobuf::Message& request, bool values = false) {
  AuditRecord record(values);
  DescribeRequest(request, record, nullptr, /*rejected=*/true);
  std::string line;
  AppendAuditLine(record.bytes(), line);
  return line.substr(1, line.size() - 3);
}

template <typename Request>
std::string DescribeText(const std::string& text, bool values = false) {
  Request request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return Describe(request, values);
}

TEST(AuditRequestsTest, ALineHasWhoWhatAndTheOutcome) {
  class StringOutput : public AuditOutput {
   public:
    explicit StringOutput(std::string* text) : text_(text) {}
    absl::StatusOr<size_t> Write(std::string_view lines) override {
      *text_ += lines;
      return lines.size();
    }

   private:
    std::string* const text_;
  };
  ManualExecutor clock;  // a second after 1,700,000,000
  std::string text;
  {
    AuditLog log({}, &clock, std::make_unique<StringOutput>(&text));
    etcdserverpb::PutRequest put;
    put.set_key("a/b");
    put.set_value("secret");
    log.Write({.user = "alice",
               .certificate = "web",
               .address = "10.0.0.1",
               .method = "/etcdserverpb.KV/Put"},
              &put, absl::OkStatus(), Milliseconds(2));
    log.Write({.address = "::1", .method = "/etcdserverpb.KV/Range"}, nullptr,
              absl::PermissionDeniedError("etcdserver: permission \"denied\"\n\x1b\xff"),
              Duration(1999));
    ASSERT_TRUE(log.Flush(Seconds(60)));
  }
  EXPECT_EQ(text,
            "{\"time\":\"2023-11-14T22:13:21.000Z\",\"user\":\"alice\",\"certificate\":\"web\","
            "\"address\":\"10.0.0.1\",\"method\":\"/etcdserverpb.KV/Put\","
            "\"keys\":[{\"op\":\"put\",\"key\":\"a/b\"}],\"outcome\":\"OK\",\"duration_us\":2000}\n"
            "{\"time\":\"2023-11-14T22:13:21.000Z\",\"address\":\"::1\","
            "\"method\":\"/etcdserverpb.KV/Range\",\"outcome\":\"PermissionDenied\","
            "\"message\":\"etcdserver: permission \\\"denied\\\"\\u000a\\u001b\\ufffd\","
            "\"duration_us\":1}\n");
}

TEST(AuditRequestsTest, EachKindOfRequestSaysWhatItIsAbout) {
  using namespace etcdserverpb;  // NOLINT(google-build-using-namespace): a list of its messages
  EXPECT_EQ(DescribeText<RangeRequest>("key: 'a'"), R"("keys":[{"op":"get","key":"a"}])");
  EXPECT_EQ(DescribeText<RangeRequest>("key: 'a' range_end: 'b'"),
            R"("keys":[{"op":"get","key":"a","end":"b"}])");
  EXPECT_EQ(DescribeText<RangeRequest>("key: 'a' range_end: '\\000'"),
            R"("keys":[{"op":"get","key":"a","end":null}])");
  EXPECT_EQ(DescribeText<RangeRequest>("key: '\\000' range_end: '\\000'"),
            R"("keys":[{"op":"get","key":"","end":null}])");
  EXPECT_EQ(DescribeText<PutRequest>("key: 'a' value: 'v' lease: 255"),
            R"("keys":[{"op":"put","key":"a"}],"lease":"ff")");
  EXPECT_EQ(DescribeText<PutRequest>("key: 'a' value: 'v'", true),
            R"("keys":[{"op":"put","key":"a","value":"v"}])");
  EXPECT_EQ(DescribeText<PutRequest>("key: 'a' ignore_value: true", true),
            R"("keys":[{"op":"put","key":"a"}])");
  EXPECT_EQ(DescribeText<DeleteRangeRequest>("key: 'a'"), R"("keys":[{"op":"delete","key":"a"}])");
  EXPECT_EQ(DescribeText<CompactionRequest>("revision: 7"), R"("revision":7)");
  EXPECT_EQ(DescribeText<conclavepb::RaiseRevisionRequest>("revision: 7 force: true"),
            R"("revision":7,"action":"force")");
  EXPECT_EQ(DescribeText<WatchRequest>("create_request { key: 'a' range_end: 'b' }"),
            R"("keys":[{"op":"watch","key":"a","end":"b"}])");
  EXPECT_EQ(DescribeText<WatchRequest>("cancel_request { watch_id: 5 }"),
            R"("action":"cancel","watch":5)");
  EXPECT_EQ(DescribeText<LeaseGrantRequest>("TTL: 60"), R"("ttl":60)");
  EXPECT_EQ(DescribeText<LeaseRevokeRequest>("ID: 16"), R"("lease":"10")");
  EXPECT_EQ(DescribeText<v3lockpb::LockRequest>("name: 'l' lease: 16"),
            R"("keys":[{"op":"lock","key":"l"}],"lease":"10")");
  EXPECT_EQ(DescribeText<v3lockpb::UnlockRequest>("key: 'l/10'"),
            R"("keys":[{"op":"unlock","key":"l/10"}])");
  EXPECT_EQ(DescribeText<v3electionpb::CampaignRequest>("name: 'e' lease: 16 value: 'me'"),
            R"("keys":[{"op":"campaign","key":"e"}],"lease":"10")");
  EXPECT_EQ(DescribeText<MemberAddRequest>("peerURLs: ['http://a:1', 'http://u:p@b:1']"),
            R"("peer_urls":"http://a:1")");
  EXPECT_EQ(DescribeText<MemberRemoveRequest>("ID: 10276657743932975437"),
            R"("member":"8e9e05c52164694d")");
  EXPECT_EQ(DescribeText<AlarmRequest>("action: DEACTIVATE alarm: NOSPACE"),
            R"("action":"DEACTIVATE","alarm":"NOSPACE")");
  EXPECT_EQ(DescribeText<AuthUserGrantRoleRequest>("user: 'u' role: 'r'"),
            R"("target_user":"u","target_role":"r")");
  EXPECT_EQ(
      DescribeText<AuthRoleGrantPermissionRequest>(
          "name: 'r' perm { permType: READWRITE key: 'a' range_end: 'b' }"),
      R"("target_role":"r","action":"READWRITE","keys":[{"op":"grant","key":"a","end":"b"}])");
  EXPECT_EQ(Describe(StatusRequest()), "");
}

TEST(AuditRequestsTest, ARejectedTransactionListsWritesFirstAndCountsTheRest) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 15; ++i) txn.add_compare()->set_key(fmt::format("c{}", i));
  txn.add_success()->mutable_request_range()->set_key("g");
  etcdserverpb::TxnRequest* const inner = txn.add_success()->mutable_request_txn();
  for (const char* key : {"p1", "p2"}) {
    etcdserverpb::PutRequest* const put = inner->add_failure()->mutable_request_put();
    put->set_key(key);
    put->set_value(fmt::format("value of {}", key));
  }
  txn.add_failure()->mutable_request_delete_range()->set_key("d");
  const nlohmann::json line = nlohmann::json::parse("{" + Describe(txn, true) + "}");
  ASSERT_THAT(line["keys"], SizeIs(kAuditedKeysMax));
  EXPECT_EQ(line["keys"][0].dump(), R"({"key":"p1","op":"put","value":"value of p1"})");
  EXPECT_EQ(line["keys"][1]["value"], "value of p2");
  EXPECT_EQ(line["keys"][2].dump(), R"({"key":"d","op":"delete"})");
  EXPECT_EQ(line["keys"][3].dump(), R"({"key":"c0","op":"compare"})");
  EXPECT_EQ(line["more_keys"], 3);
  EXPECT_THAT(Describe(txn), ::testing::Not(HasSubstr("value")));
}

TEST(AuditRequestsTest, OperationsAfterAnIncompleteResponseAreUncertain) {
  etcdserverpb::TxnRequest txn;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(
      R"(success { request_put { key: "a" } }
         success { request_txn { success { request_put { key: "b" } }
                                 failure { request_delete_range { key: "c" } } } }
         failure { request_put { key: "d" } })",
      &txn));
  const AuditResult result{.revision = 7, .succeeded = {true}};
  AuditRecord record(false);
  DescribeRequest(txn, record, &result);
  std::string line;
  AppendAuditLine(record.bytes(), line);
  EXPECT_EQ(line, R"({"keys":[{"op":"put","key":"a"},{"op":"put","key":"b","uncertain":true},)"
                  R"({"op":"delete","key":"c","uncertain":true}],"branch":"success","revision":7})"
                  "\n");
}

TEST(AuditRequestsTest, AnyKeyIsValidJsonAndStaysWhatItIs) {
  struct Case {
    std::string key;
    bool text;
  };
  for (const Case& one : {
           Case{"a \"quoted\" \\ one", true},
           {"</script><!--", true},
           {"J\u00f6rg \u20ac \U0001f600", true},
           {"a\nb", false},
           {std::string("a\0b", 3), false},
           {"\x1b[2J", false},
           {"\xff\xfe", false},
           {"\xc0\xaf", false},      // '/' written too long
           {"\xed\xa0\x80", false},  // half a pair
           {"a\xe2\x80\xae"
            "b",
            false},  // would turn the rest around
           {"cut \xe2\x82", false},
       }) {
    etcdserverpb::PutRequest put;
    put.set_key(one.key);
    const nlohmann::json line = nlohmann::json::parse("{" + Describe(put) + "}");
    const nlohmann::json& entry = line["keys"][0];
    ASSERT_EQ(entry.contains("key"), one.text) << line;
    std::string key = entry[one.text ? "key" : "key_base64"];
    if (!one.text) {
      std::string bytes;
      ASSERT_TRUE(absl::Base64Unescape(ToAbsl(key), &bytes));
      key = bytes;
    }
    EXPECT_EQ(key, one.key);
  }
}

TEST(AuditRequestsTest, LongTextsAreCutBetweenCharacters) {
  etcdserverpb::PutRequest put;
  for (int i = 0; i < 1000; ++i) *put.mutable_key() += "\u20ac";
  put.set_value(std::string(1 << 20, '\x01'));
  const nlohmann::json line = nlohmann::json::parse("{" + Describe(put, true) + "}");
  const nlohmann::json& entry = line["keys"][0];
  EXPECT_EQ(entry["key"].get<std::string>().size(), 1023u);
  EXPECT_EQ(entry["key_bytes"], 3000);
  EXPECT_THAT(entry["value_base64"].get<std::string>(), SizeIs((1024 + 2) / 3 * 4));
  EXPECT_EQ(entry["value_bytes"], 1 << 20);
}

}  // namespace
}  // namespace conclave::server
