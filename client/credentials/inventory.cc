#include "client/credentials/inventory.h"

#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>

#include <array>

#include "base/check.h"
#include "client/credentials/x509.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::credentials {
namespace {

using Crl = std::unique_ptr<X509_CRL, Free<X509_CRL_free>>;
using Asn1String = std::unique_ptr<ASN1_STRING, Free<ASN1_STRING_free>>;
using BigNumber = std::unique_ptr<BIGNUM, Free<BN_free>>;

std::string SerialText(const ASN1_INTEGER* serial) {
  const BigNumber number(ASN1_INTEGER_to_BN(serial, nullptr));
  CHECK(number != nullptr);
  char* const hex = BN_bn2hex(number.get());
  CHECK(hex != nullptr);
  std::string text = hex;
  OPENSSL_free(hex);
  return text;
}

std::string CommonNameOf(const X509_NAME* name) {
  std::array<char, 257> text = {};
  X509_NAME_get_text_by_NID(name, NID_commonName, text.data(), static_cast<int>(text.size()));
  return text.data();
}

void AddRevocation(X509_CRL* list, const std::string& serial, std::time_t time) {
  BIGNUM* parsed = nullptr;
  CHECK(BN_hex2bn(&parsed, serial.c_str()) > 0);
  const BigNumber number(parsed);
  const Asn1String integer(BN_to_ASN1_INTEGER(number.get(), nullptr));
  const Asn1String date(ASN1_TIME_set(nullptr, time));
  X509_REVOKED* const entry = X509_REVOKED_new();
  CHECK(X509_REVOKED_set_serialNumber(entry, integer.get()) == 1);
  CHECK(X509_REVOKED_set_revocationDate(entry, date.get()) == 1);
  CHECK(X509_CRL_add0_revoked(list, entry) == 1);
}

}  // namespace

absl::StatusOr<std::vector<CertificateFacts>> ListCertificates(std::string_view pem) {
  std::vector<CertificateFacts> all;
  for (const PemBlock& block : SplitPem(pem)) {
    if (!block.label.ends_with("CERTIFICATE")) continue;
    const unsigned char* der = BytesOf(block.der);
    const Certificate each(d2i_X509(nullptr, &der, static_cast<long>(block.der.size())));
    ERR_clear_error();
    if (each == nullptr) return absl::InvalidArgumentError("a certificate is corrupt");
    const Bio text(BIO_new(BIO_s_mem()));
    CHECK(PEM_write_bio_X509(text.get(), each.get()) == 1);
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest = {};
    CHECK(X509_digest(each.get(), EVP_sha256(), digest.data(), nullptr) == 1);
    all.push_back({.pem = TextIn(text.get()),
                   .name = CommonNameOf(X509_get_subject_name(each.get())),
                   .issuer = CommonNameOf(X509_get_issuer_name(each.get())),
                   .serial = SerialText(X509_get0_serialNumber(each.get())),
                   .sha256 = fmt::format("{:02x}", fmt::join(digest, "")),
                   .expires = EndOf(each.get()),
                   .is_ca = X509_check_ca(each.get()) != 0});
  }
  if (all.empty()) return absl::InvalidArgumentError("expected a certificate in PEM");
  return all;
}

absl::StatusOr<Revocations> ListRevocations(const std::string& file) {
  const auto corrupt = [] {
    return absl::InvalidArgumentError("expected intact revocation lists, in PEM or DER");
  };
  std::string lists;
  for (const PemBlock& block : SplitPem(file)) {
    if (!block.label.ends_with("CRL")) continue;
    if (block.der.empty()) return corrupt();
    lists += block.der;
  }
  if (lists.empty()) lists = file;
  Revocations revoked;
  const unsigned char* der = BytesOf(lists);
  const unsigned char* const end = der + lists.size();
  do {
    const Crl list(d2i_X509_CRL(nullptr, &der, end - der));
    ERR_clear_error();
    if (list == nullptr) return corrupt();
    const STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
      const X509_REVOKED* const entry = sk_X509_REVOKED_value(entries, i);
      std::tm date{};
      if (ASN1_TIME_to_tm(X509_REVOKED_get0_revocationDate(entry), &date) != 1) return corrupt();
      revoked.emplace(SerialText(X509_REVOKED_get0_serialNumber(entry)), timegm(&date));
    }
  } while (der != end);
  return revoked;
}

absl::StatusOr<std::string> SignRevocations(const Revocations& revoked, std::string_view ca_bundle,
                                            std::string_view ca_key, std::time_t now) {
  const Key key = ParseKey(ca_key);
  const Certificate ca = key == nullptr ? nullptr : FindCertificate(ca_bundle, key.get());
  if (ca == nullptr) {
    return absl::InvalidArgumentError("the key belongs to none of the CA certificates");
  }
  const Crl list(X509_CRL_new());
  const Asn1String date(ASN1_TIME_set(nullptr, now));
  CHECK(X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(ca.get())) == 1);
  CHECK(X509_CRL_set1_lastUpdate(list.get(), date.get()) == 1);
  CHECK(X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(ca.get())) == 1);
  for (const auto& [serial, time] : revoked) AddRevocation(list.get(), serial, time);
  if (X509_CRL_sign(list.get(), key.get(), EVP_sha256()) <= 0) {
    ERR_clear_error();
    return absl::InvalidArgumentError("the CA's key cannot sign: expected an ECDSA or RSA key");
  }
  const Bio text(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_X509_CRL(text.get(), list.get()) == 1);
  return TextIn(text.get());
}

}  // namespace conclave::credentials
