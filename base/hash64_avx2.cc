// XXH3 with AVX2, for hash64.cc. Only this file is compiled with -mavx2, so it must not use inline
// functions that other files share.
#include <cstddef>
#include <cstdint>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace conclave::internal {

uint64_t Hash64WithAvx2(const char* bytes, size_t size) { return XXH3_64bits(bytes, size); }

}  // namespace conclave::internal
