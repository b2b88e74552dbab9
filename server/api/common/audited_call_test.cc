#include "server/api/common/audited_call.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "google/protobuf/text_format.h"
#include "kvstore/errors.h"
#include "kvstore/testing/deep_field.h"
#include "nlohmann/json.hpp"
#include "server/api/common/inner_call.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

class AuditText : public AuditOutput {
 public:
  explicit AuditText(std::string* text) : text_(text) {}
  absl::StatusOr<size_t> Write(std::string_view lines) override {
    text_->append(lines);
    return lines.size();
  }

 private:
  std::string* const text_;
};

class AuditedCallTest : public testing::Test {
 protected:
  AuditedCallTest() {
    ApiContext context = api_.member(0).context();
    context.audit_log = &log_;
    AddKvService(methods_, context);
    AddLeaseService(methods_, context);
  }

  template <typename Request>
  static Request FromText(const std::string& text) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    return request;
  }

  // Makes a call that must succeed, and returns its line.
  nlohmann::json LineOf(const std::string& method, const google::protobuf::Message& request) {
    const std::shared_ptr<FakeCall> call =
        FakeCall::StartWith(methods_, "/etcdserverpb." + method, request);
    api_.Run(Seconds(1));
    EXPECT_EQ(call->status(), absl::OkStatus());
    return TakeLine();
  }

  nlohmann::json TakeLine() {
    EXPECT_TRUE(log_.Flush(Seconds(60)));
    return nlohmann::json::parse(std::exchange(text_, {}));
  }

  std::string text_;
  const ManualExecutor clock_;
  AuditLog log_{{}, &clock_, std::make_unique<AuditText>(&text_)};
  TestApi api_;
  DispatchTable methods_;
};

TEST_F(AuditedCallTest, ADeepRequestDoesNotHideItsKey) {
  etcdserverpb::PutRequest put;
  put.set_key("payroll");
  kv::AddDeepField(put);
  EXPECT_EQ(LineOf("KV/Put", put)["keys"][0]["key"], "payroll");
}

TEST_F(AuditedCallTest, ATransactionListsOnlyTheBranchesThatRan) {
  const auto txn = FromText<etcdserverpb::TxnRequest>(R"(
      compare { key: "k" target: VERSION version: 0 }
      success { request_put { key: "k" } }
      failure { request_txn { compare { key: "k" target: VERSION version: 1 }
                              success { request_delete_range { key: "k" } }
                              failure { request_put { key: "never" } } } })");
  nlohmann::json line = LineOf("KV/Txn", txn);
  EXPECT_EQ(line["branch"], "success");
  EXPECT_EQ(line["revision"], 2);
  EXPECT_EQ(line["keys"].dump(), R"([{"key":"k","op":"put"},{"key":"k","op":"compare"}])");

  line = LineOf("KV/Txn", txn);
  EXPECT_EQ(line["branch"], "failure");
  EXPECT_EQ(line["revision"], 3);
  EXPECT_EQ(line["keys"].dump(), R"([{"deleted":1,"key":"k","op":"delete"},)"
                                 R"({"key":"k","op":"compare"},{"key":"k","op":"compare"}])");
}

TEST_F(AuditedCallTest, EveryWriteOfATransactionIsListed) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 128; ++i) {
    txn.add_success()->mutable_request_put()->set_key(std::to_string(i));
  }
  nlohmann::json line = LineOf("KV/Txn", txn);
  ASSERT_EQ(line["keys"].size(), 128);
  EXPECT_EQ(line["keys"][127]["key"], "127");
}

TEST_F(AuditedCallTest, ATransactionThatReadsMuchHasItsResult) {
  for (int i = 0; i < 4; ++i) {
    etcdserverpb::PutRequest put;
    put.set_key("k" + std::to_string(i));
    put.set_value(std::string(1 << 20, 'v'));
    EXPECT_EQ(LineOf("KV/Put", put)["revision"], 2 + i);
  }
  const std::string read = R"(success { request_range { key: "k" range_end: "l" } })";
  for (const bool writes : {false, true}) {
    const auto call =
        FakeCall::StartWith(methods_, "/etcdserverpb.KV/Txn",
                            FromText<etcdserverpb::TxnRequest>(
                                read + (writes ? R"( success { request_put { key: "w" } })" : "")));
    api_.Run(Seconds(1));
    call->Close();
    nlohmann::json line = TakeLine();
    EXPECT_EQ(line["branch"], "success");
    EXPECT_EQ(line["revision"], writes ? 6 : 5);
  }
}

TEST_F(AuditedCallTest, ADeleteHasItsCountAndAGrantItsLease) {
  LineOf("KV/Put", FromText<etcdserverpb::PutRequest>("key: 'a'"));
  nlohmann::json line = LineOf(
      "KV/DeleteRange", FromText<etcdserverpb::DeleteRangeRequest>("key: 'a' range_end: 'b'"));
  EXPECT_EQ(line["keys"][0]["deleted"], 1);
  EXPECT_EQ(line["revision"], 3);
  line = LineOf("Lease/LeaseGrant", FromText<etcdserverpb::LeaseGrantRequest>("TTL: 60"));
  EXPECT_TRUE(line["lease"].is_string());
}

TEST_F(AuditedCallTest, EveryDenialIsPermissionDenied) {
  for (const absl::Status& denial : {kv::ErrPermissionDenied(), kv::ErrUserNameEmpty(),
                                     kv::ErrInvalidAuthToken(), kv::ErrAuthFailed()}) {
    for (const absl::Status& sent : {denial, WithoutCode(denial)}) {
      log_.Write({}, nullptr, sent, Duration::zero());
      nlohmann::json line = TakeLine();
      EXPECT_EQ(line["outcome"], "PermissionDenied") << sent;
      EXPECT_EQ(line.contains("code"), !absl::IsPermissionDenied(sent)) << sent;
    }
  }
  log_.Write({}, nullptr, kv::ErrEmptyKey(), Duration::zero());
  EXPECT_EQ(TakeLine()["outcome"], "InvalidArgument");
}

TEST_F(AuditedCallTest, ATransactionThatTimedOutListsAllWritesAsUncertain) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 20; ++i) txn.add_failure()->mutable_request_put()->set_key(std::to_string(i));
  log_.Write({}, &txn, kv::ErrTimeout(), Duration::zero());
  nlohmann::json line = TakeLine();
  ASSERT_EQ(line["keys"].size(), 20);
  EXPECT_EQ(line["keys"][19]["uncertain"], true);
  EXPECT_FALSE(line.contains("branch"));
}

}  // namespace
}  // namespace conclave::server
