#include "raft/replica/raft_stage.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/core/state.h"
#include "raft/replica/payload_check.h"

namespace conclave::server {

using raft::Event;

namespace {

// Returns true if `deadline` is so long past that this process must have been paused, and that
// every follower which was running has started an election.
bool WasPaused(const raft::Core& core, Instant deadline, Instant now) {
  return deadline < now && now - deadline > 2 * core.state().config.election_timeout;
}

// Followers that resume together would campaign at the same moment, and split the vote.
Duration DelayAfterPause(const raft::Core& core) {
  const raft::CoreState& state = core.state();
  const auto is_before = [&](raft::NodeId voter) {
    return voter < state.config.id && voter != state.LeaderId();
  };
  return state.config.heartbeat_interval *
         std::ranges::count_if(core.configuration().voters, is_before);
}

// Returns true if this follower's leader campaigns, with an entry of the term that it led. Its last
// heartbeats may have been held up by the network, and would delay the election.
bool ShowsLeaderHasLeft(const raft::Core& core, const raft::Message& message) {
  const auto* request = std::get_if<raft::VoteRequest>(&message.body);
  return request != nullptr && message.from == core.state().LeaderId() &&
         request->last_term == core.term();
}

}  // namespace

RaftStage::RaftStage(Executor* lane, raft::Core* core, raft::Wal* wal, raft::Transport* transport,
                     const PeerCalls* peers, const StateMachine* machine, LogWatchdog* watchdog,
                     FlowControl* flow, RaftStageOwner* owner)
    : lane_(lane),
      core_(core),
      wal_(wal),
      transport_(transport),
      machine_(machine),
      watchdog_(watchdog),
      flow_(flow),
      owner_(owner),
      pacer_(lane, core, transport, peers,
             [this](raft::Message grant) { Enqueue(raft::Received{std::move(grant)}); }) {
  transport_->SetReceiver({
      .received =
          [this](std::vector<raft::Message>& messages) {
            for (raft::Message& message : messages) Receive(std::move(message));
          },
      .unreachable = [this](raft::NodeId peer) { Enqueue(raft::PeerUnreachable{peer}); },
  });
}

RaftStage::~RaftStage() {
  *alive_ = false;
  transport_->SetReceiver({});
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

void RaftStage::Applied(raft::LogIndex index) { Enqueue(raft::Applied{index}); }
void RaftStage::Compacted(raft::LogIndex index) { Enqueue(raft::Compacted{index}); }
void RaftStage::SnapshotFetched(const raft::LogStart& start) {
  Enqueue(raft::SnapshotFetched{start});
}
void RaftStage::Transfer(raft::NodeId target) { Enqueue(raft::TransferRequested{target}); }
void RaftStage::PeerSending(raft::NodeId peer) { Enqueue(raft::PeerSending{peer}); }

void RaftStage::TakeOver(raft::NodeId leader, raft::Term term) {
  Enqueue(raft::Received{{leader, core_->Status().id, term, raft::TimeoutNow{}}});
}

// The core judges the rest, but cannot read payloads.
void RaftStage::Receive(raft::Message message) {
  const absl::Status readable =
      CheckPayloads(message, [this](std::string_view command) { return machine_->Check(command); });
  if (!readable.ok() && !SEEDED_BUG(kPayloadNotChecked)) {
    return transport_->Refuse(message.from, MessageOf(readable));
  }
  Enqueue(raft::Received{std::move(message)});
}

void RaftStage::Enqueue(Event event) {
  events_.push_back(std::move(event));
  Wake();
}

void RaftStage::Wake() {
  if (drain_posted_) return;
  drain_posted_ = true;
  lane_->Post([this, alive = alive_] {
    if (*alive) Drain();
  });
}

void RaftStage::Drain() {
  drain_posted_ = false;
  const Instant now = lane_->Now();
  // A paused leader steps down before it sends anything. Its last messages would otherwise make the
  // followers wait for another election timeout, and it would expire leases for its own pause.
  if (core_->leading() && WasPaused(*core_, timer_at_, now)) core_->Step(now, raft::Woke{});
  draining_.swap(events_);
  for (Event& event : draining_) Step(now, std::move(event));
  draining_.clear();
  for (raft::Message& message : flow_->TakeDeferred()) {
    core_->Step(now, raft::Received{std::move(message)});
  }
  if (flow_->HasStalledTheCluster(now)) owner_->OnApplyStalled();

  std::vector<raft::Proposal> proposals = owner_->TakeProposals(core_->term(), core_->leading());
  if (!proposals.empty()) core_->Step(now, raft::Proposed{std::move(proposals)});
  if (std::optional<raft::ReadId> read = owner_->TakeRead()) {
    core_->Step(now, raft::ReadRequested{*read});
  }
  CarryOut(core_->TakeOutput());
  if (flow_->HasDue()) Wake();
}

void RaftStage::Step(Instant now, Event event) {
  if (auto* received = std::get_if<raft::Received>(&event)) {
    // The responses would pile up behind the write for as long as it waits.
    auto& body = received->message.body;
    if (watchdog_->is_blocked() && (std::holds_alternative<raft::AppendRequest>(body) ||
                                    std::holds_alternative<raft::VoteRequest>(body))) {
      return;
    }
    auto* response = std::get_if<raft::HeartbeatResponse>(&body);
    if (response != nullptr && owner_->IgnoresPriorityOf(received->message.from)) {
      response->priority = 0;
    }
    if (ShowsLeaderHasLeft(*core_, received->message)) {
      core_->Step(now, raft::PeerUnreachable{received->message.from});
    }
    if (!pacer_.Admit(received->message) || !flow_->Admit(received->message)) return;
  } else if (const auto* unreachable = std::get_if<raft::PeerUnreachable>(&event)) {
    flow_->OnUnreachable(unreachable->peer);
  }
  core_->Step(now, std::move(event));
}

void RaftStage::Send(std::vector<raft::Message> messages) {
  if (messages.empty()) return;
  pacer_.OnSending(messages);
  transport_->Send(std::move(messages));
}

void RaftStage::CarryOut(raft::Output output) {
  flow_->WithholdPriority(output.messages);
  if (output.append) owner_->OnAppend(*output.append);
  // The leader's requests leave before its own write is handed over, so that the disks work at the
  // same time.
  Send(std::move(output.messages));
  if (output.append) StartAppend(*std::move(output.append));
  ArmTimer(output.next_deadline);
  if (output.role_change) owner_->OnRoleChange(*output.role_change);
  for (const raft::MessageRefused& refused : output.refused) {
    transport_->Refuse(refused.from, refused.why);
  }
  if (!output.proposals_failed.empty()) owner_->OnProposalsFailed(output.proposals_failed);
  if (!output.reads_ready.empty()) owner_->OnReadsReady(output.reads_ready);
  if (!output.reads_failed.empty()) owner_->OnReadsFailed(output.reads_failed);
  if (output.install_snapshot) owner_->OnInstallSnapshot(*output.install_snapshot);
  if (output.fetch_snapshot) owner_->OnFetchSnapshot(*output.fetch_snapshot);
  if (!output.apply.empty()) owner_->OnApply(std::move(output.apply));
  if (output.compacted) {
    wal_->Release(output.compacted->index, output.compacted->term, output.compacted->configuration);
    WatchRelease();
  }
}

// A write that nobody waits for, on a disk that may hang in it; an append of nothing is due when
// all before it is durable.
void RaftStage::WatchRelease() {
  watchdog_->WriteStarted();
  wal_->Append(raft::AppendTask(), [this, alive = alive_] {
    if (*alive) watchdog_->WriteDone();
  });
}

void RaftStage::StartAppend(raft::AppendTask task) {
  std::vector<raft::Message> after = std::move(task.after_durable);
  const raft::WriteId write = task.write;
  watchdog_->WriteStarted();
  wal_->Append(task, [this, alive = alive_, write, after = std::move(after)]() mutable {
    if (!*alive) return;
    watchdog_->WriteDone();
    Send(std::move(after));
    Enqueue(raft::Appended{write});
  });
}

void RaftStage::TellIfLate() {
  const Instant now = lane_->Now();
  if (timer_at_ < now) owner_->OnWokeLate(now - timer_at_);
  const raft::NodeId leader = core_->state().LeaderId();
  if (core_->leading() || leader == raft::kNoNode || !WasPaused(*core_, timer_at_, now)) return;
  // The messages that have waited in the socket do not show that their sender still leads. Once
  // they are read, this follower acts as if the connection had closed, until the next one arrives.
  const Instant drained = now + core_->state().config.heartbeat_interval / 2;
  lane_->RunAt(drained, [this, alive = alive_, leader, term = core_->term()] {
    if (*alive && core_->term() == term) Enqueue(raft::PeerUnreachable{leader});
  });
}

void RaftStage::ArmTimer(Instant deadline) {
  if (deadline == timer_at_) return;
  TellIfLate();
  if (timer_ != 0) lane_->CancelTimer(timer_);
  timer_ = 0;
  timer_at_ = deadline;
  if (deadline == kNever) return;
  timer_ = lane_->RunAt(deadline, [this] {
    TellIfLate();
    const auto wake = [this] {
      timer_ = 0;
      timer_at_ = kNever;
      Enqueue(raft::Woke{});
    };
    if (!WasPaused(*core_, timer_at_, lane_->Now())) return wake();
    if (core_->leading()) events_.insert(events_.begin(), raft::Woke{});
    const Duration delay = core_->leading() ? Duration::zero() : DelayAfterPause(*core_);
    if (delay == Duration::zero()) return wake();
    timer_ = lane_->RunAt(lane_->Now() + delay, wake);
  });
}

}  // namespace conclave::server
