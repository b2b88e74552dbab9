// The workload of `conclave-bench --op=verify`: reads every key of the key space once, and checks
// that it has a value that conclave-bench puts under that key. Runs on the load's thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/tools/bench/bench_options.h"
#include "jepsen-style-tests/tools/bench/load/random_values.h"
#include "jepsen-style-tests/tools/bench/load/request_template.h"
#include "jepsen-style-tests/tools/bench/load/unary_load.h"
#include "jepsen-style-tests/tools/bench/measurement.h"

namespace conclave::client {

class VerifyWorkload : public LoadWorkload {
 public:
  // Counts each verified key as one operation of the measurement.
  VerifyWorkload(const BenchOptions& options, Measurement& measurement);
  bool Next(std::size_t slot, LoadCall* call) override;
  void Done(std::size_t slot, const LoadOutcome& outcome) override;

  // Returns the first failure, which ends the workload: DataLoss for a missing key or a wrong
  // value, or the status of a failed call.
  const absl::Status& status() const { return status_; }

 private:
  std::uint64_t KeysFrom(std::uint64_t first) const;
  absl::Status Check(std::uint64_t first, std::string_view response) const;

  const BenchOptions options_;
  const PairShape shape_;
  Measurement& measurement_;
  std::optional<RandomValues> values_;
  std::vector<std::uint64_t> first_key_of_slot_;
  std::uint64_t next_ = 0;
  absl::Status status_;
};

}  // namespace conclave::client
