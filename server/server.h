// The server as a whole: a node, the network it talks to its peers by, and the front end that
// serves clients. Made and destroyed by main; everything runs on the loop's lane.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/net/connection_limit.h"
#include "base/net/descriptors.h"
#include "base/net/event_loop.h"
#include "raft/replica/rollback_guard.h"
#include "raft/transport/tcp/peer_network.h"
#include "server/api/common/service.h"
#include "server/api/member.h"
#include "server/audit/audit_log.h"
#include "server/bootstrap/last_members.h"
#include "server/config/config.h"
#include "server/http2/server.h"
#include "server/lanes/io_lanes.h"
#include "server/limits/limits_file.h"
#include "server/limits/rate_limits.h"
#include "server/membership/startup/copy_cleaner.h"
#include "server/membership/startup/member_locator.h"
#include "server/root_reset.h"
#include "server/stages/node.h"
#include "server/storage.h"
#include "server/telemetry.h"
#include "server/zookeeper/port.h"

namespace conclave::server {

// What the server runs on.
struct ServerLanes {
  EventLoop* loop = nullptr;
  Executors executors = {};       // `main` is the loop
  Executor* passwords = nullptr;  // AuthenticationParts::background
};

class ServerSecurity;

// What whoever started the server is told; each at most once, in a task of its own.
struct ServerEvents {
  Task ready;    // clients are served
  Task removed;  // this member was removed from its cluster and should stop
  Task
      disqualified;  // its data has got a mark (server/membership/startup/data_marks.h), and it must stop
};

class Server : private NodeObserver {
 public:
  // Listens for peers and clients and joins its cluster. Errors are one line for the user. Nothing
  // is owned.
  static absl::StatusOr<std::unique_ptr<Server>> Start(const ServerConfig& config,
                                                       const ServerLanes& lanes, Clock* clock,
                                                       Storage* storage, ServerSecurity* security,
                                                       MemberLocator* locator, uint64_t seed,
                                                       ServerEvents events);
  ~Server() override;

  // Hands leadership over, lets open calls end, stops listening; then `done`. At most once.
  void Stop(Task done);

  // Whether it gets on with what it must do before it can serve: to fetch or apply what there is.
  bool IsCatchingUp() const;

 private:
  Server(const ServerConfig& config, const ServerLanes& lanes, Clock* clock, Storage* storage,
         ServerSecurity* security, MemberLocator* locator, ServerEvents events);

  absl::Status StartPeers(uint64_t seed);
  absl::Status StartMember(uint64_t seed);
  absl::Status StartLimitsAndAudit();
  absl::Status StartClients();
  absl::Status StartZooKeeper(const ServerContext& clients);
  Http2Options FrontEndOptions() const;

  void OnRoleChange(const raft::RoleChange& change) override;
  void OnPublished() override;
  void OnMembersChanged() override;
  void OnRemoved() override;
  void OnContradicted() override { locator_->Disqualify(DataMark::kContradicted); }

  void UpdatePeers();
  void OnRolledBack();
  void Disqualify();
  void KeepMembers();
  bool KnowsItself() const;
  // `who_says` is for the log.
  void EndRemoved(std::string_view who_says);
  void OnSpaceNews(SpaceNews news) override;
  void OnSheddingChanged() override;
  void AskClientsToReconnect(ClientRedirect::Reason reason);
  void ForEachClientServer(const std::function<void(Http2Server&)>& action);
  void OnIntegrityNews(IntegrityNews news, raft::NodeId member) override;
  void OnSnapshotNews(std::string_view line) override;
  void OnCorruption(std::string_view line) override;
  void OnWarning(std::string_view line) override;
  void OnSnapshotSent(Duration elapsed) override {
    if (telemetry_ != nullptr) telemetry_->OnSnapshotSent(elapsed);
  }
  void OnStoreCommit(Duration elapsed) override {
    if (telemetry_ != nullptr) telemetry_->OnStoreCommit(elapsed);
  }
  void OnMayServe() override;
  void TellReady();
  void DeleteRemovedCopy();

  const ServerConfig& config_;
  const ServerLanes lanes_;
  EventLoop* const loop_;
  Clock* const clock_;
  Storage* const storage_;
  ServerSecurity* const security_;
  MemberLocator* const locator_;
  ServerEvents events_;

  const DescriptorPlan descriptors_;
  ConnectionLimit connection_limit_;  // of clients
  ConnectionLimit scraper_limit_;     // of --listen-metrics-urls
  LastMembers last_members_;
  const ReadPortion read_portion_;  // of clients' connections
  std::unique_ptr<PeerNetwork> peers_;
  std::unique_ptr<RollbackGuard> guard_;
  RateLimits rate_limits_;
  std::unique_ptr<LimitsFile> limits_file_;
  std::unique_ptr<AuditLog> audit_log_;
  std::unique_ptr<Member> member_;
  std::unique_ptr<JoinTransport> vitals_transport_;  // its pending calls refer to the member
  Node* node_ = nullptr;                             // the member's
  std::unique_ptr<RootReset> root_reset_;
  std::unique_ptr<RequestMemory> request_memory_;
  std::unique_ptr<Telemetry> telemetry_;
  std::unique_ptr<Http2Server> clients_;  // with I/O lanes, it only listens
  std::unique_ptr<IoLanes> io_lanes_;
  std::unique_ptr<Http2Server> http_only_;  // for --listen-client-http-urls
  std::unique_ptr<Http2Server> metrics_only_;
  std::unique_ptr<zookeeper::Port> zookeeper_;  // with --listen-zookeeper-urls
  std::optional<CopyCleaner> copies_;
  TimerId removal_timer_ = 0;
  std::atomic<bool> may_serve_ = false;
  bool published_ = false;
  bool removed_ = false;
};

}  // namespace conclave::server
