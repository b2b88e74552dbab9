// Whole members in one thread for the stages' tests: real core, log, store and stages on disks in
// memory, a network that delays and loses by seed, and a clock that moves when told. Tests only.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"
#include "base/random.h"
#include "kvstore/engine/memory_home.h"
#include "server/stages/node.h"

namespace conclave::server {

class TestCluster;

// The network as one member sees it: every message goes through its bytes, as on a wire.
class TestTransport : public raft::Transport {
 public:
  TestTransport(TestCluster* cluster, raft::NodeId self) : cluster_(cluster), self_(self) {}
  void SetReceiver(Receiver receiver) override { receiver_ = std::move(receiver); }
  void Send(std::vector<raft::Message> messages) override;
  // Members of a test say nothing wrong, unless the test wants it.
  void Refuse(raft::NodeId peer, std::string_view why) override;

 private:
  friend class TestCluster;

  TestCluster* const cluster_;
  const raft::NodeId self_;
  Receiver receiver_;
};

// The questions of one member to the others, over connections that are whole or broken: what is
// under way fails when its connection breaks.
class TestPeers : public PeerCalls {
 public:
  TestPeers(TestCluster* cluster, raft::NodeId self) : cluster_(cluster), self_(self) {}
  ~TestPeers() override { *alive_ = false; }
  void SetHandler(PeerMethod method, Handler handler) override {
    handlers_[method] = std::move(handler);
  }
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;

  // A connection with `peer` is lost.
  void Break(raft::NodeId peer);

 private:
  friend class TestCluster;

  struct Call {
    raft::NodeId peer;
    Answer answer;
  };
  void Finish(uint64_t call, absl::StatusOr<std::string> answer);

  TestCluster* const cluster_;
  const raft::NodeId self_;
  std::map<PeerMethod, Handler> handlers_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// The background lane of one process, on the lane of all: each task takes a while, and none runs
// once the process is gone.
class TestBackground : public Executor {
 public:
  TestBackground(ManualExecutor* lane, Duration delay) : lane_(lane), delay_(delay) {}
  ~TestBackground() override { *alive_ = false; }  // what waits is dropped
  void Post(Task task) override;
  TimerId RunAt(Instant when, Task task) override { return lane_->RunAt(when, std::move(task)); }
  void CancelTimer(TimerId timer) override { lane_->CancelTimer(timer); }
  Instant Now() const override { return lane_->Now(); }

  size_t tasks_run() const { return tasks_run_; }
  // Called after each task with how many there were, before anything that the task has posted runs.
  // May end the process.
  void set_after_task(std::function<void(size_t tasks_run)> after) {
    after_task_ = std::move(after);
  }

 private:
  ManualExecutor* const lane_;
  const Duration delay_;
  std::deque<Task> tasks_;
  size_t tasks_run_ = 0;
  std::function<void(size_t)> after_task_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// One member: what survives a crash (the disks), and what does not.
struct TestMember {
  raft::NodeId id;
  MemoryFileSystem disk;
  kv::MemoryHomeDisk home_disk;

  std::unique_ptr<TestTransport> transport;
  std::unique_ptr<TestPeers> peers;
  std::unique_ptr<TestBackground> background;
  std::unique_ptr<TestBackground> reads;
  std::unique_ptr<MemberStorage> storage;
  std::shared_ptr<Node> node;  // nullptr while down
};

class TestCluster {
 public:
  // Builds the node of a member that starts. The default is a node without services.
  using NodeFactory = std::function<std::shared_ptr<Node>(const NodeOptions&, const Executors&,
                                                          Clock*, TestMember&)>;

  // `options` are every member's, but for who it is; `background` is what each task of their
  // background lanes takes.
  TestCluster(size_t members, uint64_t seed, const NodeOptions& options = {},
              Duration background = {}, NodeFactory new_node = nullptr);
  ~TestCluster();

  // Starts a further member, with an empty disk; the others must have added it. Returns its index.
  size_t Join(raft::NodeId id);
  // size() if there is none.
  size_t IndexOf(raft::NodeId id) const;

  // Ends the member's process; the disk keeps what was synced, and by chance some of the rest.
  void Crash(size_t member);
  // Ends it as SIGTERM does: the engine has everything.
  void Stop(size_t member);
  void Restart(size_t member);
  bool up(size_t member) const { return members_[member]->node != nullptr; }

  // Messages between the two are lost and their connections break, both ways, until healed.
  void Cut(size_t a, size_t b);
  void Isolate(size_t member);
  void Heal() { cuts_.clear(); }
  TestMember& member(size_t index) { return *members_[index]; }
  // A message that nobody sent reaches the member that it is for.
  void Inject(const raft::Message& message) { Deliver(message); }
  // What members have refused to heed since, a line each. Without this call a refusal is a failure.
  std::vector<std::string>& ExpectRefusals() { return refusals_.emplace(); }
  // Out of a thousand messages.
  void set_loss_permille(uint64_t permille) { loss_permille_ = permille; }
  // Adds `latency` to every message and call between members, in each direction.
  void set_latency(Duration latency) { latency_ = latency; }

  void Run(Duration duration) { lane_.Advance(duration); }
  // Lets time pass while no member runs.
  void Pause(Duration duration) { lane_.Suspend(duration); }
  // Runs until a live member leads and every live member knows it; false after 30 s.
  bool RunUntilLeader();
  // The member that leads the newest term, among the live.
  size_t leader() const;

  Node& node(size_t member) { return *members_[member]->node; }
  kv::Store& store(size_t member) { return *members_[member]->storage->store; }
  MemoryFileSystem& disk(size_t member) { return members_[member]->disk; }
  size_t size() const { return members_.size(); }
  Random& random() { return random_; }

  // Puts through `member`; `*answer` becomes the outcome.
  void Put(size_t member, const std::string& key, const std::string& value,
           std::shared_ptr<absl::Status> answer);
  // The key's value at `member` as it is there now, or "(none)".
  std::string Get(size_t member, const std::string& key);

 private:
  friend class TestTransport;
  friend class TestPeers;

  Duration Delay() { return latency_ + std::chrono::microseconds(random_.Between(50, 2000)); }
  void Deliver(const raft::Message& message);
  TestMember& Create(raft::NodeId id);
  raft::Configuration BootstrapConfiguration() const;
  std::vector<etcdserverpb::Member> BootstrapMembers() const;

  void End(size_t member);

  const size_t members_at_start_;
  const NodeOptions options_;
  const Duration background_delay_;
  const NodeFactory new_node_;
  Random random_;
  ManualExecutor lane_;
  std::vector<std::unique_ptr<TestMember>> members_;
  std::set<std::pair<raft::NodeId, raft::NodeId>> cuts_;
  uint64_t loss_permille_ = 0;
  Duration latency_{};
  std::optional<std::vector<std::string>> refusals_;
};

}  // namespace conclave::server
