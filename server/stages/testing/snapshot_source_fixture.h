// A SnapshotSource on a small store, for its tests. The test advances both executors, so all of it
// runs on one thread.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/manual_executor.h"
#include "kvstore/command.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/proto/roster.pb.h"
#include "raft/replica/snapshot_source.h"
#include "server/stages/store_machine.h"

namespace conclave::server::source_test {

using raft::LogIndex;
using raft::NodeId;
using raft::Term;

inline constexpr NodeId kSelf{1};
inline constexpr NodeId kMember{2};
inline constexpr uint64_t kTerm = 3;
inline constexpr uint64_t kEntries = 60;
inline const raft::Configuration kVoters{
    .voters = {kSelf, kMember}, .outgoing = {}, .learners = {}};

inline raft::RecoveredState ALog(const raft::Configuration& configuration) {
  raft::RecoveredState log;
  log.hard_state = {.term = Term(kTerm), .vote = raft::kNoNode};
  log.configuration = configuration;
  log.applied = LogIndex(kEntries);
  for (uint64_t i = 1; i <= kEntries + 5; ++i) {
    log.entries.push_back(
        {.term = Term(kTerm), .index = LogIndex(i), .kind = raft::EntryKind::kNoop, .payload = {}});
  }
  return log;
}

// Lets a small store pose as a large one.
class ResizableMachine : public StoreMachine {
 public:
  using StoreMachine::StoreMachine;

  std::unique_ptr<OutgoingSnapshot> ReadSnapshot() override {
    return std::make_unique<Snapshot>(StoreMachine::ReadSnapshot(), extra_bytes_);
  }
  void set_extra_bytes(uint64_t bytes) { extra_bytes_ = bytes; }

 private:
  class Snapshot : public OutgoingSnapshot {
   public:
    Snapshot(std::unique_ptr<OutgoingSnapshot> real, uint64_t extra_bytes)
        : real_(std::move(real)), extra_bytes_(extra_bytes) {}

    uint64_t SizeBytes() const override { return real_->SizeBytes() + extra_bytes_; }
    absl::StatusOr<std::string> Read(std::string_view after_key, size_t bytes_max) override {
      return real_->Read(after_key, bytes_max);
    }

   private:
    const std::unique_ptr<OutgoingSnapshot> real_;
    const uint64_t extra_bytes_;
  };

  uint64_t extra_bytes_ = 0;
};

class SnapshotSourceTest : public ::testing::Test {
 protected:
  using Received = std::shared_ptr<std::optional<absl::StatusOr<SnapshotChunkAnswer>>>;

  explicit SnapshotSourceTest(const SnapshotSourceOptions& options = {.chunk_bytes = 300},
                              const raft::Configuration& configuration = kVoters,
                              const raft::CoreConfig& core = {.id = kSelf})
      : core_(core, ALog(configuration), 1, lane_.Now()) {
    while (store_->applied_index() < kEntries) Put();
    source_ = std::make_unique<SnapshotSource>(
        options, &lane_, &background_, &machine_, &core_,
        SnapshotSource::Observer{
            .hold_log = [this](std::optional<LogIndex> held) { held_ = held; },
            .sent = [this](Duration elapsed) { sent_.push_back(elapsed); },
            .log = [](std::string_view) {},
            .is_read_replica =
                [this](NodeId id) { return store_->roster().replicas.contains(id.value()); }});
  }

  void Apply(kv::CommandKind kind, const std::string& request) {
    const uint64_t index = store_->applied_index() + 1;
    store_->Apply(index, kTerm, kv::EncodeCommand({kind, 1, index}, request).view(), false);
    store_->Commit();
  }

  void Put() {
    etcdserverpb::PutRequest put;
    put.set_key("key" + std::to_string(store_->applied_index() + 1));
    put.set_value(std::string(50, 'v'));
    Apply(kv::CommandKind::kPut, put.SerializeAsString());
  }

  NodeId AddReplica(uint64_t id) {
    etcdserverpb::Member member;
    member.set_id(id);
    member.add_peerurls("http://replica" + std::to_string(id));
    member.set_islearner(true);
    conclavepb::ReplicaMark mark;
    mark.set_replica(true);
    Apply(kv::CommandKind::kMemberAdd, member.SerializeAsString() + mark.SerializeAsString());
    CHECK(store_->roster().replicas.contains(id));
    return NodeId(id);
  }

  Received Ask(const SnapshotChunkRequest& request) {
    auto received = std::make_shared<std::optional<absl::StatusOr<SnapshotChunkAnswer>>>();
    source_->Answer(EncodeSnapshotChunkRequest(request), [received](const auto& answer) {
      ASSERT_FALSE(received->has_value());
      if (answer.ok()) {
        *received = DecodeSnapshotChunkAnswer(*answer);
      } else {
        *received = answer.status();
      }
    });
    return received;
  }
  absl::StatusOr<SnapshotChunkAnswer> AskNow(const SnapshotChunkRequest& request) {
    Received received = Ask(request);
    Advance(Milliseconds(1));
    CHECK(received->has_value());
    return **received;
  }
  // Returns the session's number.
  uint64_t Begin(NodeId member = kMember) {
    CHECK(AskNow({.member = member, .session = ++last_session_}).ok());
    return last_session_;
  }
  // Of a session that is over nothing but the first chunk can be asked, which begins another.
  bool Lives(uint64_t session, NodeId member = kMember) {
    return AskNow({.member = member, .session = session, .after_key = "k"}).ok();
  }

  // Time passes on the lane; then the background does what it was given.
  void Advance(Duration duration) {
    lane_.Advance(duration);
    background_.RunPosted();
    lane_.RunPosted();
  }

  ManualExecutor lane_;
  ManualExecutor background_;
  std::shared_ptr<kv::Engine> engine_ = std::make_shared<kv::MemoryEngine>();
  std::unique_ptr<kv::Store> store_ = *kv::Store::Open(engine_.get(), {}, {});
  ResizableMachine machine_{{.engine = &engine_, .store = store_.get()}};
  raft::Core core_;
  std::vector<Duration> sent_;
  std::optional<LogIndex> held_;
  uint64_t last_session_ = 100;
  std::unique_ptr<SnapshotSource> source_;
};

}  // namespace conclave::server::source_test
