// A place in a queue (queue.h): one key on a lease. It stays until it is given up, which is
// repeated until the store has answered or the lease has ended. Holding is a place at the head of
// its queue.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/core/lane_tools.h"
#include "client/core/lease.h"
#include "client/recipes/key_watch.h"
#include "conclave/election.h"

namespace conclave::core {

// Lane only. Destroying it gives it up.
class Place {
 public:
  struct Where {
    Core* core = nullptr;
    std::shared_ptr<Lease> lease = nullptr;
    bool own_lease = false;  // nothing else is attached to the lease, so it goes with the place
    std::string name = {};
    std::string key = {};
    std::string marker = {};  // a second key that is written and deleted with `key`; empty if none

    // Apply Lease's functions of these names to both the name and the key.
    void LeaveSoon() const;
    void Vacate() const;
  };

  explicit Place(Where where)
      : where_(std::move(where)),
        core_(where_.core->weak_from_this()),
        restores_(where_.core->restores().count()) {}
  // Does nothing if the client has ended before.
  ~Place() {
    if (!core_.expired()) Leave();
  }
  Place(const Place&) = delete;
  Place& operator=(const Place&) = delete;

  const std::string& name() const { return where_.name; }
  const std::string& key() const { return where_.key; }
  const std::string& marker() const { return where_.marker; }
  // Continues without a marker. Returns false if there was none.
  bool DropMarker() { return !std::exchange(where_.marker, {}).empty(); }
  Lease& lease() const { return *where_.lease; }
  const std::shared_ptr<Lease>& shared_lease() const { return where_.lease; }
  bool has_own_lease() const { return where_.own_lease; }
  Core& core() const { return *where_.core; }
  // create_revision of the key; 0 while nobody knows whether it is there.
  int64_t token() const { return token_; }
  void Stands(int64_t token) { token_ = token; }
  // Returns true if the cluster was restored after this place was made. The lost history may then
  // have had holders with higher tokens.
  bool PrecedesRestore() const { return restores_ != core().restores().count(); }
  // The key has gone by itself; the lease may be used again.
  void Vanish();
  // Prepares for a request that may still create the key after this place has left.
  void ExpectLateKey() const;

  // OK once the key is gone for certain. After an error it may be repeated.
  Co<absl::Status> GiveUp(Duration longest);
  // Likewise, and nobody waits for it.
  void Leave() { LeaveAfter(Duration::zero()); }
  // Likewise, but the key stays for `delay`, even if its session or the client is closed.
  void LeaveAfter(Duration delay);

 private:
  static Co<absl::Status> Remove(Where where, int64_t token, Duration longest);
  static Co<void> Withdraw(Where where, int64_t token, Duration delay);

  Where where_;
  const std::weak_ptr<Core> core_;
  const uint64_t restores_;
  int64_t token_ = 0;
  bool gone_ = false;
};

// Why a holder was asked to stop.
enum class StopCause {
  kNone,
  // The hold is renewed for its grace period.
  kShutdown,
  kStepDown,
  // The hold is not renewed any more.
  kForcedStepDown,
  kRequested,
  kWatchdog,
  kGraceEnded,
};

// Returns a clause such as "the watchdog expired". For kNone it blames the renewals.
std::string_view TextOf(StopCause cause);
inline constexpr std::string_view kEndedByException = "an exception ended the work";

// A hold works until it is asked to stop. A shutdown or a step-down makes it *finishing*: it is
// renewed for its grace period. The end of that period, or any other request, makes it *stopping*:
// its deadline is fixed. It has *ended* once it is released or lost. It never returns to an earlier
// state, and never ends by request before a deadline that TimeLeft has reported.
class Holding {
 public:
  // Owns as of `revision`. Lane.
  Holding(std::unique_ptr<Place> place, int64_t revision);
  // Any thread: gives the place up.
  ~Holding();
  Holding(const Holding&) = delete;
  Holding& operator=(const Holding&) = delete;

  // ---- Any thread. ----

  bool Holds() const { return TimeLeft() > Duration::zero(); }
  Duration TimeLeft() const { return state_->TimeLeft(); }
  const Fence& fence() const { return state_->fence; }
  int64_t lease() const { return state_->lease->id(); }
  // When it was seen to own.
  int64_t revision() const { return revision_; }
  // Nobody is told any more that it holds.
  void End() const { state_->ended = true; }
  // These work as Hold's functions do. Duration::max() turns the watchdog off.
  bool ShouldStop() const;
  void RequestStop() const;
  void ResetWatchdog(Duration timeout) const;
  // Sets the grace period of later requests. With 0, they end the renewals at once.
  void SetGrace(Duration grace) const { state_->grace = grace; }
  // Begins the grace period, unless the holder was already asked to stop.
  void ShutDown() const { BeginGrace(state_, StopCause::kShutdown); }
  // Returns the cause of the state: finishing or stopping.
  StopCause stop_cause() const { return state_->stop_cause; }
  bool stopping() const { return state_->stopping(); }
  // Returns true after a stop request or late renewals.
  bool was_asked() const { return state_->was_asked(); }
  Duration ttl() const { return state_->lease->ttl(); }
  // Ends the hold now, but lets the next holder start only after `delay`.
  void Abandon(Duration delay) const;
  // Calls `changed` on the lane after each renewal and each change of the state.
  void OnChange(std::function<void()> changed) const;
  // The value of std::uncaught_exceptions when the user got the hold.
  int& exceptions_at_start() { return exceptions_at_start_; }
  // Lets the lease be renewed only within `window` from now, until the next call.
  void RenewFor(Duration window) const;

  // ---- Lane. ----

  // OK once it is lost for good.
  Co<absl::Status> Lost();
  // OK once a third of the time to live is left, a stop is requested, it is lost, or `longest` has
  // passed.
  Co<absl::Status> NearsItsEnd(Duration longest = Duration::max());
  // `failure` is for the log, and empty after an ordinary end of the work.
  Co<absl::Status> Release(Duration longest, std::string_view failure = {});
  Co<absl::Status> SetValue(std::string value, Duration timeout);
  // Done only while it holds; nothing of `txn` is done else.
  Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Duration timeout);

 private:
  struct State {
    Core* core = nullptr;
    std::shared_ptr<Lease> lease;
    Fence fence;
    std::atomic<bool> ended{false};
    // On the core's clock: when the watchdog fires, and when a stop request ends the hold.
    std::atomic<Instant> progress_by{kNever};
    std::atomic<Instant> stop_by{kNever};
    std::atomic<StopCause> stop_cause{StopCause::kNone};
    std::atomic<Duration> grace{Election::kDefaultGrace};
    std::atomic<bool> was_late{false};  // the holder has seen only a third of the TTL left
    // Lane.
    bool counts_as_holder = true;  // see Lease::AddHolder
    bool has_watchdog = false;
    std::unique_ptr<Place> place;
    uint64_t guard = 0;  // the coroutine that watches the key
    std::vector<Signal*> waiting = {};
    std::function<void()> on_change = nullptr;

    bool stopping() const { return stop_by.load() != kNever; }
    bool was_asked() const { return stop_cause != StopCause::kNone || was_late; }
    Duration TimeLeft() const;
    // Returns the time until only a third of the TTL is left.
    Duration SpareTime() const { return lease->TimeLeft() - StopMargin(lease->ttl()); }
    void Notify();
    // Ends the hold. `failure` is as for Release.
    void Lose(std::string_view failure = {});
    // Returns why the store no longer has the key.
    std::string_view CauseOfLoss() const;
    void Log(bool is_warning, std::string_view event) const;
  };

  // Registers a signal that is set whenever the state changes.
  class Waiting {
   public:
    Waiting(State* state, Signal* signal) : state_(state), signal_(signal) {
      state->waiting.push_back(signal);
    }
    ~Waiting() { std::erase(state_->waiting, signal_); }
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

   private:
    State* const state_;
    Signal* const signal_;
  };

  static Co<void> Guard(std::shared_ptr<State> state, int64_t revision);
  // In stop_request.cc.
  static void BeginGrace(const std::shared_ptr<State>& state, StopCause cause);
  static void BeginStop(const std::shared_ptr<State>& state, StopCause cause);
  static Co<void> EndAtDeadline(std::shared_ptr<State> state);
  static Co<void> StopAt(std::shared_ptr<State> state, Instant time);
  static Co<void> Watchdog(std::shared_ptr<State> state);

  static Co<absl::Status> WaitUntilLost(std::shared_ptr<State> state);
  static Co<absl::Status> WaitUntilStop(std::shared_ptr<State> state, Duration longest);

  const std::shared_ptr<State> state_;
  const int64_t revision_;
  int exceptions_at_start_ = 0;
};

}  // namespace conclave::core
