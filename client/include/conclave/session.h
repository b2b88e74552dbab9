// A lease that the client keeps alive. The store deletes its keys when this process exits or is cut
// off. A Session is a handle: its copies and the holds taken in it share one lease, and destroying
// the last of them revokes it. Threads and common errors are described in client.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

#include "conclave/future.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
class Lease;
class Runtime;
}  // namespace core

enum class SessionState {
  kLive,     // the lease is certainly alive
  kInDoubt,  // no keepalive was confirmed in time, so it may have expired; may become live again
  kLost,     // it has expired or was revoked
};

struct SessionOptions {
  // How long the lease outlives its last keepalive. The store rounds it up to whole seconds, and to
  // a minimum that outlasts an election of its leader.
  std::chrono::milliseconds ttl{10000};
};

class Session {
 public:
  // For the library.
  Session(std::shared_ptr<core::Lease> lease, std::shared_ptr<core::Runtime> runtime);
  Session(const Session& other) = default;
  Session(Session&& other) noexcept = default;
  // Releases the previous lease before the previous client, as the destructor does.
  Session& operator=(Session other) noexcept {
    runtime_.swap(other.runtime_);
    lease_.swap(other.lease_);
    return *this;
  }
  ~Session() = default;

  // Returns the lease's ID, for PutOptions::lease.
  std::int64_t lease() const;
  // Returns the current state, without I/O.
  SessionState state() const;
  // Returns how long the state stays kLive without another keepalive, or 0. Does no I/O.
  std::chrono::milliseconds TimeLeft() const;
  // Completes when the session is lost. Has no time limit.
  Future<void> Lost() const;
  // Revokes the lease for all its users, and completes once it is gone. Has the time limit of
  // the client that opened the session. After a timeout the client keeps trying.
  Future<void> Close() const;

  const std::shared_ptr<core::Lease>& shared() const { return lease_; }  // for the library

 private:
  std::shared_ptr<core::Runtime> runtime_;
  std::shared_ptr<core::Lease> lease_;
};

}  // namespace conclave
#pragma GCC visibility pop
