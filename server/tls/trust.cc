#include "server/tls/trust.h"

#include <openssl/sha.h>

#include <array>
#include <memory>

#include "base/check.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::server {

void TlsTrust::AddCa(const X509* ca) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  CHECK(X509_digest(ca, EVP_sha256(), hash.data(), nullptr) == 1);
  cas[fmt::format("{:02x}", fmt::join(hash, ""))] = DescribeName(X509_get_subject_name(ca));
}

void TlsTrust::SetOwnCertificate(const X509* certificate) {
  issuer = DescribeName(X509_get_issuer_name(certificate));
}

void TlsTrust::SetRevoked(const std::set<std::string>& entries) {
  const std::string all = fmt::format("{}", fmt::join(entries, "\n"));
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  CHECK(EVP_Digest(all.data(), all.size(), hash.data(), nullptr, EVP_sha256(), nullptr) == 1);
  revoked_count = static_cast<int64_t>(entries.size());
  revoked_hash = entries.empty() ? "" : fmt::format("{:02x}", fmt::join(hash, ""));
}

std::string DescribeName(const X509_NAME* name) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(out != nullptr);
  X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_ONELINE);
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

}  // namespace conclave::server
