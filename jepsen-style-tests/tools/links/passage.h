// A connection that passes the relay: one socket to who dialled, one to who was wanted, and what
// flows between them both ways. On its loop's lane.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/net/event_loop.h"
#include "base/posix_scoped_fd.h"
#include "base/random.h"
#include "jepsen-style-tests/tools/links/flow.h"
#include "jepsen-style-tests/tools/links/handshake.h"
#include "jepsen-style-tests/tools/links/link.h"
#include "jepsen-style-tests/tools/links/observer.h"
#include "jepsen-style-tests/tools/links/socket.h"

namespace conclave::links {

class Passage {
 public:
  // `ended` runs once, when neither direction has anything left to do; it must not destroy the
  // passage.
  Passage(server::EventLoop* loop, Socket dialling, Socket wanted, LinkPair links,
          Protocol protocol, Random* random, absl::AnyInvocable<void()> ended);
  ~Passage();

  // Applies the present faults of the links, and those of the program that dialled. Records the
  // answers that this program loses in `impact`, which may be null if it has no faults.
  void OnFaultsChanged(const ProgramFaults& program, ProgramImpact* impact);
  // Shows all bytes to the tap, and obeys the trap. `sprung` runs when this connection has sprung
  // it. To be called before any bytes have passed.
  void Observe(Tap tap, absl::AnyInvocable<void()> sprung);
  // Releases the bytes that the trap has kept. OnFaultsChanged must follow.
  void OnTrapCleared();
  // Makes the destructor reset both sockets.
  void ResetBothOnClose();
  // Returns the descriptors of both sockets.
  std::array<int, 2> fds() const { return {dialling_socket_.fd.get(), wanted_socket_.fd.get()}; }
  // Returns when the member last sent bytes.
  Instant answered_at() const { return answered_at_; }

 private:
  // A socket is watched only while its readiness is of use: epoll reports a hang-up for as long as
  // it watches, wanted or not, which would keep the relay busy while a link is cut.
  class End : private server::IoHandler {
   public:
    End(Passage* passage, int fd, Flow* from, Flow* to);
    ~End() override;
    void UpdateWatch();

   private:
    void OnReady(server::IoEvents events) override;

    Passage* const passage_;
    const int fd_;
    Flow* const from_;  // takes what this end says
    Flow* const to_;    // brings it what the other one says
    bool readable_ = false;
    bool writable_ = false;
  };

  std::string_view FilterRequests(std::string_view bytes);
  std::string_view FilterAnswers(std::string_view bytes);
  bool WantsInput(const Flow& flow) const;
  void ShowToTap(Sender sender, std::string_view bytes);
  void RecordLostAnswer();
  // After anything has happened: watches, waits for, and ends what is to be.
  void Update();

  server::EventLoop* const loop_;
  const LinkPair links_;
  const Protocol protocol_;
  absl::AnyInvocable<void()> ended_;
  const Socket dialling_socket_;
  const Socket wanted_socket_;
  Flow there_;
  Flow back_;
  End dialling_;
  End wanted_;
  TimerId timer_ = 0;
  Instant timer_at_ = kNever;
  Instant answered_at_{};
  bool cut_ = false;
  bool has_traffic_ = false;
  bool loses_answers_ = false;
  ProgramImpact* impact_ = nullptr;     // only while the program loses answers
  std::string requests_;                // sent meanwhile, and not yet in `impact_`
  std::optional<Handshake> handshake_;  // only if answers are lost from the first byte on
  Instant reset_at_ = kNever;           // set when the first bytes are discarded
  std::optional<Tap> tap_;
  absl::AnyInvocable<void()> sprung_;
  bool has_just_sprung_ = false;
  bool holds_request_ = false;
  Instant reads_client_at_ = kNever;  // set while a released request waits for its answer
};

}  // namespace conclave::links
