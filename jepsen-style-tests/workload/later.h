// Something that happens to a process later, unless this goes before. For the coroutines of
// workloads; one thread.
#pragma once

#include <utility>

#include "jepsen-style-tests/simulator/world/site.h"

namespace conclave::sim {

class Later {
 public:
  Later(Site& site, Duration after, Task task)
      : site_(site), event_(site.After(after, std::move(task))) {}
  ~Later() { site_.Forget(event_); }
  Later(const Later&) = delete;
  Later& operator=(const Later&) = delete;

 private:
  Site& site_;
  const EventId event_;
};

}  // namespace conclave::sim
