#include "server/tls/member_certificate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "base/posix_file_system.h"
#include "server/tls/certificates.h"
#include "server/tls/expiry.h"

namespace conclave::server {
namespace {

class MemberCertificateTest : public testing::Test {
 protected:
  static constexpr std::time_t kStart = 1'000'000'000;
  static constexpr std::time_t kDay = credentials::kDaySeconds;

  void SetUp() override {
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    Write("member-ca.crt", members_.certificate);
    Write("member-ca.key", members_.key);
    Write("client-ca.crt", clients_.certificate);
    member_ = std::make_unique<MemberCertificate>(
        folder_, std::vector<std::string>{"m1.example.", "0.0.0.0", "", "10.0.0.1", "localhost"},
        [](std::string_view) {});
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  void Write(const std::string& name, const std::string& content) const {
    std::ofstream(folder_ + "/" + name) << content;
  }
  CertificatePtr At(std::time_t now) {
    const TlsFiles current = member_->Current(files_, true, now).value();
    return std::move(ParseCertificates(current.certificate.content).value().front());
  }
  std::time_t ExpiryAt(std::time_t now) { return ExpiryOf(At(now).get()).time; }
  std::string ErrorAt(std::time_t now) {
    return std::string(member_->Current(files_, true, now).status().message());
  }

  const credentials::KeyPair members_ = credentials::NewCa("members", kStart);
  const credentials::KeyPair clients_ = credentials::NewCa("clients", kStart);
  std::string folder_ = testing::TempDir() + "/member-certificate-XXXXXX";
  PosixFileSystem files_;
  std::unique_ptr<MemberCertificate> member_;
};

TEST_F(MemberCertificateTest, NamesItsHostsLoopbackAndTheHostsFile) {
  EXPECT_THAT(NamesOf(At(kStart).get()).dns_names, testing::ElementsAre("m1.example", "localhost"));
  Write("hosts", "\xEF\xBB\xBF*.svc\r\n\n# old.example\n10.9.9.9 # load balancer\n");
  const PeerCertificate names = NamesOf(At(kStart).get());
  EXPECT_THAT(names.dns_names, testing::ElementsAre("m1.example", "localhost", "*.svc"));
  EXPECT_THAT(names.ip_addresses,
              testing::ElementsAre("10.0.0.1", "127.0.0.1", "0:0:0:0:0:0:0:1", "10.9.9.9"));
}

TEST_F(MemberCertificateTest, RenewsAfter60DaysAndWhenTheClockGoesBack) {
  EXPECT_EQ(ExpiryAt(kStart), kStart + 90 * kDay);
  EXPECT_EQ(ExpiryAt(kStart + 60 * kDay - 1), kStart + 90 * kDay);
  EXPECT_EQ(ExpiryAt(kStart + 60 * kDay), kStart + 150 * kDay);
  EXPECT_EQ(ExpiryAt(kStart + 10 * kDay), kStart + 100 * kDay);
  EXPECT_EQ(ExpiryAt(members_.expires - kDay), members_.expires);
  EXPECT_THAT(ErrorAt(members_.expires + 60 * kDay), testing::HasSubstr("the CA expired on"));
}

TEST_F(MemberCertificateTest, ErrorsNameTheFileAndTheCause) {
  const struct {
    std::string file, content, good, error;
  } cases[] = {
      {"hosts", "a,DNS:b", "", "hosts: expected host names and IP addresses, not \"a,DNS:b\""},
      {"hosts", "1.2.3.4,x", "", "hosts: expected host names"},
      {"member-ca.key", "", members_.key, "member-ca.key: expected the CA's private key"},
      {"member-ca.key", clients_.key, members_.key, "belongs to none of the CA certificates"},
      {"client-ca.crt", clients_.certificate + members_.certificate, clients_.certificate,
       "clients could connect as members"}};
  for (const auto& [file, content, good, error] : cases) {
    Write(file, content);
    EXPECT_THAT(ErrorAt(kStart), testing::HasSubstr(error));
    Write(file, good);
    EXPECT_EQ(ErrorAt(kStart), "");
  }
  std::filesystem::remove(folder_ + "/client-ca.crt");
  EXPECT_THAT(ErrorAt(kStart), testing::HasSubstr("conclavectl cert init"));
}

}  // namespace
}  // namespace conclave::server
