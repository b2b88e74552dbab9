// Members of conclave::raft with mutual TLS, on loopback.
#include "conclave/raft_tls.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "server/tls/test_authority.h"

namespace conclave::raft {
namespace {

struct Echo : StateMachine {
  std::string Apply(uint64_t, std::string_view command) override { return std::string(command); }
  absl::Status Save(std::ostream&) const override { return absl::OkStatus(); }
  absl::Status Restore(std::istream&) override { return absl::OkStatus(); }
};

class RaftTlsTest : public ::testing::Test {
 protected:
  RaftTlsTest() { EXPECT_NE(mkdtemp(directory_.data()), nullptr); }
  ~RaftTlsTest() override { std::filesystem::remove_all(directory_); }

  std::string Write(const std::string& pem) {
    std::string path = fmt::format("{}/{}.pem", directory_, ++files_);
    std::ofstream(path) << pem;
    return path;
  }

  auto Certify(const server::TestAuthority& issuer, const std::string& name) {
    const server::PemPair pair = issuer.Issue({.common_name = name, .names = "IP:" + host_});
    return MutualTls({Write(pair.certificate), Write(pair.key), Write(ca_.pem()), {"member"}});
  }

  const server::TestAuthority ca_{"members"};
  // No other process uses this address.
  const std::string host_ =
      fmt::format("127.{}.{}.{}", 64 + (getpid() >> 16), getpid() >> 8 & 255, getpid() & 255);
  std::string directory_ = std::filesystem::temp_directory_path() / "conclave-raft-XXXXXX";
  int files_ = 0;
};

TEST_F(RaftTlsTest, OnlyAnAllowedCertificateJoins) {
  Echo echo;
  Options options{.id = 1,
                  .members = {{1, host_ + ":7001"}},
                  .directory = directory_ + "/1",
                  .request_timeout = std::chrono::seconds(30),
                  .security = MutualTls({"missing.pem", "missing.pem", "missing.pem"})};
  EXPECT_THAT(Node::Create(options).ToString(), ::testing::HasSubstr("missing.pem"));
  options.security = Certify(ca_, "member");
  const std::unique_ptr<Node> first = Node::Start(options, &echo).value();

  options.id = 2;
  options.members[2] = host_ + ":7002";
  options.directory = directory_ + "/2";
  options.join = true;
  ASSERT_EQ(first->AddLearner(2, options.members[2]), absl::OkStatus());
  Options rejected = options;
  rejected.request_timeout = std::chrono::milliseconds(300);
  for (const auto& security : {Certify(server::TestAuthority("other"), "member"),
                               Certify(ca_, "stranger"), Options().security}) {
    rejected.security = security;
    EXPECT_TRUE(absl::IsUnavailable(Node::Start(rejected, &echo).status()));
  }
  EXPECT_EQ(Node::Start(options, &echo).value()->Submit("secret").value(), "secret");
  options.security = nullptr;
  EXPECT_THAT(Node::Recover(options).status().ToString(), ::testing::HasSubstr("may be running"));
}

}  // namespace
}  // namespace conclave::raft
