// A lock or a leadership that this process has acquired. No lock service can stop a process that is
// paused right after it checked Holds. Write through the Hold instead: the store rejects those
// writes once the hold is lost. External systems can check fence(). See docs/guides/elections.md.
// Movable. Threads and common errors are described in client.h.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
class Holding;
}

struct HoldOptions {
  static constexpr std::chrono::milliseconds kDefaultTtl{10000};

  std::string value = {};                       // the value that election observers read
  std::chrono::milliseconds ttl = kDefaultTtl;  // the session's TTL (SessionOptions::ttl)
  std::optional<Session> session = {};          // a session of the same client to reuse
};

namespace internal {

// The type that a braced list such as `{.value = "host7"}` initialises instead of HoldOptions. In a
// co_await expression GCC 12 destroys the fields of a temporary struct twice (GCC bug 101976),
// which is harmless only for fields like these. Constructors prefer it because their overload for
// HoldOptions is a template.
struct InlineHoldOptions {
  class SessionRef {
   public:
    SessionRef() = default;
    SessionRef(std::nullopt_t) {}
    SessionRef(const Session& session) : session_(&session) {}
    SessionRef(const std::optional<Session>& session) : session_(session ? &*session : nullptr) {}
    SessionRef(Session&& session) : movable_(&session) {}
    SessionRef(std::optional<Session>&& session) : movable_(session ? &*session : nullptr) {}
    std::optional<Session> Get() const {
      if (movable_ != nullptr) return std::move(*movable_);
      return session_ == nullptr ? std::nullopt : std::optional(*session_);
    }

   private:
    const Session* session_ = nullptr;
    Session* movable_ = nullptr;
  };

  std::string_view value = {};
  std::chrono::milliseconds ttl = HoldOptions::kDefaultTtl;
  SessionRef session = {};

  HoldOptions Copy() const { return {std::string(value), ttl, session.Get()}; }
};

}  // namespace internal

class Hold {
 public:
  // For the library.
  Hold(std::shared_ptr<core::Holding> holding, Client client);
  Hold(Hold&& other) noexcept;
  // Releases the previous hold, as the destructor does.
  Hold& operator=(Hold&& other) noexcept;
  // Releases the hold. Blocks until the store confirms that, for a second at most.
  // An exception counts as a crash: the release then follows after FailoverOptions::delay.
  ~Hold();

  // Returns true once the holder must finish its work and release the hold, and from then on.
  // Reads a clock that counts pauses and suspensions, so call it before each round. Does no I/O.
  bool ShouldStop() const;
  // Sleeps until ShouldStop or the timeout, and returns ShouldStop.
  bool Wait(std::chrono::milliseconds timeout = std::chrono::milliseconds::max()) const;
  // Returns false from the moment when the lease may have expired. Does no I/O.
  bool Holds() const;
  // Returns how long Holds stays true without another keepalive, or 0. Does no I/O.
  std::chrono::milliseconds TimeLeft() const;
  // Returns the fencing token, which is higher than that of every earlier holder of the name.
  const Fence& fence() const;
  // Completes when the hold is released or certainly lost. Has no time limit. A client that is
  // cut off cannot be certain, so check Holds before you act.
  Future<void> Lost() const;
  // Completes when the holder should stop its work and release the hold: after RequestStop, a
  // step-down or the shutdown of Election::Run, when only a third of the TTL is left, or when the
  // hold is lost. Has no time limit.
  Future<void> StopRequested() const;
  // Asks the holder to stop, as Election::ForceStepDown and the watchdog do. The hold is not
  // renewed any more, and is lost after TimeLeft unless it is released first. A
  // HoldOptions::session stays alive. Does not block.
  void RequestStop() const;
  // Calls RequestStop unless this function is called again within `timeout`. Call it whenever the
  // work makes progress. A timeout of 0 turns the watchdog off. Does no I/O.
  void ResetWatchdog(std::chrono::milliseconds timeout) const;
  // Sets the value that observers of an election read. FailedPrecondition: the hold is lost.
  Future<void> SetValue(std::string_view value) const;
  // Releases the hold, and completes once its key is deleted. Holds is false before the request
  // is sent. It may be called again after an error.
  Future<void> Release() const;

  // These write like Client::Put, Delete and Commit, but only if the hold is still valid. The
  // store checks that in the same transaction. FailedPrecondition: the hold is lost, and nothing
  // was written. InvalidArgument: a put under "NAME/" has no lease, so it would block all later
  // holders of the name for ever.
  Future<Written> Put(std::string_view key, std::string_view value, PutOptions options = {}) const;
  Future<Deleted> Delete(Keys keys) const;
  Future<TxnResult> Commit(Txn txn) const;

  const std::shared_ptr<core::Holding>& shared() const { return holding_; }  // for the library

 private:
  std::optional<Client> client_;
  std::shared_ptr<core::Holding> holding_;
};

}  // namespace conclave
#pragma GCC visibility pop
