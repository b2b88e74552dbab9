// Processes that campaign under the same name elect one leader. They may use this library or etcd's
// Go package concurrency. The name is a key prefix that nothing else may use. Threads and common
// errors are described in client.h.
//
//   conclave::Election election(client, "jobs/leader", {.value = "host7"});
//   absl::Status ended = election.Run([&](conclave::Hold& lead, std::stop_token) {
//     while (!lead.ShouldStop() && lead.Put("jobs/cursor", WorkOn()).Wait().ok()) {}
//   });
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/hold.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
template <typename T>
class Feed;
}

// A process that campaigns: its HoldOptions::value and its fencing token.
struct Candidate {
  std::string value;
  Fence fence;
};

// The leader and the number of candidates.
struct Leadership {
  std::optional<Candidate> leader;  // nullopt if there is no candidate
  std::int64_t candidates = 0;      // including the leader
  std::int64_t revision = 0;
};

// Reports changes of an election's leader.
class Observer {
 public:
  // For the library.
  Observer(std::shared_ptr<core::Feed<Leadership>> state, std::shared_ptr<void> client);
  Observer(Observer&& other) noexcept = default;
  ~Observer();

  // Returns the current leadership first, then each change of the leader or its value. Quick
  // changes may arrive as one. Has no time limit and waits through outages. Take each Future before
  // you call Next again. InvalidArgument and PermissionDenied are final.
  Future<Leadership> Next();
  // Calls `each` on the callback thread with every result of Next, until the first error.
  void Each(absl::AnyInvocable<void(absl::StatusOr<Leadership>)> each);
  // Stops the observer. Cancel and the destructor work as Watcher's do.
  void Cancel();

 private:
  std::shared_ptr<void> client_;
  std::shared_ptr<core::Feed<Leadership>> state_;
};

// Called whenever this process leads. It should return soon after Hold::ShouldStop turns true.
// `stop` is then requested too, so that it can interrupt a wait. A separate thread requests it, so
// blocked callbacks do not delay it, but just after a pause it lags behind ShouldStop.
using LeadFunction = std::function<void(Hold& lead, std::stop_token stop)>;

// The time limits of each leadership.
struct TermOptions {
  // How long the leadership is still renewed after a shutdown or a step-down has begun.
  std::chrono::milliseconds grace{30000};
  // Works as a call of Hold::ResetWatchdog at the moment of the election. 0 means no watchdog.
  std::chrono::milliseconds watchdog{0};
};

// A leader election under one name.
class Election {
 public:
  static constexpr std::chrono::seconds kDefaultGrace{30};  // as in TermOptions

  // The constructors do no I/O and cannot fail. `options` may be omitted or a braced list.
  template <typename = void>
  Election(Client client, std::string name, HoldOptions options)
      : client_(std::move(client)), name_(std::move(name)), options_(std::move(options)) {}
  Election(Client client, std::string name, internal::InlineHoldOptions options = {})
      : Election(std::move(client), std::move(name), options.Copy()) {}

  // Returns the leadership once this process is elected. Waits through outages and lost sessions,
  // so add Future::WithTimeout for a limit. Leaves no key if it is cancelled or times out.
  // FailedPrecondition: HoldOptions::session is lost, or already campaigns under this name.
  // InvalidArgument: the name is empty, or the session belongs to another client.
  //
  // An elected process must take the result within half the TTL: a thread waits for the Future, or
  // the callback thread is free. Otherwise it gives way if another candidate waits. It campaigns
  // again once it is ready, and then has twice the time.
  Future<Hold> Campaign() const;
  // Works as Campaign, with other time limits.
  Future<Hold> CampaignWith(TermOptions term) const;
  // Campaigns and calls `lead` on this thread, in a loop. When `lead` returns, Run resigns and
  // campaigns again from the end of the queue. It pauses for a second if `lead` returned without a
  // stop request. Blocks until `stop` is requested and returns OK, or returns Campaign's error.
  // After `stop`, the leadership is renewed until `lead` returns, for kDefaultGrace at most.
  // An exception from `lead` passes through, and counts as a crash (see ~Hold).
  absl::Status Run(const LeadFunction& lead, std::stop_token stop = {}) const;
  // Works as Run, with another grace period.
  absl::Status RunWithGrace(const LeadFunction& lead, std::stop_token stop,
                            std::chrono::milliseconds grace) const;
  // Works as Run, with other time limits.
  absl::Status RunWith(const LeadFunction& lead, std::stop_token stop, TermOptions term) const;
  // Returns the current leader, or nullopt if there is none.
  Future<std::optional<Candidate>> Leader() const;
  // Asks the current leader, in any process, to finish its work within its grace period. Returns
  // that candidate once its leadership has ended, or nullopt if there is no leader. etcd's clients
  // and releases before 0.4.0 ignore the request, so add Future::WithTimeout. Needs permission to
  // write under the name.
  Future<std::optional<Candidate>> StepDown() const;
  // Works as StepDown without the grace period, so a leader that hangs is replaced within its TTL.
  Future<std::optional<Candidate>> ForceStepDown() const;
  // Returns an observer of the leadership. It starts with its first Next or Each.
  Observer Observe() const;

 private:
  Client client_;
  std::string name_;
  HoldOptions options_;
};

}  // namespace conclave
#pragma GCC visibility pop
