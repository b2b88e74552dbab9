#include "conclave/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

namespace conclave {
namespace {

// Reads the options in an environment that has only these variables.
absl::StatusOr<ClientOptions> OptionsWith(std::vector<std::string> variables,
                                          Namespace* keys = nullptr) {
  std::vector<char*> pointers(variables.size() + 1);
  for (size_t i = 0; i < variables.size(); ++i) pointers[i] = variables[i].data();
  char** const before = std::exchange(environ, pointers.data());
  auto options = keys == nullptr ? OptionsFromEnvironment() : OptionsFromEnvironment(keys);
  environ = before;
  return options;
}

TEST(OptionsFromEnvironmentTest, EmptyVariablesGiveTheDefaults) {
  const ClientOptions options =
      OptionsWith({"ETCDCTL_ENDPOINTS=", "ETCDCTL_CERTS_DIR=", "ETCDCTL_NAMESPACE="}).value();
  EXPECT_THAT(options.endpoints, testing::ElementsAre("127.0.0.1:2379"));
  EXPECT_EQ(options.tls.ca_file, "");
  EXPECT_EQ(options.timeout, ClientOptions().timeout);
}

TEST(OptionsFromEnvironmentTest, ReadsTheVariablesOfConclavectl) {
  Namespace keys;
  const ClientOptions options =
      OptionsWith({"ETCDCTL_ENDPOINTS=a:1, http://b:2,unix:/c,", "ETCDCTL_INSECURE_TRANSPORT=false",
                   "ETCDCTL_CERTS_DIR=app", "ETCDCTL_CACERT=other.crt", "ETCDCTL_USER=ada:p:w",
                   "ETCDCTL_COMMAND_TIMEOUT=1m30s", "ETCDCTL_NAMESPACE=team/\r"},
                  &keys)
          .value();
  EXPECT_THAT(options.endpoints, testing::ElementsAre("https://a:1", "http://b:2", "unix:/c"));
  EXPECT_THAT(options.tls, testing::FieldsAre("other.crt", "app/tls.crt", "app/tls.key", ""));
  EXPECT_EQ(options.user, "ada");
  EXPECT_EQ(options.password, "p:w");
  EXPECT_EQ(options.timeout.count(), 90'000);
  EXPECT_EQ(keys.prefix(), "team/");
  EXPECT_EQ(OptionsWith({"ETCDCTL_USER=a:b", "ETCDCTL_PASSWORD=c"}).value().user, "a:b");
  EXPECT_EQ(OptionsWith({"ETCDCTL_USER=a", "ETCDCTL_AUTH_JWT_TOKEN=t"}).value().token, "t");
}

TEST(OptionsFromEnvironmentTest, NamesAMalformedOrUnsupportedVariable) {
  for (const std::string variable :
       {"ETCDCTL_ENDPOINTS=a:1,b", "ETCDCTL_ENDPOINTS=,", "ETCDCTL_CERT=c", "ETCDCTL_KEY=k",
        "ETCDCTL_USER=ada", "ETCDCTL_USER=:secret", "ETCDCTL_PASSWORD=secret",
        "ETCDCTL_COMMAND_TIMEOUT=5", "ETCDCTL_COMMAND_TIMEOUT=-1s", "ETCDCTL_INSECURE_TRANSPORT=x",
        "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true", "ETCDCTL_DISCOVERY_SRV=a", "CONCLAVE_CONTEXT=a",
        "ETCDCTL_NAMESPACE=team/"}) {
    const absl::Status status = OptionsWith({variable}).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << variable;
    EXPECT_THAT(status.ToString(), testing::HasSubstr(variable.substr(0, variable.find('='))));
    EXPECT_THAT(status.ToString(), testing::Not(testing::HasSubstr("secret")));
  }
}

}  // namespace
}  // namespace conclave
