// The loads of conclave-bench in ZooKeeper's protocol: creates, sets and gets. They run on Conclave
// and on ZooKeeper.
//
// Sets and gets use the children of /conclave-bench/nodes. Each run of creates has a new parent,
// /conclave-bench/run-NUMBER. All nodes are persistent, are open to all, and remain after the run.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "jepsen-style-tests/tools/bench/bench_options.h"
#include "jepsen-style-tests/tools/bench/bench_workload.h"
#include "jepsen-style-tests/tools/bench/measurement.h"

namespace conclave::client {

// Encodes requests for the numbered children of one parent. A name has `--key-size` digits.
class NodeRequests {
 public:
  NodeRequests(const BenchOptions& options, const std::string& parent);

  // Each replaces `request` with an opcode and its fields.
  void Create(std::uint64_t node, std::string* request);
  void Set(std::uint64_t node, std::string* request);
  void Get(std::uint64_t node, std::string* request) const;

 private:
  void AppendValue(std::uint64_t node, std::string* request);

  const PairShape shape_;
  std::optional<RandomValues> values_;
};

// The measured requests. A create never repeats a name.
class ZooKeeperWorkload : public LoadWorkload {
 public:
  ZooKeeperWorkload(const BenchOptions& options, const std::string& parent,
                    Measurement& measurement);
  bool Next(std::size_t slot, LoadCall* call) override;
  void Done(std::size_t slot, const LoadOutcome& outcome) override;

 private:
  std::uint64_t NextNewNode();

  const BenchOptions options_;
  Measurement& measurement_;
  NodeRequests requests_;
  KeyOrder order_;
  const std::uint64_t names_;  // how many there are of this size
  std::uint64_t new_node_ = 0;
};

// Prepares the nodes, runs the load and closes the sessions. Returns an error if the server rejects
// the preparation, or answers none of its requests for `--timeout`.
absl::Status RunZooKeeperLoad(const BenchOptions& options, Measurement& measurement);

}  // namespace conclave::client
