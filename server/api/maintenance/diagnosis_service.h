// The service conclavepb.Diagnosis. It collects the facts of all members over the peer connections,
// which needs no quorum, and runs the checks of server/diagnosis. On the main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "raft/transport/peer_calls.h"
#include "server/rpc/dispatch.h"
#include "server/stages/node.h"

namespace conclavepb {
class MemberVitals;
}  // namespace conclavepb

namespace conclave::server {

struct ApiContext;
class Autopilot;
class BlockingKeyFinder;
class JoinTransport;
class PrefixQuotas;
namespace zookeeper {
class Service;
}

class DiagnosisService {
 public:
  // Adds what only the process knows: its version, its certificates and its disk's speed.
  using ProcessVitals = std::function<void(conclavepb::MemberVitals&)>;

  // Answers the other members' calls from now on. `process_vitals` may be empty. Nothing is owned.
  // `spares` calls PeerMethod::kVitals at a spare's URL, and may be null.
  DiagnosisService(Node* node, PeerCalls* peers, ProcessVitals process_vitals,
                   JoinTransport* spares);
  ~DiagnosisService();
  DiagnosisService(const DiagnosisService&) = delete;
  DiagnosisService& operator=(const DiagnosisService&) = delete;

  // Adds conclavepb.Diagnosis/Get to `table`. `listener` is not owned.
  void AddTo(DispatchTable& table, const ApiContext& context, const zookeeper::Service* listener);

 private:
  conclavepb::MemberVitals OwnVitals() const;
  void Diagnose(const ApiContext& context, const CallRef& call) const;

  Node* const node_;
  PeerCalls* const peers_;
  const ProcessVitals process_vitals_;
  JoinTransport* const spares_;
  const int64_t started_ms_;
  const std::shared_ptr<BlockingKeyFinder> blocking_keys_;
  // Both are set by AddTo.
  const Autopilot* autopilot_ = nullptr;
  PrefixQuotas* quotas_ = nullptr;
  const zookeeper::Service* zookeeper_ = nullptr;
};

}  // namespace conclave::server
