// Two users write under the same request ids. Both writes must take effect once, and each user's
// retry must get that user's result. Part of the workload `permissions`. One thread.
#pragma once

#include <functional>
#include <vector>

#include "base/co.h"
#include "jepsen-style-tests/checker/exactly_once.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

// A user with the role root that must exist before authentication is enabled.
inline constexpr char kSecondRoot[] = "deputy";

class SharedRequestIds {
 public:
  explicit SharedRequestIds(World* world) : world_(world) {}

  // Writes until `loading` returns false.
  Co<void> Run(Session& session, std::function<bool()> loading);
  // Returns the verdict on all writes.
  checker::Report Check() const;

 private:
  Co<void> WriteAsBoth(Session& session);

  World* const world_;
  std::vector<checker::OnceWrite> writes_;
};

}  // namespace conclave::sim
