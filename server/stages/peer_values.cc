#include "server/stages/peer_values.h"

#include <algorithm>
#include <condition_variable>
#include <optional>
#include <utility>

#include "kvstore/engine/corruption_guard.h"
#include "kvstore/errors.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

// The first round passes over a peer that hangs. The second gives a slow one time.
constexpr Duration kFirstFetchTimeout = Milliseconds(200);
constexpr Duration kFetchTimeout = Seconds(3);
constexpr Duration kReconnectPause = Milliseconds(100);
constexpr int kFetchRoundsMax = 32;

constinit thread_local bool is_main_thread = false;

struct AwaitedResponse {
  std::mutex mutex;
  std::condition_variable arrived;
  std::optional<absl::StatusOr<std::string>> response;
};

}  // namespace

absl::StatusOr<StoreCondition> ConditionIn(const absl::StatusOr<std::string>& response) {
  if (absl::IsUnimplemented(response.status())) return StoreCondition{.can_send_snapshot = true};
  if (!response.ok()) return response.status();
  peerpb::ValuesResponse parsed;
  if (!parsed.ParseFromString(*response)) return absl::DataLossError("invalid ValuesResponse");
  return StoreCondition{parsed.corrupt(), parsed.can_send_snapshot()};
}

PeerValues::PeerValues(Executor* main, PeerCalls* calls, std::function<void(std::string_view)> log)
    : main_(main), calls_(calls), log_(std::move(log)) {
  is_main_thread = true;
}

void PeerValues::SetCluster(Cluster cluster) {
  const std::lock_guard lock(mutex_);
  cluster_ = std::move(cluster);
}

void PeerValues::Detach() {
  const std::lock_guard lock(mutex_);
  detached_ = true;
  cluster_ = {};
  on_detach_.notify_all();
}

PeerValues::Cluster PeerValues::cluster() const {
  const std::lock_guard lock(mutex_);
  return cluster_;
}

void PeerValues::Post(Task task) {
  const std::lock_guard lock(mutex_);
  if (detached_) return;
  main_->Post([self = shared_from_this(), task = std::move(task)]() mutable {
    if (!self->detached_) task();
  });
}

void PeerValues::Log(std::string line) {
  Post([this, line = std::move(line)] { log_(line); });
}

absl::StatusOr<std::string> PeerValues::Call(raft::NodeId peer, const std::string& request,
                                             Duration timeout) {
  if (std::ranges::count(cluster().peers, peer) == 0) return kv::ErrNoLeader();
  if (is_main_thread) {
    main_waits_ = true;
    auto response = calls_->CallPeerAndWait(peer, PeerMethod::kValues, request, timeout);
    main_waits_ = false;
    return response;
  }
  const auto awaited = std::make_shared<AwaitedResponse>();
  Post([this, peer, request, timeout, awaited] {
    calls_->CallPeer(peer, PeerMethod::kValues, request, timeout,
                     [awaited](absl::StatusOr<std::string> response) {
                       const std::lock_guard lock(awaited->mutex);
                       awaited->response.emplace(std::move(response));
                       awaited->arrived.notify_all();
                     });
  });
  std::unique_lock lock(awaited->mutex);
  awaited->arrived.wait_for(lock, timeout, [&] { return awaited->response.has_value(); });
  return std::move(awaited->response).value_or(kv::ErrTimeout());
}

// The main event loop makes the connections, and a reader with a guard can fail without harm.
bool PeerValues::AwaitReconnects() {
  if (is_main_thread || kv::CorruptionGuard::IsActive()) return false;
  std::unique_lock lock(mutex_);
  return !on_detach_.wait_for(lock, kReconnectPause, [this] { return detached_; });
}

bool PeerValues::Fetch(std::span<const kv::ValueId> ids, Accept accept) {
  peerpb::ValuesRequest request;
  for (const kv::ValueId id : ids) {
    peerpb::ValuesRequest::Id& added = *request.add_ids();
    added.set_main(id.main);
    added.set_sub(id.sub);
  }
  std::vector<raft::NodeId> peers = cluster().peers;
  for (int round = 0; round < kFetchRoundsMax && !peers.empty(); ++round) {
    if (round >= 2 && !AwaitReconnects()) break;
    const Duration timeout = round == 0 ? kFirstFetchTimeout : kFetchTimeout;
    for (const raft::NodeId peer : std::exchange(peers, {})) {
      const absl::StatusOr<std::string> bytes = Call(peer, request.SerializeAsString(), timeout);
      const bool hopeless = absl::IsUnimplemented(bytes.status()) ||
                            (round > 0 && bytes.status() == kv::ErrTimeout());
      if (!bytes.ok() && !hopeless) peers.push_back(peer);
      peerpb::ValuesResponse response;
      if (!bytes.ok() || !response.ParseFromString(*bytes)) continue;
      std::vector<std::string> copies(response.values().begin(), response.values().end());
      copies.resize(ids.size());
      if (accept(copies)) return true;
    }
  }
  return false;
}

bool PeerValues::OnlyRestartRepairs() {
  const Cluster known = cluster();
  return known.peers.empty() && known.log_is_whole;
}

bool PeerValues::CanRebuild() {
  const Cluster known = cluster();
  return known.log_is_whole || std::ranges::any_of(known.voters, [this](raft::NodeId peer) {
           const auto condition = ConditionIn(Call(peer, "", kFetchTimeout));
           return condition.ok() && condition->can_send_snapshot;
         });
}

}  // namespace conclave::server
