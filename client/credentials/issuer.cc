#include "client/credentials/issuer.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "client/credentials/x509.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::credentials {
namespace {

uint64_t RandomNumber() {
  uint64_t number = 0;
  CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof(number)) == 1);
  return number;
}

bool IsIpAddress(const std::string& host) {
  const std::unique_ptr<ASN1_OCTET_STRING, Free<ASN1_OCTET_STRING_free>> address(
      a2i_IPADDRESS(host.c_str()));
  // OpenSSL ignores text after an address.
  return address != nullptr &&
         host.find_first_not_of(host.find(':') == std::string::npos
                                    ? "0123456789."
                                    : "0123456789abcdefABCDEF.:") == std::string::npos;
}

// Returns a certificate without issuer, extensions and signature, or null if the name is invalid.
Certificate Begin(const std::string& name, EVP_PKEY* key, std::time_t now, std::time_t expires) {
  Certificate made(X509_new());
  CHECK(key != nullptr && made != nullptr && X509_set_version(made.get(), X509_VERSION_3) == 1);
  CHECK(ASN1_INTEGER_set_uint64(X509_get_serialNumber(made.get()), RandomNumber() | 1) == 1);
  CHECK(ASN1_TIME_set(X509_getm_notBefore(made.get()), now - kBackdateSeconds) != nullptr);
  CHECK(ASN1_TIME_set(X509_getm_notAfter(made.get()), expires) != nullptr);
  CHECK(X509_set_pubkey(made.get(), key) == 1);
  if (X509_NAME_add_entry_by_NID(X509_get_subject_name(made.get()), NID_commonName, MBSTRING_UTF8,
                                 BytesOf(name), static_cast<int>(name.size()), -1, 0) != 1) {
    ERR_clear_error();
    return nullptr;
  }
  return made;
}

void AddExtension(X509* certificate, X509* issuer, int extension, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>> made(
      X509V3_EXT_conf_nid(nullptr, &context, extension, value.c_str()));
  CHECK(made != nullptr && X509_add_ext(certificate, made.get(), -1) == 1);
}

absl::StatusOr<KeyPair> Sign(X509* certificate, EVP_PKEY* key, X509* issuer, EVP_PKEY* issuer_key) {
  CHECK(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1);
  AddExtension(certificate, issuer, NID_subject_key_identifier, "hash");
  if (issuer != certificate && X509_get0_subject_key_id(issuer) != nullptr) {
    AddExtension(certificate, issuer, NID_authority_key_identifier, "keyid");
  }
  if (X509_sign(certificate, issuer_key, EVP_sha256()) <= 0) {
    ERR_clear_error();
    return absl::InvalidArgumentError("the CA's key cannot sign: expected an ECDSA or RSA key");
  }
  const Bio certificate_pem(BIO_new(BIO_s_mem()));
  const Bio key_pem(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_X509(certificate_pem.get(), certificate) == 1);
  CHECK(PEM_write_bio_PrivateKey(key_pem.get(), key, nullptr, nullptr, 0, nullptr, nullptr) == 1);
  return KeyPair{TextIn(certificate_pem.get()), TextIn(key_pem.get()), EndOf(certificate)};
}

}  // namespace

KeyPair NewCa(std::string_view name, std::time_t now) {
  const Key key(EVP_EC_gen("P-256"));
  const Certificate ca = Begin(fmt::format("{} {:08x}", name, RandomNumber() >> 32), key.get(), now,
                               now + kCaDays * kDaySeconds);
  CHECK(ca != nullptr);
  AddExtension(ca.get(), ca.get(), NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  AddExtension(ca.get(), ca.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  const absl::StatusOr<KeyPair> pair = Sign(ca.get(), key.get(), ca.get(), key.get());
  CHECK(pair.ok());
  return *pair;
}

absl::StatusOr<KeyPair> Issue(std::string_view ca_bundle, std::string_view ca_key,
                              const Subject& subject, std::time_t now) {
  const Key issuer_key = ParseKey(ca_key);
  if (issuer_key == nullptr) {
    return absl::InvalidArgumentError("expected the CA's private key in PEM, without a passphrase");
  }
  const Certificate issuer = FindCertificate(ca_bundle, issuer_key.get());
  if (issuer == nullptr || X509_check_ca(issuer.get()) == 0) {
    return absl::InvalidArgumentError("the key belongs to none of the CA certificates");
  }
  const std::time_t ca_expires = EndOf(issuer.get());
  if (ca_expires <= now) {
    return absl::InvalidArgumentError(fmt::format(
        "the CA expired on {}; correct the clock, or rotate the CA", DateOf(ca_expires)));
  }
  const Key key(EVP_EC_gen("P-256"));
  const Certificate made =
      Begin(subject.common_name, key.get(), now,
            std::min<std::time_t>(ca_expires, now + subject.days * kDaySeconds));
  if (made == nullptr) return absl::InvalidArgumentError("expected a name in UTF-8");
  AddExtension(made.get(), issuer.get(), NID_basic_constraints, "critical,CA:FALSE");
  AddExtension(made.get(), issuer.get(), NID_key_usage, "critical,digitalSignature");
  AddExtension(made.get(), issuer.get(), NID_ext_key_usage,
               subject.hosts.empty() ? "clientAuth" : "serverAuth,clientAuth");
  std::vector<std::string> names;
  for (const std::string& host : subject.hosts) {
    CHECK(IsHost(host));
    names.push_back((IsIpAddress(host) ? "IP:" : "DNS:") + host);
  }
  if (!names.empty()) {
    AddExtension(made.get(), issuer.get(), NID_subject_alt_name,
                 fmt::format("{}", fmt::join(names, ",")));
  }
  return Sign(made.get(), key.get(), issuer.get(), issuer_key.get());
}

bool IsHost(const std::string& host) {
  if (IsIpAddress(host)) return true;
  constexpr size_t kDnsNameMax = 253;
  const std::string name = host.starts_with("*.") ? host.substr(2) : host;
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  const bool empty_label = ("." + name + ".").find("..") != std::string::npos;
  return host.size() <= kDnsNameMax && !empty_label && std::ranges::all_of(name, allowed);
}

std::string DateOf(std::time_t time) {
  std::tm parts{};
  gmtime_r(&time, &parts);
  return fmt::format("{:04}-{:02}-{:02}", parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday);
}

}  // namespace conclave::credentials
