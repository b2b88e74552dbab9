// What a member says of texts that somebody may want to publish.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using conclavepb::ConfigurationCheckRequest;
using conclavepb::ConfigurationCheckResponse;
using ::testing::HasSubstr;

constexpr char kCheck[] = "/conclavepb.Configuration/Check";

class ConfigurationServiceTest : public ::testing::Test {
 protected:
  ConfigurationCheckResponse Check(const ConfigurationCheckRequest& request) {
    return *api_.Ask<ConfigurationCheckResponse>(kCheck, request);
  }

  TestApi api_;
};

TEST_F(ConfigurationServiceTest, AnswersWithWhatAServiceGets) {
  ConfigurationCheckRequest request;
  request.set_name("limits.yaml");
  request.set_document("port: 80\nhosts: [a]\n");
  conclavepb::ConfigurationLayer& layer = *request.add_layers();
  layer.set_name("eu");
  layer.set_text("hosts: [b]\n");
  const ConfigurationCheckResponse response = Check(request);
  ExpectHeader(api_, response.header(), 1);
  EXPECT_EQ(response.faults_size(), 0);
  EXPECT_EQ(response.value(), R"({"hosts":["b"],"port":80})");
}

TEST_F(ConfigurationServiceTest, NamesTheLineOfEachFault) {
  ConfigurationCheckRequest request;
  request.set_name("checkout");
  request.set_schema(R"({"properties": {"port": {"type": "integer"}}})");
  request.set_document("{\n\"port\": \"80\"\n}");
  ConfigurationCheckResponse response = Check(request);
  ASSERT_EQ(response.faults_size(), 1);
  EXPECT_EQ(response.value(), "");
  EXPECT_EQ(response.faults(0).document(), "checkout");
  EXPECT_EQ(response.faults(0).line(), 2U);
  EXPECT_EQ(response.faults(0).pointer(), "/port");

  request.set_document("{\n\n\"port\": 80");
  response = Check(request);
  ASSERT_EQ(response.faults_size(), 1);
  EXPECT_EQ(response.faults(0).line(), 3U);
}

TEST_F(ConfigurationServiceTest, ASchemaIsCheckedWithAndWithoutADocument) {
  ConfigurationCheckRequest request;
  request.set_name("checkout");
  request.set_schema("{\n\"minimum\": \"1\"}");
  ConfigurationCheckResponse response = Check(request);
  ASSERT_EQ(response.faults_size(), 1);
  EXPECT_EQ(response.faults(0).document(), "");
  EXPECT_EQ(response.faults(0).line(), 2U);
  EXPECT_EQ(response.faults(0).pointer(), "/minimum");
  request.set_document("{");
  EXPECT_EQ(Check(request).faults_size(), 2);
  request.set_schema("{}");
  request.clear_document();
  EXPECT_EQ(Check(request).faults_size(), 0);
}

TEST_F(ConfigurationServiceTest, CheckRejectsWhatAPublishRejects) {
  ConfigurationCheckRequest request;
  request.set_name("checkout");
  request.set_schema(R"({"required": ["port"]})");
  request.set_document("{}");
  conclavepb::ConfigurationLayer& layer = *request.add_layers();
  layer.set_name("eu");
  layer.set_text(R"({"port": 80})");
  // The merged value is valid, but a reader without the layer would reject the document.
  EXPECT_EQ(Check(request).faults_size(), 1);
}

TEST_F(ConfigurationServiceTest, CheckReadsTheGivenFormat) {
  ConfigurationCheckRequest request;
  request.set_name("checkout");
  request.set_document("port: 80\n");
  EXPECT_EQ(Check(request).faults_size(), 1);
  request.set_format("yaml");
  EXPECT_EQ(Check(request).value(), R"({"port":80})");
  request.set_format("xml");
  EXPECT_TRUE(absl::IsInvalidArgument(api_.StatusOf(kCheck, request)));
}

TEST_F(ConfigurationServiceTest, RefusesWhatIsTooMuch) {
  ConfigurationCheckRequest request;
  request.set_name("checkout");
  request.set_document("{}");
  std::vector<std::shared_ptr<FakeCall>> calls;
  for (int i = 0; i < 18; ++i) {
    calls.push_back(api_.Start(0, kCheck, request.SerializeAsString()));
  }
  api_.Run(Seconds(1));
  for (int i = 0; i < 17; ++i) EXPECT_EQ(calls[i]->status(), absl::OkStatus()) << i;
  EXPECT_EQ(calls[17]->status(), kv::ErrTooManyRequests());
  request.set_document(std::string(1'000'001, ' '));
  EXPECT_THAT(api_.StatusOf(kCheck, request).message(), HasSubstr("at most 1000000 are checked"));
  request.set_document("{}");
  for (int i = 0; i < 101; ++i) request.add_layers();
  EXPECT_THAT(api_.StatusOf(kCheck, request).message(), HasSubstr("at most 100 are merged"));
}

}  // namespace
}  // namespace conclave::server
