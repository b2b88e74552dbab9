// Keeps the lease of one connection's session alive, and decides when the connection may send.
//
// A client with the timeout T regards itself as connected, and so as the holder of its locks, until
// it has received nothing for 2T/3. The lease lasts at least T + 1 s from the start of a renewal.
// So the connection may send only within T/3 + 0.5 s of the start of a confirmed renewal, which
// leaves half a second for the network.
//
// Each request renews the lease, but a client may be silent for longer than that. A frame then
// waits for an extension, which is a backdated renewal that allows sending for one more second.
// Only a client that has sent a request within T gets one, so a hung client still expires.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "server/zookeeper/context.h"
#include "server/zookeeper/stats.h"

namespace conclave::server::zookeeper {

class Renewal {
 public:
  struct Events {
    std::function<void()> confirmed;
    // The session has expired, or no renewal was confirmed in time. The client should then try
    // another member while its session lasts.
    std::function<void(CloseReason)> failed;
  };

  // A renewal that began at `renewed` is confirmed. The events may destroy this object.
  Renewal(const Context* context, int64_t session, Duration timeout, Instant renewed,
          Events events);
  ~Renewal();
  Renewal(const Renewal&) = delete;
  Renewal& operator=(const Renewal&) = delete;

  // Renews the lease, unless a renewal of the last half second covers this request.
  void OnRequest();
  // Extends the lease so that a held frame can be sent, if the client is active.
  void OnFrameHeld();
  bool MaySend() const;
  // Returns true if the client's last request is at most one timeout old.
  bool IsClientActive() const;

 private:
  void Begin();
  void OnAnswer(Instant begun, bool alive);
  void OnTimer();
  void CancelTimer();

  const Context& context_;
  const int64_t session_;
  const Duration timeout_;
  const Duration wait_max_;  // for a confirmation
  const Events events_;
  Instant confirmed_;  // the start of the newest confirmed renewal
  Instant needed_;     // a renewal that began at this time or later must be confirmed
  Instant waiting_since_;
  Instant last_request_;
  TimerId timer_ = 0;  // runs while a renewal or an extension is awaited
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server::zookeeper
