#include "jepsen-style-tests/simulator/runner/replicas.h"

#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "kvstore/proto/roster.pb.h"

namespace conclave::sim {
namespace {

constexpr uint64_t kFirstReplicaId = 0x101;
constexpr const char* kReplicaKey = "replica";
constexpr Duration kReplicaPause = Milliseconds(500);
constexpr int kPutsWhileFull = 8;  // they span several of the replica's checks of its disk

void ProposeReplica(Member& leader, raft::NodeId id) {
  etcdserverpb::Member member;
  member.set_id(id.value());
  member.set_islearner(true);
  member.add_peerurls(fmt::format("http://replica-{}:2380", id.value()));
  conclavepb::ReplicaMark mark;
  mark.set_replica(true);
  leader.lane().Deliver(
      [&leader, id, request = member.SerializeAsString() + mark.SerializeAsString()] {
        constexpr kv::CommandKind kAdd = kv::CommandKind::kMemberAdd;
        server::Node& node = leader.node();
        if (!node.leading() || !node.members().IsSettled()) return;
        if (!node.store().CheckMemberChange(kAdd, request).ok()) return;
        node.members().Change(kAdd, request, {{raft::MemberChangeKind::kAddLearner, id}},
                              [](const kv::ApplyResult&) {});
      });
}

}  // namespace

Co<void> AddReplicas(World& world, Session& session, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    const raft::NodeId id(kFirstReplicaId + i);
    while (!world.configuration().Contains(id)) {
      if (Member* const leader = world.leader()) ProposeReplica(*leader, id);
      co_await session.Sleep(kReplicaPause);
    }
    world.StartMember(world.AddReplica(id));
  }
}

Co<void> FillReplicaDisk(World& world, Nemesis& nemesis, Session& session, size_t position) {
  const Member& replica = world.member(position);
  world.Note("the disk of replica {} fills up", replica.name());
  nemesis.KeepFull(position);
  for (int puts = 0; puts < kPutsWhileFull;) {
    session.GoTo(world.Voters().front());
    const auto put = co_await session.Put(kReplicaKey, session.UniqueValue());
    if (put.ok()) ++puts;
    Member* const leader = world.leader();
    if (leader != nullptr && leader->store().IsQuotaAlarmOn(replica.id().value())) {
      world.Report(fmt::format("space: replica alarm: the full disk of {} stops all writes",
                               replica.name()));
      co_return;
    }
    co_await session.Sleep(kReplicaPause);
  }
  nemesis.EndFull();
  while (true) {
    session.GoTo(position);
    const auto put = co_await session.Put(kReplicaKey, session.UniqueValue());
    if (put.ok()) co_return;
    co_await session.Sleep(kReplicaPause);
  }
}

}  // namespace conclave::sim
