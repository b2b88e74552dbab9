// What the server tells of itself in numbers: the registry behind /metrics, filled by the front
// end, the log and the peer network as things happen and by one reading of the node per scrape.
// Made by Server; on the raft lane.
#pragma once

#include <array>
#include <functional>
#include <string_view>
#include <vector>

#include "base/executor.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "raft/transport/tcp/peer_network.h"
#include "server/api/common/service.h"
#include "server/config/config.h"
#include "server/diagnosis/catch_up_tracker.h"
#include "server/http2/http_route.h"
#include "server/http2/request_memory.h"
#include "server/membership/startup/member_locator.h"
#include "server/metrics/grpc_metrics.h"
#include "server/metrics/probe_metrics.h"
#include "server/metrics/registry.h"
#include "server/metrics/server_metrics.h"
#include "server/metrics/slow_warnings.h"
#include "server/rpc/reply_budget.h"
#include "server/storage.h"

namespace conclave::server {

class Telemetry {
 public:
  // Nothing is owned; `methods` must be complete. Becomes the log's sync observer.
  Telemetry(const ServerConfig& config, const DispatchTable& methods, const Executor* lane,
            Node* node, PeerNetwork* peers, Storage* storage, const ReplyBudget* reply_budget,
            const RequestMemory* request_memory, const Autopilot* autopilot,
            const MemberLocator* locator);
  ~Telemetry();
  Telemetry(const Telemetry&) = delete;
  Telemetry& operator=(const Telemetry&) = delete;

  RpcObserver* rpc_observer() { return &grpc_; }
  void OnPeerRoundTrip(raft::NodeId peer, Duration elapsed) {
    server_.OnPeerRoundTrip(peer, elapsed);
  }

  void OnStoreCommit(Duration elapsed) { server_.OnStoreCommit(elapsed); }
  void OnSnapshotSent(Duration elapsed) { server_.OnSnapshotSent(elapsed); }
  void OnHealthCheck(bool healthy) { server_.OnHealthCheck(healthy); }
  void OnProbe(std::string_view type, std::string_view name, bool passed) {
    probes_.OnCheck(type, name, passed);
  }

  // Returns the registry, for parts that add their own series.
  MetricRegistry& registry() { return registry_; }
  HttpRoute MetricsRoute();
  // Adds the version, the recent speed of the WAL and the members that catch up, for a diagnosis.
  void AddVitals(conclavepb::MemberVitals& vitals);

 private:
  ServerReading Read() const;
  std::vector<conclavepb::CatchUpProgress> UpdateCatchUps();
  // Updates them periodically, so that the first diagnosis already has a rate.
  void TrackCatchUps();

  Node* const node_;
  PeerNetwork* const peers_;
  Storage* const storage_;
  const ReplyBudget* const reply_budget_;
  const RequestMemory* const request_memory_;
  const Autopilot* const autopilot_;
  const MemberLocator* const locator_;
  const int64_t quota_bytes_;
  MetricRegistry registry_;
  GrpcMetrics grpc_;
  ServerMetrics server_;
  ProbeMetrics probes_{registry_};
  SlowWarnings slow_requests_;
  std::array<Duration, 15> latest_syncs_ = {};  // a ring
  size_t syncs_ = 0;
  diagnosis::CatchUpTracker catch_ups_{node_->options().core.election_timeout};
  TimerId catch_up_timer_ = 0;
};

}  // namespace conclave::server
