// The frames that one connection sends. It puts each notification before the first reply that shows
// its change, and holds everything back while the session is not known to be alive.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "kvstore/tree/protocol.h"
#include "server/rpc/call.h"
#include "server/rpc/reply_account.h"
#include "server/zookeeper/renewal.h"

namespace conclave::server::zookeeper {

std::string EncodeNotification(int64_t zxid, kv::tree::EventType type, std::string_view path);

class Outbox {
 public:
  // All must outlive the outbox.
  Outbox(const CallRef& call, Renewal* renewal, ReplyBudget* budget)
      : call_(*call), renewal_(*renewal), memory_(budget, call) {}

  // Keeps a notification until a reply or ReleaseEvents sends it. Revisions must not decrease.
  // Returns false if the client has fallen too far behind.
  [[nodiscard]] bool AddEvent(int64_t revision, std::string frame);
  void ReleaseEvents(int64_t up_to_revision = INT64_MAX);
  // Sends a reply after the notifications up to `zxid`.
  void Reply(int32_t xid, int64_t zxid, kv::tree::Error error, std::string_view body);
  void Send(std::string_view frame);

  // Sends the frames that were held back, if the renewal allows that now, or else asks for it.
  void Resume();
  // Sends them in any case. The connection must be closed right afterwards.
  void Flush();

  bool holds_frames() const { return !held_.empty(); }
  ReplyAccount& memory() { return memory_; }
  // Returns true if a reply would leave at once.
  bool HasCapacity() const { return held_.empty() && call_.Writable(); }

 private:
  struct Event {
    int64_t revision = 0;
    std::string frame;
  };

  void Transmit(std::string_view frame);

  Call& call_;
  Renewal& renewal_;
  ReplyAccount memory_;
  std::deque<Event> events_;
  std::deque<std::string> held_;
  size_t held_bytes_ = 0;     // of both queues
  size_t backlog_bytes_ = 0;  // of notifications, since the client last kept up
  std::string frame_;         // reused
};

}  // namespace conclave::server::zookeeper
