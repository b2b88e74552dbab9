// Calls the function that a hook stands in front of: the C library's own, or that of another
// preloaded library. Tests only. Any thread.
#pragma once

#include <dlfcn.h>

#include <cstdlib>

namespace conclave::preload {

// NEXT(write)(fd, bytes, size). No lock guards the pointer, for a hook may run while dlsym does;
// all threads find the same one.
#define NEXT(name)                                                                        \
  ([] {                                                                                   \
    static decltype(&::name) next = nullptr;                                              \
    if (next == nullptr)                                                                  \
      next = reinterpret_cast<decltype(&::name)>(::conclave::preload::NextSymbol(#name)); \
    return next;                                                                          \
  }())

inline void* NextSymbol(const char* name) {
  void* const found = ::dlsym(RTLD_NEXT, name);
  if (found == nullptr) std::abort();
  return found;
}

}  // namespace conclave::preload
