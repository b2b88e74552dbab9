// Saves the histories of a run as JSON lines, and loads them again. history-format.md
// describes the format. Any thread.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "jepsen-style-tests/tools/chaos/clients/rules.h"

namespace conclave::chaos {

// The file's name in a history directory.
inline constexpr std::string_view kHistoryFileName = "clients.jsonl";

struct RunHistory {
  int64_t began_ns = 0;  // of CLOCK_MONOTONIC; all other times count from here
  std::vector<InstanceHistory> instances = {};
};

// Writes and flushes the history. The state of `out` shows whether that succeeded.
void SaveHistory(const RunHistory& history, std::ostream& out);

// Reads `in` twice, because the checksum is verified first. DataLoss: the file is truncated or
// corrupt. InvalidArgument: it is not a history, or has an unsupported format.
absl::StatusOr<RunHistory> LoadHistory(std::istream& in);

}  // namespace conclave::chaos
