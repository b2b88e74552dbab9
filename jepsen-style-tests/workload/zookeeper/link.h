// One connection of a ZooKeeper client. It records its frames in the history, and has the timers of
// ZooKeeper's client libraries: with the session timeout T, it pings after T/3 without sending, and
// closes after 2T/3 without receiving. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/workload/zookeeper/frames.h"

namespace conclave::sim::zk {

class Link {
 public:
  // An event must not destroy the link.
  struct Events {
    std::function<void(const Ticket& granted)> answered = [](const Ticket&) {};
    // `request` is null for a notification. Both are invalid after the next Send.
    std::function<void(const Request* request, const Frame& frame)> received = [](const Request*,
                                                                                  const Frame&) {};
    std::function<void()> closed = [] {};
  };
  struct Options {
    End client = 0;
    size_t member = 0;
    Ticket ticket;
    int64_t seen_zxid = 0;
  };

  // Sends the handshake. `site` and `history` must outlive the link.
  Link(Site* site, checker::zk::History* history, const Options& options, Events events);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  // Numbers the request and sends it, unless the link is closed.
  void Send(Request request);
  // Stops both timers for `duration`. Frames are still received.
  void Hang(Duration duration);
  // Replaces the receivers of the events. Not from within an event.
  void SetEvents(Events events) { events_ = std::move(events); }

  // Returns true between the handshake's success and the close.
  bool connected() const { return !closed_ && record().timeout_ms != 0; }
  size_t unanswered() const { return record().requests.size() - answered_; }

 private:
  Connection& record() const { return history_.connections[index_]; }
  void OnHandshake(std::string_view bytes);
  void OnFrame(std::string_view bytes);
  const Request* NextUnansweredPing() const;
  void OnTimer();
  void Close();

  Site& site_;
  checker::zk::History& history_;
  const size_t index_;
  int64_t timeout_ns_;
  Events events_;
  std::shared_ptr<OpenCall> call_;
  EventId timer_ = 0;
  int64_t last_sent_ns_;
  int64_t last_received_ns_;
  size_t answered_ = 0;
  size_t early_pings_ = 0;  // whose replies have overtaken that to the oldest unanswered request
  bool closed_ = false;
};

}  // namespace conclave::sim::zk
