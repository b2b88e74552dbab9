// A call whose outcome is written to the audit log when it is over, and that is otherwise the call
// it stands for. Made by service.h for every call while there is such a log. On the raft lane.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/executor.h"
#include "google/protobuf/message.h"
#include "server/audit/audit_log.h"
#include "server/rpc/call.h"

namespace conclave::server {

// Of a call, as far as it is known now. Points into the call.
CallSource SourceOf(const Call& call, std::string_view method);

class AuditedCall final : public Call {
 public:
  // `request` parses the request once more, when the line is written; null if it has no meaning.
  using Request = std::function<std::unique_ptr<google::protobuf::Message>()>;

  AuditedCall(AuditLog* log, const Executor* lane, CallRef call, std::string method,
              Request request);
  // A client that has left before it had an answer.
  ~AuditedCall() override;

  const CallPeer& peer() const override { return call_->peer(); }
  std::optional<std::string_view> Metadata(std::string_view name) const override {
    return call_->Metadata(name);
  }
  Instant deadline() const override { return call_->deadline(); }
  bool open() const override { return call_->open(); }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view message) override { call_->SendBytes(message); }
  void SendJoined(std::string_view head, std::string_view tail) override {
    call_->SendJoined(head, tail);
  }
  void BeginMessage(size_t bytes) override { call_->BeginMessage(bytes); }
  void SendPart(std::string part) override { call_->SendPart(std::move(part)); }
  void Finish(const absl::Status& status) override;
  void Abandon() override;
  size_t queued_bytes() const override { return call_->queued_bytes(); }
  bool Writable() const override { return call_->Writable(); }
  void PauseReading() override { call_->PauseReading(); }
  void ResumeReading() override { call_->ResumeReading(); }
  void SetHandler(std::unique_ptr<StreamHandler> handler) override {
    call_->SetHandler(std::move(handler));
  }
  void NoteResult(const google::protobuf::MessageLite& response) override;

 private:
  void Write(const absl::Status& outcome);

  AuditLog* const log_;
  const Executor* const lane_;
  const CallRef call_;
  const std::string method_;
  const Request request_;
  const Instant begun_;
  std::optional<AuditResult> result_;
  bool written_ = false;
};

}  // namespace conclave::server
