// Generates random requests on a small tree, so that clients conflict and watches fire often. It
// follows the recorder's rules in checker/zookeeper/history.h. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "jepsen-style-tests/workload/zookeeper/frames.h"

namespace conclave::sim::zk {

class RandomRequests {
 public:
  RandomRequests(std::string root, Random random);

  Request Write();
  // Returns a setData that succeeds whenever the root exists.
  Request SetRoot();
  // Returns a create and a setData, which change the node if its parent exists.
  std::vector<Request> Touch(const std::string& path);
  // Returns a read, a sync or a request about watches.
  Request Read();
  // Learns the names of sequential nodes, so that later requests hit them.
  void OnReply(const Request& request, const Frame& reply);

 private:
  std::string FixedPath();
  std::string AnyPath();
  int32_t Version();
  Operation Create(std::string path, CreateMode mode);
  Operation CreateOrSet();
  Operation Change();
  Operation ReadNode();

  const std::string root_;
  const std::string queue_;  // the parent of the sequential nodes
  Random random_;
  bool root_exists_ = false;
  std::vector<std::string> sequential_;  // paths that probably exist
  uint64_t last_value_ = 0;
};

}  // namespace conclave::sim::zk
