#include "client/core/stream.h"

#include <utility>

namespace conclave::core {

Stream::Stream(Executor* lane, std::shared_ptr<Link> link, CallStart start, std::string token,
               Duration grace, bool shows_progress)
    : lane_(lane),
      link_(std::move(link)),
      token_(std::move(token)),
      grace_(lane),
      left_(link_,
            [this, grace] {
              if (grace == Duration::max()) return;
              grace_.Start(grace, [this] {
                abandoned_ = !end_.has_value();
                End(absl::UnavailableError("the member stopped responding"));
              });
            }),
      changed_(lane) {
  CallEvents events;
  events.message = [this, shows_progress](std::string message) {
    if (shows_progress) link_->Heard(lane_->Now());
    message_ = std::move(message);
    changed_.Set();
  };
  events.end = [this](const CallEnd& end) { End(end.status); };
  call_ = link_->connection().Begin(std::move(start), std::move(events));
}

void Stream::End(absl::Status status) {
  if (!end_.has_value()) end_ = std::move(status);
  changed_.Set();
}

void Stream::Send(std::string message) {
  if (!end_.has_value()) call_->Send(std::move(message));
}

Co<absl::StatusOr<std::optional<std::string>>> Stream::Next(Duration longest) {
  const Instant until = After(lane_->Now(), longest);
  if (std::exchange(wants_next_, false)) call_->ReadNext();
  while (!message_.has_value()) {
    if (end_.has_value() && !end_->ok()) co_return *end_;
    if (end_.has_value()) co_return std::nullopt;
    if (lane_->Now() >= until) {
      co_return absl::DeadlineExceededError("no message arrived on the stream in time");
    }
    co_await changed_.WaitUntil(until);
  }
  wants_next_ = true;
  std::optional<std::string> message = std::exchange(message_, std::nullopt);
  co_return message;
}

}  // namespace conclave::core
