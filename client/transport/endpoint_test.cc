#include "client/transport/endpoint.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "conclave/client.h"

namespace conclave::core {
namespace {

using testing::HasSubstr;

// The parts in one text: "tls host port path".
std::string Parsed(std::string_view text) {
  const auto endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return endpoint.status().ToString();
  return std::string(endpoint->tls ? "tls" : "plain") + " " + endpoint->host + " " +
         std::to_string(endpoint->port) + " " + endpoint->path;
}

TEST(EndpointTest, ReadsWhatUsersWrite) {
  EXPECT_EQ(Parsed("db1:2379"), "plain db1 2379 ");
  EXPECT_EQ(Parsed("http://db1.example.com:80"), "plain db1.example.com 80 ");
  EXPECT_EQ(Parsed("http://10.0.0.7:2379/"), "plain 10.0.0.7 2379 ");
  EXPECT_EQ(Parsed("https://my_db-1:65535"), "tls my_db-1 65535 ");
  EXPECT_EQ(Parsed("[::1]:2379"), "plain ::1 2379 ");
  EXPECT_EQ(Parsed("https://[fe80::1%eth0]:1"), "tls fe80::1%eth0 1 ");
  EXPECT_EQ(Parsed("unix:/run/store.sock"), "plain  0 /run/store.sock");
  EXPECT_EQ(Parsed("unix:///run/store.sock"), "plain  0 /run/store.sock");
}

TEST(EndpointTest, NamesWhatIsWrong) {
  const std::pair<std::string, std::string> wrong[] = {
      {"", "the port is missing"},
      {"db1", "the port is missing"},
      {"https://db1", "the port is missing"},
      {"[::1]", "the port is missing"},
      {"[::1]2379", "the port is missing"},
      {"db1:", "from 1 to 65535"},
      {"db1:0", "from 1 to 65535"},
      {"db1:65536", "from 1 to 65535"},
      {"db1:99999999999999999999", "from 1 to 65535"},
      {"db1:-1", "from 1 to 65535"},
      {"db1:2379x", "from 1 to 65535"},
      {"db1:2379/v3", "from 1 to 65535"},
      {"::1:2379", "brackets"},
      {":2379", "invalid host"},
      {"[]:2379", "invalid host"},
      {"db 1:2379", "invalid host"},
      {"user@db1:2379", "invalid host"},
      {"db1/x:2379", "invalid host"},
      {"a:1,b:2", "brackets"},
      {"ftp://db1:2379", "the scheme must be"},
      {"unix:store.sock", "must start with /"},
      {"unix:", "must start with /"},
      {"unix:///", "the socket path must not end with /"},
  };
  for (const auto& [text, why] : wrong) {
    const absl::Status status = ParseEndpoint(text).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << text;
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr("\"" + text + "\": "));
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr(why));
  }
}

// As Go's json.Unmarshal reads it into {Op uint8; Addr string; Metadata interface{}}.
TEST(EndpointTest, WritesAddressesForGosNameResolver) {
  EXPECT_EQ(GrpcEndpoint("10.0.0.7:25"), R"({"Op":0,"Addr":"10.0.0.7:25","Metadata":null})");
  EXPECT_EQ(GrpcEndpoint("a\"b\\c\n"), R"({"Op":0,"Addr":"a\"b\\c\u000a","Metadata":null})");
}

}  // namespace
}  // namespace conclave::core
