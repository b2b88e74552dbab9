// One connection of a ZooKeeper client. Its requests take effect, and are answered, in the order in
// which they arrive.
//
// The proposer keeps no order between entries, so a connection has at most one entry in progress.
// Writes that arrive meanwhile go into the next one together. A read waits for the earlier writes,
// and is then served from this member's state. ZooKeeper has no error for an unknown outcome or a
// lost event, so in those cases the connection is closed, and the client recovers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/rpc/call.h"
#include "server/zookeeper/context.h"
#include "server/zookeeper/credentials.h"
#include "server/zookeeper/handshake.h"
#include "server/zookeeper/outbox.h"
#include "server/zookeeper/renewal.h"
#include "server/zookeeper/stats.h"
#include "server/zookeeper/watch_table.h"

namespace conclave::server::zookeeper {

class Connection;

// The metadata of a call that holds the client's TCP port.
inline constexpr std::string_view kClientPortKey = "client-port";

class ConnectionOwner {
 public:
  virtual ~ConnectionOwner() = default;
  // Returns OK if this member accepts handshakes, or else the reason for people.
  virtual absl::Status CheckServing() const = 0;
  // Closes connections, perhaps the calling one, while all watches take too much memory.
  virtual void EnforceWatchLimit() = 0;
  virtual void OnSessionOpened(const Connection& connection) = 0;
  // Logs why a client was rejected, because the protocol cannot tell the client.
  virtual void OnRejected(const CallPeer& peer, const absl::Status& why) = 0;
  // Counts and logs a request that failed at a limit, because its error code may not say so.
  virtual void OnRequestRejected(const CallPeer& peer, Rejection why,
                                 std::string_view explanation) = 0;
  virtual void OnClosed(const Connection& connection) = 0;
};

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // These must stay alive until the connection is closed.
  struct Shared {
    const Context* context;
    ConnectionOwner* owner;
    WatchTable* watches;
    Stats* stats;
  };

  Connection(const Shared& shared, ConnectionId id, CallRef call);

  void OnFrame(std::string_view frame);
  // Continues with the waiting requests, as far as possible.
  void Advance();
  // Queues the notification of an event, if the client may read the node. Returns false if the
  // connection must be closed instead.
  [[nodiscard]] bool Notify(const tree::NodeEvent& event, const std::string& frame);
  // Sends the queued notifications, unless they must follow the reply of a read in progress.
  void SendNotifications();
  // Closes the connection if the event has made it invalid.
  void OnSessionEvent(const tree::SessionEvent& event);
  void Close(CloseReason reason);
  // Stops like Close, but leaves the call and the owner alone.
  void Detach();

  ConnectionId id() const { return id_; }
  const Session& session() const { return session_; }  // its ID is 0 before the handshake is done
  const CallPeer& peer() const { return credentials_.peer(); }
  size_t queued() const { return queue_.size(); }
  const ConnectionStats& activity() const { return activity_; }
  // Returns the client's TCP port. The connection must be open.
  std::string_view port() const { return call_->Metadata(kClientPortKey).value_or("0"); }

 private:
  struct Pending {
    int32_t xid = 0;
    tree::Op op = tree::Op::kError;
    std::string request;  // the opcode and the fields
    Instant received;
    bool admitted = false;  // by the rate limits
    int disk_rounds = 0;
    absl::Status quota_error = {};

    tree::JuteReader Fields() const {
      return tree::JuteReader(std::string_view(request).substr(4));
    }
  };
  // The step that the first request waits for.
  enum class Waiting : uint8_t { kNothing, kHandshake, kLongRead, kMemory, kClose, kOther };

  // connection.cc: the handshake and the queue.
  void Connect(std::string_view frame);
  void OnSessionResult(const ConnectRequest& request, absl::StatusOr<Session> session,
                       Instant received);
  void OnRenewalFailed(CloseReason reason);
  void AdvanceSoon();
  void RunFirst();
  // Returns false if `pending` must wait, and sets `wait` to how long.
  bool Admit(Pending& pending, Duration& wait);
  // Answers the first request, and removes it.
  void Reply(tree::Error error, std::string_view body, int64_t zxid);
  // Does the same at the current revision. Leaves out `body` after an error.
  void Reply(tree::Error error, std::string_view body = {});
  // Reports `error` to the owner if it stands for a limit. Returns the code for the client.
  tree::Error ReportError(tree::Error error);
  void ReplyAndClose(tree::Error error, CloseReason reason, int64_t zxid);
  void RetryAfter(Duration wait);
  // Runs the first request again when the member has memory for a reply of `bytes`.
  void WaitForMemory(size_t bytes);
  // These keep the session alive during that wait.
  void AnswerPings();
  void RenewWhilePaused();
  // Ends the wait of the first request. Returns false if the connection was closed meanwhile.
  bool EndWait();

  // connection_requests.cc: each runs the first request, and answers it or starts to wait.
  void Dispatch(Pending& first);
  void Write();
  // Proposes the first request alone, once the quotas have allowed or rejected it.
  void WriteAfterQuotas();
  // Returns a command with the first `count` requests.
  tree::Command NewWrite(size_t count) const;
  void ProposeWrites(size_t count, const QuotaTicket& ticket);
  void OnWritten(size_t count, const kv::ApplyResult& result);
  void ReplyToWrite(const tree::Reply& reply);
  void Read(Pending& first);
  void ReadElsewhere(const tree::Request& request);
  void RestoreWatches(Pending& first);
  // Returns true if `source` has missed keys, which are then loaded for another attempt.
  bool WaitsForDisk(Pending& first, const tree::Source& source);
  void ListEphemerals(const Pending& first);
  void Sync(const Pending& first);
  void Authenticate(const Pending& first);
  void CloseSession(const Pending& request);
  void ReplyWhenNodesAreGone();
  tree::Command NewCommand(tree::Action action) const;

  const Context& context_;
  ConnectionOwner& owner_;
  WatchTable& watches_;
  Stats& stats_;
  const ConnectionId id_;
  CallRef call_;  // null once closed
  Credentials credentials_;
  std::shared_ptr<const std::string> readable_acl_;  // of the last event that it allowed
  Session session_;
  std::optional<Renewal> renewal_;  // these two exist from the handshake until the close
  std::optional<Outbox> outbox_;

  std::deque<Pending> queue_;
  size_t queue_bytes_ = 0;
  Waiting waiting_ = Waiting::kHandshake;
  std::optional<CloseReason> closes_after_reply_;
  bool handshake_received_ = false;
  bool session_closed_ = false;  // by this connection, which has not replied yet
  bool advancing_ = false;
  bool advance_posted_ = false;
  bool renewal_posted_ = false;
  bool reading_paused_ = false;
  bool shedding_ = false;  // until the queue is empty, requests over a rate limit fail at once
  ConnectionStats activity_;
};

}  // namespace conclave::server::zookeeper
