// What clients and their workloads need of the cluster that they run on: the simulated world
// (world.h), or real servers (chaos/clients/real_site.h). It tells the time, carries calls to
// members, and knows what has happened there as well as anybody can. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/executor.h"
#include "base/time.h"
#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/lease_rules.h"
#include "jepsen-style-tests/simulator/world/network.h"

namespace conclave::sim {

// How a call ended, as its client saw it.
struct CallEnd {
  absl::Status status;
  // The server's own answer; else the client gave up, or the connection broke or was refused.
  bool answered = false;
  // The request certainly never reached a service.
  bool refused = false;
};

// Who a client says it is, once users are asked for.
struct Caller {
  std::string token = {};  // metadata "token"; empty is none
  // The name in the certificate of its connection; empty: it has none. Who has nothing to do with
  // users is an operator, who may do everything.
  std::string certificate = "root";
};

struct CallRequest {
  std::string path;
  std::string message;          // unary and server stream; a stream of requests has them sent
  bool has_leader = false;      // metadata "hasleader": fail rather than wait without a leader
  std::string request_id = {};  // metadata "conclave-request-id"; empty is none
  Caller caller = {};
};

struct CallEvents {
  std::function<void(std::string_view message)> message;
  std::function<void(const CallEnd& end)> end;
};

// A client's end of a call. Kept by whoever made the call; its events do not come after Cancel or
// the end.
class OpenCall {
 public:
  virtual ~OpenCall() = default;
  // One more request message of a stream.
  virtual void Send(std::string message) = 0;
  // Gives up; the server learns of it after a while. Not from within an event.
  virtual void Cancel() = 0;
  // A slow reader: messages that arrive are not taken until it reads again.
  virtual void PauseReading() = 0;
  virtual void ResumeReading() = 0;
  virtual bool over() const = 0;
};

class Site {
 public:
  virtual ~Site() = default;

  // True time, as histories have it.
  virtual int64_t NowNs() const = 0;
  virtual EventId After(Duration delay, Task task) = 0;
  // Of what has not run yet; anything else is a no-op.
  virtual void Forget(EventId event) = 0;

  // Members have positions from 0 on.
  virtual size_t size() const = 0;
  virtual bool IsUp(size_t position) const = 0;
  // Positions of those that clients may turn to.
  virtual std::vector<size_t> Serving() = 0;
  // Begins a call of `client` (kFirstClient or above) to a member. `end` always comes, unless the
  // client cancels.
  virtual std::shared_ptr<OpenCall> Begin(End client, size_t position, const CallRequest& request,
                                          CallEvents events) = 0;

  // What clients say and hear, for whoever compares runs to the last byte.
  virtual void Mix(uint64_t /*value*/) {}
  virtual void Mix(std::string_view /*bytes*/) {}

  // What all keys of its workloads begin with.
  virtual std::string root() const { return {}; }

  // What the store did to these keys, and the leases that have ended.
  virtual const checker::EventLog& events() const = 0;
  virtual const std::vector<checker::LeaseEnd>& lease_ends() const = 0;

  // No time passes while clients think, and nothing above is but guessed from events. Elsewhere
  // lease_ends() has every revision that took the keys of a lease, whoever asked for it.
  virtual bool is_simulated() const = 0;
  // Clocks of members and clients are up to so much too fast or slow.
  virtual int64_t clock_rate_ppm_max() const = 0;
  // Of how many writes with a request id the store keeps the results; 0: it knows no such ids.
  virtual uint64_t results_kept() const = 0;
  // A transaction that only compares sees the present. etcd may answer it from the past.
  virtual bool comparing_is_linearizable() const { return true; }
};

}  // namespace conclave::sim
