// A lease that is kept alive, and what this process may believe of it. Its horizon is when the last
// answered request was sent, plus the time to live that came back, less 1 %: before that it lives.
// A Lease is shared by all who need it; when the last one lets go, the store is told.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/session.h"

namespace conclave::core {

// Returns a random ID. The client chooses it, so that a repeated grant makes the same lease. Lane.
int64_t DrawLeaseId(Core& core);
// Grants a lease without keeping it alive. Lane.
Co<absl::StatusOr<LeaseTerm>> GrantLease(Core& core, int64_t id, Duration ttl, Duration timeout);

// Returns how long before its lease's horizon a holder is asked to stop.
constexpr Duration StopMargin(Duration ttl) { return ttl / 3; }

class Lease {
 public:
  // Asks the store for one, which keeps itself alive from then on. Lane.
  static Co<absl::StatusOr<std::shared_ptr<Lease>>> Grant(Core& core, Duration ttl,
                                                          Duration timeout);
  ~Lease();
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;

  // ---- Any thread. ----

  bool BelongsTo(const Core& core) const { return state_->core == &core; }
  int64_t id() const { return state_->id; }
  SessionState state() const;
  bool live() const { return state() == SessionState::kLive; }
  Duration TimeLeft() const;
  // As the store granted it.
  Duration ttl() const { return Duration(state_->ttl_ns.load()); }
  // Returns the time limit with which it was granted.
  Duration timeout() const { return state_->timeout; }
  // Sends no keepalive after `last` on the core's clock, unless it is called with a later time.
  void RenewUntil(Instant last);

  // ---- Lane. ----

  // Calls `changed` after each answer to a keepalive or a revoke, and when the lease is lost. The
  // function must not create or destroy listeners.
  class Listener;

  // Sends no keepalive any more.
  void StopRenewing() { state_->is_renewed = false; }
  // Postpones any revocation until `delay` from now. If the client ends before that, the lease is
  // left to the failover watcher.
  void DelayRevoke(Duration delay);
  // Count the locks and leaderships on this lease. While there is one, it is renewed more often.
  void AddHolder();
  void RemoveHolder();
  // OK once it is lost.
  Co<absl::Status> Lost();
  // Marks the lease as lost and revokes it. Waits until the store confirms that or the lease is
  // long expired, for `longest` at most. The client keeps trying afterwards, because a restarted
  // store gives every lease its whole TTL again.
  Co<absl::Status> Revoke(Duration longest);

  // The queue names and queue keys that are in use on this lease, each by one place.
  // Returns false if the name is already in use.
  bool Occupy(const std::string& name);
  void LeaveSoon(const std::string& name);
  bool IsLeaving(const std::string& name) const;
  void Vacate(const std::string& name);
  // Ends when the name's current user has left, or the lease is lost. Does not keep the lease
  // alive.
  Co<void> WaitUntilVacated(const std::string& name) const {
    return WaitUntilVacated(state_, name);
  }
  // Returns until when each key is swept (recipes/late_key.h).
  std::map<std::string, Instant>& swept_until() { return state_->swept_until; }

 private:
  struct NameUse {
    bool leaving = false;  // its key is being deleted
    std::shared_ptr<Broadcast> vacated;
  };
  struct State {
    Core* core = nullptr;
    int64_t id = 0;
    Duration timeout{};
    std::atomic<int64_t> horizon_ns{0};  // of the clock that counts the time asleep
    std::atomic<int64_t> ttl_ns{0};
    std::atomic<bool> lost{false};
    std::atomic<Instant> renew_until{kNever};
    // Lane.
    uint64_t keeper = 0;   // the coroutine that keeps it alive
    uint64_t closing = 0;  // Core::WhenClosing
    bool is_renewed = true;
    Instant revoke_after = Instant::min();  // on the lane's clock
    int holders = 0;
    std::unique_ptr<Signal> renewal_changed = nullptr;  // wakes the keeper
    bool revoking = false;
    bool gone = false;                 // the store certainly does not have it
    absl::Status revoke_failure = {};  // of the last attempt
    std::map<uint64_t, std::function<void()>> listeners = {};
    uint64_t last_listener = 0;
    std::map<std::string, NameUse> names = {};
    std::map<std::string, Instant> swept_until = {};

    void Renew(const LeaseTerm& term);
    void SetDialDeadline() const;
    void Lose();
    void Tell();
  };

  explicit Lease(std::shared_ptr<State> state) : state_(std::move(state)) {}

  static Co<void> WaitUntilVacated(std::shared_ptr<State> state, std::string name);
  static Co<void> KeepAlive(std::shared_ptr<State> state, Instant granted);
  static Co<void> RevokeUntilAnswered(std::shared_ptr<State> state);
  static void End(const std::shared_ptr<State>& state);

  const std::shared_ptr<State> state_;
};

class Lease::Listener {
 public:
  Listener(const Lease& lease, std::function<void()> changed)
      : state_(lease.state_), id_(++state_->last_listener) {
    state_->listeners.emplace(id_, std::move(changed));
  }
  ~Listener() { state_->listeners.erase(id_); }
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

 private:
  const std::shared_ptr<State> state_;
  const uint64_t id_;
};

}  // namespace conclave::core
