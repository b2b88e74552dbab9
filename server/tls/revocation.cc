#include "server/tls/revocation.h"

#include <openssl/err.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/pem.h"
#include "server/tls/trust.h"

namespace conclave::server {
namespace {

constexpr char kDerSequence = 0x30;

std::string HexOf(const ASN1_INTEGER* number) {
  const std::unique_ptr<BIGNUM, OpensslFree<BN_free>> big(ASN1_INTEGER_to_BN(number, nullptr));
  if (big == nullptr) return "";
  char* const hex = BN_bn2hex(big.get());
  std::string text = hex != nullptr ? hex : "";
  OPENSSL_free(hex);
  return text;
}

// Removes and returns the text through the first PEM block. A list in DER may follow it.
std::string_view TakeThroughPemBlock(std::string_view& file) {
  constexpr std::string_view kEnd = "-----END ";
  size_t end = file.find(kEnd);
  if (end != std::string_view::npos) end = file.find("-----", end + kEnd.size());
  if (end != std::string_view::npos) end = file.find_first_not_of(" \t\r\n", end + 5);
  const std::string_view taken = file.substr(0, end);
  file.remove_prefix(taken.size());
  return taken;
}

}  // namespace

absl::StatusOr<RevocationLists> RevocationLists::Parse(std::string_view file) {
  RevocationLists parsed;
  const auto damaged = [&parsed] {
    return absl::InvalidArgumentError("revocation list " +
                                      std::to_string(parsed.lists_.size() + 1) + " is corrupt");
  };
  while (!file.empty()) {
    if (file.starts_with(kDerSequence)) {
      if (parsed.TakeList(file)) continue;
      // Text can start with the same byte, but not with the long form of a DER length.
      if (file.size() > 1 && (file[1] & 0x80) != 0) return damaged();
    }
    for (const PemBlock& block : SplitPem(TakeThroughPemBlock(file))) {
      std::string_view der = block.der;
      if (!parsed.TakeList(der) && block.label.ends_with("CRL")) return damaged();
    }
  }
  if (parsed.lists_.empty()) {
    return absl::InvalidArgumentError("expected a revocation list, DER or PEM");
  }
  return parsed;
}

bool RevocationLists::TakeList(std::string_view& der) {
  const auto* const begin = reinterpret_cast<const unsigned char*>(der.data());
  const unsigned char* end = begin;
  const CrlPtr crl(d2i_X509_CRL(nullptr, &end, static_cast<long>(der.size())));
  ERR_clear_error();
  if (crl == nullptr) return false;
  der.remove_prefix(static_cast<size_t>(end - begin));
  List list;
  list.issuer.reset(X509_NAME_dup(X509_CRL_get_issuer(crl.get())));
  CHECK(list.issuer != nullptr);
  const STACK_OF(X509_REVOKED)* const revoked = X509_CRL_get_REVOKED(crl.get());
  for (int i = 0; i < sk_X509_REVOKED_num(revoked); ++i) {
    list.serials.insert(HexOf(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(revoked, i))));
  }
  lists_.push_back(std::move(list));
  return true;
}

X509* RevocationLists::FindRevoked(const STACK_OF(X509) * chain) const {
  const int length = sk_X509_num(chain);
  for (int i = 0; i < length && !lists_.empty(); ++i) {
    X509* const certificate = sk_X509_value(chain, i);
    const bool is_trusted_ca = i > 0 && i == length - 1;
    // A root often has the same serial number as the first certificate that it issued.
    if (is_trusted_ca &&
        X509_NAME_cmp(X509_get_subject_name(certificate), X509_get_issuer_name(certificate)) == 0) {
      continue;
    }
    const auto is_own = [certificate](const List& list) {
      return list.IsFromIssuerOf(certificate);
    };
    const bool only_own = is_trusted_ca || std::any_of(lists_.begin(), lists_.end(), is_own);
    const std::string serial = HexOf(X509_get0_serialNumber(certificate));
    for (const List& list : lists_) {
      const bool applies = only_own ? is_own(list) : i == 0 || list.IsFromOutside(chain);
      if (applies && list.serials.contains(serial)) return certificate;
    }
  }
  return nullptr;
}

std::set<std::string> RevocationLists::Entries() const {
  std::set<std::string> entries;
  for (const List& list : lists_) {
    const std::string issuer = " " + DescribeName(list.issuer.get());
    for (const std::string& serial : list.serials) entries.insert(serial + issuer);
  }
  return entries;
}

bool RevocationLists::List::IsFromIssuerOf(const X509* certificate) const {
  return X509_NAME_cmp(issuer.get(), X509_get_issuer_name(certificate)) == 0;
}

bool RevocationLists::List::IsFromOutside(const STACK_OF(X509) * chain) const {
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (IsFromIssuerOf(sk_X509_value(chain, i))) return false;
  }
  return true;
}

}  // namespace conclave::server
