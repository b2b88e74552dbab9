// What conclave-chaos-clients tells whoever runs it: one JSON object a line, on standard output.
// Times are seconds of CLOCK_MONOTONIC. Pure functions; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/tools/chaos/clients/judge.h"
#include "jepsen-style-tests/tools/chaos/clients/meter.h"

namespace conclave::chaos {

std::string StartedLine(int64_t at_ns, const std::vector<std::string>& workloads);
// `at_ns` is the end of the second.
std::string SecondLine(int64_t at_ns, std::string_view workload, const SecondOfCalls& second);
// After "healed": its first call that succeeded.
std::string ServedLine(int64_t at_ns, std::string_view workload);
// The times of a report count from `began_ns`.
std::string VerdictLine(const JudgedWorkload& judged, int64_t began_ns);
std::string EndLine(int64_t at_ns, uint64_t operations);

}  // namespace conclave::chaos
