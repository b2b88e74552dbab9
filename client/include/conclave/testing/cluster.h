// A cluster of real servers on this machine, with fault injection, for integration tests of
// services that use this library.
//
//   conclave::testing::Cluster cluster({.members = 3});
//   conclave::Client client = cluster.Connect();
//   cluster.leader().Kill();
//
// It runs the program conclave-cluster, which needs no root access. All servers exit when the
// Cluster is destroyed or the test process exits, even after SIGKILL. Each function blocks until it
// has taken effect, and throws std::runtime_error on failure. Any thread may call any function.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave::testing {

class ClusterProcess;

struct ClusterOptions {
  int members = 3;
  // The path or name of the server: conclave or etcd. Defaults to the conclave that was installed
  // with conclave-cluster.
  std::string server = {};
  std::vector<std::string> flags = {};  // passed to every server
  // The path of conclave-cluster. Defaults to $CONCLAVE_CLUSTER_PROGRAM, and then to PATH.
  std::string program = {};
};

// A handle to one member. It must not outlive its Cluster.
class ClusterMember {
 public:
  // For the library.
  ClusterMember(ClusterProcess* process, std::string name);

  // Returns the name: m0, m1, ...
  const std::string& name() const { return name_; }

  // Pauses the process with SIGSTOP. Its connections stay open.
  void Pause() const;
  // Continues a paused process.
  void Resume() const;
  // Kills the process with SIGKILL.
  void Kill() const;
  // Restarts a killed member on its data.
  void Start() const;
  // Adds `longer` to each fsync.
  void SlowDisk(std::chrono::milliseconds longer) const;
  // Makes writes to its disk fail for lack of space.
  void FullDisk() const;
  // Cuts the member off from clients.
  void CutClients() const;

 private:
  void Do(std::string_view what) const;

  ClusterProcess* process_;
  std::string name_;
};

class Cluster {
 public:
  // Starts the members and blocks until they serve.
  explicit Cluster(const ClusterOptions& options = {});
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Returns a client of all members.
  Client Connect(ClientOptions options = {}) const;
  // Returns each member's "127.0.0.1:port".
  const std::vector<std::string>& endpoints() const;

  // Returns the number of members.
  int size() const;
  // Returns a member by its index, from 0.
  ClusterMember member(int index) const;
  // Returns the leader. Blocks until there is one.
  ClusterMember leader() const;

  // Drops all traffic between members `a` and `b`. Their connections stay open.
  void Cut(int a, int b) const;
  // Adds `longer` to the latency between members `a` and `b`, in each direction.
  void Delay(int a, int b, std::chrono::milliseconds longer) const;
  // Ends all network and disk faults, resumes paused members and restarts killed ones. Blocks until
  // all members are healthy.
  void Heal() const;

 private:
  const std::unique_ptr<ClusterProcess> process_;
};

}  // namespace conclave::testing
#pragma GCC visibility pop
