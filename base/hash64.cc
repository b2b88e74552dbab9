#include "base/hash64.h"

#define XXH_INLINE_ALL  // the header is the library: nothing to link
#include <xxhash.h>

namespace conclave {

namespace internal {
uint64_t Hash64WithAvx2(const char* bytes, size_t size);  // hash64_avx2.cc
}

uint64_t Hash64(std::string_view bytes) {
#if defined(__x86_64__)
  // XXH3 uses vector instructions only above this size.
  constexpr size_t kScalarBytesMax = 240;
  if (bytes.size() > kScalarBytesMax && __builtin_cpu_supports("avx2") != 0) {
    return internal::Hash64WithAvx2(bytes.data(), bytes.size());
  }
#endif
  return XXH3_64bits(bytes.data(), bytes.size());
}

}  // namespace conclave
