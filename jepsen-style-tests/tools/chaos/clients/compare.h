// Whether all members hold the same: a write, and everything up to it. Asked when nothing is
// broken; other clients may go on. On the lane of whoever asks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/co.h"
#include "base/executor.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/tools/chaos/clients/meter.h"
#include "jepsen-style-tests/tools/chaos/clients/real_site.h"
#include "jepsen-style-tests/workload/history.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::chaos {

// What one member makes of a write, and of everything up to it.
struct MemberCopy {
  std::string member;
  int64_t revision = 0;  // of the write; 0: it has none
  int64_t compacted = 0;
  uint32_t hash = 0;  // HashKV at the write
};

// Anomaly "revisions-diverged" or "state-diverged". Nothing if they cannot be compared, for the
// members have not compacted the same yet.
std::optional<checker::Report> CompareCopies(const std::vector<MemberCopy>& copies);

// On the lane.
class Comparison {
 public:
  Comparison(const std::vector<std::string>& endpoints, Executor* lane);

  // Goes on trying for a while, then the verdict is kUnknown.
  Co<checker::Report> Run();

 private:
  // Writes, and reads that from every member; nothing if one of them does not answer.
  Co<std::optional<std::vector<MemberCopy>>> ReadCopies();
  Co<std::optional<MemberCopy>> ReadCopy(size_t member, int64_t revision);

  const std::vector<std::string> endpoints_;
  Servers servers_;
  Meter meter_;
  RealSite site_;
  sim::History history_{/*keeps_operations=*/false};
  sim::Session session_;
  const std::string key_;
  std::string doubt_;  // why there is no answer yet
};

}  // namespace conclave::chaos
