// The thread of TLS handshakes: one takes up to some milliseconds of computing, and a thousand
// clients that connect again at the same moment must not keep a leader from its heartbeats. It also
// reads the certificates' files. Starts when it is first needed. Made, used and destroyed on the
// home lane, but for what says otherwise.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/net/event_loop.h"
#include "base/posix_executor.h"
#include "base/posix_scheduling.h"
#include "server/tls/stream.h"

namespace conclave::server {

class HandshakeLane {
 public:
  // `name` is what the kernel shows for the thread, at most 15 bytes; it must stay. Concurrent
  // handshakes are spread over `threads` threads. Everything else runs on the first one.
  HandshakeLane(const Clock* clock, const char* name, size_t threads = 1,
                Scheduling scheduling = Scheduling::kUsual);
  // Forgets the handshakes under way, whose sockets close. Lanes that wait for one must still be
  // there.
  ~HandshakeLane();
  HandshakeLane(const HandshakeLane&) = delete;
  HandshakeLane& operator=(const HandshakeLane&) = delete;

  // Runs `task` on the thread.
  void Post(Task task);

  // Of the thread itself: goes through the handshake and hands the stream on, or says why there is
  // none. `done` runs there, once.
  using Done = absl::AnyInvocable<void(absl::Status failure, std::unique_ptr<TlsStream> stream)>;
  void Begin(std::unique_ptr<TlsStream> stream, Duration limit, Done done);
  Instant Now() const { return loop_.Now(); }
  // Runs `task` on the thread after `delay`. Call it from that thread.
  void RunAfter(Duration delay, Task task) { loop_.RunAt(Now() + delay, std::move(task)); }
  // Of the thread itself: runs `work`, which asks the name service and so may block, elsewhere, and
  // after it `then` on the thread.
  void RunBlocking(Task work, Task then);

 private:
  class Handshake;

  // Starts one queued handshake in each turn of the loop, after the started ones have had their
  // input. Under overload, clients then connect one after another instead of all at the end.
  void StartNextSoon();

  const char* const name_;
  const Scheduling scheduling_;
  EventLoop loop_;
  std::map<uint64_t, std::unique_ptr<Handshake>> handshakes_;  // the thread's
  uint64_t last_ = 0;                                          // likewise
  std::unique_ptr<PosixExecutor> names_;                       // likewise
  std::deque<uint64_t> queued_;  // likewise; handshakes whose first step is due
  std::vector<std::unique_ptr<HandshakeLane>> helpers_;  // likewise; they post to loop_
  std::thread thread_;
};

}  // namespace conclave::server
