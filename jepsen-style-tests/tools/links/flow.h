// One direction of a relayed connection: takes bytes from one socket and gives them to another one,
// in order and whole, when the link between the two lets them arrive. The end of the input and a
// reset travel the same way. Its owner watches the sockets. On its loop's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/net/event_loop.h"
#include "base/random.h"
#include "base/time.h"
#include "jepsen-style-tests/tools/links/link.h"
#include "jepsen-style-tests/tools/links/socket.h"

namespace conclave::links {

class Flow {
 public:
  // Gets all input, and returns the part to pass on.
  using Filter = absl::AnyInvocable<std::string_view(std::string_view)>;

  // The sockets, the link and `random` must outlive the flow.
  Flow(server::EventLoop* loop, const Socket* source, const Socket* sink, Link* link,
       Random* random, Filter filter);

  // Cuts this flow alone, whatever the state of its link.
  void SetCut(bool cut) { cut_ = cut; }
  // Keeps the bytes from this offset on, unless they were free to pass before. The end of the input
  // releases them.
  void PassUntil(uint64_t offset);
  // Passes the end of the input on as a reset.
  void EndWithReset() { was_reset_ = true; }

  // To be called when the source is readable, and only while WantsInput() or CanDrain().
  void Read();
  // Gives to the sink what has arrived by now.
  void Deliver();
  // The link was mended: nothing has to wait any longer.
  void StopWaiting();

  // A link that is cut takes nothing: the sender's kernel keeps it, as if it had no answer.
  bool WantsInput() const;
  // Returns true if the sink is gone but the source is not. Read() then feeds only the filter.
  bool CanDrain() const { return over_ && !input_ended_ && !IsCut(); }
  // Whether the sink must take bytes before anything else can happen.
  bool WantsOutput() const { return blocked_ && !over_ && !IsCut(); }
  // When Deliver() is to be called next; kNever if something else must happen first.
  Instant NextArrival() const;

  // Nothing more will arrive: the end has, or the sink is gone.
  bool over() const { return over_; }
  // That end was a reset.
  bool was_reset() const { return over_ && was_reset_; }

 private:
  struct Piece {
    Instant arrival;
    std::string bytes;  // empty: the end of the input
  };

  bool IsCut() const { return cut_ || link_->faults().cut; }
  bool IsAtLimit() const { return delivered_ >= limit_ && !input_ended_; }
  void Add(std::string_view bytes);
  // How much of it the sink has taken.
  size_t Send(std::string_view bytes);

  server::EventLoop* const loop_;
  const Socket* const source_;
  const Socket* const sink_;
  Link* const link_;
  Random* const random_;
  Filter filter_;
  bool cut_ = false;
  std::deque<Piece> pieces_;
  size_t buffered_bytes_ = 0;
  size_t sent_ = 0;  // of the first piece
  uint64_t received_ = 0;
  uint64_t delivered_ = 0;
  uint64_t limit_ = UINT64_MAX;  // see PassUntil
  bool input_ended_ = false;
  bool was_reset_ = false;
  bool blocked_ = false;
  bool over_ = false;
};

}  // namespace conclave::links
