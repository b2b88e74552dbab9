// A cluster of real servers on this machine, for integration tests of services that use this
// library, and what can go wrong with it:
//
//   conclave::testing::Cluster cluster({.members = 3});
//   conclave::Client client = cluster.Connect();
//   cluster.leader().Kill();
//
// It runs the program conclave-cluster, which needs no root. All of its processes are gone when the
// object or the test's process is, however that ends. Each function returns when what it says is in
// force, and throws std::runtime_error if that cannot be. Any thread.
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
  // The server, by path or name: conclave or etcd. Empty: the conclave that came with the program.
  std::string server = {};
  std::vector<std::string> flags = {};  // for each server
  // conclave-cluster itself. Empty: what CONCLAVE_CLUSTER_PROGRAM names, else the one on PATH.
  std::string program = {};
};

// One of a cluster's members, for as long as the Cluster is there.
class ClusterMember {
 public:
  // For the library.
  ClusterMember(ClusterProcess* process, std::string name);

  // Returns the name: m0, m1, ...
  const std::string& name() const { return name_; }

  // Stops the process. Its connections stay open.
  void Pause() const;
  // Continues a paused process.
  void Resume() const;
  // Kills the process with SIGKILL.
  void Kill() const;
  // Restarts a killed member on its data.
  void Start() const;
  // Makes each sync of its disk take that much longer.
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

  // Nothing passes between these two any more; their connections stay open.
  void Cut(int a, int b) const;
  // What passes takes that much longer, each way.
  void Delay(int a, int b, std::chrono::milliseconds longer) const;
  // Ends all faults: links and disks are right, members that were paused or killed run. Waits until
  // all are healthy.
  void Heal() const;

 private:
  const std::unique_ptr<ClusterProcess> process_;
};

}  // namespace conclave::testing
#pragma GCC visibility pop
