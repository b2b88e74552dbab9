// How many clients may be connected at once, over all lanes: a process has so many file
// descriptors, and those that the store, the log and the other members need are not for clients
// (descriptors.h). Whoever comes later waits in the kernel's queue. Take and HasRoom on the lane
// that listens; a slot may be given back on any.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "base/net/byte_stream.h"
#include "base/posix_scoped_fd.h"
#include "base/time.h"

namespace conclave::server {

class ConnectionLimit {
 public:
  // `log` gets one line when clients have to wait, which ends with `advice`; the next one after a
  // minute in which nobody had to.
  ConnectionLimit(size_t max, std::string_view advice,
                  std::function<void(std::string_view line)> log);
  // All slots must have been given back.
  ~ConnectionLimit();
  ConnectionLimit(const ConnectionLimit&) = delete;
  ConnectionLimit& operator=(const ConnectionLimit&) = delete;

  struct GiveBack {
    void operator()(ConnectionLimit* limit) const { --limit->open_; }
  };
  // One connection's share, until it is destroyed.
  using Slot = std::unique_ptr<ConnectionLimit, GiveBack>;

  // Asked when somebody has come.
  bool HasRoom(Instant now);
  Slot Take();
  // The system refuses a connection, though there was room.
  void OnExhausted(Instant now, const absl::Status& why);

  size_t open() const { return open_; }

 private:
  void TellWaiting(Instant now, std::string_view why);

  const size_t max_;
  const std::string advice_;
  const std::function<void(std::string_view line)> log_;
  std::atomic<size_t> open_ = 0;
  std::optional<Instant> last_waited_;
};

// A connection that was accepted, with its slot if there is a limit. The slot is given back after
// the descriptor.
struct ClientSocket {
  ClientSocket(ScopedFd accepted, ConnectionLimit::Slot taken = nullptr)
      : ClientSocket(std::make_unique<SocketStream>(std::move(accepted)), std::move(taken)) {}
  ClientSocket(std::unique_ptr<ByteStream> accepted, ConnectionLimit::Slot taken)
      : slot(std::move(taken)), stream(std::move(accepted)) {}

  ConnectionLimit::Slot slot;
  std::unique_ptr<ByteStream> stream;
};

}  // namespace conclave::server
