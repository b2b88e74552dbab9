#include "server/api/audited_call.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kvstore/deep_field.h"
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

TEST(AuditedCallTest, ADeepRequestDoesNotHideItsKey) {
  std::string text;
  const ManualExecutor clock;
  AuditLog log({}, &clock, std::make_unique<AuditText>(&text));
  TestApi api;
  ApiContext context = api.member(0).context();
  context.audit_log = &log;
  DispatchTable methods;
  AddKvService(methods, context);

  etcdserverpb::PutRequest put;
  put.set_key("payroll");
  kv::AddDeepField(put);
  const std::shared_ptr<FakeCall> call = FakeCall::StartWith(methods, "/etcdserverpb.KV/Put", put);
  api.Run(Seconds(1));
  EXPECT_EQ(call->status(), absl::OkStatus());
  ASSERT_TRUE(log.Flush(Seconds(60)));
  EXPECT_THAT(text, testing::HasSubstr("payroll"));
}

}  // namespace
}  // namespace conclave::server
