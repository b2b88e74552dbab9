// The machines of a simulated cluster of conclave::raft, and its clients. Each process runs the
// real library below Node. Functions that let time pass throw Aborted once the checker has a
// failure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "jepsen-style-tests/simulator/library/checker.h"
#include "jepsen-style-tests/simulator/library/links.h"
#include "jepsen-style-tests/simulator/library/worker.h"
#include "jepsen-style-tests/simulator/world/sim_disk.h"
#include "jepsen-style-tests/simulator/world/trace.h"
#include "raft/library/member.h"

namespace conclave::sim::library {

using raft::library::Member;
using raft::library::Reply;

struct Aborted {};

// The entries that a snapshot transfer may keep from being compacted.
inline constexpr uint64_t kHeldEntriesMax = 40;

struct Process {
  Process(Scheduler* scheduler, Random* random, MemberLane::Observer observer);
  ~Process();

  MemberLane lane;
  Worker apply;
  Worker background;
  Worker save;
  std::shared_ptr<Links> links;
  raft::library::Host host;
  raft::library::Storage storage;
  std::optional<CheckedMachine> state;
  std::unique_ptr<Member> member;        // null until it has started
  std::optional<raft::Term> ready_term;  // of the last on_leader_ready, even if that term is over
};

struct Machine {
  explicit Machine(uint64_t seed) : disk(seed, {}) {}

  uint64_t id() const { return options.id; }
  bool running() const { return process && process->member && !process->lane.silent(); }
  Member& member() const { return *process->member; }

  raft::Options options;
  SimDisk disk;
  Duration apply_time{};  // of each command
  bool saves_fail = false;
  bool disk_was_full = false;  // during this process
  std::unique_ptr<Process> process;
};

class World {
 public:
  World(Checker* checker, uint64_t seed);
  ~World();

  // Adds a machine with an empty disk and the next ID. Its options list the members 1 to `listed`.
  Machine& AddMachine(uint64_t listed);
  Machine& machine(uint64_t id) { return machines_.at(id); }
  size_t machines() const { return machines_.size(); }
  std::vector<Machine*> Running();

  // These work like the functions of Node, on a machine that is down. Time passes meanwhile.
  absl::Status Create(Machine& machine);
  absl::Status Recover(Machine& machine);
  absl::Status Start(Machine& machine);
  // Ends the process, if there is one. A power loss also drops or tears unsynced writes.
  void Kill(Machine& machine, bool power_loss = false);

  // Sends a command, or sometimes a read, to a running member. A member that has led sends half of
  // its commands with SubmitInTerm.
  void SendRequest(Machine& machine);
  void Run(Duration time);
  // Runs until `condition` holds, and fails if that takes too long.
  void Await(const std::string& what, const std::function<bool()>& condition);
  void Expect(bool holds, const std::string& failure);
  void Note(const std::string& event) { trace_.Note(scheduler_.Now(), event); }

  Random& random() { return random_; }
  Network& network() { return wire_.network; }

 private:
  Process& Boot(Machine& machine);
  // Records a failure of the cluster, with its last events. They say nothing about a failure of the
  // state machine.
  void Fail(std::string failure);
  void CheckQueue(const Machine& machine);

  Checker* const checker_;
  Random random_;
  Scheduler scheduler_;
  Trace trace_;
  Wire wire_;
  const uint64_t snapshot_every_;
  std::map<uint64_t, Machine> machines_;
};

}  // namespace conclave::sim::library
