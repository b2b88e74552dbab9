// SHA-256, for objects, snapshot files and S3 requests.
// One thread uses an instance at a time.
#pragma once

#include <openssl/evp.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/check.h"

namespace conclave::server {

class Digest {
 public:
  static constexpr size_t kBytes = 32;

  Digest() { CHECK(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1); }

  // Appends to the input.
  Digest& Add(std::string_view bytes) {
    CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
    return *this;
  }

  // Returns the digest as bytes. Call it once.
  std::string Finish() {
    std::string digest(kBytes, '\0');
    auto* const out = reinterpret_cast<unsigned char*>(digest.data());
    CHECK(EVP_DigestFinal_ex(context_.get(), out, nullptr) == 1);
    return digest;
  }

 private:
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(),
                                                                    EVP_MD_CTX_free};
};

}  // namespace conclave::server
