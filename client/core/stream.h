// A call that many messages come back from, and perhaps go out in. It lives on one connection and
// repeats nothing: who needs it to last opens another one. The next message is fetched only once
// the one before it was taken, so a slow reader holds up the server and not this process. Lane
// only; one coroutine reads.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/lane_tools.h"
#include "client/core/link.h"

namespace conclave::core {

struct StreamSpec {
  std::string method;
  std::string message = {};
  bool more = false;  // further messages may be sent
  bool needs_leader = true;
  Duration grace{0};  // how long the stream stays open after its link was left
  // Its messages show that the member works on other calls too. That is not true of keepalives,
  // which a member with a hung disk still answers.
  bool shows_progress = true;
};

class Stream {
 public:
  Stream(Executor* lane, std::shared_ptr<Link> link, CallStart start, std::string token,
         Duration grace, bool shows_progress);
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void Send(std::string message);
  // Returns the next message, or nullopt after the last. DeadlineExceeded: none came within
  // `longest`, and the stream is still open.
  Co<absl::StatusOr<std::optional<std::string>>> Next(Duration longest = Duration::max());

  const std::shared_ptr<Link>& link() const { return link_; }
  // Returns true if the stream has ended because the client left its link.
  bool abandoned() const { return abandoned_; }
  // What it was opened with.
  const std::string& token() const { return token_; }

 private:
  void End(absl::Status status);

  Executor* const lane_;
  const std::shared_ptr<Link> link_;
  const std::string token_;
  Timer grace_;
  const Link::Listener left_;
  bool abandoned_ = false;
  Signal changed_;
  bool wants_next_ = false;  // the last message was taken
  std::optional<std::string> message_;
  std::optional<absl::Status> end_;
  std::unique_ptr<TransportCall> call_;
};

}  // namespace conclave::core
