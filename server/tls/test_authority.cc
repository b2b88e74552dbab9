#include "server/tls/test_authority.h"

#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include "base/check.h"

namespace conclave::server {

namespace {

void AddExtension(X509* certificate, X509* issuer, int extension, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, OpensslFree<X509_EXTENSION_free>> made(
      X509V3_EXT_conf_nid(nullptr, &context, extension, value.c_str()));
  CHECK(made != nullptr && X509_add_ext(certificate, made.get(), -1) == 1);
}

CertificatePtr Unsigned(EVP_PKEY* key, const std::string& name, uint64_t serial, int from_days,
                        int to_days) {
  CertificatePtr certificate(X509_new());
  X509* const made = certificate.get();
  X509_set_version(made, X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial);
  X509_time_adj_ex(X509_getm_notBefore(made), from_days, 0, nullptr);
  X509_time_adj_ex(X509_getm_notAfter(made), to_days, 0, nullptr);
  const auto* const text = reinterpret_cast<const unsigned char*>(name.c_str());
  X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8, text, -1, -1, 0);
  X509_set_pubkey(made, key);
  return certificate;
}

std::string PemOf(X509* certificate) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_X509(bio.get(), certificate) == 1);
  return ContentOf(bio.get());
}

}  // namespace

std::string PemBlockOf(const std::string& label, const std::string& der) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio(bio.get(), label.c_str(), "",
                      reinterpret_cast<const unsigned char*>(der.data()),
                      static_cast<long>(der.size())) > 0);
  return ContentOf(bio.get());
}

TestAuthority::TestAuthority(const std::string& name, const TestAuthority* parent)
    : key_(EVP_EC_gen("P-256")), certificate_(Unsigned(key_.get(), name, 1, -100, 1000)) {
  X509* const made = certificate_.get();
  const TestAuthority& issuer = parent != nullptr ? *parent : *this;
  X509_set_issuer_name(made, X509_get_subject_name(issuer.certificate_.get()));
  AddExtension(made, made, NID_basic_constraints, "critical,CA:TRUE");
  AddExtension(made, made, NID_key_usage, "critical,keyCertSign,cRLSign");
  AddExtension(made, made, NID_subject_key_identifier, "hash");
  CHECK(X509_sign(made, issuer.key_.get(), EVP_sha256()) > 0);
  pem_ = PemOf(made);
}

std::string TestAuthority::ExpiredPem(const TestAuthority& issuer) const {
  const CertificatePtr expired(X509_dup(certificate_.get()));
  X509_time_adj_ex(X509_getm_notAfter(expired.get()), -1, 0, nullptr);
  CHECK(X509_sign(expired.get(), issuer.key_.get(), EVP_sha256()) > 0);
  return PemOf(expired.get());
}

PemPair TestAuthority::Issue(const TestCertificate& wanted) const {
  const KeyPtr key(wanted.rsa_bits > 0 ? EVP_RSA_gen(static_cast<unsigned int>(wanted.rsa_bits))
                                       : EVP_EC_gen("P-256"));
  const CertificatePtr certificate =
      Unsigned(key.get(), wanted.common_name, wanted.serial, wanted.from_days, wanted.to_days);
  X509* const made = certificate.get();
  X509_set_issuer_name(made, X509_get_subject_name(certificate_.get()));
  AddExtension(made, certificate_.get(), NID_authority_key_identifier, "keyid");
  AddExtension(made, certificate_.get(), NID_ext_key_usage, wanted.usage);
  if (!wanted.key_usage.empty()) {
    AddExtension(made, certificate_.get(), NID_key_usage, wanted.key_usage);
  }
  if (!wanted.last_common_name.empty()) {
    const auto* const text =
        reinterpret_cast<const unsigned char*>(wanted.last_common_name.c_str());
    X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8, text, -1, -1, 0);
  }
  if (!wanted.names.empty()) {
    AddExtension(made, certificate_.get(), NID_subject_alt_name, wanted.names);
  }
  CHECK(X509_sign(made, key_.get(), EVP_sha256()) > 0);
  const BioPtr key_pem(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_PrivateKey(key_pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
        1);
  return {.certificate = PemOf(made), .key = ContentOf(key_pem.get())};
}

std::string TestAuthority::Revoke(const std::vector<uint64_t>& serials) const {
  const CrlPtr crl(X509_CRL_new());
  X509_CRL_set_version(crl.get(), X509_CRL_VERSION_2);
  X509_CRL_set_issuer_name(crl.get(), X509_get_subject_name(certificate_.get()));
  const std::unique_ptr<ASN1_TIME, OpensslFree<ASN1_TIME_free>> now(X509_gmtime_adj(nullptr, 0));
  X509_CRL_set1_lastUpdate(crl.get(), now.get());
  X509_CRL_set1_nextUpdate(crl.get(), now.get());
  for (const uint64_t serial : serials) {
    X509_REVOKED* const revoked = X509_REVOKED_new();
    const std::unique_ptr<ASN1_INTEGER, OpensslFree<ASN1_INTEGER_free>> number(ASN1_INTEGER_new());
    ASN1_INTEGER_set_uint64(number.get(), serial);
    X509_REVOKED_set_serialNumber(revoked, number.get());
    X509_REVOKED_set_revocationDate(revoked, now.get());
    X509_CRL_add0_revoked(crl.get(), revoked);
  }
  CHECK(X509_CRL_sign(crl.get(), key_.get(), EVP_sha256()) > 0);
  const BioPtr der(BIO_new(BIO_s_mem()));
  CHECK(i2d_X509_CRL_bio(der.get(), crl.get()) == 1);
  return ContentOf(der.get());
}

}  // namespace conclave::server
