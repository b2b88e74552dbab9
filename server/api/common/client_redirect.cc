#include "server/api/common/client_redirect.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

// In election timeouts. The first is longer than a report stays valid, and than a peer keeps a
// leader that has failed.
constexpr int kTimeoutsIfConfirmed = 2;
constexpr int kTimeoutsIfUnknown = 8;
constexpr int kTimeoutsForKeepAlives = 3;  // as for the streams of LeaderGuard
constexpr size_t kTrackedCallsBetweenSweeps = 64;

}  // namespace

bool ResumesWatches(const Call& call) { return call.Metadata("client-api-version").has_value(); }

absl::Status ErrQuarantined(const Call& call) {
  if (!ResumesWatches(call)) return kv::ErrCorrupt();
  return absl::UnavailableError(
      "conclave: this member is quarantined (corrupt cluster); use another member");
}

ClientRedirect::ClientRedirect(Node* node, PeerCalls* peers, AskToReconnect ask_to_reconnect)
    : node_(node),
      peers_(peers),
      ask_to_reconnect_(std::move(ask_to_reconnect)),
      election_timeout_(node->options().core.election_timeout) {
  BeginOutage();
}

ClientRedirect::~ClientRedirect() {
  if (timer_ != 0) node_->lane()->CancelTimer(timer_);
}

void ClientRedirect::Track(const CallRef& call, absl::AnyInvocable<bool()> prepare_end) {
  if (calls_.size() >= forget_at_) ForgetClosedCalls();
  calls_.push_back({call, node_->lane()->Now(), std::move(prepare_end)});
}

void ClientRedirect::TrackKeepAlive(const CallRef& call) {
  Track(call);
  calls_.back().renews_leases = true;
  call->peer().uses_leases = true;
}

void ClientRedirect::ForgetClosedCalls() {
  std::erase_if(calls_, [](const Tracked& tracked) {
    const CallRef call = tracked.call.lock();
    return call == nullptr || !call->open();
  });
  forget_at_ = 2 * calls_.size() + kTrackedCallsBetweenSweeps;
}

void ClientRedirect::OnRoleChange(const raft::RoleChange& change) {
  if (change.leader != raft::kNoNode) {
    outage_ = nullptr;
    if (timer_ != 0) node_->lane()->CancelTimer(std::exchange(timer_, 0));
  } else if (outage_ == nullptr) {
    BeginOutage();
  }
}

void ClientRedirect::BeginOutage() {
  const Instant now = node_->lane()->Now();
  outage_ = std::make_shared<Outage>(Outage{.possible_since = now, .confirmed_since = now});
  ScheduleTick();
}

void ClientRedirect::ScheduleTick() {
  Executor* const lane = node_->lane();
  const Instant due = lane->Now() + election_timeout_ / 2;
  timer_ = lane->RunAt(due, [this, lane, due] {
    // A member that was paused has not listened to its peers, so that time proves nothing.
    if (lane->Now() - due > election_timeout_) return BeginOutage();
    ScheduleTick();
    Tick();
  });
}

void ClientRedirect::Tick() {
  const Instant now = node_->lane()->Now();
  const Evidence evidence = CurrentEvidence();
  AskVoters();
  if (evidence != Evidence::kPeerHasLeader) outage_->confirmed_since = now;
  if (evidence == Evidence::kNoQuorum) {
    outage_->possible_since = now;
    return;
  }
  const bool confirmed = evidence == Evidence::kPeerHasLeader;
  const Instant since = confirmed ? outage_->confirmed_since : outage_->possible_since;
  const Duration wait = election_timeout_ * (confirmed ? kTimeoutsIfConfirmed : kTimeoutsIfUnknown);
  if (now - since < wait) return MoveLeaseHolders();
  // The connections come first, so that a client opens its next call on a new one.
  RedirectConnections(confirmed ? Reason::kPeerHasLeader : Reason::kSilentMajority,
                      outage_->of_all);
  EndCallsOpenSince(now - wait, /*only_keepalives=*/false);
}

// A stream from before the outage is a client's permanent one, which it opens again. A newer one
// may be a single renewal, whose caller would see an error.
void ClientRedirect::MoveLeaseHolders() {
  const Duration waited = node_->lane()->Now() - outage_->possible_since;
  if (waited < kTimeoutsIfConfirmed * election_timeout_) return;
  RedirectConnections(Reason::kLeasesAtRisk, outage_->of_lease_holders);
  if (waited < kTimeoutsForKeepAlives * election_timeout_) return;
  EndCallsOpenSince(outage_->possible_since - election_timeout_, /*only_keepalives=*/true);
}

void ClientRedirect::AskVoters() {
  for (const raft::NodeId voter : node_->core().configuration().voters) {
    if (voter == node_->id() || !peers_->ConnectedSince(voter)) continue;
    // The outage exists only while this object does.
    const auto note = [this, voter,
                       weak = std::weak_ptr(outage_)](const absl::StatusOr<std::string>& response) {
      const std::shared_ptr<Outage> outage = weak.lock();
      etcdserverpb::StatusResponse status;
      if (outage == nullptr || !response.ok() || !status.ParseFromString(*response)) return;
      const bool has_leader = status.leader() != 0 && status.leader() != node_->id().value();
      outage->reports[voter] = {.received = node_->lane()->Now(), .has_leader = has_leader};
    };
    peers_->CallPeer(voter, PeerMethod::kStatus, {}, kTimeoutsIfConfirmed * election_timeout_,
                     note);
  }
}

ClientRedirect::Evidence ClientRedirect::CurrentEvidence() const {
  const Instant valid_from = node_->lane()->Now() - election_timeout_;
  const auto& voters = node_->core().configuration().voters;
  size_t silent = 0;
  for (const raft::NodeId voter : voters) {
    if (voter == node_->id()) continue;
    const auto report = outage_->reports.find(voter);
    if (report == outage_->reports.end() || report->second.received < valid_from) {
      ++silent;
    } else if (report->second.has_leader) {
      return Evidence::kPeerHasLeader;
    }
  }
  return silent > voters.size() / 2 ? Evidence::kUnknown : Evidence::kNoQuorum;
}

// A client behind a load balancer reaches another member only on a new connection. It is asked
// again, because it may come back until the balancer has noticed. The interval grows, because each
// round costs every client a handshake.
void ClientRedirect::RedirectConnections(Reason reason, Rounds& rounds) {
  const Instant now = node_->lane()->Now();
  if (ask_to_reconnect_ == nullptr || now < rounds.next) return;
  const Instant first = rounds.first.value_or(now);
  rounds = {.first = first,
            .next = now + std::max(kTimeoutsIfConfirmed * election_timeout_, (now - first) / 2)};
  ask_to_reconnect_(reason);
}

void ClientRedirect::EndCallsOpenSince(Instant since, bool only_keepalives) {
  std::vector<CallRef> ending;
  for (Tracked& tracked : calls_) {
    if (tracked.since > since) break;
    if (only_keepalives && !tracked.renews_leases) continue;
    CallRef call = tracked.call.lock();
    if (call == nullptr || !call->open()) continue;
    if (tracked.prepare_end == nullptr || tracked.prepare_end()) ending.push_back(std::move(call));
  }
  for (const CallRef& call : ending) {
    call->Finish(absl::UnavailableError(
        "conclave: this member is cut off from the leader; use another member"));
  }
  ForgetClosedCalls();
}

}  // namespace conclave::server
