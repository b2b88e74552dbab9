#include "server/tls/certificates.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "base/pem.h"
#include "base/wildcard_name.h"
#include "fmt/format.h"
#include "server/tls/java_name.h"

namespace conclave::server {

namespace {

std::string TextOf(const ASN1_STRING* string) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, string);
  if (size < 0) return "";
  std::string text(reinterpret_cast<char*>(utf8), static_cast<size_t>(size));
  OPENSSL_free(utf8);
  return text;
}

std::string IpTextOf(const ASN1_OCTET_STRING* address) {
  const unsigned char* const bytes = ASN1_STRING_get0_data(address);
  if (ASN1_STRING_length(address) == 4) {
    return fmt::format("{}.{}.{}.{}", bytes[0], bytes[1], bytes[2], bytes[3]);
  }
  if (ASN1_STRING_length(address) != 16) return "";
  std::string text;  // every group written out: whoever compares parses it
  for (int i = 0; i < 16; i += 2) {
    text += fmt::format("{}{:x}", i > 0 ? ":" : "", bytes[i] << 8 | bytes[i + 1]);
  }
  return text;
}

std::string TimeText(const ASN1_TIME* time) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  if (bio == nullptr || ASN1_TIME_print(bio.get(), time) != 1) return "?";
  return ContentOf(bio.get());
}

}  // namespace

absl::StatusOr<std::vector<CertificatePtr>> ParseCertificates(std::string_view pem) {
  std::vector<CertificatePtr> certificates;
  for (const PemBlock& block : SplitPem(pem)) {
    const auto* der = reinterpret_cast<const unsigned char*>(block.der.data());
    ERR_clear_error();
    // The _AUX form keeps the restrictions of a TRUSTED CERTIFICATE block.
    CertificatePtr certificate(d2i_X509_AUX(nullptr, &der, static_cast<long>(block.der.size())));
    const std::string error = TakeOpensslError();
    if (certificate != nullptr) {
      certificates.push_back(std::move(certificate));
    } else if (block.label.ends_with("CERTIFICATE")) {
      return absl::InvalidArgumentError(
          "a certificate is corrupt: " +
          (block.der.empty() ? "its PEM block is truncated or is not base64" : error));
    }
  }
  if (certificates.empty()) {
    return absl::InvalidArgumentError("expected a certificate in PEM (BEGIN CERTIFICATE)");
  }
  return certificates;
}

absl::StatusOr<KeyPtr> ParsePrivateKey(std::string_view pem) {
  const std::vector<PemBlock> blocks = SplitPem(pem);
  const PemBlock* const block = FindPemBlock(blocks, "PRIVATE KEY");
  if (block == nullptr || block->encrypted) {
    return absl::InvalidArgumentError(
        "expected a private key in PEM (BEGIN PRIVATE KEY), without a passphrase");
  }
  const auto* der = reinterpret_cast<const unsigned char*>(block->der.data());
  KeyPtr key(d2i_AutoPrivateKey(nullptr, &der, static_cast<long>(block->der.size())));
  ERR_clear_error();
  if (key == nullptr) return absl::InvalidArgumentError("the private key is corrupt");
  return key;
}

PeerCertificate NamesOf(X509* certificate) {
  PeerCertificate names;
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  // Stored ACLs contain this spelling, so it must not change.
  const BioPtr printed(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(printed.get(), subject, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  names.subject = ContentOf(printed.get());
  names.java_subject = JavaNameOf(subject);
  // The last common name is the most specific one, and the one that etcd uses.
  for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
    names.common_name = TextOf(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  }
  const std::unique_ptr<GENERAL_NAMES, OpensslFree<GENERAL_NAMES_free>> alternative(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternative.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(alternative.get(), i);
    if (name->type == GEN_DNS) {
      // One with a zero byte looks like another one to whoever takes it for a C string.
      std::string text = TextOf(name->d.dNSName);
      if (text.find('\0') == std::string::npos) names.dns_names.push_back(std::move(text));
    }
    if (name->type == GEN_IPADD) names.ip_addresses.push_back(IpTextOf(name->d.iPAddress));
  }
  return names;
}

std::string DescribeCertificate(const X509* certificate, bool with_dates) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  std::string text;
  if (bio != nullptr && X509_NAME_print_ex(bio.get(), subject, 0, XN_FLAG_ONELINE) > 0) {
    text = ContentOf(bio.get());
  }
  if (text.empty()) text = "without a subject";
  if (with_dates) {
    text += fmt::format(" (valid from {} to {})", TimeText(X509_get0_notBefore(certificate)),
                        TimeText(X509_get0_notAfter(certificate)));
  }
  return text;
}

bool IsValidForName(X509* certificate, std::string name) {
  if (name.starts_with('[') && name.ends_with(']')) name = name.substr(1, name.size() - 2);
  if (name.ends_with('.')) name.pop_back();
  if (X509_check_ip_asc(certificate, name.c_str(), 0) == 1 ||
      X509_check_host(certificate, name.data(), name.size(), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                      nullptr) == 1) {
    return true;
  }
  const std::vector<std::string> patterns = NamesOf(certificate).dns_names;
  return std::any_of(patterns.begin(), patterns.end(), [&](const std::string& pattern) {
    return MatchesWildcardName(pattern, name);
  });
}

}  // namespace conclave::server
