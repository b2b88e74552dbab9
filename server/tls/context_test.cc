#include "server/tls/context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/tls/test_ends.h"

namespace conclave::server {
namespace {

using ::testing::HasSubstr;

class TlsContextTest : public ::testing::Test {
 protected:
  TlsContextTest() {
    accepting_.wants_client_certificate = true;
    accepting_.protocols = {"http/1.1", "h2"};
  }

  std::shared_ptr<const TlsContext> Make(const TlsSettings& settings, TlsEnd end,
                                         const TlsFiles& files) {
    auto made = TlsContext::Make(settings, end, files);
    EXPECT_TRUE(made.ok()) << made.status();
    return made.ok() ? *made : nullptr;
  }
  // What the acceptor says about a client that shows this.
  std::string SaidOfClient(const PemPair& shown, const std::string& revoked = "") {
    const TlsFiles own = FilesOf(authority_.Issue({}), authority_.pem(), revoked);
    const TestEnds ends(Make(accepting_, TlsEnd::kAcceptor, own),
                        Make(TlsSettings{}, TlsEnd::kDialer, FilesOf(shown, authority_.pem())));
    return std::string(ends.acceptor_failure.message());
  }
  // What a dialler says about a server that shows this.
  std::string SaidOfServer(const TestCertificate& shown, const std::string& host) {
    const TestEnds ends(
        Make(TlsSettings{}, TlsEnd::kAcceptor, FilesOf(authority_.Issue(shown), authority_.pem())),
        Make(TlsSettings{}, TlsEnd::kDialer, FilesOf({}, authority_.pem())), host);
    return std::string(ends.dialer_failure.message());
  }

  TestAuthority authority_{"the authority"};
  TestAuthority other_{"another one"};
  TlsSettings accepting_;
};

TEST_F(TlsContextTest, AGoodCertificateIsTakenAndItsNamesAreKnown) {
  const TlsFiles files = FilesOf(authority_.Issue({}), authority_.pem());
  const TestEnds ends(Make(accepting_, TlsEnd::kAcceptor, files),
                      Make(TlsSettings{}, TlsEnd::kDialer, files));
  ASSERT_TRUE(ends.ready) << ends.acceptor_failure << ends.dialer_failure;
  const PeerCertificate* const client = ends.acceptor->peer_certificate();
  ASSERT_NE(client, nullptr);
  EXPECT_EQ(client->common_name, "m1");
  EXPECT_THAT(client->dns_names, ::testing::ElementsAre("localhost"));
  EXPECT_THAT(client->ip_addresses, ::testing::ElementsAre("127.0.0.1"));
}

TEST_F(TlsContextTest, BadCertificatesOfClientsAreRefusedWithTheReason) {
  EXPECT_EQ(SaidOfClient(authority_.Issue({})), "");
  EXPECT_THAT(SaidOfClient({}), HasSubstr("no certificate"));
  EXPECT_THAT(SaidOfClient(authority_.Issue({.from_days = -9, .to_days = -1})),
              HasSubstr("has expired"));
  EXPECT_THAT(SaidOfClient(authority_.Issue({.from_days = 1})), HasSubstr("not yet valid"));
  EXPECT_THAT(SaidOfClient(authority_.Issue({.usage = "serverAuth"})), HasSubstr("key usage"));
  EXPECT_THAT(SaidOfClient(other_.Issue({})), HasSubstr("not signed by a trusted CA"));
  const PemPair seventh = authority_.Issue({.serial = 77});
  EXPECT_THAT(SaidOfClient(seventh, authority_.Revoke({5, 77})),
              HasSubstr("CN = m1 is refused: it is revoked"));
  EXPECT_EQ(SaidOfClient(seventh, authority_.Revoke({5})), "");
}

TEST_F(TlsContextTest, AWeakCertificateIsRefusedAtEitherEnd) {
  const PemPair weak = authority_.Issue({.rsa_bits = 1024});
  const auto made =
      TlsContext::Make(accepting_, TlsEnd::kAcceptor, FilesOf(weak, authority_.pem()));
  EXPECT_THAT(std::string(made.status().message()),
              HasSubstr("--cert-file: own.crt: ee key too small"));
}

TEST_F(TlsContextTest, OnlyAllowedNamesComeIn) {
  accepting_.allowed_common_names = {"m2", "m1"};
  EXPECT_EQ(SaidOfClient(authority_.Issue({})), "");
  EXPECT_THAT(SaidOfClient(authority_.Issue({.common_name = "m3"})), HasSubstr("another name"));
  accepting_.allowed_common_names.clear();
  accepting_.allowed_hostnames = {"a.example.org", "10.0.0.9"};
  EXPECT_EQ(SaidOfClient(authority_.Issue({.names = "DNS:*.example.org"})), "");
  EXPECT_EQ(SaidOfClient(authority_.Issue({.names = "IP:10.0.0.9"})), "");
  EXPECT_THAT(SaidOfClient(authority_.Issue({})), HasSubstr("another name"));
}

TEST_F(TlsContextTest, WhoIsDialledMustHaveTheNameThatWasDialled) {
  EXPECT_EQ(SaidOfServer({}, "localhost"), "");
  EXPECT_EQ(SaidOfServer({}, "127.0.0.1"), "");
  EXPECT_EQ(SaidOfServer({}, "localhost,10.0.0.1"), "");
  EXPECT_EQ(SaidOfServer({}, "peers,127.0.0.1"), "");
  EXPECT_THAT(SaidOfServer({}, "peers,10.0.0.1"), HasSubstr("another name"));
  EXPECT_THAT(SaidOfServer({}, "10.0.0.1"), HasSubstr("another name"));
  EXPECT_THAT(SaidOfServer({.common_name = "h", .names = ""}, "h"), HasSubstr("another name"));
  EXPECT_THAT(SaidOfServer({.usage = "clientAuth"}, "localhost"), HasSubstr("key usage"));
}

TEST_F(TlsContextTest, TheLastCommonNameIsComparedWithAllowedNames) {
  accepting_.allowed_common_names = {"root"};
  EXPECT_THAT(SaidOfClient(authority_.Issue({.common_name = "root", .last_common_name = "app"})),
              HasSubstr("another name"));
  EXPECT_EQ(SaidOfClient(authority_.Issue({.common_name = "Users", .last_common_name = "root"})),
            "");
}

TEST_F(TlsContextTest, OnlyTheExtendedKeyUsageRestrictsACertificate) {
  EXPECT_EQ(SaidOfClient(authority_.Issue({.usage = "anyExtendedKeyUsage"})), "");
  EXPECT_EQ(SaidOfClient(authority_.Issue({.key_usage = "keyEncipherment"})), "");
  EXPECT_EQ(SaidOfServer({.usage = "anyExtendedKeyUsage"}, "localhost"), "");
  EXPECT_THAT(SaidOfClient(authority_.Issue({.usage = "codeSigning"})), HasSubstr("key usage"));
  // The other checks still run after the usage is accepted.
  EXPECT_THAT(SaidOfClient(authority_.Issue(
                  {.usage = "anyExtendedKeyUsage", .from_days = -9, .to_days = -1})),
              HasSubstr("has expired"));
  EXPECT_THAT(SaidOfClient(other_.Issue({.usage = "anyExtendedKeyUsage"})),
              HasSubstr("not signed by a trusted CA"));
}

TEST_F(TlsContextTest, AWildcardAboveOneLabelMatches) {
  EXPECT_EQ(SaidOfServer({.names = "DNS:*.etcd"}, "etcd-0.etcd"), "");
  EXPECT_THAT(SaidOfServer({.names = "DNS:*.etcd"}, "a.etcd-0.etcd"), HasSubstr("another name"));
  EXPECT_THAT(SaidOfServer({.names = "DNS:*.etcd", .from_days = 1}, "etcd-0.etcd"),
              HasSubstr("not yet valid"));
  accepting_.allowed_hostnames = {"etcd-0.etcd"};
  EXPECT_EQ(SaidOfClient(authority_.Issue({.names = "DNS:*.etcd"})), "");
  EXPECT_THAT(SaidOfClient(authority_.Issue({.names = "DNS:*.other"})), HasSubstr("another name"));
}

TEST_F(TlsContextTest, EveryRevocationListOfAFileCounts) {
  const PemPair client = authority_.Issue({.serial = 77});
  const std::string first = other_.Revoke({5});
  const std::string second = authority_.Revoke({77});
  const std::string in_pem =
      "0 comment\n" + PemBlockOf("X509 CRL", first) + other_.pem() + PemBlockOf("CRL", second);
  for (const std::string& file :
       {first + second, in_pem, first + PemBlockOf("X509 CRL", second),
        PemBlockOf("X509 CRL", first) + second, second + authority_.Revoke({}) + "\n"}) {
    EXPECT_THAT(SaidOfClient(client, file), HasSubstr("it is revoked"));
  }
  for (const std::string& file :
       {first + second.substr(0, 50), in_pem.substr(0, in_pem.size() - 50)}) {
    EXPECT_EQ(RevocationLists::Parse(file).status().message(), "revocation list 2 is corrupt");
  }
}

TEST_F(TlsContextTest, ASerialNumberIsRevokedOnlyForItsIssuer) {
  // Each CA has the serial number 1.
  EXPECT_THAT(SaidOfClient(authority_.Issue({.serial = 1}), authority_.Revoke({1})),
              HasSubstr("CN = m1 is refused: it is revoked"));
  EXPECT_EQ(SaidOfClient(authority_.Issue({}), authority_.Revoke({1})), "");
  EXPECT_EQ(SaidOfClient(authority_.Issue({}), authority_.Revoke({}) + other_.Revoke({7})), "");
  const TestAuthority intermediate("intermediate", &authority_);
  PemPair client = intermediate.Issue({});
  client.certificate += intermediate.pem();
  EXPECT_EQ(SaidOfClient(client, intermediate.Revoke({1})), "");
  EXPECT_EQ(SaidOfClient(client, authority_.Revoke({7}) + intermediate.Revoke({})), "");
  // Without a list from its issuer, the root's list applies to the client, as in etcd.
  EXPECT_THAT(SaidOfClient(client, authority_.Revoke({7})), HasSubstr("CN = m1 is refused"));
  EXPECT_THAT(SaidOfClient(client, authority_.Revoke({1})),
              HasSubstr("CN = intermediate is refused: it is revoked"));
}

TEST_F(TlsContextTest, AnExpiredIntermediateInTheCaFileDoesNotHideItsRenewal) {
  const TestAuthority intermediate("intermediate", &authority_);
  const std::string expired = intermediate.ExpiredPem(authority_);
  const auto said_of = [&](const std::string& presented) {
    PemPair client = intermediate.Issue({});
    client.certificate += presented;
    const TestEnds ends(Make(accepting_, TlsEnd::kAcceptor,
                             FilesOf(authority_.Issue({}), expired + authority_.pem())),
                        Make(TlsSettings{}, TlsEnd::kDialer, FilesOf(client, authority_.pem())));
    return std::string(ends.acceptor_failure.message());
  };
  EXPECT_EQ(said_of(intermediate.pem()), "");
  EXPECT_THAT(said_of(expired), HasSubstr("has expired"));
  EXPECT_THAT(said_of(""), HasSubstr("has expired"));
}

TEST_F(TlsContextTest, OnlyAChainWithoutIntermediatesIsFixedAtLoad) {
  const TestAuthority intermediate("intermediate", &authority_);
  const auto is_fixed = [&](const TestAuthority& issuer) {
    const auto context = Make({}, TlsEnd::kAcceptor,
                              FilesOf(issuer.Issue({}), intermediate.pem() + authority_.pem()));
    EXPECT_TRUE(TestEnds(context, Make({}, TlsEnd::kDialer, FilesOf({}, authority_.pem()))).ready);
    STACK_OF(X509)* chain = nullptr;
    SSL_get0_chain_certs(context->NewSession(nullptr).get(), &chain);
    return chain != nullptr;
  };
  EXPECT_TRUE(is_fixed(authority_));
  EXPECT_FALSE(is_fixed(intermediate)) << "a renewal must replace it when it expires";
}

TEST_F(TlsContextTest, AForeignListAppliesIfTheIssuerHasNone) {
  EXPECT_THAT(SaidOfClient(authority_.Issue({}), other_.Revoke({7})), HasSubstr("it is revoked"));
  EXPECT_EQ(SaidOfClient(authority_.Issue({}), other_.Revoke({1})), "");
}

TEST_F(TlsContextTest, DefaultCiphersHaveForwardSecrecy) {
  const auto context =
      Make(accepting_, TlsEnd::kAcceptor, FilesOf(authority_.Issue({}), authority_.pem()));
  HandshakeNotes notes;
  const SslPtr session = context->NewSession(&notes);
  const STACK_OF(SSL_CIPHER)* const ciphers = SSL_get_ciphers(session.get());
  ASSERT_GT(sk_SSL_CIPHER_num(ciphers), 3);
  for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); ++i) {
    EXPECT_THAT(SSL_CIPHER_get_name(sk_SSL_CIPHER_value(ciphers, i)),
                ::testing::ContainsRegex("^(TLS_|ECDHE-)"));
  }
}

TEST_F(TlsContextTest, ErrorsOfFilesNameFlagAndFile) {
  const auto error = [&](TlsFiles files) {
    return std::string(TlsContext::Make(accepting_, TlsEnd::kAcceptor, files).status().message());
  };
  const TlsFiles good = FilesOf(authority_.Issue({}), authority_.pem());
  TlsFiles files = good;
  files.certificate.content = "nothing";
  EXPECT_THAT(error(files), HasSubstr("--cert-file: own.crt: expected a certificate in PEM"));
  files = good;
  files.certificate.content.resize(files.certificate.content.size() / 2);
  EXPECT_THAT(error(files), HasSubstr("--cert-file: own.crt: a certificate is corrupt"));
  files = good;
  files.key.content = authority_.Issue({}).key;
  EXPECT_THAT(error(files), HasSubstr("--key-file: own.key: it is not the key of"));
  files = good;
  files.authorities.content = "";
  EXPECT_THAT(error(files), HasSubstr("--trusted-ca-file: ca.crt: expected"));
  files = good;
  files.revoked = {"client-crl-file", "r", "x"};
  EXPECT_THAT(error(files), HasSubstr("--client-crl-file: r: expected a revocation list"));
}

TEST(CipherListTest, NamesAreGos) {
  EXPECT_EQ(*CipherListOf({"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256",
                           "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"}),
            "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-CHACHA20-POLY1305");
  EXPECT_EQ(CipherListOf({"FOO"}).status().message(), "FOO");
}

}  // namespace
}  // namespace conclave::server
