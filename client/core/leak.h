// Keeps an object until the process exits, without running its destructor. A child of fork needs
// that for objects whose destructors would wait for the parent's threads. Any thread.
#pragma once

#include <utility>

namespace conclave::core {

template <typename T>
void Leak(T object) {
  static_cast<void>(new T(std::move(object)));  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks)
}

}  // namespace conclave::core
