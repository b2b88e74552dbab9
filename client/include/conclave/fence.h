// The proof that somebody holds a lock or leads: a key of the store and the revision that created
// it. Show it to every system that the holder changes. The token is higher than that of every
// earlier holder, so a system that refuses tokens below the highest it has seen is safe from a
// holder that was paused and does not know that its time is over. Plain value, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

#pragma GCC visibility push(default)
namespace conclave {

struct Fence {
  std::string key;
  std::int64_t token = 0;

  // Returns a string such as "jobs/leader/3f2a@1842".
  std::string ToString() const;
  // Returns the fence that ToString wrote. InvalidArgument: `text` has another form.
  static absl::StatusOr<Fence> Parse(std::string_view text);

  friend bool operator==(const Fence&, const Fence&) = default;
};

}  // namespace conclave
#pragma GCC visibility pop
