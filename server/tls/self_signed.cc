#include "server/tls/self_signed.h"

#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/net/address.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/tls/openssl.h"

namespace conclave::server {

namespace {

void Extend(X509* certificate, int extension, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, OpensslFree<X509_EXTENSION_free>> made(
      X509V3_EXT_conf_nid(nullptr, &context, extension, value.c_str()));
  CHECK(made != nullptr && X509_add_ext(certificate, made.get(), -1) == 1);
}

std::string AlternativeNames(const std::vector<std::string>& hosts) {
  std::vector<std::string> names;
  for (const std::string& host : hosts) {
    const bool is_ip = SocketAddress::FromIp(host, 0).ok();
    names.push_back(fmt::format("{}:{}", is_ip ? "IP" : "DNS", host));
  }
  return fmt::format("{}", fmt::join(names, ","));
}

// As etcd makes them.
CertificatePtr Make(EVP_PKEY* key, const std::vector<std::string>& hosts, int64_t days) {
  CertificatePtr certificate(X509_new());
  X509* const made = certificate.get();
  CHECK(made != nullptr && X509_set_version(made, X509_VERSION_3) == 1);
  unsigned char serial[16];
  CHECK(RAND_bytes(serial, sizeof(serial)) == 1);
  serial[0] &= 0x7f;
  const std::unique_ptr<BIGNUM, OpensslFree<BN_free>> number(
      BN_bin2bn(serial, sizeof(serial), nullptr));
  CHECK(BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(made)) != nullptr);
  X509_gmtime_adj(X509_getm_notBefore(made), 0);
  X509_time_adj_ex(X509_getm_notAfter(made), static_cast<int>(days), 0, nullptr);
  X509_NAME* const subject = X509_get_subject_name(made);
  const auto* const organisation = reinterpret_cast<const unsigned char*>("etcd");
  X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_ASC, organisation, -1, -1, 0);
  X509_set_issuer_name(made, subject);
  X509_set_pubkey(made, key);
  Extend(made, NID_basic_constraints, "critical,CA:TRUE");
  Extend(made, NID_key_usage, "critical,digitalSignature,keyEncipherment,keyCertSign");
  Extend(made, NID_ext_key_usage, "serverAuth");
  Extend(made, NID_subject_key_identifier, "hash");
  if (!hosts.empty()) Extend(made, NID_subject_alt_name, AlternativeNames(hosts));
  CHECK(X509_sign(made, key, EVP_sha256()) > 0);
  return certificate;
}

}  // namespace

absl::StatusOr<SelfSigned> EnsureSelfSigned(FileSystem& files, const std::string& directory,
                                            const std::vector<std::string>& hosts, int64_t days) {
  const SelfSigned pair{.cert_file = directory + "/cert.pem", .key_file = directory + "/key.pem"};
  if (files.Exists(pair.cert_file) && files.Exists(pair.key_file)) return pair;
  // Not P-521 as etcd has it: browsers do not speak to such a member.
  const KeyPtr key(EVP_EC_gen("P-256"));
  CHECK(key != nullptr);
  const CertificatePtr certificate = Make(key.get(), hosts, days);
  const BioPtr key_pem(BIO_new(BIO_s_mem()));
  const BioPtr certificate_pem(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_PrivateKey(key_pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
        1);
  CHECK(PEM_write_bio_X509(certificate_pem.get(), certificate.get()) == 1);
  absl::Status status = files.CreateDirectory(directory);
  if (status.ok()) status = ReplaceFile(files, pair.key_file, ContentOf(key_pem.get()));
  if (status.ok()) status = ReplaceFile(files, pair.cert_file, ContentOf(certificate_pem.get()));
  if (!status.ok()) return status;
  return pair;
}

}  // namespace conclave::server
