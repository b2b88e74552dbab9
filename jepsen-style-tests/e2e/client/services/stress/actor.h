// One thread of the stress test. It takes each future in a random style, cancels some from another
// thread, checks the error codes and counts the results. Tests only.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "conclave/client.h"
#include "jepsen-style-tests/e2e/client/services/stress/any_future.h"
#include "jepsen-style-tests/e2e/client/services/stress/audit.h"
#include "jepsen-style-tests/e2e/client/services/stress/timers.h"

namespace conclave::stress {

// Longer than any run, so a key with this TTL is gone only if the library removed it.
inline constexpr std::chrono::hours kLongTtl{24};

// What all actors share.
struct World {
  ClientOptions connection;  // the endpoints and certificates, for further clients
  Client client;
  Audit audit{client};
  Timers canceller = {};
  Timers executor = {};  // runs the callbacks of some extra clients
};

// How an operation ends if it is not cancelled.
enum class Ends {
  kInTime,      // within its time limit
  kEventually,  // at the latest when the faults have ended, as a lock does
  kPerhaps,     // perhaps never, so it is always cancelled while there are faults
};

struct Operation {
  const char* name = "";
  Ends ends = Ends::kInTime;
  // Its documented errors, other than those of cancellation and time limits.
  std::vector<absl::StatusCode> errors = {};
  bool queues = false;  // it has a time limit, but waits for other actors
};

struct Tally {
  int64_t succeeded = 0;
  int64_t failed = 0;
  int64_t abandoned = 0;
};

// What the watchdog reads. Relaxed atomics add no ordering that would hide a race from TSan.
struct Progress {
  std::atomic<int64_t> steps = 0;
  std::atomic<const char*> operation = "";
  std::atomic<const char*> style = "";
  std::atomic<bool> may_outlast_faults = false;
};

class Actor {
 public:
  Actor(World* world, int index, uint64_t seed);

  // Takes the future in a random style. Returns its result, or an error for which IsAbandoned is
  // true if the style gives none.
  template <typename T>
  Result<T> Take(const Operation& operation, Future<T> future) {
    std::optional<Result<T>> result;
    absl::Status status =
        TakeAny(operation, std::make_shared<TypedFuture<T>>(std::move(future), &result));
    if (!status.ok()) return status;
    return *std::move(result);
  }
  // Tells the watchdog that a blocking call begins.
  void Begin(const char* operation, const char* style = "a blocking call");
  // Checks and counts a result. `provoked` is an error that the test itself has caused.
  void End(const Operation& operation, const absl::Status& status,
           absl::StatusCode provoked = absl::StatusCode::kOk);

  // Returns the client with a random time limit.
  Client client();
  // Returns a TTL that can expire during a fault.
  std::chrono::milliseconds ShortTtl() const;
  // Returns how long to wait before a cancellation: from microseconds to two seconds.
  std::chrono::microseconds Delay();
  // Sleeps for up to a few milliseconds.
  void Pause();
  // Returns true once in `n` calls. Always true in the calm phase, so that it runs every step.
  bool Sometimes(uint64_t n) { return calm_ || random_.OneIn(n); }
  // Returns true once in `n` calls. Never true in the calm phase.
  bool Disrupts(uint64_t n) { return !calm_ && random_.OneIn(n); }
  // Returns a number that no other call returns, in any actor.
  int64_t NextNumber() { return ++numbers_ * 1000 + index_; }
  // Records the result of a write for the audit. `revision` is 0 if it did not write.
  void Record(int64_t number, const char* operation, const absl::Status& status, int64_t revision);

  // Starts the calm phase: no cancellation, no short limit, and so every operation must succeed.
  void Calm() { calm_ = true; }
  // Uses a client that may be closed at any time, or the shared one again.
  void UseExtraClient(std::optional<Client> client, bool namespaced = false) {
    extra_ = std::move(client);
    namespaced_ = namespaced;
  }

  World& world() const { return world_; }
  Random& random() { return random_; }
  bool calm() const { return calm_; }
  bool has_extra_client() const { return extra_.has_value(); }
  bool namespaced() const { return namespaced_; }
  const Progress& progress() const { return progress_; }
  const std::map<std::string, Tally>& tallies() const { return tallies_; }
  const std::vector<Write>& writes() const { return writes_; }

  // A session for locks that stays open until the end, so that it hides no key that is left.
  std::optional<Session> lasting_session;

 private:
  enum class Style;

  absl::Status TakeAny(const Operation& operation, std::shared_ptr<AnyFuture> future);
  Style ChooseStyle(const Operation& operation);
  absl::Status TakeInStyle(Style style, AnyFuture& future);
  void Abandon(Style style, const Operation& operation, std::shared_ptr<AnyFuture> future);
  void RunOnCallbackThread(absl::AnyInvocable<void()> task) const;

  World& world_;
  const int index_;
  Random random_;
  bool calm_ = false;
  std::optional<Client> extra_;
  bool namespaced_ = false;
  int64_t numbers_ = 0;
  Progress progress_;
  std::map<std::string, Tally> tallies_;
  std::vector<Write> writes_;
};

// Returns true for the result of a future whose real result was not looked at.
bool IsAbandoned(const absl::Status& status);

}  // namespace conclave::stress
