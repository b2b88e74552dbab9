#include "server/zookeeper/digests.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/check.h"

namespace conclave::server::zookeeper {
namespace {

std::string Digest(const char* name, const char* properties, std::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  size_t size = 0;
  CHECK(EVP_Q_digest(nullptr, name, properties, bytes.data(), bytes.size(), digest, &size) == 1);
  return {reinterpret_cast<const char*>(digest), size};
}

}  // namespace

std::string Md5(std::string_view bytes) { return Digest("MD5", "-fips", bytes); }
std::string Sha1(std::string_view bytes) { return Digest("SHA1", nullptr, bytes); }
std::string Sha256(std::string_view bytes) { return Digest("SHA256", nullptr, bytes); }

bool SameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace conclave::server::zookeeper
