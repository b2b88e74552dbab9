#include "client/transport/tls_files.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/pem.h"
#include "base/wildcard_name.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

using Certificates = std::vector<std::shared_ptr<X509>>;

absl::StatusOr<std::string> ReadFile(const std::string& file) {
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::ostringstream text;
  if (in) text << in.rdbuf();
  if (!in || text.str().empty()) {
    return absl::FailedPreconditionError(
        fmt::format("cannot read {}: {}", file, errno == 0 ? "it is empty" : std::strerror(errno)));
  }
  return text.str();
}

// Returns nullptr if the block is not a certificate.
std::shared_ptr<X509> DecodeCertificate(const PemBlock& block) {
  const auto* der = reinterpret_cast<const unsigned char*>(block.der.data());
  X509* const certificate = d2i_X509_AUX(nullptr, &der, static_cast<long>(block.der.size()));
  ERR_clear_error();
  return {certificate, X509_free};
}

absl::StatusOr<Certificates> ReadCertificates(const std::string& file,
                                              const absl::StatusOr<std::string>& text) {
  if (file.empty()) return Certificates();
  if (!text.ok()) return text.status();
  Certificates certificates;
  for (const PemBlock& block : SplitPem(*text)) {
    if (std::shared_ptr<X509> certificate = DecodeCertificate(block)) {
      certificates.push_back(std::move(certificate));
    } else if (block.label.ends_with("CERTIFICATE")) {
      return absl::FailedPreconditionError(
          fmt::format("certificate {} in {} is corrupt", certificates.size() + 1, file));
    }
  }
  if (!certificates.empty()) return certificates;
  return absl::FailedPreconditionError(fmt::format("{} contains no PEM certificate", file));
}

absl::StatusOr<std::shared_ptr<EVP_PKEY>> ReadKey(const std::string& file,
                                                  const absl::StatusOr<std::string>& text) {
  if (!text.ok()) return text.status();
  const std::vector<PemBlock> blocks = SplitPem(*text);
  const PemBlock* const block = FindPemBlock(blocks, "PRIVATE KEY");
  if (block != nullptr && !block->encrypted) {
    const auto* der = reinterpret_cast<const unsigned char*>(block->der.data());
    EVP_PKEY* const key = d2i_AutoPrivateKey(nullptr, &der, static_cast<long>(block->der.size()));
    ERR_clear_error();
    if (key != nullptr) return std::shared_ptr<EVP_PKEY>(key, EVP_PKEY_free);
  }
  return absl::FailedPreconditionError(fmt::format("{} contains no unencrypted PEM key", file));
}

// Returns the text that `write` writes to the BIO that it is given.
template <typename Write>
std::string WrittenText(Write write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), &BIO_free);
  CHECK(out != nullptr && write(out.get()) == 1);
  char* data = nullptr;
  const long size = BIO_get_mem_data(out.get(), &data);
  return {data, static_cast<size_t>(size)};
}

TlsFileContents ReadContents(const TlsOptions& options) {
  return {ReadFile(options.ca_file), ReadFile(options.cert_file), ReadFile(options.key_file)};
}

absl::StatusOr<ParsedTlsFiles> ParseContents(const TlsOptions& options,
                                             const TlsFileContents& contents) {
  if (options.cert_file.empty() != options.key_file.empty()) {
    return absl::InvalidArgumentError("a certificate file and a key file must be given together");
  }
  absl::StatusOr<Certificates> authorities =
      ReadCertificates(options.ca_file, contents.authorities);
  if (!authorities.ok()) return authorities.status();
  absl::StatusOr<Certificates> chain = ReadCertificates(options.cert_file, contents.certificate);
  if (!chain.ok()) return chain.status();
  ParsedTlsFiles files{*std::move(authorities), *std::move(chain), nullptr};
  if (files.chain.empty()) return files;
  absl::StatusOr<std::shared_ptr<EVP_PKEY>> key = ReadKey(options.key_file, contents.key);
  if (!key.ok()) return key.status();
  files.key = *std::move(key);
  const bool fits = X509_check_private_key(files.chain.front().get(), files.key.get()) == 1;
  ERR_clear_error();
  if (fits) return files;
  return absl::FailedPreconditionError(
      fmt::format("{} is not the key of {}", options.key_file, options.cert_file));
}

absl::StatusOr<TlsFiles> ToStandardPem(const absl::StatusOr<ParsedTlsFiles>& parsed) {
  if (!parsed.ok()) return parsed.status();
  TlsFiles files;
  for (const std::shared_ptr<X509>& ca : parsed->authorities) {
    // The _AUX form keeps the restrictions of a TRUSTED CERTIFICATE block.
    files.authorities +=
        WrittenText([&](BIO* out) { return PEM_write_bio_X509_AUX(out, ca.get()); });
  }
  for (const std::shared_ptr<X509>& link : parsed->chain) {
    files.certificate += WrittenText([&](BIO* out) { return PEM_write_bio_X509(out, link.get()); });
  }
  if (parsed->key == nullptr) return files;
  files.key = WrittenText([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, parsed->key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  return files;
}

}  // namespace

absl::StatusOr<ParsedTlsFiles> ParseTlsFiles(const TlsOptions& options) {
  return ParseContents(options, ReadContents(options));
}

absl::StatusOr<TlsFiles> TlsFileReader::Read(const TlsOptions& options) {
  TlsFileContents contents = ReadContents(options);
  if (!files_.ok() || contents != contents_)
    files_ = ToStandardPem(ParseContents(options, contents));
  contents_ = std::move(contents);
  return files_;
}

bool IsValidForHost(x509_st* certificate, const std::string& host) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  // Like gRPC, this uses the common name only if there are no subject alternative names.
  const unsigned int flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS |
                             (names != nullptr ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT : 0);
  if (X509_check_host(certificate, host.data(), host.size(), flags, nullptr) == 1) return true;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) continue;
    const std::string_view pattern(
        reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
        static_cast<size_t>(ASN1_STRING_length(name->d.dNSName)));
    if (MatchesWildcardName(pattern, host)) return true;
  }
  return false;
}

bool IsPemValidForHost(std::string_view pem, const std::string& host) {
  const std::vector<PemBlock> blocks = SplitPem(pem);
  const std::shared_ptr<X509> certificate = blocks.empty() ? nullptr : DecodeCertificate(blocks[0]);
  return certificate != nullptr && IsValidForHost(certificate.get(), host);
}

}  // namespace conclave::core
