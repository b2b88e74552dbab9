// Carries the keepalives of all leases of a client on one stream, because proxies limit the number
// of streams on a connection. Lane only.
//
// A silent member may be dead or only slow. The client therefore asks another member, but keeps the
// old stream open, and uses it for as long as it has no new one. Every response counts from the
// time of its request, however late it is. Older streams close when a newer one has answered.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "client/core/calls.h"
#include "client/core/lane_tools.h"
#include "client/core/patience.h"

namespace conclave::core {

// The store's answer to a grant or a keepalive: the lease lasts for `ttl_s` after `sent` at least.
struct LeaseTerm {
  Instant sent;             // by the clock that counts the time asleep
  int64_t ttl_s = 0;        // 0: the lease has expired
  uint64_t cluster_id = 0;  // 0: unknown
};

// How a lease is renewed.
struct RenewalPace {
  Duration ttl{};
  bool held = false;  // a lock or a leadership depends on the lease
};

class SharedKeepAliveStream {
 public:
  explicit SharedKeepAliveStream(Calls* calls) : calls_(calls) {}

  // Sends the keepalives of one lease.
  class Renewer;

 private:
  struct Request {
    Instant sent;
    uint64_t number = 0;
  };
  // A stream to one member.
  struct Route {
    uint64_t id = 0;
    std::unique_ptr<Stream> stream;              // null after it has failed
    std::multimap<int64_t, Request> unanswered;  // by lease, and then in the order of sending
    Instant answered;                            // the last response
    std::optional<Link::Listener> left;
    std::optional<Co<void>> reader;  // last, because it refers to all of the above
  };

  Instant Now() const { return calls_->clock().Now(); }
  // Returns the stream to the client's current member, or null.
  Route* CurrentRoute();
  // Returns a route without a stream if one can be opened now. Otherwise starts to connect.
  Route* AddRoute(size_t routes_max);
  void Send(Route& route, int64_t lease);
  Co<void> Connect();
  Co<void> ReadResponses(Route& route);
  void HandleResponse(Route& route, int64_t lease, LeaseTerm term);
  void HandleFailure(Route& route, const absl::Status& failure);
  void WakeRenewers();

  Calls* const calls_;
  std::map<int64_t, Renewer*> renewers_;
  uint64_t last_number_ = 0;  // of routes and requests
  Duration round_trip_{};     // of the last response
  int silent_members_ = 0;    // that were left since the last response
  std::list<Route> routes_;   // oldest first
  std::optional<Co<void>> connector_;
};

class SharedKeepAliveStream::Renewer {
 public:
  // `granted` is when the grant was sent. `changed` is set when the caller should call TakeTerm and
  // Advance again. Both pointers must outlive this object.
  Renewer(SharedKeepAliveStream* shared, int64_t lease, Instant granted, Signal* changed);
  ~Renewer();
  Renewer(const Renewer&) = delete;
  Renewer& operator=(const Renewer&) = delete;

  // Returns the most recent result of a keepalive since the last call.
  std::optional<LeaseTerm> TakeTerm() { return std::exchange(term_, std::nullopt); }
  // Sends a keepalive if one is due, and leaves a silent member. Returns how long the caller may
  // wait before the next call. No keepalive of the lease is sent outside this function.
  Duration Advance(const RenewalPace& pace);

 private:
  friend class SharedKeepAliveStream;

  Instant DueAt(const RenewalPace& pace) const;
  // Returns when the current member counts as silent, or kNever.
  Instant SilentAt(const RenewalPace& pace) const;
  void SendIfNeeded(const RenewalPace& pace);
  void PauseAfterFailure();

  SharedKeepAliveStream& shared_;
  const int64_t lease_;
  Signal* const changed_;
  std::optional<LeaseTerm> term_;
  // The last keepalive.
  Instant sent_;
  uint64_t route_ = 0;
  bool answered_ = true;
  // The last failure.
  Instant failed_;
  Duration pause_{};
  Backoff backoff_;
};

}  // namespace conclave::core
