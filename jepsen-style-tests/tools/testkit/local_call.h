// One RPC between a client and a member in the same process. Both ends are here, and each hears of
// the other in tasks of their lane, which a LocalNetwork may hold back. The window between them is
// bounded, as on a real connection. On the lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "client/transport/transport.h"
#include "server/rpc/call.h"
#include "server/rpc/dispatch.h"

namespace conclave::testing {

class LocalNetwork;

class LocalCall : public server::Call, public std::enable_shared_from_this<LocalCall> {
 public:
  // `client` is the number of its process.
  LocalCall(LocalNetwork* network, uint64_t client, core::CallStart start, core::CallEvents events);

  // ---- The client's end. ----

  void SendRequest(std::string message);
  void ReadNext();
  // It has given up: nothing is told any more, and the member learns of it.
  void Cancel();
  // Ends the call for the client. Only the first end counts.
  void EndForClient(const absl::Status& status);

  // ---- The member's end. ----

  // The request has arrived.
  void Serve(const server::DispatchTable& methods);
  // It is served, but nothing of the answer arrives.
  void LoseAnswer() { answer_lost_ = true; }
  // It is over: the handler goes.
  void Close();

  std::optional<std::string_view> Metadata(std::string_view name) const override;
  Instant deadline() const override { return kNever; }
  bool open() const override { return !finished_ && !closed_; }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view message) override;
  void BeginMessage(size_t bytes) override;
  void SendPart(std::string part) override;
  void Finish(const absl::Status& status) override;
  void Abandon() override;
  size_t queued_bytes() const override { return queued_bytes_; }
  bool Writable() const override { return !blocked_; }
  void PauseReading() override { reading_ = false; }
  void ResumeReading() override;
  void SetHandler(std::unique_ptr<server::StreamHandler> handler) override;

 private:
  struct Answer {
    std::string message;
    size_t queued_bytes = 0;  // until the client takes it
  };

  void Receive(std::string message);
  void Queue(size_t bytes);
  void Deliver(Answer answer);
  void TellClientSoon();
  void TellClient();
  // The client has taken so much, or has room for it.
  void OnTaken(size_t bytes);

  LocalNetwork* const network_;
  const uint64_t client_;
  const core::CallStart start_;

  // The client's.
  core::CallEvents events_;
  std::deque<Answer> answers_;
  std::optional<core::CallEnd> end_;
  bool wanted_ = true;

  // The member's.
  std::unique_ptr<server::StreamHandler> handler_;
  bool answer_lost_ = false;
  std::string parts_;  // of a message that is not whole
  size_t part_bytes_left_ = 0;
  size_t queued_bytes_ = 0;
  bool blocked_ = false;  // since the window was full, until half of it is free
  bool finished_ = false;
  bool closed_ = false;
  bool reading_ = true;
  std::deque<std::string> unread_;
};

}  // namespace conclave::testing
