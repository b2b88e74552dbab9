#include "server/tls/certificates.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "base/pem.h"
#include "server/tls/java_name.h"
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

struct NameAttribute {
  const char* type;
  std::string value;
  int encoding = V_ASN1_UTF8STRING;
  bool joins_previous = false;
};

std::string InJava(const std::vector<NameAttribute>& attributes) {
  const std::unique_ptr<X509_NAME, OpensslFree<X509_NAME_free>> name(X509_NAME_new());
  for (const auto& [type, value, encoding, joins_previous] : attributes) {
    EXPECT_EQ(X509_NAME_add_entry_by_txt(
                  name.get(), type, encoding, reinterpret_cast<const unsigned char*>(value.data()),
                  static_cast<int>(value.size()), -1, joins_previous ? -1 : 0),
              1);
  }
  return JavaNameOf(name.get());
}

TEST(CertificatesTest, JavaHasKeywordsForNineTypesAndWritesTheOthersInHexadecimal) {
  std::vector<NameAttribute> attributes;
  for (const char* type : {"DC", "C", "ST", "L", "street", "O", "OU", "UID", "CN", "title"}) {
    attributes.push_back({type, "x"});
  }
  EXPECT_EQ(InJava(attributes), "2.5.4.12=#0c0178,CN=x,UID=x,OU=x,O=x,STREET=x,L=x,ST=x,C=x,DC=x");
  EXPECT_EQ(InJava({{"CN", "12", V_ASN1_NUMERICSTRING}}), "CN=#12023132");
  EXPECT_EQ(InJava({{"O", "o"}, {"CN", "a"}, {"OU", "b", V_ASN1_UTF8STRING, true}}),
            "CN=a+OU=b,O=o");
  EXPECT_EQ(InJava({}), "");
}

TEST(CertificatesTest, JavaEscapesSignsAndOuterBlanks) {
  EXPECT_EQ(InJava({{"CN", "a,=+<>#;\"\\\t\u00e9"}}), R"(CN=a\,\=\+\<\>\#\;\"\\)"
                                                      "\t\u00e9");
  EXPECT_EQ(InJava({{"CN", "  a b  "}, {"O", " "}}), R"(O=\ ,CN=\ \ a b\ \ )");
  EXPECT_EQ(InJava({{"CN", std::string("a\0b", 3)}}), R"(CN=a\00b)");
}

TEST(CertificatesTest, BytesOfAnotherEncodingDoNotSpellAnAsciiName) {
  EXPECT_EQ(InJava({{"CN", "root", V_ASN1_BMPSTRING}}), "CN=\u726f\u6f74");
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
