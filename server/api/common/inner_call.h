// What one service asks of another for its client, as etcd's Lock and Election services ask the KV
// service: the client's own identity goes with it, so it may do no more than the client itself. It
// reaches the other service past limits and audit log, which have counted the client's call. On the
// raft lane.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/check.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"

namespace conclave::server {

class InnerCall;

// A question that is open. Destroyed before the answer, nobody is told of that; what was asked for
// may still be done.
class Question {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<std::string> response)>;

  Question() = default;
  // Asks the unary method `path`. `done` runs once, in a later turn. A write that has a
  // `request_id` may be asked for again (kvstore/request_identity.h).
  Question(const ApiContext& context, const CallRef& client, std::string_view path,
           std::string_view request, std::string request_id, Done done);
  ~Question();
  Question(Question&& other) noexcept = default;
  Question& operator=(Question&& other) noexcept;

 private:
  std::shared_ptr<InnerCall> call_;
};

template <typename Response, typename Request>
Question Ask(const ApiContext& context, const CallRef& client, std::string_view path,
             const Request& request, absl::AnyInvocable<void(absl::StatusOr<Response>)> done,
             std::string request_id = "") {
  return Question(context, client, path, request.SerializeAsString(), std::move(request_id),
                  [done = std::move(done)](absl::StatusOr<std::string> bytes) mutable {
                    if (!bytes.ok()) return done(bytes.status());
                    Response response;
                    CHECK(response.ParseFromString(*bytes));
                    done(std::move(response));
                  });
}

// The error of something that was asked of another service, as clients of the Lock and Election
// services get it: its text without its code (etcd-v3-behaviour.md section 5). The error of a
// quota, which etcd does not have, keeps its code.
absl::Status WithoutCode(const absl::Status& status);

// Whether asking again may help: nothing is wrong with what was asked.
bool Passes(const absl::Status& status);

// Returns a handler that identifies the caller and then runs `handle`. It ends the call if the
// token is still unknown after a linearizable read. The other service checks the permissions.
template <typename Request>
auto WithValidToken(void (*handle)(const ApiContext&, const CallRef&, Request&, std::string_view)) {
  return [handle](const ApiContext& context, const CallRef& call, Request& request,
                  std::string_view bytes) {
    const auto identify = [context, call] { return Judge(context, *call, Access::kAnybodyKnown); };
    const absl::Status status = identify();
    if (status.ok()) return handle(context, call, request, bytes);
    JudgeAgain(context, call, status, identify,
               [context, call, handle, request = std::move(request),
                bytes = std::string(bytes)](const absl::Status& verdict) mutable {
                 if (!verdict.ok()) return call->Finish(WithoutCode(verdict));
                 handle(context, call, request, bytes);
               });
  };
}

// Keeps the question until the call is over.
void HoldQuestion(const CallRef& call, Question question);

// Answers the unary `call` with what `answer` makes of the response to `request`.
template <typename Response, typename Request, typename Answer>
void AnswerByAsking(const ApiContext& context, const CallRef& call, std::string_view path,
                    const Request& request, Answer answer) {
  HoldQuestion(call, Ask<Response>(context, call, path, request,
                                   [call, answer](absl::StatusOr<Response> response) {
                                     if (!response.ok()) {
                                       return call->Finish(WithoutCode(response.status()));
                                     }
                                     answer(call, *response);
                                   }));
}

}  // namespace conclave::server
