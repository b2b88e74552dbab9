#include "jepsen-style-tests/tools/testkit/local_call.h"

#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/tools/testkit/local_network.h"

namespace conclave::testing {
namespace {

constexpr size_t kWindowBytes = 64 << 10;

}  // namespace

LocalCall::LocalCall(LocalNetwork* network, uint64_t client, core::CallStart start,
                     core::CallEvents events)
    : network_(network), client_(client), start_(std::move(start)), events_(std::move(events)) {}

// ---- The client's end. ----

void LocalCall::SendRequest(std::string message) {
  network_->Carry(client_, [self = shared_from_this(), message = std::move(message)]() mutable {
    self->Receive(std::move(message));
  });
}

void LocalCall::ReadNext() {
  wanted_ = true;
  TellClientSoon();
}

void LocalCall::Cancel() {
  events_ = {};
  network_->Carry(client_, [self = shared_from_this()] { self->Close(); });
}

void LocalCall::EndForClient(const absl::Status& status) {
  if (end_.has_value()) return;
  end_ = core::CallEnd{.status = status};
  TellClientSoon();
}

void LocalCall::Deliver(Answer answer) {
  if (answer_lost_) return;
  answers_.push_back(std::move(answer));
  TellClientSoon();
}

void LocalCall::TellClientSoon() {
  network_->lane()->Post([self = shared_from_this()] { self->TellClient(); });
}

void LocalCall::TellClient() {
  if (!answers_.empty()) {
    if (!events_.message || !std::exchange(wanted_, false)) return;
    Answer answer = std::move(answers_.front());
    answers_.pop_front();
    if (answer.queued_bytes > 0) {
      network_->Carry(client_, [self = shared_from_this(), bytes = answer.queued_bytes] {
        self->OnTaken(bytes);
      });
    }
    // The event may end the call, and with it the function.
    const auto tell = events_.message;
    return tell(std::move(answer.message));
  }
  if (!end_.has_value() || !events_.end) return;
  const auto tell = std::exchange(events_.end, nullptr);
  tell(*end_);
}

// ---- The member's end. ----

void LocalCall::Serve(const server::DispatchTable& methods) {
  const std::shared_ptr<LocalCall> self = shared_from_this();
  const server::Method* method = methods.Find(start_.method);
  if (method == nullptr) return Finish(methods.Unknown(start_.method));
  if (method->kind != server::MethodKind::kBidirectional) {
    return method->on_request(self, start_.message);
  }
  method->on_start(self);
  Receive(start_.message);
  if (!start_.more && handler_ != nullptr && open()) handler_->OnHalfClose();
}

std::optional<std::string_view> LocalCall::Metadata(std::string_view name) const {
  for (const auto& [key, value] : start_.metadata) {
    if (key == name) return value;
  }
  return std::nullopt;
}

void LocalCall::Send(const google::protobuf::MessageLite& message) {
  SendBytes(message.SerializeAsString());
}

void LocalCall::Queue(size_t bytes) {
  queued_bytes_ += bytes;
  blocked_ |= queued_bytes_ >= kWindowBytes;
}

void LocalCall::SendBytes(std::string_view message) {
  if (!open()) return;
  Queue(message.size());
  network_->Carry(client_, [self = shared_from_this(), message = std::string(message)]() mutable {
    const size_t bytes = message.size();
    self->Deliver({.message = std::move(message), .queued_bytes = bytes});
  });
}

void LocalCall::BeginMessage(size_t bytes) {
  if (!open()) return;
  CHECK(part_bytes_left_ == 0);
  part_bytes_left_ = bytes;
}

// The client has room for the parts of one message.
void LocalCall::SendPart(std::string part) {
  if (!open()) return;
  CHECK(!part.empty() && part.size() <= part_bytes_left_);
  Queue(part.size());
  part_bytes_left_ -= part.size();
  parts_ += part;
  network_->Carry(client_,
                  [self = shared_from_this(), bytes = part.size()] { self->OnTaken(bytes); });
  if (part_bytes_left_ > 0) return;
  network_->Carry(client_,
                  [self = shared_from_this(), message = std::exchange(parts_, {})]() mutable {
                    self->Deliver({.message = std::move(message)});
                  });
}

void LocalCall::Finish(const absl::Status& status) {
  if (!open()) return;
  finished_ = true;
  network_->Carry(client_, [self = shared_from_this(), status] {
    self->EndForClient(self->answer_lost_ ? absl::UnavailableError("the connection is lost")
                                          : status);
  });
  network_->lane()->Post([self = shared_from_this()] { self->Close(); });
}

void LocalCall::Abandon() {
  Finish(absl::ResourceExhaustedError("the client does not take the response"));
}

void LocalCall::SetHandler(std::unique_ptr<server::StreamHandler> handler) {
  CHECK(handler_ == nullptr);
  handler_ = std::move(handler);
}

void LocalCall::Receive(std::string message) {
  if (handler_ == nullptr || closed_) return;
  if (reading_) return handler_->OnMessage(message);
  unread_.push_back(std::move(message));
}

void LocalCall::ResumeReading() {
  reading_ = true;
  while (reading_ && !closed_ && !unread_.empty()) {
    const std::string message = std::move(unread_.front());
    unread_.pop_front();
    handler_->OnMessage(message);
  }
}

void LocalCall::OnTaken(size_t bytes) {
  queued_bytes_ -= bytes;
  if (!blocked_ || queued_bytes_ > kWindowBytes / 2) return;
  blocked_ = false;
  if (handler_ != nullptr && open()) handler_->OnWritable();
}

void LocalCall::Close() {
  if (std::exchange(closed_, true)) return;
  if (handler_ != nullptr) handler_->OnClosed();
  handler_.reset();
  network_->Forget(this);
}

}  // namespace conclave::testing
