// The seam of TLS: turns a connected socket into a stream that nobody can read or change on the
// way, and whose other end has shown who it is as far as the settings want it. The real one is
// server/tls; whoever listens and dials knows only this. Called on the home lane.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/net/byte_stream.h"
#include "base/net/connection_limit.h"
#include "base/posix_scoped_fd.h"
#include "base/time.h"

namespace conclave::server {

class TransportSecurity {
 public:
  using Secured = absl::StatusOr<std::unique_ptr<ByteStream>>;
  // Runs once as a task of `home`, unless the security ends before. The error is the reason for
  // people; for an accepted socket it is in the log by then.
  using Done = absl::AnyInvocable<void(Secured)>;

  virtual ~TransportSecurity() = default;

  // For the end that was dialled, and for the one that dialled `host`: a name or an IP address,
  // which the other end's certificate must have.
  virtual void Accept(ScopedFd fd, Executor* home, Done done) = 0;
  virtual void Dial(ScopedFd fd, const std::string& host, Duration limit, Executor* home,
                    Done done) = 0;
};

// The handshakes of what one owner has accepted. Destroying it forgets them.
class SecureAccepts {
 public:
  using Ready = absl::AnyInvocable<void(ClientSocket)>;

  // `security` and `lane` must outlive it.
  SecureAccepts(TransportSecurity* security, Executor* lane, size_t handshakes_max, Ready ready)
      : security_(security),
        lane_(lane),
        handshakes_max_(handshakes_max),
        ready_(std::move(ready)) {}
  ~SecureAccepts() { *alive_ = false; }
  SecureAccepts(const SecureAccepts&) = delete;
  SecureAccepts& operator=(const SecureAccepts&) = delete;

  // False: leave the next one in the kernel's queue until one is done. Those that have been at it
  // for long do not count: whoever connects and says nothing must not keep out the others.
  bool HasRoom() const;
  void Accept(ScopedFd fd, ConnectionLimit::Slot slot);

 private:
  struct Handshake {
    Instant begun;
    ConnectionLimit::Slot slot;
  };

  TransportSecurity* const security_;
  Executor* const lane_;
  const size_t handshakes_max_;
  Ready ready_;
  uint64_t last_ = 0;
  std::map<uint64_t, Handshake> handshakes_;                    // under way, the oldest first
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // on the lane only
};

// One handshake of a socket that was dialled. Destroying it abandons the attempt.
class SecureDial {
 public:
  // `done` runs once, from a later turn, and may destroy this.
  SecureDial(TransportSecurity* security, ScopedFd fd, const std::string& host, Duration limit,
             Executor* lane, TransportSecurity::Done done);
  ~SecureDial() { *alive_ = false; }
  SecureDial(const SecureDial&) = delete;
  SecureDial& operator=(const SecureDial&) = delete;

 private:
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // on the lane only
};

}  // namespace conclave::server
