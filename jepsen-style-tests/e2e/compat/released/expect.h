// The checks of the programs that are written against released interfaces. Tests only.
// They use nothing of this repository, because they are also built outside of it.
#pragma once

#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#define EXPECT(condition) released::Expect(static_cast<bool>(condition), #condition)

namespace released {

// Exits if the condition is false.
inline void Expect(bool condition, const char* text, const char* file = __builtin_FILE(),
                   int line = __builtin_LINE()) {
  if (condition) return;
  std::cerr << file << ":" << line << ": expected " << text << "\n";
  std::_Exit(1);
}

// Exits if the status is an error.
inline void Must(const absl::Status& status, const char* file = __builtin_FILE(),
                 int line = __builtin_LINE()) {
  if (status.ok()) return;
  std::cerr << file << ":" << line << ": " << status << "\n";
  std::_Exit(1);
}

// Returns the value, or exits if there is none.
template <typename T>
T Must(absl::StatusOr<T> result, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
  Must(result.status(), file, line);
  return *std::move(result);
}

}  // namespace released
