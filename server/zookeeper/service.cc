#include "server/zookeeper/service.h"

#include <string>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/tree/layout.h"
#include "server/zookeeper/error_codes.h"

namespace conclave::server::zookeeper {
namespace {

// Clients reconnect in a loop, so rejections are logged only this often.
constexpr Duration kWarningInterval = Seconds(10);

class CallEvents final : public StreamHandler {
 public:
  explicit CallEvents(std::weak_ptr<Connection> connection) : connection_(std::move(connection)) {}

  void OnMessage(std::string_view frame) override {
    if (const auto connection = connection_.lock()) connection->OnFrame(frame);
  }
  void OnWritable() override {
    if (const auto connection = connection_.lock()) connection->Advance();
  }
  void OnHalfClose() override { OnClosed(); }
  void OnClosed() override {
    if (const auto connection = connection_.lock()) connection->Close(CloseReason::kClient);
  }

 private:
  const std::weak_ptr<Connection> connection_;
};

}  // namespace

Service::Service(Context context) : context_(std::move(context)), upkeep_(&context_) {
  methods_.Add({.path = std::string(kConnectMethod),
                .kind = MethodKind::kBidirectional,
                .on_request = nullptr,
                .on_start = [this](const CallRef& call) { Accept(call); },
                .has_policy = true});
  context_.nodes().SetListener(this);
  CloseAllWhenQuarantined();
}

Service::~Service() {
  *alive_ = false;
  context_.nodes().SetListener(nullptr);
  for (const auto& [id, connection] : connections_) connection->Detach();
}

absl::Status Service::CheckServing() const {
  Node& node = *context_.node;
  const auto no = [](const char* why) { return absl::UnavailableError(why); };
  if (!context_.options.listening) return no("--listen-zookeeper-urls is not set");
  if (node.fenced()) return no("this member is quarantined");
  if (node.role().leader == raft::kNoNode) return no("this member has no leader");
  if (node.sheds_clients()) return no("this member's disk is full");
  if (!node.may_serve()) return no("this member is catching up");
  if (node.members().IsForming()) return no("the cluster is still forming");
  if (node.members().IsLearner() && !node.members().IsReplica()) {
    return no("this member is a learner");
  }
  if (!context_.nodes().enabled()) return upkeep_.why_disabled();
  return node.store().IsCorrupt() ? no("the cluster has a CORRUPT alarm") : absl::OkStatus();
}

Reading Service::Read() const {
  const tree::Tree& nodes = context_.nodes();
  return {.stats = stats_,
          .serving = CheckServing().ok(),
          .connections = connections_.size(),
          .watches = watches_.watches(),
          .nodes = nodes.enabled() ? nodes.CountKeys(tree::kRecordKeys) : 0,
          .sessions = nodes.enabled() ? nodes.CountKeys(tree::kSessionKeys) : 0};
}

void Service::Accept(const CallRef& call) {
  const auto connection = std::make_shared<Connection>(
      Connection::Shared{&context_, this, &watches_, &stats_}, ++last_id_, call);
  connections_.emplace(connection->id(), connection);
  call->SetHandler(std::make_unique<CallEvents>(connection));
}

void Service::CloseAll() {
  while (!connections_.empty()) connections_.begin()->second->Close(CloseReason::kNotServing);
}

void Service::CloseAllWhenQuarantined() {
  context_.node->WhenFenced(alive_, [this] {
    CloseAll();
    CloseAllWhenQuarantined();
  });
}

void Service::EnforceWatchLimit() {
  while (watches_.bytes() > context_.options.watch_bytes_max) {
    Connection& largest = *connections_.at(watches_.Largest());
    OnRejected(largest.peer(),
               absl::ResourceExhaustedError(
                   fmt::format("the watches of this member exceed --zookeeper-watch-memory-bytes "
                               "({}), and this client has the most ({} bytes)",
                               context_.options.watch_bytes_max, watches_.BytesOf(largest.id()))));
    largest.Close(CloseReason::kLimit);
  }
}

void Service::OnSessionOpened(const Connection& connection) {
  by_session_.emplace(connection.session().id, connection.id());
}

void Service::OnRejected(const CallPeer& peer, const absl::Status& why) {
  if (context_.Now() < next_warning_) return;
  next_warning_ = context_.Now() + kWarningInterval;
  context_.options.warn(
      fmt::format("rejected the ZooKeeper client at {}: {}", peer.address, MessageOf(why)));
}

void Service::OnRequestRejected(const CallPeer& peer, Rejection why, std::string_view explanation) {
  ++stats_.rejected[static_cast<size_t>(why)];
  Instant& next = next_rejection_warnings_.try_emplace(why, Instant::min()).first->second;
  if (context_.Now() < next) return;
  next = context_.Now() + kWarningInterval;
  context_.options.warn(fmt::format("rejected a request of the ZooKeeper client at {}: {}",
                                    peer.address, explanation));
}

void Service::OnClosed(const Connection& connection) {
  by_session_.erase({connection.session().id, connection.id()});
  connections_.erase(connection.id());
}

void Service::OnEvents(std::span<const tree::NodeEvent> nodes,
                       std::span<const tree::SessionEvent> sessions) {
  const bool was_posted = !notified_.empty();
  for (const tree::NodeEvent& event : nodes) {
    const std::vector<ConnectionId> watchers = watches_.Fire(event.type, event.path);
    if (watchers.empty()) continue;
    const std::string frame = EncodeNotification(event.revision, event.type, event.path);
    for (const ConnectionId id : watchers) {
      Connection& connection = *connections_.at(id);
      notified_.insert(id);
      if (!connection.Notify(event, frame)) connection.Close(CloseReason::kLimit);
    }
  }
  for (const tree::SessionEvent& event : sessions) {
    for (auto it = by_session_.lower_bound({event.session, 0});
         it != by_session_.end() && it->first == event.session;) {
      connections_.at((it++)->second)->OnSessionEvent(event);
    }
  }
  // The replies of this batch come first, and each takes the notifications along that precede it.
  if (was_posted || notified_.empty()) return;
  context_.executor().Post([this, alive = alive_] {
    if (*alive) SendNotifications();
  });
}

void Service::SendNotifications() {
  for (const ConnectionId id : std::exchange(notified_, {})) {
    if (const auto found = connections_.find(id); found != connections_.end()) {
      found->second->SendNotifications();
    }
  }
}

// A client that reconnects gets the events that a snapshot has skipped from setWatches.
void Service::OnLoaded() {
  upkeep_.OnTreeEnabled();
  if (by_session_.empty() || SEEDED_BUG(kConnectionOutlivesSnapshot)) return;
  SIM_REACHED("zookeeper.closed_by_snapshot");
  CloseAll();
}

}  // namespace conclave::server::zookeeper
