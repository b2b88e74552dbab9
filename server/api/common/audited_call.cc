#include "server/api/common/audited_call.h"

#include <utility>

namespace conclave::server {

CallSource SourceOf(const Call& call, std::string_view method) {
  return {.user = call.principal().user,
          .certificate = call.peer().certificate_name,
          .address = call.peer().address,
          .method = method};
}

AuditedCall::AuditedCall(AuditLog* log, const Executor* lane, CallRef call, std::string method,
                         Request request)
    : log_(log),
      lane_(lane),
      call_(std::move(call)),
      method_(std::move(method)),
      request_(std::move(request)),
      begun_(lane->Now()) {}

AuditedCall::~AuditedCall() {
  if (!written_) Write(absl::CancelledError("the client has left"));
}

void AuditedCall::Send(const google::protobuf::MessageLite& message) {
  NoteResult(message);
  call_->Send(message);
}

void AuditedCall::NoteResult(const google::protobuf::MessageLite& response) {
  if (!result_) result_ = AuditResultOf(response);
}

void AuditedCall::Finish(const absl::Status& status) {
  if (!written_) Write(status);
  call_->Finish(status);
}

void AuditedCall::Abandon() {
  if (!written_) Write(absl::ResourceExhaustedError("the client does not take its answer"));
  call_->Abandon();
}

void AuditedCall::Write(const absl::Status& outcome) {
  written_ = true;
  const std::unique_ptr<google::protobuf::Message> request = request_();
  log_->Write(SourceOf(*this, method_), request.get(), outcome, lane_->Now() - begun_,
              result_ ? &*result_ : nullptr);
}

}  // namespace conclave::server
