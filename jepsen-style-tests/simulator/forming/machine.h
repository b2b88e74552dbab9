// A machine that runs `conclave --join` on a simulated disk. Its process follows server/main.cc: it
// waits with a Joiner while it has no data, runs a server::Member, and moves its data aside when
// the cluster removes it. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "jepsen-style-tests/simulator/forming/disk_image.h"
#include "jepsen-style-tests/simulator/forming/history.h"
#include "jepsen-style-tests/simulator/forming/links.h"
#include "jepsen-style-tests/simulator/world/sim_call.h"
#include "jepsen-style-tests/simulator/world/sim_disk.h"
#include "kvstore/engine/memory_home.h"
#include "kvstore/proto/history.pb.h"
#include "server/config/config.h"

namespace conclave::sim::forming {

class Machine {
 public:
  using Respond = std::function<void(const absl::StatusOr<std::string>& response)>;

  Machine(FormingWorld* world, size_t index, server::ServerConfig config, Random random);
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  // Starts the process, unless it is running.
  void Start() { Launch(/*move_aside=*/false); }
  // Kills the process. The disk keeps all that was written.
  void Kill();
  // Cuts the power. The disk keeps a random part of the unsynced data.
  void Crash();
  // Cuts the power after this many more disk operations, and restarts the machine.
  void CrashAfter(uint64_t operations);
  // Kills the process and replaces the disk with an empty one.
  void Wipe();
  // Kills the process, and returns a copy of the disk.
  DiskImage TakeImage();
  // Kills the process, and replaces the disk with a copy of another machine's.
  void Clone(const DiskImage& image);
  // Kills the process, and replaces the disk with an older copy of it.
  void RollBack(const DiskImage& image);
  // Kills the process, and removes its commit marks, as if it had not saved them yet.
  void LoseMarks();
  // Takes over the disk and the name of `old`, which is retired.
  void Renumber(Machine& old);
  // Kills the process. Start does nothing until the machine is configured again.
  void Retire();
  // Kills the process, and returns the settings for the next start.
  server::ServerConfig& Configure();
  // Restarts the process as with --recover, or with --force-new-cluster in a static cluster. The
  // revision is not raised.
  void Recover();
  // Returns a backup of its running member, which holds only the record of its history.
  conclavepb::ClusterHistory Backup() const;
  // Wipes the disk, and starts the process as with --bootstrap-from.
  void Restore(const conclavepb::ClusterHistory& backup);
  // Suspends the process.
  void Pause();
  // Resumes the process, and cancels CrashAfter.
  void Heal();
  // Ends or restarts the process if its last task requires that. Call it after each event.
  void Supervise();

  bool running() const { return process_ != nullptr; }
  bool paused() const;
  bool waiting() const;  // it runs without data
  bool serving() const;  // it runs a member that has caught up with a formed cluster
  bool leading() const;
  bool rolled_back() const;
  bool disqualified()
      const;  // its member has just found that it is a copy, superseded or rolled back
  bool replica() const { return config_.replica; }
  uint64_t run() const { return run_; }  // the number of its latest process
  uint64_t disk_operations() const { return disk_->operations(); }
  Links* links() const;  // null unless it runs a member
  // Returns the state of its member, which is empty if none is running.
  History::Node Describe() const;
  // Returns the IDs of the histories whose data is on its disk.
  std::set<uint64_t> Histories() const;
  // Returns true if its store or its log has the put of `key`, or it keeps a former member's data.
  bool Keeps(uint64_t key) const;

  // Runs `task` in the process with the number `run`, unless that has exited.
  void Deliver(uint64_t run, Task task);
  // Receives another node's call of PeerMethod::kJoin.
  void OnJoin(const std::string& request, const Respond& respond);
  // Reports that the member on machine `from` has tried to connect.
  void OnDialled(size_t from);
  // Receives a client's call. Requires a running member.
  void Accept(const std::shared_ptr<ClientCall>& client, const CallRequest& request);

 private:
  struct Process;

  void NewDisk();
  void Launch(bool move_aside);
  void EndProcess();
  void FailUnlessOk(const absl::Status& status);
  absl::Status Boot(bool move_aside);
  absl::Status Wait();
  absl::Status OpenStorage(const server::Identity& admitted);
  absl::Status OpenMember(const server::Identity& admitted);
  void LeaveCluster();
  void StartMember();
  void GuardMember();
  void SetPeers();
  void OnRemoved();
  void AfterTask();

  FormingWorld* const world_;
  const size_t index_;
  server::ServerConfig config_;
  bool retired_ = false;
  bool recovers_ = false;
  std::optional<conclavepb::ClusterHistory> backup_;
  Random random_;
  std::unique_ptr<SimDisk> disk_;
  size_t disk_number_ = 0;                           // in the history
  std::unique_ptr<kv::MemoryHomeDisk> engine_disk_;  // stands for member/db
  std::optional<uint64_t> crash_at_;                 // in disk operations
  uint64_t run_ = 0;
  std::unique_ptr<Process> process_;
};

}  // namespace conclave::sim::forming
