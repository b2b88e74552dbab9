// The fencing token of a lock holder or leader: its key and the revision that created the key.
// Send it with every request to an external system. Each holder's token is higher than all earlier
// ones, so a system that rejects tokens below the highest it has seen is safe from a holder whose
// lease expired while it was paused. This is a plain value that any thread may use.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/statusor.h"

#pragma GCC visibility push(default)
namespace conclave {

struct Fence {
  std::string key;
  std::int64_t token = 0;

  // Returns a string such as "jobs/leader/3f2a@1842".
  std::string ToString() const;
  // Parses the output of ToString. Returns InvalidArgument if `text` has any other form.
  static absl::StatusOr<Fence> Parse(std::string_view text);

  friend bool operator==(const Fence&, const Fence&) = default;
};

}  // namespace conclave
#pragma GCC visibility pop
