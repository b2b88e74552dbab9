// What every answer does that may take up much memory: it waits for its share of ReplyBudget, sends
// as the client takes it, gives up a client that takes nothing, and lets go of everything when the
// call is over. The forms of an answer derive from it. On the raft lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "google/protobuf/message_lite.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"
#include "server/rpc/reply_budget.h"

namespace conclave::server {

absl::Status AnswerTooLarge(uint64_t bytes, uint64_t bytes_max);

// A response as its bytes, made on another lane.
struct EncodedAnswer {
  // Leaves `bytes` empty if there are more than `bytes_max`.
  void Encode(const google::protobuf::MessageLite& response, size_t bytes_max);

  size_t size = 0;
  std::string bytes;
};

class PacedAnswer : public StreamHandler {
 public:
  PacedAnswer(const ApiContext& context, CallRef call);

  // Begins, once `bytes` of the budget, or all of it if it is less, are reserved.
  virtual void Start(uint64_t bytes);

  void OnMessage(std::string_view) override {}
  void OnWritable() override;
  void OnClosed() override;

 protected:
  // Goes on as far as it may: at the start, and when the client has room again, which HasRoom has
  // said it had not.
  virtual void GoOn() = 0;
  // The client has left no room for some seconds.
  virtual void OnNoRoom() {}

  // Reserves `bytes` of the budget, which has as many, in place of what is reserved. Then `done`,
  // unless the call is over or ends here.
  void ReserveAnew(uint64_t bytes, absl::AnyInvocable<void()> done);
  // Whether the client has room for more; if not, GoOn comes.
  bool HasRoom();
  bool waits_for_room() const { return waits_for_room_; }
  void Send(std::string part);
  void SendMessage(std::string message);  // whole, and one of several
  // Ends the call with OK, and keeps no more memory than was sent.
  void FinishSent();
  // Sends the one response there is.
  void FinishWith(EncodedAnswer answer);

  bool has_sent() const { return sent_ > 0; }
  const ApiContext& context() const { return context_; }
  const RangeReplyOptions& options() const { return context_.options->ranges; }
  Call& call() { return *call_; }
  const CallRef& call_ref() const { return call_; }
  ReplyBudget::Reservation& reservation() { return reservation_; }
  // False once the handler is gone: for callbacks.
  const std::shared_ptr<bool>& alive() const { return alive_; }

 private:
  void ArmRoomCheck();
  void CheckRoom();

  const ApiContext context_;
  CallRef call_;
  ReplyBudget::Reservation reservation_;
  bool waits_for_room_ = false;
  TimerId room_timer_ = 0;
  uint64_t sent_ = 0;        // bytes given to the call
  uint64_t taken_seen_ = 0;  // of these, taken by the client when last looked at
  Instant taken_at_{};       // when that last changed
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Has the call answered by a `Form` of PacedAnswer, which begins with `bytes` reserved.
template <typename Form, typename... Arguments>
void BeginPaced(const ApiContext& context, const CallRef& call, uint64_t bytes,
                Arguments&&... arguments) {
  auto handler = std::make_unique<Form>(context, call, std::forward<Arguments>(arguments)...);
  Form* const started = handler.get();
  call->SetHandler(std::move(handler));
  started->Start(bytes);
}

}  // namespace conclave::server
