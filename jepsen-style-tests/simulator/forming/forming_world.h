// A simulated world of machines that are started with --join: their network and DNS, a client that
// writes and reads through every member, and an operator. The seed determines the run. One thread,
// and one world at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/simulator/forming/history.h"
#include "jepsen-style-tests/simulator/forming/machine.h"
#include "jepsen-style-tests/simulator/world/network.h"
#include "jepsen-style-tests/simulator/world/scheduler.h"
#include "jepsen-style-tests/simulator/world/trace.h"

namespace conclave::sim::forming {

inline constexpr Duration kReplaceAfter = Seconds(8);

// Machines are numbered from 0: first `size` of them, then the spares, then the replicas, then the
// unused ones. Machine 0 is the bootstrap member.
struct FormingOptions {
  uint64_t seed = 1;
  size_t size = 3;
  size_t spares = 0;
  size_t replicas = 0;
  size_t unused = 0;       // machines that stay off until they get a disk or settings
  bool one_name = false;   // --join has one name for all machines instead of a list
  bool auth = false;       // as with --certs-dir
  bool wal_dir = false;    // with --wal-dir
  bool short_log = false;  // new members need a snapshot
  bool is_static = false;  // with --initial-cluster instead of --join
  std::function<void(std::string_view line)> print = {};  // gets each line of the trace
};

// Returns the peer URL of a machine.
std::string PeerUrlOf(size_t machine);
// Returns the machine that has this peer URL.
size_t MachineAt(const std::string& peer_url);

class FormingWorld {
 public:
  // No machine is running at first.
  explicit FormingWorld(FormingOptions options);
  ~FormingWorld();
  FormingWorld(const FormingWorld&) = delete;
  FormingWorld& operator=(const FormingWorld&) = delete;

  // Starts the machines that are not running.
  void StartAll();
  // Runs events until `done` returns true, or returns false after `limit`.
  bool RunUntil(const std::function<bool()>& done, Duration limit = Seconds(120));
  // Runs events for `time`.
  void RunFor(Duration time);
  // Ends all faults, starts all machines, waits for the cluster to heal, and returns the anomalies
  // (check.h).
  std::vector<std::string> Finish();

  // Cuts the links between the machines of `side` and all others.
  void Partition(const std::set<size_t>& side);
  // Restores all links.
  void HealLinks();
  // Leaves machines out of the DNS answers. With `stale`, adds an address that no machine has.
  void SetDns(std::set<size_t> hidden, bool stale = false);
  // Asks the member on machine `via` to change the cluster's size.
  void Resize(size_t via, size_t size);
  // Calls `succeeded` when the cluster has raised its revision.
  void RaiseRevision(size_t via, int64_t revision, std::function<void()> succeeded);
  // Asks the member on machine `via` to remove a member.
  void RemoveMember(size_t via, uint64_t member);

  // Returns the voters that were committed last, in any cluster.
  std::set<uint64_t> Voters() const;
  // Returns true if there are `size` voters, and all of them and all replicas serve.
  bool IsComplete(size_t size) const;
  // Returns the settings that a machine has at first.
  server::ServerConfig ConfigOf(size_t machine) const;
  // Returns the end of the trace.
  std::string LastLines() const;

  // The number of times that any node has changed its state in forming or healing.
  uint64_t steps() const { return steps_; }
  uint64_t trace_hash() const { return trace_.hash(); }
  size_t machines() const { return machines_.size(); }
  Machine& machine(size_t index) { return *machines_.at(index); }
  const FormingOptions& options() const { return options_; }
  History& history() { return history_; }
  Scheduler& scheduler() { return scheduler_; }
  Network& network() { return network_; }
  Instant Now() const { return scheduler_.Now(); }

  // ---- For machines and their links. ----

  // Returns the machines behind a URL. A stale address has the number machines().
  std::vector<size_t> Resolve(const std::string& url) const;
  // Sends `task` over the network to the process with the number `run` on machine `to`.
  void SendToProcess(size_t from, size_t to, uint64_t run, Carriage carriage,
                     std::function<void()> task);
  // Counts a step, and tries at once to write through that machine.
  void OnStep(size_t machine, std::string_view text);
  // Records that a process has started, exited, paused or resumed.
  void OnFault(size_t machine, std::string_view text);
  // Records a bug of the product.
  void OnFailure(size_t machine, std::string_view text);
  // Records the voters that a member has at an applied index.
  void OnVoters(uint64_t cluster, uint64_t index, std::set<uint64_t> ids);
  // Opens and closes the history's outages and waits, according to the present state.
  void RecordPeriods();

 private:
  void Note(std::string_view text) { trace_.Note(Now(), text); }
  void CallMember(size_t machine, CallRequest request,
                  std::function<void(std::string_view response)> succeeded);
  void Put(size_t machine, bool anonymous);
  void ReadAll(size_t machine);
  void ClientTick();

  const FormingOptions options_;
  Scheduler scheduler_;
  Trace trace_;
  Network network_;
  History history_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::set<size_t> hidden_;
  bool stale_address_ = false;
  uint64_t steps_ = 0;
  uint64_t last_key_ = 0;
  size_t client_ticks_ = 0;
};

}  // namespace conclave::sim::forming
