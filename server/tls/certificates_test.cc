#include "server/tls/certificates.h"

#include <gtest/gtest.h>

#include "raft/base/pem.h"
#include "server/tls/test_authority.h"

namespace conclave::server {
namespace {

std::string Relabelled(const std::string& pem, const std::string& label) {
  return PemBlockOf(label, SplitPem(pem).at(0).der);
}

TEST(CertificatesTest, TheLastCommonNameIsTheIdentity) {
  const PemPair pair =
      TestAuthority("ca").Issue({.common_name = "root", .last_common_name = "app"});
  EXPECT_EQ(NamesOf(ParseCertificates(pair.certificate)->front().get()).common_name, "app");
}

TEST(CertificatesTest, ReadsCertificatesUnderAnyLabelAndSkipsOtherBlocks) {
  const TestAuthority ca("ca");
  const auto certificates = ParseCertificates(
      ca.Issue({}).key + ca.pem() + Relabelled(ca.pem(), "TRUSTED CERTIFICATE") +
      PemBlockOf("X509 CRL", ca.Revoke({})) + "\xef\xbb\xbf" + Relabelled(ca.pem(), "CA"));
  ASSERT_TRUE(certificates.ok()) << certificates.status();
  EXPECT_EQ(certificates->size(), 3U);
  EXPECT_FALSE(ParseCertificates(ca.pem() + PemBlockOf("CERTIFICATE", "junk")).ok());
}

TEST(CertificatesTest, TheLabelOfAPrivateKeyNeedNotMatchItsForm) {
  const PemPair pair = TestAuthority("ca").Issue({});
  for (const char* label : {"RSA PRIVATE KEY", "EC PRIVATE KEY", "ECDSA PRIVATE KEY"}) {
    EXPECT_TRUE(ParsePrivateKey(pair.certificate + Relabelled(pair.key, label)).ok()) << label;
  }
  EXPECT_FALSE(ParsePrivateKey(pair.certificate).ok());
  EXPECT_FALSE(ParsePrivateKey(Relabelled(pair.certificate, "PRIVATE KEY")).ok());
}

}  // namespace
}  // namespace conclave::server
