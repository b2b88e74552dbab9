// The program conclave-cluster, which is told what to do by JSON lines and answers each. It ends
// with this object; and with this process, for then its input ends. Any thread.
#pragma once

#include <sys/types.h>

#include <mutex>
#include <string>
#include <vector>

#include "conclave/testing/cluster.h"
#include "nlohmann/json.hpp"

namespace conclave::testing {

class ClusterProcess {
 public:
  // Throws std::runtime_error, as the rest: the text says what is missing.
  explicit ClusterProcess(const ClusterOptions& options, bool production = false);
  ~ClusterProcess();
  ClusterProcess(const ClusterProcess&) = delete;
  ClusterProcess& operator=(const ClusterProcess&) = delete;

  const std::vector<std::string>& endpoints() const { return endpoints_; }
  const std::vector<std::string>& members() const { return members_; }
  // Returns the files that a client of a production cluster needs.
  const TlsOptions& tls() const { return tls_; }

  // Returns the answer once it is done.
  nlohmann::json Ask(const nlohmann::json& request);

 private:
  void Start(const std::string& program, std::vector<std::string> arguments);
  // The next line that the program says.
  nlohmann::json Read();
  void End();

  std::mutex mutex_;
  pid_t pid_ = -1;
  int socket_ = -1;   // its standard input and output
  std::string read_;  // and not yet taken
  std::vector<std::string> endpoints_;
  std::vector<std::string> members_;
  TlsOptions tls_;
};

}  // namespace conclave::testing
