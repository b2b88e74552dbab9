// Owners and parsers of OpenSSL's objects, for the sources of this folder. The parsers return null
// for invalid input. No I/O, any thread.
#pragma once

#include <openssl/err.h>
#include <openssl/x509.h>

#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/pem.h"

namespace conclave::credentials {

template <auto kFree>
struct Free {
  template <typename T>
  void operator()(T* object) const {
    kFree(object);
  }
};
using Key = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, Free<X509_free>>;
using Bio = std::unique_ptr<BIO, Free<BIO_free>>;

inline const unsigned char* BytesOf(const std::string& text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

inline std::time_t EndOf(const X509* certificate) {
  std::tm parts{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) == 1 ? timegm(&parts) : 0;
}

inline std::string TextIn(BIO* memory) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(memory, &data);
  return std::string(data, static_cast<size_t>(size));
}

inline Key ParseKey(std::string_view pem) {
  const std::vector<PemBlock> blocks = SplitPem(pem);
  const PemBlock* const block = FindPemBlock(blocks, "PRIVATE KEY");
  if (block == nullptr || block->encrypted) return nullptr;
  const unsigned char* der = BytesOf(block->der);
  Key key(d2i_AutoPrivateKey(nullptr, &der, static_cast<long>(block->der.size())));
  ERR_clear_error();
  return key;
}

// Returns the certificate of `key` that expires last, or null.
inline Certificate FindCertificate(std::string_view bundle, const EVP_PKEY* key) {
  Certificate found;
  for (const PemBlock& block : SplitPem(bundle)) {
    const unsigned char* der = BytesOf(block.der);
    Certificate each(d2i_X509(nullptr, &der, static_cast<long>(block.der.size())));
    if (each == nullptr || X509_check_private_key(each.get(), key) != 1) continue;
    if (found == nullptr || EndOf(each.get()) > EndOf(found.get())) found = std::move(each);
  }
  ERR_clear_error();
  return found;
}

}  // namespace conclave::credentials
