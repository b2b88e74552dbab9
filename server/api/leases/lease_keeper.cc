#include "server/api/leases/lease_keeper.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"

namespace conclave::server {

using etcdserverpb::LeaseKeepAliveRequest;
using etcdserverpb::LeaseKeepAliveResponse;
using etcdserverpb::LeaseTimeToLiveRequest;
using etcdserverpb::LeaseTimeToLiveResponse;

namespace {

// How long to wait before asking again when there is no leader or it has just changed.
constexpr Duration kRetryAfter = Milliseconds(50);

bool WorthRetrying(const absl::Status& status) {
  return status == kv::ErrNoLeader() || status == kv::ErrNotPrimaryLessor();
}

LeaseTimeToLiveResponse RemainingTime(kv::Store& store, const LeaseTimeToLiveRequest& request,
                                      Instant now) {
  LeaseTimeToLiveResponse response;
  response.set_id(request.id());
  response.mutable_header()->set_revision(store.revision());
  const kv::Lessor& lessor = store.lessor();
  const auto granted = lessor.GrantedTtl(request.id());
  const auto remaining = lessor.Remaining(request.id(), now);
  if (!granted || !remaining) {
    response.set_ttl(-1);
    return response;
  }
  response.set_ttl(*remaining);
  response.set_grantedttl(*granted);
  return response;
}

// Returns by how many seconds a renewal can be backdated, so that the lease still lasts `wanted`
// seconds, and no less than it does now. `wanted` is 0 for the whole TTL.
int64_t SecondsToBackdate(const kv::Lessor& lessor, int64_t id, int64_t wanted, Instant now) {
  const auto granted = lessor.GrantedTtl(id);
  const auto remaining = lessor.Remaining(id, now);  // rounded down
  if (wanted <= 0 || !granted || !remaining) return 0;
  const int64_t spare = *granted - std::max(wanted, *remaining + 1);
  // The lessor cannot compute with a time before the clock's epoch.
  return std::max<int64_t>(std::min<int64_t>(spare, now.time_since_epoch() / Seconds(1)), 0);
}

// Adds the lease's keys as of now. Reads a long list on another thread.
void AddLeaseKeys(Node& node, LeaseTimeToLiveResponse response,
                  LeaseKeeper::Done<LeaseTimeToLiveResponse> done) {
  constexpr size_t kLongList = 1000;
  std::vector<std::string> keys = node.store().lessor().Keys(response.id(), {}, kLongList);
  if (keys.size() < kLongList) {
    for (std::string& key : keys) response.add_keys(std::move(key));
    return done(std::move(response));
  }
  const auto shared = std::make_shared<LeaseTimeToLiveResponse>(std::move(response));
  node.long_reads().Run(
      [shared, work = node.store().PrepareLeaseKeys(shared->id())]() mutable {
        work([&shared](std::string_view key) {
          shared->add_keys(key.data(), key.size());
          return true;
        });
      },
      [shared, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        done(std::move(*shared));
      });
}

}  // namespace

LeaseKeeper::LeaseKeeper(Node* node, PeerCalls* peers) : node_(node), peers_(peers) {
  peers_->SetHandler(
      PeerMethod::kLeaseKeepAlive, [this](std::string_view request, PeerCalls::Answer answer) {
        AnswerPeer<RenewalRequest, LeaseKeepAliveResponse>(request, std::move(answer));
      });
  peers_->SetHandler(
      PeerMethod::kLeaseTimeToLive, [this](std::string_view request, PeerCalls::Answer answer) {
        AnswerPeer<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(request, std::move(answer));
      });
}

LeaseKeeper::~LeaseKeeper() {
  *alive_ = false;
  peers_->SetHandler(PeerMethod::kLeaseKeepAlive, nullptr);
  peers_->SetHandler(PeerMethod::kLeaseTimeToLive, nullptr);
}

Instant LeaseKeeper::Deadline() const {
  return node_->lane()->Now() + Seconds(5) + 2 * node_->options().core.election_timeout;
}

void LeaseKeeper::KeepAlive(const LeaseKeepAliveRequest& request,
                            Done<LeaseKeepAliveResponse> done) {
  Extend(request.id(), 0, std::move(done));
}

void LeaseKeeper::Extend(int64_t id, int64_t seconds, Done<LeaseKeepAliveResponse> done) {
  RenewalRequest request;
  request.set_id(id);
  request.set_remaining_ttl(seconds);
  Ask(PeerMethod::kLeaseKeepAlive, request, Deadline(), std::move(done));
}

void LeaseKeeper::TimeToLive(const LeaseTimeToLiveRequest& request,
                             Done<LeaseTimeToLiveResponse> done) {
  Ask(PeerMethod::kLeaseTimeToLive, request, Deadline(), std::move(done));
}

// Asks whoever leads now, again and again until the deadline: both questions may be repeated
// without harm.
template <typename Request, typename Response>
void LeaseKeeper::Ask(PeerMethod method, const Request& request, Instant deadline,
                      Done<Response> done) {
  auto retry = [this, alive = alive_, method, request, deadline,
                done = std::move(done)](absl::StatusOr<Response> response) mutable {
    if (!*alive) return;
    const Instant again = node_->lane()->Now() + kRetryAfter;
    if (response.ok() || !WorthRetrying(response.status()) || again >= deadline) {
      return done(std::move(response));
    }
    SIM_REACHED("lease.question_asked_again");
    node_->lane()->RunAt(
        again, [this, alive, method, request, deadline, done = std::move(done)]() mutable {
          if (*alive) Ask<Request, Response>(method, request, deadline, std::move(done));
        });
  };
  if (node_->leading()) return AnswerAsLeader(request, deadline, std::move(retry));
  if (node_->role().leader == raft::kNoNode) return retry(kv::ErrNoLeader());
  SIM_REACHED("lease.question_forwarded");
  peers_->CallPeer(node_->role().leader, method, request.SerializeAsString(),
                   deadline - node_->lane()->Now(),
                   [retry = std::move(retry)](absl::StatusOr<std::string> bytes) mutable {
                     if (!bytes.ok()) return retry(bytes.status());
                     Response response;
                     if (!response.ParseFromString(*bytes)) {
                       return retry(absl::InternalError("malformed response from the leader"));
                     }
                     retry(std::move(response));
                   });
}

template <typename Request, typename Response>
void LeaseKeeper::AnswerPeer(std::string_view bytes, PeerCalls::Answer answer) {
  Request request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return answer(absl::InvalidArgumentError("malformed request from a peer"));
  }
  AnswerAsLeader(request, Deadline(),
                 [answer = std::move(answer)](absl::StatusOr<Response> response) mutable {
                   if (!response.ok()) return answer(response.status());
                   answer(response->SerializeAsString());
                 });
}

// A lease that has run out but whose revoke is not applied yet gets no answer before it is: then it
// is certainly gone.
void LeaseKeeper::AnswerAsLeader(const RenewalRequest& request, Instant deadline,
                                 Done<LeaseKeepAliveResponse> done) {
  node_->ReadForRenewal(request.id(), [this, alive = alive_, request, deadline,
                                       done = std::move(done)](const absl::Status& status) mutable {
    if (!*alive) return;
    if (!status.ok()) return done(status);
    const Instant now = node_->lane()->Now();
    kv::Lessor& lessor = node_->store().lessor();
    if (lessor.Expiring(request.id(), now) && !SEEDED_BUG(kExpiringLeaseRenewed)) {
      SIM_REACHED("lease.renewal_waits_for_revoke");
      if (now + kRetryAfter >= deadline) return done(kv::ErrTimeout());
      node_->lane()->RunAt(now + kRetryAfter,
                           [this, alive, request, deadline, done = std::move(done)]() mutable {
                             if (*alive) AnswerAsLeader(request, deadline, std::move(done));
                           });
      return;
    }
    LeaseKeepAliveResponse response;
    response.set_id(request.id());
    response.mutable_header()->set_revision(node_->store().revision());
    const int64_t backdated = SecondsToBackdate(lessor, request.id(), request.remaining_ttl(), now);
    absl::StatusOr<int64_t> ttl = lessor.Renew(request.id(), now - Seconds(backdated));
    if (!ttl.ok() && ttl.status() != kv::ErrLeaseNotFound()) return done(ttl.status());
    if (!ttl.ok()) SIM_REACHED("lease.renewal_too_late");
    response.set_ttl(ttl.ok() ? *ttl - backdated : 0);
    const bool forget = ttl.ok() && lessor.Checkpointed(request.id());
    if (!forget || SEEDED_BUG(kLeaseCheckpointKept)) return done(std::move(response));
    SIM_REACHED("lease.renewal_forgets_checkpoint");
    node_->leases().ForgetCheckpoint(
        request.id(), [alive, response = std::move(response),
                       done = std::move(done)](const absl::Status& forgotten) mutable {
          if (!*alive) return;
          if (!forgotten.ok()) return done(forgotten);
          done(std::move(response));
        });
  });
}

void LeaseKeeper::AnswerAsLeader(const LeaseTimeToLiveRequest& request, Instant,
                                 Done<LeaseTimeToLiveResponse> done) {
  node_->ReadAsLessor(
      [this, alive = alive_, request, done = std::move(done)](const absl::Status& status) mutable {
        if (!*alive) return;
        if (!status.ok()) return done(status);
        auto response = RemainingTime(node_->store(), request, node_->lane()->Now());
        if (!request.keys() || response.grantedttl() == 0) return done(std::move(response));
        AddLeaseKeys(
            *node_, std::move(response),
            [alive, done = std::move(done)](absl::StatusOr<LeaseTimeToLiveResponse> whole) mutable {
              if (*alive) done(std::move(whole));
            });
      });
}

}  // namespace conclave::server
