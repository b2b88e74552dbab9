// Serves ZooKeeper's clients on one member: it keeps their connections and watches, and gives them
// the events of the tree. It knows no sockets, so it runs in the simulator too. On the main event
// loop.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "server/rpc/dispatch.h"
#include "server/zookeeper/connection.h"
#include "server/zookeeper/context.h"
#include "server/zookeeper/stats.h"
#include "server/zookeeper/upkeep.h"
#include "server/zookeeper/watch_table.h"

namespace conclave::server::zookeeper {

// A call of this method is one connection. Each message is a frame without its length.
inline constexpr std::string_view kConnectMethod = "/zookeeper.ZooKeeper/Connect";

class Service : private ConnectionOwner, private tree::Listener {
 public:
  using Connections = std::map<ConnectionId, std::shared_ptr<Connection>>;

  explicit Service(Context context);
  ~Service() override;
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Has only kConnectMethod. It is apart from etcd's methods, so gRPC clients cannot call it.
  const DispatchTable& methods() const { return methods_; }

  absl::Status CheckServing() const override;
  // Closes all connections, so that the clients move their sessions to other members.
  void CloseAll();
  void OnRejected(const CallPeer& peer, const absl::Status& why) override;
  Reading Read() const;
  const Context& context() const { return context_; }
  const Connections& connections() const { return connections_; }
  const WatchTable& watches() const { return watches_; }

 private:
  void Accept(const CallRef& call);
  void CloseAllWhenQuarantined();
  void SendNotifications();

  void EnforceWatchLimit() override;
  void OnSessionOpened(const Connection& connection) override;
  void OnRequestRejected(const CallPeer& peer, Rejection why,
                         std::string_view explanation) override;
  void OnClosed(const Connection& connection) override;

  bool HasWatches() const override { return watches_.watches() > 0; }
  void OnEvents(std::span<const tree::NodeEvent> nodes,
                std::span<const tree::SessionEvent> sessions) override;
  void OnLoaded() override;

  const Context context_;
  DispatchTable methods_;
  Stats stats_;
  WatchTable watches_;
  Upkeep upkeep_;
  Connections connections_;
  std::set<std::pair<int64_t, ConnectionId>> by_session_;
  absl::btree_set<ConnectionId> notified_;  // since the last SendNotifications
  ConnectionId last_id_ = 0;
  Instant next_warning_ = Instant::min();
  std::map<Rejection, Instant> next_rejection_warnings_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server::zookeeper
